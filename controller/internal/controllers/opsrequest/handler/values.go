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
	Placement etcdv1alpha2.Placement      `json:"placement,omitzero"`
}

// Values returns the EtcdCluster's current values.
func (h *Context) Values() Values {
	spec := &h.Cluster.Spec
	return Values{
		Version:   spec.Version,
		Resources: spec.Resources,
		Options:   spec.Options,
		Placement: spec.Placement,
	}
}

// Values returns the values that the member's next Pod is created from.
func (m *Member) Values() Values {
	return Values{
		Version:   m.Spec.Version,
		Resources: m.Spec.Resources,
		Options:   m.Spec.Options,
		Placement: m.Spec.Placement,
	}
}

// SetValues changes the member's spec in memory.
func (m *Member) SetValues(values Values) {
	m.Spec.Version = values.Version
	m.Spec.Resources = values.Resources
	m.Spec.Options = values.Options
	m.Spec.Placement = values.Placement
}
