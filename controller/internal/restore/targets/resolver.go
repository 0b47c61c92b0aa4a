package targets

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/deletionmark"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/lock"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// Resolver resolves the recovery target of one restore. It may run in the background, so give it copies.
//
// A window is a period in which any moment can be restored from a base.
type Resolver struct {
	Clients
	Checkpoint checkpoint.Checkpoint
	// BackupName names the Backup whose change log is read.
	BackupName string
	Target     changelog.Target
	Logs       changelogstate.State
	// Lock lists the periods in which earlier live restores wrote keys.
	Lock *lock.Lock
	// Cluster is the running EtcdCluster, or nil.
	Cluster *unstructured.Unstructured
	// Serving reports that the cluster has a quorum, so that clients may still write.
	Serving bool
}

// Resolve finds the target's point in the change log. The update that it returns pins the point in the checkpoint,
// together with the warnings about that state.
func (r Resolver) Resolve(ctx context.Context) (Update, error) {
	var err error
	if r.Target, err = r.targetBeforeDeletion(ctx); err != nil {
		return nil, r.withAlternative(ctx, err)
	}
	wipes := &changelogstate.Wipes{}
	point, err := r.findPoint(ctx, wipes)
	if err != nil {
		return nil, r.withAlternative(ctx, err)
	}
	if err := r.checkPredecessorExisted(wipes); err != nil {
		return nil, err
	}
	backups, err := r.listBackups(ctx)
	if err != nil {
		return nil, err
	}
	newerNote, err := r.checkLatest(backups, point)
	if err != nil {
		return nil, err
	}
	halfRestored, err := r.halfRestoredAtTarget(ctx, point, wipes)
	if err != nil {
		return nil, err
	}
	lost := r.lostControlPlaneWarnings(ctx, backups, point)

	return func(cp *checkpoint.Checkpoint) {
		warnings := append(r.warnings(point, newerNote, halfRestored), lost...)
		cp.Source.Log = &point
		cp.Revision = point.Revision
		cp.TargetWarnings = warnings
		cp.HalfRestored = slices.Concat(cp.HalfRestored, halfRestored)

		// HighWater is the highest revision that clients may have seen. It includes the revisions after the target.
		for _, changeLog := range r.Logs.All() {
			cp.HighWater = max(cp.HighWater, changeLog.Head.Revision)
		}
	}, nil
}

// findPoint verifies the change log up to the target. An audit may have found that a part of the log does not match
// etcd's keys. findPoint refuses a target that needs such a part.
func (r Resolver) findPoint(ctx context.Context, wipes *changelogstate.Wipes) (location.LogPoint, error) {
	point, err := r.pointOf(ctx, r.Target, wipes)
	if err != nil {
		return location.LogPoint{}, err
	}
	if err := r.Logs.Audited(point.LogID, point.BaseRevision, point.Revision); err != nil {
		return location.LogPoint{}, fault.Terminalf(backupsv1alpha1.ReasonChangeLogDamaged, "%w", err)
	}
	return point, nil
}

// pointOf verifies the change log of the restored Backup up to a target, and returns the target's point in that log.
func (r Resolver) pointOf(
	ctx context.Context, target changelog.Target, wipes *changelogstate.Wipes,
) (location.LogPoint, error) {
	return r.readLog(ctx, r.Checkpoint.Source, target, observedBy(wipes))
}

// observedBy returns the function for readLog that passes each revision to wipes.
func observedBy(wipes *changelogstate.Wipes) func(changelog.Revision) error {
	return func(revision changelog.Revision) error {
		wipes.Observe(revision)
		return nil
	}
}

// readLog verifies a change log up to a target, and calls each with the changes of the keys that are restored.
func (r Resolver) readLog(
	ctx context.Context, source location.Source, target changelog.Target, each func(changelog.Revision) error,
) (location.LogPoint, error) {
	return r.ChangeLogs.Resolve(ctx, r.Restore, source, r.snapshotPrefix(), target, r.headOf, each)
}

// headOf returns the head of a change log, which records how far the log has been written. It returns nil if this
// Kubernetes cluster has no record of the log.
func (r Resolver) headOf(logID string) *changelog.Head {
	return r.Logs.Head(logID)
}

// listBackups returns the application's Backups in the restored lineage. With the option controlPlaneUID, it returns
// only the Backups that hold the data of that control plane. It never returns a Backup of only another control plane,
// nor one from a file that the job does not name.
func (r Resolver) listBackups(ctx context.Context) ([]backupsv1alpha1.Backup, error) {
	list := &backupsv1alpha1.BackupList{}
	if err := r.Reader.List(ctx, list, client.InNamespace(r.Checkpoint.Job.Namespace)); err != nil {
		return nil, fmt.Errorf("list Backups: %w", err)
	}

	backups := list.Items
	if r.Checkpoint.ControlPlaneUID != "" {
		backups = r.holdingControlPlane(backups)
	}
	return slices.DeleteFunc(backups, func(backup backupsv1alpha1.Backup) bool {
		hasKeys := backupstrategy.Covers(backupstrategy.OnlyPrefix(&backup), r.snapshotPrefix())
		isUnnamedFile := backupstrategy.KindOf(&backup) == backupstrategy.FromFile && backup.Name != r.BackupName
		return !hasKeys || isUnnamedFile || !r.inRestoredLineage(&backup)
	}), nil
}

// snapshotPrefix returns where a snapshot has the keys that are restored. It is empty for the method Replace.
func (r Resolver) snapshotPrefix() string {
	return cmp.Or(r.Checkpoint.FromPrefix, r.Checkpoint.Prefix)
}

// inRestoredLineage reports whether a Backup has the same application and lineage as the restored Backup.
func (r Resolver) inRestoredLineage(backup *backupsv1alpha1.Backup) bool {
	ref := backup.Spec.ApplicationRef
	sameApplication := backupstrategy.IsEtcdApplication(ref) && ref.Name == r.Checkpoint.Application
	return sameApplication && lineage.OfBackup(backup, r.Cluster) == r.Checkpoint.Lineage
}

// holdingControlPlane keeps the Backups that have all keys of the control plane. Such a Backup records the control
// plane, on the same DataStore as the job's Backup does. The DataStore matters during a migration to this etcd: until
// Kamaji has copied all keys, a Backup records the previous DataStore.
func (r Resolver) holdingControlPlane(backups []backupsv1alpha1.Backup) []backupsv1alpha1.Backup {
	uid := r.Checkpoint.ControlPlaneUID
	dataStore := ""
	for i := range backups {
		if backups[i].Name == r.BackupName {
			dataStore = recordedDataStore(&backups[i], uid)
			break
		}
	}

	return slices.DeleteFunc(backups, func(backup backupsv1alpha1.Backup) bool {
		onOtherDataStore := dataStore != "" && recordedDataStore(&backup, uid) != dataStore
		return onOtherDataStore || !backupstrategy.ControlPlanesIn(&backup).Holds(uid)
	})
}

// recordedDataStore returns the DataStore that a Backup records for the control plane with this UID, or "".
func recordedDataStore(backup *backupsv1alpha1.Backup, uid string) string {
	listed, _ := backupstrategy.ControlPlanesIn(backup).WithUID(uid)
	return listed.DataStore
}

// snapshotsOf converts Backups for package changelogstate. It keeps the usable bases, and the imported Backups that may be
// bases.
func snapshotsOf(backups []backupsv1alpha1.Backup) []changelogstate.Snapshot {
	var snapshots []changelogstate.Snapshot
	for i := range backups {
		if snapshot, ok := changelogstate.SnapshotOf(&backups[i]); ok {
			snapshots = append(snapshots, snapshot)
		}
	}
	return snapshots
}

// baseRules returns the rules for choosing a base. They name no lineage, because listBackups has already filtered by
// it.
func (r Resolver) baseRules() changelogstate.Rules {
	rules := changelogstate.Rules{ControlPlaneUID: r.Checkpoint.ControlPlaneUID}
	if open := r.Logs.Logs.Open; open != nil {
		rules.Through = open.Head.Through
	}
	return rules
}

// windowsOf returns the windows of these Backups, oldest first, with the bases from which a restore should start.
func (r Resolver) windowsOf(backups []backupsv1alpha1.Backup) []changelogstate.Window {
	return changelogstate.WindowsToRestore(snapshotsOf(backups), r.baseRules())
}

// reasonsWithAlternative are the reasons of the refusals that a restore from another Backup may avoid.
var reasonsWithAlternative = []string{
	backupsv1alpha1.ReasonRecoveryTargetUnreachable,
	backupsv1alpha1.ReasonChangeLogNotFound,
	backupsv1alpha1.ReasonChangeLogDamaged,
}

// withAlternative adds advice to a refusal. It names another Backup that reaches the target, or else says what the
// other Backups do reach.
func (r Resolver) withAlternative(ctx context.Context, refusal error) error {
	reason := fault.ReasonOf(refusal, "")
	if !slices.Contains(reasonsWithAlternative, reason) {
		return refusal
	}

	backups, err := r.listBackups(ctx)
	if err != nil {
		return err
	}

	if safety := r.safetySnapshotBeforeTarget(backups); safety != nil {
		return fault.Terminalf(reason, "%w. To undo the restore that followed this revision, restore the safety snapshot "+
			"from %s, Backup %q, with the same options but without a target", refusal,
			text.ExactTime(safety.Spec.TakenAt.Time), safety.Name)
	}

	// ChooseBase normally prefers an earlier good base to a newer base with a flaw. If the log is damaged, the earlier
	// base would need the damaged part too, so the newer base may be the only alternative.
	rules := r.baseRules()
	rules.KeepFlawed = reason == backupsv1alpha1.ReasonChangeLogDamaged
	base, err := changelogstate.ChooseBase(snapshotsOf(backups), r.Target, rules)
	if fault.ReasonOf(err, "") == backupsv1alpha1.ReasonChangeLogNotFound {
		return refusal
	}
	if err != nil {
		return fault.Terminalf(reason, "%w. No other Backup reaches it: %w", refusal, err)
	}
	if base.Backup == r.BackupName || !r.avoidsRefusal(base.Base, refusal) {
		return refusal
	}
	return fault.Terminalf(reason, "%w. Backup %q reaches the target, so restore that one", refusal, base.Backup)
}

// maxSafetyLead is how long before its first write a live restore may have taken its safety snapshot. An older one is
// of another restore.
const maxSafetyLead = 15 * time.Minute

// safetySnapshotBeforeTarget returns the safety snapshot of the live restore that the target would undo, or nil.
func (r Resolver) safetySnapshotBeforeTarget(backups []backupsv1alpha1.Backup) *backupsv1alpha1.Backup {
	write, found := r.Lock.WriteAfter(r.Target.Revision)
	if !found {
		return nil
	}
	var newest *backupsv1alpha1.Backup
	since := write.From.Add(-maxSafetyLead)
	for i := range backups {
		backup := &backups[i]
		takenAt := backup.Spec.TakenAt.Time
		inPeriod := takenAt.After(since) && !takenAt.After(write.From.Time)
		if inPeriod && backupstrategy.KindOf(backup).IsSafety() && deletionmark.IsUsable(backup) {
			newest, since = backup, takenAt
		}
	}
	return newest
}

// avoidsRefusal reports whether a restore from another base would succeed where this restore was refused. It is not
// enough that the base's window covers the target.
func (r Resolver) avoidsRefusal(base changelogstate.Base, refusal error) bool {
	// An open window has no end, so it also covers targets that the log will not reach in time.
	if head := r.headOf(base.LogID); head != nil {
		timeTooLate := r.Target.Time.After(head.Through.Add(MaxFlushWait))
		revisionTooHigh := r.Target.Revision > head.Revision
		if timeTooLate || revisionTooHigh {
			return false
		}
	}

	// A window does not show damaged segments. The other base helps only if it lies beyond the readable part.
	var readable *changelog.RangeError
	if errors.As(refusal, &readable) && errors.Is(refusal, changelog.ErrDamaged) {
		return base.Revision > readable.Last
	}
	return true
}

// checkLatest applies only to the target "latest". It refuses the restore if a later change log has a newer state.
// Otherwise it returns a note if a Backup or another log is newer than the point, and an empty one if nothing is.
func (r Resolver) checkLatest(backups []backupsv1alpha1.Backup, point location.LogPoint) (checkpoint.Note, error) {
	if !r.Target.Latest {
		return checkpoint.Note{}, nil
	}

	if windows := r.windowsOf(backups); len(windows) > 0 {
		newestWindow := windows[len(windows)-1]
		if err := r.checkNotFollowed(newestWindow, point); err != nil {
			return checkpoint.Note{}, err
		}
	}

	if note := r.newerBackupNote(backups, point); note.Text != "" {
		return note, nil
	}
	return r.newerLogNote(point), nil
}

// checkNotFollowed returns a refusal if the newest window belongs to a later change log than the point. The point is
// then the end of its own log, but not the latest state. The refusal recommends no other Backup, because the later log
// may be that of an etcd that has started again from nothing.
func (r Resolver) checkNotFollowed(newest changelogstate.Window, point location.LogPoint) error {
	sameLog := newest.LogID == point.LogID
	startsEarlier := newest.Start.Before(point.Time.Truncate(time.Second))
	if sameLog || startsEarlier {
		return nil
	}

	return fault.Terminalf(backupsv1alpha1.ReasonRecoveryTargetUnreachable,
		"the change log of Backup %q ends at %s, and a newer one follows it. "+
			"For the end of this log, set spec.options.recoveryRevision to %d. "+
			"The newer log lacks these data if etcd has lost them in between. If it has not, choose a later Backup",
		r.BackupName, text.ExactTime(point.Time), point.Revision)
}
