package steps

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/goodstate"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/deletionmark"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/logstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/lock"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
)

// resolver resolves a recovery target in the background, on copies of what the reconcile has read.
type resolver struct {
	*Tools
	cp      checkpoint.Checkpoint
	backup  string
	target  changelog.Target
	logs    logstate.State
	lock    *lock.Lock
	cluster *unstructured.Unstructured
	serving bool
}

func (r resolver) resolve(ctx context.Context) (func(*checkpoint.Checkpoint), error) {
	point, err := r.ChangeLogs.Resolve(ctx, r.cp.Job.Namespace, r.cp.Source, r.target, r.head, nil)
	if err == nil {
		if mismatch := r.logs.Audited(point.LogID, point.BaseRevision, point.Revision); mismatch != nil {
			err = fault.Terminalf(backupsv1alpha1.ReasonChangeLogDamaged, "%w", mismatch)
		}
	}
	if err != nil {
		return nil, r.withAlternative(ctx, err)
	}
	newer, err := r.checkLatest(ctx, point)
	if err != nil {
		return nil, err
	}
	lost, err := r.lostBefore(ctx, point)
	if err != nil {
		return nil, err
	}
	half, err := r.halfRestored(ctx, point)
	if len(half) > 0 && r.target.Revision > 0 { // the last write of a restore is a complete state if the next revision came after its end
		next := changelog.Target{Revision: r.target.Revision + 1}
		if until, unreachable := r.ChangeLogs.Resolve(ctx, r.cp.Job.Namespace, r.cp.Source, next, r.head, nil); unreachable == nil {
			half, err = r.halfRestored(ctx, until)
		}
	}
	return func(cp *checkpoint.Checkpoint) {
		cp.Source.Log, cp.Revision, cp.RecoveryWarnings = &point, point.Revision, append(r.warnings(point, newer, half), lost...)
		for _, l := range r.logs.All() { // clients may have seen what the writer has
			cp.HighWater = max(cp.HighWater, l.Head.Revision)
		}
		cp.HalfRestored = slices.Concat(cp.HalfRestored, half)
	}, err
}

func (r resolver) head(logID string) *changelog.Head {
	if l, found := r.logs.Log(logID); found {
		return &l.Head
	}
	return nil
}

// backups returns the application's Backups in the restored lineage, and with controlPlaneUID only those that hold its data.
func (r resolver) backups(ctx context.Context) ([]backupsv1alpha1.Backup, error) {
	backups := &backupsv1alpha1.BackupList{}
	if err := r.Reader.List(ctx, backups, client.InNamespace(r.cp.Job.Namespace)); err != nil {
		return nil, fmt.Errorf("list Backups: %w", err)
	}
	if r.cp.ControlPlaneUID != "" {
		backups.Items = r.holdingControlPlane(backups.Items)
	}
	return slices.DeleteFunc(backups.Items, func(b backupsv1alpha1.Backup) bool {
		ref := b.Spec.ApplicationRef
		return !backupstrategy.IsEtcdApplication(ref) || ref.Name != r.cp.Application || lineage.OfBackup(&b, r.cluster) != r.cp.Lineage
	}), nil
}

// holdingControlPlane keeps the Backups that record the control plane, and on the same DataStore as the job's Backup does. A snapshot that
// was taken while Kamaji copied the keys to this etcd records the previous DataStore, and may have only some of them.
func (r resolver) holdingControlPlane(backups []backupsv1alpha1.Backup) []backupsv1alpha1.Backup {
	uid := r.cp.ControlPlaneUID
	dataStore := ""
	if i := slices.IndexFunc(backups, func(b backupsv1alpha1.Backup) bool { return b.Name == r.backup }); i >= 0 {
		dataStore = recordedDataStore(&backups[i], uid)
	}
	return slices.DeleteFunc(backups, func(b backupsv1alpha1.Backup) bool {
		elsewhere := dataStore != "" && recordedDataStore(&b, uid) != dataStore
		return elsewhere || !backupstrategy.RecordsControlPlane(&b, uid)
	})
}

// recordedDataStore returns the DataStore that a Backup records for the control plane with this UID, or "".
func recordedDataStore(b *backupsv1alpha1.Backup, uid string) string {
	listed, _ := backupstrategy.ControlPlanesOf(b)
	for _, p := range listed {
		if p.UID == uid {
			return p.DataStore
		}
	}
	return ""
}

func (r resolver) windows(backups []backupsv1alpha1.Backup) []logstate.Window {
	var bases []logstate.Base
	for i := range backups {
		if base, usable := logstate.UsableBase(&backups[i]); usable {
			bases = append(bases, base)
		}
	}
	var through time.Time
	if open := r.logs.Logs.Open; open != nil {
		through = open.Head.Through
	}
	return logstate.Windows(bases, through)
}

// withAlternative adds to a refusal the Backup that reaches the target, or else the windows that there are.
func (r resolver) withAlternative(ctx context.Context, refusal error) error {
	reason := fault.ReasonOf(refusal, "")
	if !slices.Contains([]string{
		backupsv1alpha1.ReasonRecoveryTargetUnreachable, backupsv1alpha1.ReasonChangeLogNotFound, backupsv1alpha1.ReasonChangeLogDamaged,
	}, reason) {
		return refusal
	}
	backups, err := r.backups(ctx)
	if err != nil {
		return err
	}
	windows := r.windows(backups)
	switch base, err := logstate.Pick(windows, r.target); {
	case err == nil && base.Backup != r.backup && r.avoidsRefusal(base, refusal):
		return fault.Terminalf(reason, "%w. Backup %q reaches the target, so restore that one", refusal, base.Backup)
	case err != nil && len(windows) > 0:
		return fault.Terminalf(reason, "%w. No other Backup reaches it: %w", refusal, err)
	}
	return refusal
}

// avoidsRefusal reports whether a restore from another base would succeed where this one was refused. That the base's window covers the
// target is not enough: an open window has no end, and a window does not show damaged segments.
func (r resolver) avoidsRefusal(base logstate.Base, refusal error) bool {
	if head := r.head(base.LogID); head != nil && (r.target.Time.After(head.Through.Add(maxFlushWait)) || r.target.Revision > head.Revision) {
		return false
	}
	var reached *changelog.RangeError
	return !errors.As(refusal, &reached) || !errors.Is(refusal, changelog.ErrDamaged) || base.Revision > reached.Last
}

// checkLatest refuses latest for a log that a newer window has followed, since its end is not the latest state. Otherwise it describes
// what else is known to be newer than the point, or returns "".
func (r resolver) checkLatest(ctx context.Context, point location.LogPoint) (newer string, _ error) {
	if !r.target.Latest {
		return "", nil
	}
	backups, err := r.backups(ctx)
	if err != nil {
		return "", err
	}
	if windows := r.windows(backups); len(windows) > 0 {
		if err := r.checkNotFollowed(windows[len(windows)-1], point); err != nil {
			return "", err
		}
	}
	for _, l := range r.logs.All() {
		if h := l.Head; h.LogID != point.LogID && h.Lineage == r.cp.Lineage && h.Through.After(point.Time) {
			newer = fmt.Sprintf(". After a gap, etcd was still running at %s, with revision %d", checkpoint.FormatTime(h.Through), h.Revision)
		}
	}
	newest := point.Time
	for i := range backups {
		if b := &backups[i]; b.Name != r.backup && deletionmark.IsUsable(b) && b.Spec.TakenAt.After(newest) {
			newest = b.Spec.TakenAt.Time
			newer = fmt.Sprintf(". Backup %q of %s is newer, and can be restored without a recovery target", b.Name, checkpoint.FormatTime(newest))
			if flaw := goodstate.OfBackup(b).Flaw; flaw != "" {
				newer += ", but it is " + flaw.Describe()
			}
		}
	}
	return newer, nil
}

func (r resolver) checkNotFollowed(newest logstate.Window, point location.LogPoint) error {
	if newest.LogID == point.LogID || newest.Start.Before(point.Time.Truncate(time.Second)) {
		return nil
	}
	return fault.Terminalf(backupsv1alpha1.ReasonRecoveryTargetUnreachable,
		"the change log of Backup %q ends at %s, and a newer one follows it. For the latest state, restore Backup %q. "+
			"For the end of this log, set spec.options.recoveryRevision to %d",
		r.backup, checkpoint.FormatTime(point.Time), newest.Bases[len(newest.Bases)-1].Backup, point.Revision)
}

// lostBefore returns a warning if a restored control plane was deleted before the point, according to the Backups until then.
func (r resolver) lostBefore(ctx context.Context, point location.LogPoint) ([]string, error) {
	backups, err := r.backups(ctx)
	backups = slices.DeleteFunc(backups, func(b backupsv1alpha1.Backup) bool { return b.Spec.TakenAt.After(point.Time) })
	for _, l := range lineage.NewestGood(backups, r.cp.Application, r.cp.Lineage, r.cluster).Lost {
		if !r.cp.Live() || r.cp.ControlPlane == l.ControlPlane {
			return []string{fmt.Sprintf("control plane %s was deleted or moved after Backup %q of %s. "+
				"For the data that it had then, restore that Backup, or a time before the deletion",
				l.ControlPlane, l.Last.Name, checkpoint.FormatTime(l.Last.Time))}, nil
		}
	}
	return nil, err
}

// halfRestored names the control planes that a live restore was writing at the point, or had left unfinished.
func (r resolver) halfRestored(ctx context.Context, point location.LogPoint) ([]string, error) {
	since, at := r.cp.TakenAt.Time, point.Time
	// The time of a revision is when its last change was received. If nothing follows it, it is the same state as latest.
	if head := r.head(point.LogID); head != nil && r.target.Revision >= max(head.Stored, 1) && head.Through.After(at) {
		at = head.Through
	}
	var names []string
	for _, w := range r.lock.Writes {
		if w.ControlPlane != "" {
			names = append(names, w.ControlPlane)
		}
	}
	if r.lock.HalfWritten("", since, at) { // by a restore of all control planes
		_, all, err := r.Finder().ControlPlanes(ctx, r.cp.Job.Namespace, r.cp.Application)
		if err != nil {
			return nil, err
		}
		for i := range all {
			names = append(names, all[i].Namespace+"/"+all[i].Name)
		}
	}
	if r.cp.ControlPlaneUID != "" {
		names = []string{r.cp.ControlPlane}
	}
	slices.Sort(names)
	return slices.DeleteFunc(slices.Compact(names), func(name string) bool { return !r.lock.HalfWritten(name, since, at) }), nil
}

// warnings returns how the restored data may differ from what the user expects.
func (r resolver) warnings(point location.LogPoint, newer string, half []string) (warnings []string) {
	add := func(applies bool, format string, args ...any) {
		if applies {
			warnings = append(warnings, fmt.Sprintf(format, args...))
		}
	}
	at := checkpoint.FormatTime(point.Time)
	add(point.Uncertain, "the writer was catching up at %s, so the target was rounded down to revision %d, "+
		"and changes from before that time may be missing", at, point.Revision)
	if head := r.head(point.LogID); point.EndUnverified && head != nil {
		add(true, "the change log can be read only up to revision %d, but it reached revision %d at %s. The later changes are not restored",
			point.Revision, head.Revision, checkpoint.FormatTime(head.Through))
	} else {
		add(point.EndUnverified, "the end of the change log is unverified, because its head is not recorded in this cluster. "+
			"Segments after %s may be missing", at)
	}
	// Without members, nothing but its age shows that the log had ended or stalled before they were lost.
	age := beganBy(&r.cp).Sub(point.Time)
	add(r.target.Latest && (r.serving && age > 0 || age > logstate.MaxLag(0) || newer != ""),
		"the change log ends at %s, %s before this restore began. Anything that etcd accepted since is not restored%s",
		at, max(age, 0).Round(time.Second), newer)
	add(len(half) > 0, "at %s, a live restore had not finished writing %s. Choose a time before or after that restore", at, JoinNames(half))
	l, _ := r.logs.Log(point.LogID)
	change, changed := l.AuthChangeBetween(r.cp.TakenAt.Time, point.Time)
	add(changed && !r.cp.Live(), "etcd's users, passwords and roles return to those of Backup %q, because the change log does not record them. "+
		"They changed between %s and %s: repeat that change afterwards, or restore from a later Backup",
		r.backup, checkpoint.FormatTime(change.From), checkpoint.FormatTime(change.To))
	add(!r.cp.Live(), "keys with an etcd lease, such as Events, are dropped, because the change log does not record them")
	return warnings
}
