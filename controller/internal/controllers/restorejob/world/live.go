package world

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/keysync"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/observed"
)

// Keeper puts control planes to sleep for this restore. Once all keys are written, or the etcd is made anew, it also wakes those that another restore has left asleep.
func (w *World) Keeper() kamaji.Keeper {
	return kamaji.Keeper{Client: w.Client, Reader: w.Reader, Job: w.Job.UID, All: w.Checkpoint.Written != nil || replaced(w.Checkpoint)}
}

// replaced reports that the cluster was recreated from the Backup.
func replaced(rec *checkpoint.Checkpoint) bool {
	return !rec.Live() && !rec.DryRun && rec.Outcome != nil && rec.Outcome.Succeeded
}

// NoteStopped sets the time at which all API servers had stopped, for the caller to save.
func (w *World) NoteStopped() {
	if w.Checkpoint.AsleepAt.IsZero() {
		w.Checkpoint.AsleepAt = metav1.NewMicroTime(w.Now())
	}
}

// HalfRestoredIn names the control planes that were half restored when a Backup was taken.
func HalfRestoredIn(backup *backupsv1alpha1.Backup) []string {
	planes, _ := backupstrategy.ControlPlanesOf(backup)
	return backupstrategy.HalfRestored(planes)
}

// Order is what this restore writes back into the running etcd.
func (w *World) Order() keysync.Order {
	o := keysync.Order{
		Job: w.Job.UID, Members: w.Members(), Cluster: w.Cluster.DeepCopy(), Source: w.Checkpoint.Source, Prefix: w.Checkpoint.Prefix, QuotaBytes: w.Seen.Cluster.QuotaBytes,
		Watched: w.Checkpoint.Awake, Resumed: w.Checkpoint.Intended(checkpoint.StepWrite),
	}
	if f := w.Checkpoint.Findings; f != nil {
		o.Skip = func(context.Context, artifact.Facts) ([]string, error) { return f.Skipped, nil }
	}
	for _, p := range w.Sleepers {
		o.Paused = append(o.Paused, p.Seen.Prefix)
	}
	return o
}

// observeChoice finds out whose keys are to be restored, where it is not those of all control planes.
func (w *World) observeChoice(ctx context.Context) error {
	if w.Request == nil || !w.Request.Options.Live() || w.Request.Options.Whole() || w.Seen.Request.Options != nil {
		return nil
	}
	stores, planes, err := w.Planes().ControlPlanes(ctx, w.Job.Namespace, w.Application())
	if err != nil {
		return err
	}
	w.Seen.Request.Options = choose(&w.Request.Options, stores, planes)
	return nil
}

// choose gives a control plane its prefix, and a prefix its control plane. A prefix may also be of somebody who is not known here, but no part of a control plane's.
func choose(o *checkpoint.Options, stores []string, planes []kamajiv1alpha1.TenantControlPlane) *observed.Problem {
	refuse := func(format string, args ...any) *observed.Problem {
		return &observed.Problem{Reason: backupsv1alpha1.ReasonOptionsInvalid, Message: fmt.Sprintf(format, args...)}
	}
	names, found := []string{}, map[string]string{} // prefixes by names
	var part *observed.Problem
	for i := range planes {
		storage := planes[i].Status.Storage
		name, prefix := planes[i].Namespace+"/"+planes[i].Name, "/"+kamaji.SchemaOf(&planes[i])+"/"
		ready := storage.Setup.Schema != "" && slices.Contains(stores, storage.DataStoreName)
		switch {
		case ready && (name == o.ControlPlane || planes[i].Name == o.ControlPlane || prefix == o.Prefix):
			found[name] = prefix
		case o.Prefix != "" && (strings.HasPrefix(o.Prefix, prefix) || strings.HasPrefix(prefix, o.Prefix)):
			part = refuse("spec.options.prefix is %s, and TenantControlPlane %s has its keys below %s: a part of them would not fit the rest. Give controlPlane: %s in its place", o.Prefix, name, prefix, name)
		}
		if ready {
			names = append(names, name)
		}
	}
	switch {
	case len(found) == 1:
		for name, prefix := range found {
			o.ControlPlane, o.Prefix = name, prefix
		}
		return nil
	case len(found) > 1:
		return refuse("spec.options.controlPlane: more than one on this etcd is called %s: give one of %s", o.ControlPlane, listed(slices.Sorted(maps.Keys(found))))
	case o.ControlPlane == "":
		return part
	}
	return refuse("spec.options.controlPlane: %s is no TenantControlPlane that has its data in this etcd; there are: %s", o.ControlPlane, listed(names))
}

func listed(names []string) string {
	if len(names) == 0 {
		return "none"
	}
	return strings.Join(names[:min(len(names), 20)], ", ")
}

// unwritable tells why the proven snapshot cannot be written into the running etcd.
func unwritable(rec *checkpoint.Checkpoint) *observed.Problem {
	if f := rec.Findings; f != nil && f.Scope != nil && f.Scope.Reason != "" {
		return &observed.Problem{Reason: f.Scope.Reason, Message: f.Scope.Message}
	}
	return nil
}

// observePlanes looks at the control planes that sleep, are to, or are to wake.
func (w *World) observePlanes(ctx context.Context) error {
	rec, f := w.Checkpoint, &w.Seen.Live
	if rec == nil || state.Terminal(w.Seen) {
		return nil
	}
	if rec.Live() {
		stage := w.WriteBacks.Stage(w.Job.UID)
		f.Loaded, f.Writing, f.Trouble = stage.Loaded, stage.Writing, stage.Trouble
	}
	f.FinalSafety, f.ScaledBy, f.HalfInBackup = rec.Safety != nil && rec.Safety.Final, rec.ScaledBy, rec.HalfRestored
	names, err := w.sleepers(ctx)
	if err != nil {
		return err
	}
	planes, errs := make([]*kamaji.Plane, len(names)), make([]error, len(names))
	members.Each(len(names), func(i int) { planes[i], errs[i] = w.Keeper().Look(ctx, names[i]) })
	for _, p := range planes {
		if p != nil {
			w.Sleepers, f.Planes = append(w.Sleepers, p), append(f.Planes, p.Seen)
			f.ScaledBy = cmp.Or(f.ScaledBy, p.Seen.ScaledBy)
		}
	}
	err = errors.Join(errs...)
	if err == nil && len(names) == 1 && len(f.Planes) == 0 && rec.ControlPlane != "" && state.Reversible(w.Seen) {
		w.Seen.Unfit = &observed.Problem{Reason: backupsv1alpha1.ReasonAborted, Message: fmt.Sprintf("TenantControlPlane %s is gone", rec.ControlPlane)}
	}
	if w.Seen.Unfit == nil && state.Reversible(w.Seen) {
		w.Seen.Unfit = unstoppable(f.Planes)
	}
	return err
}

// unstoppable returns why a control plane that must be stopped for the restore cannot be, or nil.
func unstoppable(planes []observed.ControlPlane) *observed.Problem {
	for _, p := range planes {
		if p.Blocked != "" {
			return &observed.Problem{Reason: backupsv1alpha1.ReasonSleepRefused, Message: p.Blocked + "; then create a new RestoreJob"}
		}
	}
	return nil
}

// late reports that a control plane is skipped, or was created after the snapshot. Its keys stay as they are, so it neither has to sleep nor may it be woken.
func late(rec *checkpoint.Checkpoint, plane *kamajiv1alpha1.TenantControlPlane) bool {
	if rec.Findings.Skips("/" + kamaji.SchemaOf(plane) + "/") {
		return true
	}
	if rec.Findings == nil || rec.Findings.MoreTenants {
		return false
	}
	_, there := slices.BinarySearch(rec.Findings.Tenants, kamaji.SchemaOf(plane))
	return !there
}

// sleepers names the control planes that the restore scales down or up.
func (w *World) sleepers(ctx context.Context) ([]string, error) {
	rec := w.Checkpoint
	switch {
	case !rec.Live():
		return w.sleepersOfReplace(ctx)
	case rec.Awake && rec.Written == nil && !w.Seen.HalfRestored():
		return nil, nil
	case rec.ControlPlane != "":
		return []string{rec.ControlPlane}, nil
	case !rec.Whole():
		return nil, nil
	}
	return w.planeNames(ctx, w.Planes(), func(p *kamajiv1alpha1.TenantControlPlane) bool { return !late(rec, p) })
}

// sleepersOfReplace names those that are half restored in the Backup and, once the cluster is recreated, those that an unfinished
// restore or a migration has left stopped.
func (w *World) sleepersOfReplace(ctx context.Context) ([]string, error) {
	rec, finder := w.Checkpoint, w.Planes()
	// A tenant can write the Backup's list, so only control planes on this etcd count.
	listed := func(p *kamajiv1alpha1.TenantControlPlane) bool {
		return slices.Contains(rec.HalfRestored, p.Namespace+"/"+p.Name)
	}
	switch {
	case replaced(rec) && (len(rec.HalfRestored) > 0 || w.Seen.SeeksSleepers()):
		finder.MayLag = w.Seen.Forgets() // they were stopped before this restore, and a second look follows
		// The restore ends even if the control planes cannot be listed.
		names, _ := w.planeNames(ctx, finder, func(p *kamajiv1alpha1.TenantControlPlane) bool {
			return listed(p) || metav1.HasAnnotation(p.ObjectMeta, backupsv1alpha1.AnnotationAsleepFor) ||
				metav1.HasAnnotation(p.ObjectMeta, backupsv1alpha1.AnnotationHalfRestored)
		})
		return names, nil
	case len(rec.HalfRestored) > 0 && (state.Reversible(w.Seen) || state.Decided(w.Seen)):
		return w.planeNames(ctx, finder, listed)
	}
	return nil, nil
}

func (w *World) planeNames(
	ctx context.Context, finder *kamaji.Finder, is func(*kamajiv1alpha1.TenantControlPlane) bool,
) ([]string, error) {
	_, planes, err := finder.ControlPlanes(ctx, w.Job.Namespace, w.Application())
	var names []string
	for i := range planes {
		if is(&planes[i]) {
			names = append(names, planes[i].Namespace+"/"+planes[i].Name)
		}
	}
	return names, err
}
