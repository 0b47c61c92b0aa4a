package kamaji

import (
	"context"
	"encoding/json"
	"fmt"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/actionlog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// +kubebuilder:rbac:groups=apps,resources=deployments/scale,verbs=patch

// ScaleToZero scales the Deployment of a paused control plane to zero, and deletes its Pods with a short grace period.
func (s Scaler) ScaleToZero(ctx context.Context, p *ControlPlane) error {
	if err := p.ScaleDeployment(ctx, s.Client, 0); err != nil {
		return statemachine.ClassifyAPIError(err, backupsv1alpha1.ReasonSleepRefused, "scale Deployment "+p.Observed.Name)
	}
	// Nothing may come in between, because these requests have to overtake those of the ReplicaSet.
	s.deletePods(ctx, p, waitsForWatches)

	target := actionlog.Object("Deployment", p.object)
	actionlog.Log(ctx, actionlog.ScaleDown, target, fmt.Sprintf("scaled %s to zero", target))
	return nil
}

// startAPIServers undoes ScaleToZero. Kamaji does the same once its pause is lifted, so a failure is only logged. But
// Kamaji may be busy, and it needs an API server before it applies a new version or DataStore.
func (s Scaler) startAPIServers(ctx context.Context, p *ControlPlane, replicas int64) {
	keptAtZero := p.Observed.OwnPause && p.HasDeployment() && p.Observed.Deployed == 0
	if !keptAtZero || replicas == 0 || p.Deleting() {
		return
	}
	target := actionlog.Object("Deployment", p.object)
	if err := p.ScaleDeployment(ctx, s.Client, replicas); err != nil {
		log.FromContext(ctx).Info("cannot scale a Deployment up, and leaves that to Kamaji",
			"deployment", p.Observed.Name, "cause", err.Error())
		return
	}
	actionlog.Log(ctx, actionlog.ScaleUp, target, fmt.Sprintf("scaled %s back up", target))
}

// HasDeployment reports whether Kamaji has created the control plane's Deployment.
func (p *ControlPlane) HasDeployment() bool { return p.template != nil }

// ScaleDeployment sets the replicas of the control plane's Deployment. It takes no optimistic lock, which each change of
// the Deployment's status would break.
func (p *ControlPlane) ScaleDeployment(
	ctx context.Context, c client.SubResourceClientConstructor, replicas int64, options ...client.SubResourcePatchOption,
) error {
	raw, err := json.Marshal(map[string]any{"spec": map[string]any{"replicas": replicas}})
	if err != nil {
		return err
	}
	scale := apis.Unstructured(appsv1.SchemeGroupVersion.WithKind("Deployment"))
	scale.SetNamespace(p.object.GetNamespace())
	scale.SetName(p.object.GetName())
	options = append(options, client.FieldOwner(backupsv1alpha1.RestoreFieldManager))
	if err := c.SubResource("scale").Patch(ctx, scale, client.RawPatch(types.MergePatchType, raw), options...); err != nil {
		return err
	}

	if stored, _, _ := unstructured.NestedInt64(scale.Object, "spec", "replicas"); replicas == 0 && stored > 0 {
		return fault.Terminalf(backupsv1alpha1.ReasonSleepRefused,
			"a mutating webhook or policy keeps Deployment %s from scaling to zero. "+
				"Exempt the controller's ServiceAccount from it", p.Observed.Name)
	}
	return nil
}
