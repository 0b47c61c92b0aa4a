package v1alpha2

// DefaultReplicas is the operator's default of spec.replicas.
const DefaultReplicas = 3
