package observed

// SpecOwnerKind names what writes the spec of an EtcdCluster, and so where a user has to change it.
type SpecOwnerKind int

// The kinds of owners.
const (
	// NoOwner means that nothing known writes the spec.
	NoOwner SpecOwnerKind = iota
	// OwnerChart is charts/etcd, also if Cozystack installs it for an Etcd application.
	OwnerChart
	// OwnerGitOps is an Etcd in GitOps mode.
	OwnerGitOps
	// OwnerEtcdApplication is the chart of Cozystack's Etcd application.
	OwnerEtcdApplication
	// OwnerKubernetesApplication is the chart of Cozystack's Kubernetes application, which renders an etcd for that
	// application alone. Its only value for the etcd is etcd.replicas.
	OwnerKubernetesApplication
)

// SpecOwner says who owns the spec of an EtcdCluster.
type SpecOwner struct {
	Kind SpecOwnerKind
	// Application is the name of the Kubernetes application, such as "prod" for the etcd "kubernetes-prod-etcd". It is
	// empty for the other kinds, and for the cluster of Cozystack's ComputePlane, which has the same chart but is no
	// application.
	Application string
}

// OwnEtcd reports whether the etcd is part of one Kubernetes cluster's release.
func (o SpecOwner) OwnEtcd() bool { return o.Kind == OwnerKubernetesApplication }
