package replace

import (
	"context"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/steps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
)

// HalfRestoredRules stop the control planes that are half restored in the Backup, before the cluster is replaced with
// that Backup. Half restored means that a live restore had written some of a control plane's keys, but not all. If the
// control plane ran on such data, its controllers could delete disks.
var HalfRestoredRules = []steps.Rule{
	{Name: "StopHalfRestored", When: steps.AnyControlPlane(needsStop), Then: decideStopHalfRestored},
	{Name: "AwaitHalfRestored", When: anyControlPlaneRuns, Then: steps.DecideAwaitScaleDown},
}

// needsStop reports whether one of the three steps that stop a control plane is due: pausing the KamajiControlPlane
// that owns it, pausing Kamaji's reconciliation of it, or scaling its Deployment to zero.
func needsStop(controlPlane observed.ControlPlane) bool {
	return controlPlane.OwnerActive() || controlPlane.NeedsPause() || controlPlane.NeedsScaleDown()
}

func anyControlPlaneRuns(s state.Observed) bool { return !steps.AllStopped(s) }

func decideStopHalfRestored(state.Observed) steps.Decision {
	return steps.WithStatus(steps.Do("StopHalfRestored", stopHalfRestored, backupsv1alpha1.ReasonSleeping,
		"stopping the control planes that are half restored in the Backup"))
}

func stopHalfRestored(ctx context.Context, rc *steps.Context) error {
	if err := rc.CheckScaleDown(ctx); err != nil {
		return err
	}
	return steps.ForEachControlPlane(steps.Where(needsStop), kamaji.Scaler.Stop)(ctx, rc)
}

// controlPlanesToScale returns the control planes that are half restored in the Backup. Once the cluster is recreated,
// it adds the control planes that an unfinished restore or a migration has left stopped. Between the intent to delete
// and the outcome, it returns none.
func controlPlanesToScale(ctx context.Context, rc *steps.Context) ([]string, error) {
	cp := rc.Checkpoint
	finder := rc.Finder()

	// cp.HalfRestored comes from the Backup, which a tenant can write. So its names are not used directly. They only
	// select among the control planes that use this etcd.
	backupHasHalfRestored := len(cp.HalfRestored) > 0
	halfRestoredInBackup := func(controlPlane *kamajiv1alpha1.TenantControlPlane) bool {
		return slices.Contains(cp.HalfRestored, kamaji.QualifiedName(controlPlane))
	}

	if steps.Replaced(cp) {
		if !backupHasHalfRestored && !searchesStoppedControlPlanes(rc.State) {
			return nil, nil
		}
		// A successful restore searches twice, and NeedsHistory is true during the first search. That search may read
		// stale data, because the control planes were stopped before this restore began, and the second search reads
		// current data.
		finder.AllowStale = steps.NeedsHistory(rc.State)
		// The error is ignored, because the restore must end even if the control planes cannot be listed.
		names, _ := rc.ControlPlaneNames(ctx, finder, func(controlPlane *kamajiv1alpha1.TenantControlPlane) bool {
			return halfRestoredInBackup(controlPlane) || leftStopped(controlPlane)
		})
		return names, nil
	}

	// Rules scale control planes only before the intent to delete, and once the outcome is recorded.
	mayScale := state.Reversible(rc.State) || state.Decided(rc.State)
	if backupHasHalfRestored && mayScale {
		return rc.ControlPlaneNames(ctx, finder, halfRestoredInBackup)
	}
	return nil, nil
}

// leftStopped reports whether an unfinished restore or a migration has left its annotation on a control plane.
func leftStopped(controlPlane *kamajiv1alpha1.TenantControlPlane) bool {
	return metav1.HasAnnotation(controlPlane.ObjectMeta, backupsv1alpha1.AnnotationAsleepFor) ||
		metav1.HasAnnotation(controlPlane.ObjectMeta, backupsv1alpha1.AnnotationHalfRestored)
}

// searchesStoppedControlPlanes reports whether a successful restore looks for stopped control planes in this reconcile.
// Each search lists all control planes of the platform, so the restore searches at only two steps. The second search
// covers a failure of the first.
func searchesStoppedControlPlanes(s state.Observed) bool {
	// After a success, the restore first adds itself to the cluster's history.
	firstStepAfterOutcome := steps.NeedsHistory(s)
	// Later it removes the fence, and then lists the API servers to restart.
	lastStepBeforeRestart := !holdsLockWithFence(s) && !s.APIServers.Listed
	return firstStepAfterOutcome || lastStepBeforeRestart
}
