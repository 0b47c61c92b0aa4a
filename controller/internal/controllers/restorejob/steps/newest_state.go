package steps

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// The Backups from before a restore have the data that it has replaced. Unless a change log has recorded the restore, the
// newest of them would stay the newest good state. So the restored Backup is annotated, which takes effect at once, and a
// run of the Plan follows, which reaches the store and the mirrors too.

// replacesGoodState reports whether a restore takes a whole etcd or whole control planes back. A migration and a quorum
// recovery restore the newest data. The command recover creates the control planes afterwards, and starts its own run.
func (rc *Context) replacesGoodState() bool {
	cp := rc.Checkpoint
	ofRequest := rc.Job.Annotations[backupsv1alpha1.AnnotationGeneratedJob] == rc.Job.Name
	ofRecover := metav1.HasAnnotation(rc.Job.ObjectMeta, backupsv1alpha1.AnnotationRecovery)
	restoresNewestData := cp.RequireUnmodified || ofRequest
	if cp.DryRun || restoresNewestData || ofRecover {
		return false
	}
	ofOtherClient := cp.Live() && cp.ControlPlane == "" && !cp.AllControlPlanes()
	return !ofOtherClient && !cp.Partial() && !cp.Undeletes()
}

func needsNewestState(s state.Observed) bool {
	return restoredData(s) && s.Checkpoint.NewestStatePending
}

func decideRecordNewestState(state.Observed) Decision {
	return Do("RecordNewestState", recordNewestState, backupsv1alpha1.ReasonResuming,
		"making the restored state the newest good one")
}

// recordNewestState annotates the Backups, and requests the run. If either is refused, the job ends all the same.
func recordNewestState(ctx context.Context, rc *Context) error {
	backups, err := rc.backupsOfEtcd(ctx)
	if err != nil {
		return err
	}
	logged, err := rc.changeLogHasRestore(ctx)
	if err != nil {
		return err
	}

	scope := rc.restoreScope(ctx)
	// The log after a Replace has no base yet.
	loggedAlready := logged && rc.Checkpoint.Live()
	if err := rc.warnIfRefused(rc.annotateRestored(ctx, backups, scope, loggedAlready)); err != nil {
		return err
	}
	// A change log does not end the problem of a half-restored Backup.
	needsRun := !logged || newestIsHalfRestored(backups, scope)
	if len(scope) > 0 && needsRun {
		if err := rc.warnIfRefused(rc.requestRun(ctx, scope)); err != nil {
			return err
		}
	}

	rc.Checkpoint.NewestStatePending = false
	return rc.SaveCheckpoint(ctx)
}

// warnIfRefused turns an error that a retry would not change into a Warning.
func (rc *Context) warnIfRefused(err error) error {
	if !isPermanent(err) {
		return err
	}
	rc.Warn(backupsv1alpha1.ReasonBackupNeeded, "%s", statemachine.EventNote(
		"take a backup now, so that no Backup from before the restore counts as the newest good state: "+err.Error()))
	return nil
}

func (rc *Context) backupsOfEtcd(ctx context.Context) ([]backupsv1alpha1.Backup, error) {
	list := &backupsv1alpha1.BackupList{}
	if err := rc.Uncached.List(ctx, list, client.InNamespace(rc.Job.Namespace)); err != nil {
		return nil, fmt.Errorf("list Backups: %w", err)
	}
	return slices.DeleteFunc(list.Items, func(b backupsv1alpha1.Backup) bool {
		return !backupstrategy.KindOf(&b).HoldsSnapshot() || b.Spec.ApplicationRef.Name != rc.Application()
	}), nil
}

// changeLogHasRestore reports whether a change log has the restored state. After a Replace, a new log gets it as its base.
func (rc *Context) changeLogHasRestore(ctx context.Context) (bool, error) {
	cp := rc.Checkpoint
	if cp.HasIntent(checkpoint.StepWrite) {
		return cp.UndoRevision != 0, nil
	}
	logs, _, err := changelogstate.Get(ctx, rc.Uncached, rc.Checkpoints.Namespace, rc.Job.Namespace, cp.Application)
	return len(logs.Ledger.Plans) > 0, err
}

func (rc *Context) restoreScope(ctx context.Context) backupstrategy.RestoreScope {
	if !rc.Checkpoint.Live() {
		return backupstrategy.RestoreScope{backupsv1alpha1.WholeEtcd}
	}
	scope := slices.Sorted(maps.Values(rc.restoredControlPlanes()))
	if len(scope) > 0 && rc.restoredEveryControlPlane(ctx) {
		scope = append(scope, backupsv1alpha1.WholeEtcd)
	}
	return scope
}

// annotateRestored removes the earlier restores of a scope from all Backups. It records this one in its Backup, if that
// Backup is the only record of the restored state.
func (rc *Context) annotateRestored(
	ctx context.Context, backups []backupsv1alpha1.Backup, scope backupstrategy.RestoreScope, logged bool,
) error {
	cp := rc.Checkpoint
	asInBackup := cp.Source.Log == nil && cp.FromPrefix == ""
	for i := range backups {
		backup := &backups[i]
		restores := backupstrategy.Restores{}
		for subject, at := range backupstrategy.RestoresOf(backup) {
			if !scope.Covers(subject) {
				restores[subject] = at
			}
		}
		if backup.UID == cp.BackupUID && asInBackup && !logged {
			for _, subject := range scope {
				restores[subject] = cp.Outcome.At.UTC()
			}
			if !backupstrategy.KindOf(backup).OfWholeEtcd() {
				delete(restores, backupsv1alpha1.WholeEtcd)
			}
		}

		before := backup.DeepCopy()
		backupstrategy.SetRestores(backup, restores)
		if equality.Semantic.DeepEqual(before.Annotations, backup.Annotations) {
			continue
		}
		// The removal of the last annotation is sent as the removal of all, which must not hit one that was added meanwhile.
		patch := client.MergeFromWithOptions(before, client.MergeFromWithOptimisticLock{})
		if err := rc.Client.Patch(ctx, backup, patch); client.IgnoreNotFound(err) != nil {
			return fmt.Errorf("annotate Backup %q: %w", backup.Name, err)
		}
	}
	return nil
}

// newestIsHalfRestored reports whether a control plane of a scope is half restored in the newest regular Backup.
func newestIsHalfRestored(backups []backupsv1alpha1.Backup, scope backupstrategy.RestoreScope) bool {
	newest := &backupsv1alpha1.Backup{}
	for i := range backups {
		backup := &backups[i]
		if backupstrategy.KindOf(backup) == backupstrategy.Regular && !backup.Spec.TakenAt.Before(&newest.Spec.TakenAt) {
			newest = backup
		}
	}
	return slices.ContainsFunc(backupstrategy.ControlPlanesIn(newest), func(p backupstrategy.ManifestControlPlane) bool {
		return p.HalfRestored && scope.Covers(p.UID)
	})
}
