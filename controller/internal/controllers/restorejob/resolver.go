package restorejob

import (
	"context"
	"fmt"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/logstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/lock"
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
	point, err := r.ChangeLogs.Resolve(ctx, r.cp.Job.Namespace, r.cp.Source, r.target, r.head)
	if err == nil {
		if mismatch := r.logs.Audited(point.LogID, point.BaseRevision, point.Revision); mismatch != nil {
			err = fault.Terminalf(backupsv1alpha1.ReasonChangeLogDamaged, "%w", mismatch)
		}
	}
	if err != nil {
		return nil, r.withAlternative(ctx, err)
	}
	if err := r.checkLatest(ctx, point); err != nil {
		return nil, err
	}
	half, err := r.halfRestored(ctx, point)
	return func(cp *checkpoint.Checkpoint) {
		cp.Source.Log, cp.Revision, cp.RecoveryWarnings = &point, point.Revision, r.warnings(point, half)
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

// windows returns the windows of the application's Backups in the restored lineage.
func (r resolver) windows(ctx context.Context) ([]logstate.Window, error) {
	backups := &backupsv1alpha1.BackupList{}
	if err := r.Reader.List(ctx, backups, client.InNamespace(r.cp.Job.Namespace)); err != nil {
		return nil, fmt.Errorf("list Backups: %w", err)
	}
	var bases []logstate.Base
	for i := range backups.Items {
		b := &backups.Items[i]
		base, usable := logstate.UsableBase(b)
		if usable && b.Spec.ApplicationRef.Name == r.cp.Application && lineage.OfBackup(b, r.cluster) == r.cp.Lineage {
			bases = append(bases, base)
		}
	}
	var through time.Time
	if open := r.logs.Logs.Open; open != nil {
		through = open.Head.Through
	}
	return logstate.Windows(bases, through), nil
}

// withAlternative adds to a refusal the Backup that reaches the target, or else the windows that there are.
func (r resolver) withAlternative(ctx context.Context, refusal error) error {
	reason := fault.ReasonOf(refusal, "")
	if !slices.Contains([]string{
		backupsv1alpha1.ReasonRecoveryTargetUnreachable, backupsv1alpha1.ReasonChangeLogNotFound, backupsv1alpha1.ReasonChangeLogDamaged,
	}, reason) {
		return refusal
	}
	windows, err := r.windows(ctx)
	if err != nil {
		return err
	}
	switch base, err := logstate.Pick(windows, r.target); {
	case err == nil && base.Backup != r.backup:
		return fault.Terminalf(reason, "%w. Backup %q reaches the target, so restore that one", refusal, base.Backup)
	case err != nil && len(windows) > 0:
		return fault.Terminalf(reason, "%w. No other Backup reaches it: %w", refusal, err)
	}
	return refusal
}

// checkLatest refuses latest for a log that a newer one has followed, since its end is not the latest state.
func (r resolver) checkLatest(ctx context.Context, point location.LogPoint) error {
	if !r.target.Latest {
		return nil
	}
	windows, err := r.windows(ctx)
	if err != nil || len(windows) == 0 {
		return err
	}
	newest := windows[len(windows)-1]
	if newest.LogID == point.LogID || newest.Start.Before(point.Time.Truncate(time.Second)) {
		return nil
	}
	return fault.Terminalf(backupsv1alpha1.ReasonRecoveryTargetUnreachable,
		"the change log of Backup %q ends at %s, and a newer one follows it. For the latest state, restore Backup %q. "+
			"For the end of this log, set spec.options.recoveryRevision to %d",
		r.backup, checkpoint.FormatTime(point.Time), newest.Bases[len(newest.Bases)-1].Backup, point.Revision)
}

// halfRestored names the control planes that a live restore was writing at the point, or had left unfinished.
func (r resolver) halfRestored(ctx context.Context, point location.LogPoint) ([]string, error) {
	since := r.cp.TakenAt.Time
	var names []string
	for _, w := range r.lock.Writes {
		if w.ControlPlane != "" {
			names = append(names, w.ControlPlane)
		}
	}
	if r.lock.HalfWritten("", since, point.Time) { // by a restore of all control planes
		_, all, err := r.finder().ControlPlanes(ctx, r.cp.Job.Namespace, r.cp.Application)
		if err != nil {
			return nil, err
		}
		for i := range all {
			names = append(names, all[i].Namespace+"/"+all[i].Name)
		}
	}
	slices.Sort(names)
	return slices.DeleteFunc(slices.Compact(names), func(name string) bool { return !r.lock.HalfWritten(name, since, point.Time) }), nil
}

// warnings returns how the restored data may differ from what the user expects.
func (r resolver) warnings(point location.LogPoint, half []string) (warnings []string) {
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
	add(r.target.Latest && r.serving && point.Time.Before(beganBy(&r.cp)),
		"the change log ends at %s, before this restore began. What the running etcd has accepted since is not restored", at)
	add(len(half) > 0, "at %s, a live restore had not finished writing %s. Choose a time before or after that restore", at, joinNames(half))
	add(!r.cp.Live(), "keys with an etcd lease, such as Events, are dropped, because the change log does not record them")
	return warnings
}

// liveWriteOf returns when a live restore wrote the keys of control planes. It reports false if it wrote none.
func liveWriteOf(cp *checkpoint.Checkpoint) (lock.LiveWrite, bool) {
	if cp == nil || !cp.HasIntent(checkpoint.StepWrite) || (cp.ControlPlane == "" && !cp.AllControlPlanes()) {
		return lock.LiveWrite{}, false
	}
	var until metav1.Time
	if cp.Written != nil {
		until = cp.Written.At
	}
	return lock.LiveWrite{ControlPlane: cp.ControlPlane, From: cp.Steps[checkpoint.StepWrite], Until: until, Partial: cp.Partial()}, true
}
