package handler

import (
	corev1 "k8s.io/api/core/v1"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

// Values are what members are made from, as far as operations change it. They are noted on a member while it is under way.
type Values struct {
	Version   string                      `json:"version,omitempty"`
	Resources corev1.ResourceRequirements `json:"resources,omitzero"`
	Options   *etcdv1alpha2.EtcdOptions   `json:"options,omitempty"`
	Placement Placement                   `json:"placement,omitzero"`
}

// Placement is where a member's Pod may run, and how it gets its image there.
type Placement struct {
	Affinity    *corev1.Affinity                  `json:"affinity,omitempty"`
	Spread      []corev1.TopologySpreadConstraint `json:"topologySpreadConstraints,omitempty"`
	PullSecrets []corev1.LocalObjectReference     `json:"imagePullSecrets,omitempty"`
}

// Values are those that the EtcdCluster has by now.
func (w *Context) Values() Values {
	s := &w.Cluster.Spec
	return Values{s.Version, s.Resources, s.Options, Placement{s.Affinity, s.TopologySpreadConstraints, s.ImagePullSecrets}}
}

// Values are those that the member's next Pod is made from.
func (m *Member) Values() Values {
	s := &m.Spec
	return Values{s.Version, s.Resources, s.Options, Placement{s.Affinity, s.TopologySpreadConstraints, s.ImagePullSecrets}}
}

// SetValues changes them, in memory.
func (m *Member) SetValues(v Values) {
	s := &m.Spec
	s.Version, s.Resources, s.Options = v.Version, v.Resources, v.Options
	s.Affinity, s.TopologySpreadConstraints, s.ImagePullSecrets = v.Placement.Affinity, v.Placement.Spread, v.Placement.PullSecrets
}
