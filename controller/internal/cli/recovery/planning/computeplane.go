package planning

import (
	"encoding/json"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
)

// From Cozystack v1.7 on, a value of a Tenant gives it a control plane. The Tenant returns without that value, or the
// control plane would start before its keys and data.
const (
	ComputePlaneModule = "computeplane"
	ComputePlaneName   = cozystack.ComputePlaneRelease
)

// HadComputePlane reports whether the stored Tenant enables the module.
func (n *NamespacePlan) HadComputePlane() bool {
	var values map[string]any
	return json.Unmarshal(n.Tenant, &values) == nil && values[ComputePlaneModule] == true
}

// IsComputePlane reports whether a Tenant's module created the control plane.
func (cp *ControlPlane) IsComputePlane() bool {
	return cp.Name.Name == ComputePlaneName && cp.Stored != nil && cp.Stored.Owner != ""
}
