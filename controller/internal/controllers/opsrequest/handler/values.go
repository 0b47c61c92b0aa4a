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
	s := &h.Cluster.Spec
	return Values{s.Version, s.Resources, s.Options, Placement{s.Affinity, s.TopologySpreadConstraints, s.ImagePullSecrets}}
}

// Values returns the values that the member's next Pod is created from.
func (m *Member) Values() Values {
	s := &m.Spec
	return Values{s.Version, s.Resources, s.Options, Placement{s.Affinity, s.TopologySpreadConstraints, s.ImagePullSecrets}}
}

// SetValues changes the member's spec in memory.
func (m *Member) SetValues(v Values) {
	s := &m.Spec
	s.Version, s.Resources, s.Options = v.Version, v.Resources, v.Options
	s.Affinity, s.TopologySpreadConstraints, s.ImagePullSecrets = v.Placement.Affinity, v.Placement.Spread, v.Placement.PullSecrets
}
