package targets

import (
	"context"
	"slices"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/goodstate"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/deletionmark"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// warnings returns how the restored data may differ from what the user expects. newerNote is the result of checkLatest,
// and halfRestored the result of halfRestoredAtTarget.
func (r Resolver) warnings(point location.LogPoint, newerNote checkpoint.Note, halfRestored []string) []checkpoint.Note {
	var warnings []checkpoint.Note
	at := text.ExactTime(point.Time)

	if point.Uncertain {
		warnings = append(warnings, checkpoint.Warningf(
			"the writer was catching up at %s, so the target was rounded down to revision %d, "+
				"and changes from before that time may be missing", at, point.Revision))
	}
	if point.EndUnverified {
		warnings = append(warnings, r.unverifiedEndWarning(point))
	}

	age := r.Checkpoint.BeganAt.Sub(point.Time)
	mayBeOutdated := newerNote.Text != "" || r.mayHaveMissedWrites(age)
	if r.Target.Latest && mayBeOutdated {
		warnings = append(warnings, checkpoint.Warningf(
			"the change log ends at %s, %s before this restore began. "+
				"Anything that etcd accepted since is not restored%s",
			at, max(age, 0).Round(time.Second), newerNote.Text).Naming(newerNote.Backups...))
	}

	if len(halfRestored) > 0 {
		const maxListed = 20
		listed := halfRestored[:min(len(halfRestored), maxListed)]
		warnings = append(warnings, checkpoint.Warningf(
			"at %s, a restore had not finished writing %s. Choose a time before or after that restore",
			at, strings.Join(listed, ", ")))
	}

	// The remaining warnings apply only to the method Replace, which builds the whole database from the Backup and the
	// change log.
	if r.Checkpoint.Live() {
		return warnings
	}
	changeLog, _ := r.Logs.Log(point.LogID)
	if change, changed := changeLog.AuthChangeBetween(r.Checkpoint.TakenAt.Time, point.Time); changed {
		warnings = append(warnings, checkpoint.Warningf(
			"etcd's users, passwords and roles return to those of Backup %q, "+
				"because the change log does not record them. "+
				"They changed between %s and %s: repeat that change afterwards, or restore from a later Backup",
			r.BackupName, text.ExactTime(change.From), text.ExactTime(change.To)).Naming(r.BackupName))
	}
	return append(warnings, checkpoint.Note{
		Code: checkpoint.CodeLeasedKeysDropped,
		Text: "keys with an etcd lease, such as Events, are dropped, because the change log does not record them",
	})
}

// unverifiedEndWarning says that the change log may be incomplete, and by how much if the head shows that.
func (r Resolver) unverifiedEndWarning(point location.LogPoint) checkpoint.Note {
	head := r.headOf(point.LogID)
	if head == nil {
		return checkpoint.Warningf("the end of the change log is unverified, "+
			"because its head is not recorded in this cluster. Segments after %s may be missing",
			text.ExactTime(point.Time))
	}
	return checkpoint.Warningf("the change log can be read only up to revision %d, but it reached revision %d at %s. "+
		"The later changes are not restored", point.Revision, head.Revision, text.ExactTime(head.Through))
}

// mayHaveMissedWrites reports whether etcd may have accepted writes after the end of the change log. age is how long
// before the restore the log ends.
func (r Resolver) mayHaveMissedWrites(age time.Duration) bool {
	if r.Serving && age > 0 {
		return true
	}
	// A cluster without a quorum accepts no writes. But a log that ends long before the restore may have stalled while
	// etcd was still running.
	const shortestFlushInterval = 0
	return age > changelogstate.MaxLag(shortestFlushInterval)
}

// newerBackupNote names the newest usable Backup that was taken after the point, or returns an empty note. It
// advises no restore, because that Backup may be of an etcd that was recovered to an earlier state.
func (r Resolver) newerBackupNote(backups []backupsv1alpha1.Backup, point location.LogPoint) checkpoint.Note {
	var newest *backupsv1alpha1.Backup
	newestTime := point.Time
	for i := range backups {
		backup := &backups[i]
		if backup.Name == r.BackupName || !deletionmark.IsUsable(backup) {
			continue
		}
		if backup.Spec.TakenAt.After(newestTime) {
			newest = backup
			newestTime = backup.Spec.TakenAt.Time
		}
	}
	if newest == nil {
		return checkpoint.Note{}
	}
	return checkpoint.Warningf(". Backup %q of %s was taken later, but may have older data",
		newest.Name, text.ExactTime(newestTime)).Naming(newest.Name)
}

// newerLogNote says that another change log of the same lineage continues after the point, or returns an empty note.
func (r Resolver) newerLogNote(point location.LogPoint) checkpoint.Note {
	var note checkpoint.Note
	for _, changeLog := range r.Logs.All() {
		head := changeLog.Head
		otherLogOfLineage := head.LogID != point.LogID && head.Lineage == r.Checkpoint.Lineage
		if otherLogOfLineage && head.Through.After(point.Time) {
			note = checkpoint.Warningf(". After a gap, etcd was still running at %s, with revision %d",
				text.ExactTime(head.Through), head.Revision)
		}
	}
	return note
}

// lostControlPlaneWarnings warns if a control plane to restore was deleted or moved before the point. It finds that out
// from the Backups, and returns at most one warning.
func (r Resolver) lostControlPlaneWarnings(
	ctx context.Context, backups []backupsv1alpha1.Backup, point location.LogPoint,
) []checkpoint.Note {
	backups = slices.DeleteFunc(slices.Clone(backups), func(backup backupsv1alpha1.Backup) bool {
		return backup.Spec.TakenAt.After(point.Time)
	})

	for _, lost := range lineage.NewestGood(backups, r.Checkpoint.Application, r.Checkpoint.Lineage, r.Cluster).Lost {
		concernsRestore := !r.Checkpoint.Live() || r.Checkpoint.ControlPlane == lost.ControlPlane
		if !concernsRestore || lost.Recovered {
			continue
		}
		advice := ". For the data that it had then, use that Backup, or a time before it left this etcd"
		if lost.Recreated {
			// The Backups do not show whether the successor got the data.
			advice = ", and recreated. Unless its data have been restored since, use that Backup, or a time before it left this etcd"
		}
		warning := checkpoint.Warningf("control plane %s was %s after Backup %q of %s%s",
			lost.ControlPlane, r.fateOf(ctx, lost), lost.Last.Name, text.ExactTime(lost.Last.Time), advice)
		return []checkpoint.Note{warning.Naming(lost.Last.Name)}
	}
	return nil
}

// fateOf says why later Backups lack a control plane. A move keeps its UID.
func (r Resolver) fateOf(ctx context.Context, lost goodstate.Loss) string {
	namespace, name, _ := strings.Cut(lost.ControlPlane, "/")
	current := &kamajiv1alpha1.TenantControlPlane{}
	err := r.Reader.Get(ctx, client.ObjectKey{Namespace: namespace, Name: name}, current)
	switch uid := lost.Last.ControlPlanes[lost.ControlPlane]; {
	case apierrors.IsNotFound(err):
		return "deleted"
	case err != nil || uid == "":
		return "deleted or moved"
	case uid == string(current.UID):
		return "moved to another etcd"
	}
	return "deleted"
}

// halfRestoredAtTarget names the control planes that are half restored in the state that the target stands for. A
// control plane is half restored while a live restore, or one of Cozystack's, has written only some of its keys.
func (r Resolver) halfRestoredAtTarget(
	ctx context.Context, point location.LogPoint, wipes *changelogstate.Wipes,
) ([]string, error) {
	halfRestored, err := r.halfRestoredAt(ctx, point, wipes)
	if err != nil {
		return nil, err
	}
	targetIsRevision := r.Target.Revision > 0
	if len(halfRestored) == 0 || !targetIsRevision {
		return halfRestored, nil
	}

	// The target revision may be the last write of a live restore. The state is then complete, although its time falls
	// within that restore. The time of the next revision tells the two cases apart, so the check is repeated with it.
	wipes = &changelogstate.Wipes{}
	next, reachable := r.pointAfterTarget(ctx, wipes)
	if !reachable {
		return halfRestored, nil
	}
	halfRestoredNext, err := r.halfRestoredAt(ctx, next, wipes)
	// The next revision may be the first of a restore of another control plane.
	isComplete := func(name string) bool { return !slices.Contains(halfRestoredNext, name) }
	return slices.DeleteFunc(halfRestored, isComplete), err
}

// pointAfterTarget returns the point of the revision that follows the target, if the change log reaches it.
func (r Resolver) pointAfterTarget(
	ctx context.Context, wipes *changelogstate.Wipes,
) (point location.LogPoint, reachable bool) {
	next := changelog.Target{Revision: r.Target.Revision + 1}
	point, err := r.pointOf(ctx, next, wipes)
	return point, err == nil
}

// halfRestoredAt names the control planes that a restore was writing at the point, or had left unfinished. wipes has
// observed the change log up to the point.
func (r Resolver) halfRestoredAt(
	ctx context.Context, point location.LogPoint, wipes *changelogstate.Wipes,
) ([]string, error) {
	since := r.Checkpoint.TakenAt.Time
	at := r.lastTimeOfState(point)

	rewrites, err := r.rewritePeriods(ctx, wipes, at)
	if err != nil {
		return nil, err
	}
	restores := r.Lock.WithWrites(rewrites, since, at)

	var names []string
	for _, write := range restores.Writes {
		if write.ControlPlane != "" {
			names = append(names, write.ControlPlane)
		}
	}

	// A restore of all control planes is recorded without a name, so the names come from Kamaji.
	const allControlPlanes = ""
	if restores.HalfWritten(allControlPlanes, since, at, point.Revision) {
		finder := &kamaji.Finder{Reader: r.Reader}
		_, controlPlanes, err := finder.ControlPlanes(ctx, r.Checkpoint.Job.Namespace, r.Checkpoint.Application)
		if err != nil {
			return nil, err
		}
		for i := range controlPlanes {
			names = append(names, controlPlanes[i].Namespace+"/"+controlPlanes[i].Name)
		}
	}

	// The option controlPlaneUID means that a tenant restores its own Kubernetes application. That tenant must not
	// learn the names of other control planes.
	if r.Checkpoint.ControlPlaneUID != "" {
		names = []string{r.Checkpoint.ControlPlane}
	}

	slices.Sort(names)
	var halfRestored []string
	for _, name := range slices.Compact(names) {
		if restores.HalfWritten(name, since, at, point.Revision) {
			halfRestored = append(halfRestored, name)
		}
	}
	return halfRestored, nil
}

// lastTimeOfState returns the last time at which etcd is known to have had the state at the point.
//
// That is usually the time of the point, when the writer received the revision. The exception is a target revision that
// is the last in the log. Its state lasted until the time in the log's head, just as for the target "latest".
func (r Resolver) lastTimeOfState(point location.LogPoint) time.Time {
	head := r.headOf(point.LogID)
	if head == nil {
		return point.Time
	}
	targetIsLastRevision := r.Target.Revision > 0 && r.Target.Revision >= head.Stored
	if targetIsLastRevision && head.Through.After(point.Time) {
		return head.Through
	}
	return point.Time
}
