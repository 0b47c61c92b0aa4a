package recovery

import (
	"context"
	"encoding/json"

	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
)

// From Cozystack v1.7 on, a value of a Tenant gives it a control plane. The Tenant returns without that value, or the
// control plane would start before its keys and data.
const (
	computePlaneModule = "computeplane"
	computePlaneName   = "computeplane-cluster"
)

func (n *namespacePlan) hadComputePlane() bool {
	var values map[string]any
	return json.Unmarshal(n.Tenant, &values) == nil && values[computePlaneModule] == true
}

func (cp *controlPlane) isComputePlane() bool {
	return cp.name.Name == computePlaneName && cp.stored != nil && cp.stored.Owner != ""
}

// enableComputePlanes sets the value again, once the control plane's placeholder has its keys and data.
func (s *session) enableComputePlanes(ctx context.Context, t *tenant) error {
	patch := client.RawPatch(types.MergePatchType, []byte(`{"spec":{"`+computePlaneModule+`":true}}`))
	for _, n := range t.namespaces {
		if !n.usesEtcd || !n.ready || !n.hadComputePlane() {
			continue
		}
		cp := t.controlPlane(client.ObjectKey{Namespace: n.Name, Name: computePlaneName})
		hasNoData := cp == nil && t.deleted == nil
		isBack := cp != nil && cp.inPlace()
		if !hasNoData && !isBack {
			continue
		}
		if err := s.client.Patch(ctx, tenantApplication(n.Name), patch); err != nil {
			n.problemf("set %s: true in its Tenant: %s", computePlaneModule, command.Explain(err))
		}
	}
	return ctx.Err()
}
