package steps

import (
	"context"
	"fmt"
	"slices"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/deletionmark"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/snapshots"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// +kubebuilder:rbac:groups=backups.cozystack.io,resources=backups,verbs=list

// DiscardSafetyRules give up the safety snapshots of a live restore that has failed before it stopped or wrote
// anything. Otherwise each refusal would leave a Backup. The rules precede the final status, which must not name such a
// Backup. CleanupRules then delete a snapshot that has no Backup.
var DiscardSafetyRules = []Rule{
	{
		Name: "DiscardSafety",
		When: func(s state.Observed) bool {
			safety := s.Checkpoint.Safety
			return failedEarly(s) && safety.Wanted() && !safety.Discarded && clusterKeepsItsData(s)
		},
		Then: func(state.Observed) Decision {
			return Do("DiscardSafety", discardSafety, backupsv1alpha1.ReasonAborted,
				"the safety snapshot is not needed, because nothing was changed")
		},
	},
}

// failedEarly reports whether a live restore has failed before it stopped a control plane or wrote a key.
func failedEarly(s state.Observed) bool {
	if !state.Decided(s) || s.Checkpoint.Outcome.Succeeded || usesReplace(s) {
		return false
	}
	return !s.Checkpoint.HasIntent(checkpoint.StepScaleDown) && !s.Checkpoint.HasIntent(checkpoint.StepWrite)
}

// LeftNothingBehind reports whether a live restore has failed early, and keeps no safety snapshot.
func LeftNothingBehind(s state.Observed) bool {
	safety := s.Checkpoint.Safety
	keepsSnapshot := safety.Wanted() && !safety.IsDiscarded()
	return failedEarly(s) && !keepsSnapshot
}

// clusterKeepsItsData reports whether the cluster of the safety snapshot serves, and is to stay. If not, that snapshot
// may be the last copy of the data.
func clusterKeepsItsData(s state.Observed) bool {
	if !s.Bootstrapped() || s.ClusterUnwanted() || s.Cluster.UID != string(s.Checkpoint.Safety.ClusterUID) {
		return false
	}
	if s.Safety.ControlPlaneDeleted {
		return false // Kamaji deletes its keys.
	}
	// The members may count as ready for a while after they have stopped answering.
	foundUnavailable := s.Checkpoint.Outcome.Reason == backupsv1alpha1.ReasonNotRunning
	return s.Quorum.CanServe() && !foundUnavailable
}

// observeDeletedControlPlane looks for the control plane of a restore that may discard its safety snapshot.
func (rc *Context) observeDeletedControlPlane(ctx context.Context) error {
	cp := rc.Checkpoint
	if cp.ControlPlane == "" || !failedEarly(rc.State) || state.Terminal(rc.State) {
		return nil
	}

	checkedUID := ""
	if cp.Findings != nil {
		checkedUID = cp.Findings.ControlPlaneUID
	}
	names, err := rc.ControlPlaneNames(ctx, rc.Finder(), func(controlPlane *kamajiv1alpha1.TenantControlPlane) bool {
		recreated := checkedUID != "" && checkedUID != string(controlPlane.UID)
		return controlPlane.DeletionTimestamp.IsZero() && !recreated
	})
	rc.State.Safety.ControlPlaneDeleted = !slices.Contains(names, cp.ControlPlane)
	return err
}

// discardedWithoutBackup reports whether a discarded safety snapshot is complete, and has no Backup whose deletion
// would delete it too. Its deletion waits for the release of the lock, which a refused deletion must not hold up.
func discardedWithoutBackup(s state.Observed) bool {
	return s.Checkpoint.Safety.IsDiscarded() && s.Safety.Orphaned && s.Safety.Complete && !s.Lock.Mine
}

// discardSafety marks the Backups of the job's safety snapshots for deletion. If that is refused, they stay, so that
// the job can end.
func discardSafety(ctx context.Context, rc *Context) error {
	backups, err := rc.safetyBackups(ctx)
	if err != nil {
		return err
	}

	mark := map[string]any{backupsv1alpha1.AnnotationRemove: "true"}
	for _, backup := range backups {
		// The annotation is this mark from an earlier attempt, or a user's decision.
		if _, annotated := backup.Annotations[backupsv1alpha1.AnnotationRemove]; annotated {
			continue
		}
		err := deletionmark.Patch(ctx, rc.Client, client.ObjectKeyFromObject(backup), backup.ResourceVersion, mark)
		if isPermanent(err) {
			rc.Warn(backupsv1alpha1.ReasonSafetySnapshotStored, "%s",
				statemachine.EventNote("the safety snapshot is not needed, but stays: "+err.Error()))
		} else if err != nil {
			return err
		}
	}

	rc.Checkpoint.Safety.Discarded = true
	return rc.SaveCheckpoint(ctx)
}

// safetyBackups returns the Backups of the job's safety snapshots.
func (rc *Context) safetyBackups(ctx context.Context) ([]*backupsv1alpha1.Backup, error) {
	list := &backupsv1alpha1.BackupList{}
	ofJob := client.MatchingLabels(backupstrategy.OwnerLabels(rc.Job))
	if err := rc.Uncached.List(ctx, list, client.InNamespace(rc.Job.Namespace), ofJob); err != nil {
		return nil, fmt.Errorf("list Backups: %w", err)
	}

	var backups []*backupsv1alpha1.Backup
	for i := range list.Items {
		if backup := &list.Items[i]; rc.holdsSafetySnapshot(backup) {
			backups = append(backups, backup)
		}
	}
	return backups, nil
}

// holdsSafetySnapshot reports whether a Backup is of one of this job's safety snapshots. Its labels do not show that,
// because an earlier job may have had the same name.
func (rc *Context) holdsSafetySnapshot(backup *backupsv1alpha1.Backup) bool {
	for retakes := range rc.Checkpoint.Safety.Retakes + 1 {
		if snapshots.IsBackupOf(backup, safetySnapshotName(rc.Job, retakes)) {
			return true
		}
	}
	return false
}
