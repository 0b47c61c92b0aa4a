package preflight

import (
	"context"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
)

// CheckScaleDown checks that all of the control planes could be stopped and scaled back up, and that each would then
// get an API server again.
func (c *Checks) CheckScaleDown(ctx context.Context, scaler kamaji.Scaler, controlPlanes []*kamaji.ControlPlane) error {
	if err := c.CheckScaling(ctx, scaler, controlPlanes); err != nil {
		return err
	}
	for _, controlPlane := range controlPlanes {
		if err := c.CheckAPIServer(ctx, controlPlane); err != nil {
			return err
		}
	}
	return nil
}

// CheckScaling tries the controller's own writes to the control planes. That is enough for control planes that stay
// stopped.
func (c *Checks) CheckScaling(ctx context.Context, scaler kamaji.Scaler, controlPlanes []*kamaji.ControlPlane) error {
	for _, controlPlane := range controlPlanes {
		for _, patch := range scaler.PlannedPatches(controlPlane) {
			patched, err := c.tryMergePatch(ctx, backupsv1alpha1.ReasonSleepRefused, patch.Object, patch.Change)
			if err != nil {
				return err
			}
			if patch.UndoneIn(patched) {
				return fault.Terminalf(backupsv1alpha1.ReasonSleepRefused,
					"a mutating webhook or policy would keep TenantControlPlane %s from scaling to zero. "+
						"Exempt the controller's ServiceAccount from it", controlPlane.Observed.Name)
			}
		}
		if err := c.tryScaleDown(ctx, controlPlane); err != nil {
			return err
		}
	}
	return nil
}

// tryScaleDown scales a control plane's Deployment to zero in a dry run. The scale-up needs none, because Kamaji does
// it if the controller cannot.
func (c *Checks) tryScaleDown(ctx context.Context, controlPlane *kamaji.ControlPlane) error {
	if c.Writer == nil || controlPlane.Observed.Deployed == 0 {
		return nil
	}
	write := plannedWrite{
		subject: "the scale-down of Deployment " + controlPlane.Observed.Name,
		reason:  backupsv1alpha1.ReasonSleepRefused,
		remedy:  ownWriteRemedy,
	}
	return c.judge(write, client.IgnoreNotFound(controlPlane.ScaleDeployment(ctx, c.Writer, 0, client.DryRunAll)))
}

// CheckAPIServer checks that a control plane would get a new API server once its current ones are gone. A control plane
// without API servers passes, because it has nothing to lose.
func (c *Checks) CheckAPIServer(ctx context.Context, controlPlane *kamaji.ControlPlane) error {
	next := controlPlane.NextAPIServer()
	if c.Writer == nil || next == nil {
		return nil
	}
	// A policy may select Pods by the start of their names. Kubernetes generates no suffix with a vowel.
	next.Name = next.OwnerReferences[0].Name + "-trial"
	_, err := c.checkAdmission(ctx, plannedChange{
		namespace: next.Namespace,
		subject:   "a new API server of TenantControlPlane " + controlPlane.Observed.Name,
		reason:    backupsv1alpha1.ReasonSleepRefused,
		replacements: []replacement{{
			old:        Objects{Pods: controlPlane.APIServers()},
			successors: Objects{Pods: []corev1.Pod{*next}},
		}},
	})
	return err
}
