package full

import (
	"context"

	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/execution"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/planning"
)

// enableComputePlanes sets the value again, once the control plane's placeholder has its keys and data.
func (s *Steps) enableComputePlanes(ctx context.Context, t *execution.Etcd) error {
	patch := client.RawPatch(types.MergePatchType, []byte(`{"spec":{"`+planning.ComputePlaneModule+`":true}}`))
	for _, n := range t.Namespaces {
		if !n.UsesEtcd || !t.Ready[n.Name] || !n.HadComputePlane() {
			continue
		}
		name := client.ObjectKey{Namespace: n.Name, Name: planning.ComputePlaneName}
		cp := t.ControlPlane(name)
		hasNoData := cp == nil && t.Action != planning.KeepRunning && !s.IsOnOtherEtcd(t.EtcdPlan, name)
		isBack := cp != nil && t.InPlace(cp)
		if !hasNoData && !isBack {
			continue
		}
		if err := s.client.Patch(ctx, planning.TenantApplication(n.Name), patch); err != nil {
			t.Problemf(n, "set %s: true in its Tenant: %s", planning.ComputePlaneModule, command.Explain(err))
		}
	}
	return ctx.Err()
}
