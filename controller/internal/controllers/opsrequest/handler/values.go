package handler

import (
	corev1 "k8s.io/api/core/v1"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

// Values are the parts of a member's spec that requests roll out. They are stored on a member while it restarts.
type Values struct {
	Version   string                      `json:"version,omitempty"`
	Resources corev1.ResourceRequirements `json:"resources,omitzero"`
	Options   *etcdv1alpha2.EtcdOptions   `json:"options,omitempty"`
	Placement Placement                   `json:"placement,omitzero"`
}

// Placement determines where a member's Pod may run and how it pulls its image.
type Placement struct {
	Affinity    *corev1.Affinity                  `json:"affinity,omitempty"`
	Spread      []corev1.TopologySpreadConstraint `json:"topologySpreadConstraints,omitempty"`
	PullSecrets []corev1.LocalObjectReference     `json:"imagePullSecrets,omitempty"`
}

// Values returns the EtcdCluster's current values.
func (h *Context) Values() Values {
	spec := &h.Cluster.Spec
	return Values{
		Version:   spec.Version,
		Resources: spec.Resources,
		Options:   spec.Options,
		Placement: Placement{
			Affinity:    spec.Affinity,
			Spread:      spec.TopologySpreadConstraints,
			PullSecrets: spec.ImagePullSecrets,
		},
	}
}

// Values returns the values that the member's next Pod is created from.
func (m *Member) Values() Values {
	return Values{
		Version:   m.Spec.Version,
		Resources: m.Spec.Resources,
		Options:   m.Spec.Options,
		Placement: Placement{
			Affinity:    m.Spec.Affinity,
			Spread:      m.Spec.TopologySpreadConstraints,
			PullSecrets: m.Spec.ImagePullSecrets,
		},
	}
}

// SetValues changes the member's spec in memory.
func (m *Member) SetValues(values Values) {
	m.Spec.Version = values.Version
	m.Spec.Resources = values.Resources
	m.Spec.Options = values.Options
	m.Spec.Affinity = values.Placement.Affinity
	m.Spec.TopologySpreadConstraints = values.Placement.Spread
	m.Spec.ImagePullSecrets = values.Placement.PullSecrets
}
