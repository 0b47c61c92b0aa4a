package steps

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
)

// ObserveControlPlanes reads the control planes that the restore scales down or up. Until data are changed, it also
// refuses the restore if a control plane cannot be stopped, or if the one control plane to restore is gone.
func ObserveControlPlanes(ctx context.Context, rc *Context) error {
	cp := rc.Checkpoint
	if cp == nil || state.Terminal(rc.State) {
		return nil
	}

	facts := &rc.State.Live
	facts.ScaledBy = cp.ScaledBy
	facts.HalfInBackup = cp.HalfRestored

	names, err := rc.Method.ControlPlanes(ctx, rc)
	if err != nil {
		return err
	}
	controlPlanes, err := rc.readControlPlanes(ctx, names)
	if err != nil {
		return err
	}
	for _, controlPlane := range controlPlanes {
		if controlPlane == nil {
			continue
		}
		rc.ControlPlanes = append(rc.ControlPlanes, controlPlane)
		facts.ControlPlanes = append(facts.ControlPlanes, controlPlane.Observed)
		facts.ScaledBy = cmp.Or(facts.ScaledBy, controlPlane.Observed.ScaledBy)
	}

	if !state.Reversible(rc.State) {
		return nil
	}
	// A restore of one control plane cannot continue without it. Other restores ignore a control plane that is gone.
	stopsNamedControlPlane := cp.ControlPlane != "" && len(names) == 1
	if stopsNamedControlPlane && len(facts.ControlPlanes) == 0 {
		rc.State.Obstacles = []observed.Obstacle{{
			Reason:  backupsv1alpha1.ReasonAborted,
			Message: fmt.Sprintf("TenantControlPlane %s is gone", cp.ControlPlane),
		}}
	}
	rc.Refuse(checkStoppable(facts.ControlPlanes))
	return nil
}

// readControlPlanes reads control planes in parallel. The result has nil for a control plane that does not exist.
func (rc *Context) readControlPlanes(ctx context.Context, names []string) ([]*kamaji.ControlPlane, error) {
	controlPlanes := make([]*kamaji.ControlPlane, len(names))
	errs := make([]error, len(names))
	awaitsAPIServers := state.Decided(rc.State) && WasScaledDown(rc.State)
	members.InParallel(len(names), func(i int) {
		controlPlanes[i], errs[i] = rc.Scaler().Get(ctx, names[i])
		found := errs[i] == nil && controlPlanes[i] != nil
		if awaitsAPIServers && found && !controlPlanes[i].Observed.OwnPause {
			errs[i] = rc.Scaler().ObserveRoute(ctx, controlPlanes[i])
		}
	})
	return controlPlanes, errors.Join(errs...)
}

// checkStoppable returns a refusal if any of the control planes cannot be stopped, and otherwise nil.
func checkStoppable(controlPlanes []observed.ControlPlane) *observed.Problem {
	for _, controlPlane := range controlPlanes {
		if controlPlane.Blocked != "" {
			return &observed.Problem{
				Reason:  backupsv1alpha1.ReasonSleepRefused,
				Message: controlPlane.Blocked + "; then create a new RestoreJob",
			}
		}
	}
	return nil
}

// ControlPlaneNames returns the matching control planes on this etcd, as namespace/name.
func (rc *Context) ControlPlaneNames(
	ctx context.Context, finder *kamaji.Finder, matches func(*kamajiv1alpha1.TenantControlPlane) bool,
) ([]string, error) {
	_, controlPlanes, err := finder.ControlPlanes(ctx, rc.Job.Namespace, rc.Application())
	if err != nil {
		return nil, err
	}

	var names []string
	for i := range controlPlanes {
		controlPlane := &controlPlanes[i]
		if matches(controlPlane) {
			names = append(names, controlPlane.Namespace+"/"+controlPlane.Name)
		}
	}
	return names, nil
}
