package restorejob

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
)

// observeScope resolves the control plane or prefix of a live restore that does not cover all.
func (rc *reconcileContext) observeScope(ctx context.Context) error {
	if rc.Request == nil || !rc.Request.Options.Live() || rc.Request.Options.AllControlPlanes() || rc.State.Request.Options != nil {
		return nil
	}
	stores, controlPlanes, err := rc.finder().ControlPlanes(ctx, rc.Job.Namespace, rc.application())
	if err != nil {
		return err
	}
	rc.State.Request.Options = resolveScope(&rc.Request.Options, stores, controlPlanes)
	return nil
}

// resolveScope completes the options with the prefix of a control plane, or the control plane of a prefix. A prefix may belong to an
// unknown client, but must not overlap that of a control plane.
func resolveScope(o *checkpoint.Options, stores []string, controlPlanes []kamajiv1alpha1.TenantControlPlane) *observed.Problem {
	refuse := func(format string, args ...any) *observed.Problem {
		return &observed.Problem{Reason: backupsv1alpha1.ReasonOptionsInvalid, Message: fmt.Sprintf(format, args...)}
	}
	names, found := []string{}, map[string]string{} // prefixes by name
	var part *observed.Problem
	for i := range controlPlanes {
		storage := controlPlanes[i].Status.Storage
		name, prefix := controlPlanes[i].Namespace+"/"+controlPlanes[i].Name, "/"+kamaji.SchemaOf(&controlPlanes[i])+"/"
		ready := storage.Setup.Schema != "" && slices.Contains(stores, storage.DataStoreName)
		switch {
		case ready && (name == o.ControlPlane || controlPlanes[i].Name == o.ControlPlane || prefix == o.Prefix):
			found[name] = prefix
		case o.Prefix != "" && (strings.HasPrefix(o.Prefix, prefix) || strings.HasPrefix(prefix, o.Prefix)):
			part = refuse("spec.options.prefix is %s, and TenantControlPlane %s has its keys below %s: "+
				"restoring only some of them would be inconsistent. Give controlPlane: %s instead", o.Prefix, name, prefix, name)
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
		return refuse("spec.options.controlPlane: more than one control plane on this etcd is named %s: give one of %s",
			o.ControlPlane, joinNames(slices.Sorted(maps.Keys(found))))
	case o.ControlPlane == "":
		return part
	}
	return refuse("spec.options.controlPlane: %s is not a TenantControlPlane on this etcd; available: %s", o.ControlPlane, joinNames(names))
}

func joinNames(names []string) string {
	if len(names) == 0 {
		return "none"
	}
	return strings.Join(names[:min(len(names), 20)], ", ")
}

// observeControlPlanes reads the control planes that the restore scales down or up.
func (rc *reconcileContext) observeControlPlanes(ctx context.Context) error {
	cp, f := rc.Checkpoint, &rc.State.Live
	if cp == nil || state.Terminal(rc.State) {
		return nil
	}
	if cp.Live() {
		stage := rc.KeySync.Progress(rc.Job.UID)
		f.Loaded, f.Writing, f.LastError = stage.Loaded, stage.Writing, stage.LastError
		f.Rechecking, f.Rechecked = stage.Rechecking, stage.Rechecked
	}
	f.FinalSafety, f.ScaledBy, f.HalfInBackup = cp.Safety != nil && cp.Safety.Final, cp.ScaledBy, cp.HalfRestored
	names, err := rc.controlPlanesToScale(ctx)
	if err != nil {
		return err
	}
	controlPlanes, errs := make([]*kamaji.ControlPlane, len(names)), make([]error, len(names))
	members.InParallel(len(names), func(i int) { controlPlanes[i], errs[i] = rc.scaler().Get(ctx, names[i]) })
	for _, p := range controlPlanes {
		if p != nil {
			rc.ControlPlanes, f.ControlPlanes = append(rc.ControlPlanes, p), append(f.ControlPlanes, p.Observed)
			f.ScaledBy = cmp.Or(f.ScaledBy, p.Observed.ScaledBy)
		}
	}
	err = errors.Join(errs...)
	if err == nil && len(names) == 1 && len(f.ControlPlanes) == 0 && cp.ControlPlane != "" && state.Reversible(rc.State) {
		rc.State.Refusal = &observed.Problem{Reason: backupsv1alpha1.ReasonAborted,
			Message: fmt.Sprintf("TenantControlPlane %s is gone", cp.ControlPlane)}
	}
	if rc.State.Refusal == nil && state.Reversible(rc.State) {
		rc.State.Refusal = checkStoppable(f.ControlPlanes)
	}
	return err
}

// checkStoppable returns why a control plane that must be stopped for the restore cannot be, or nil.
func checkStoppable(controlPlanes []observed.ControlPlane) *observed.Problem {
	for _, p := range controlPlanes {
		if p.Blocked != "" {
			return &observed.Problem{Reason: backupsv1alpha1.ReasonSleepRefused, Message: p.Blocked + "; then create a new RestoreJob"}
		}
	}
	return nil
}

func (rc *reconcileContext) controlPlanesToScale(ctx context.Context) ([]string, error) {
	cp := rc.Checkpoint
	switch {
	case !cp.Live():
		return rc.controlPlanesToScaleForReplace(ctx)
	case cp.KeepRunning && cp.Written == nil && !endsHalfRestored(rc.State):
		return nil, nil
	case cp.ControlPlane != "":
		return []string{cp.ControlPlane}, nil
	case !cp.AllControlPlanes():
		return nil, nil
	}
	return rc.controlPlaneNames(ctx, rc.finder(), func(p *kamajiv1alpha1.TenantControlPlane) bool { return !notInRestore(cp, p) })
}

// controlPlanesToScaleForReplace returns those that are half restored in the Backup and, once the cluster is recreated, those that an
// unfinished restore or a migration has left stopped.
func (rc *reconcileContext) controlPlanesToScaleForReplace(ctx context.Context) ([]string, error) {
	cp, finder := rc.Checkpoint, rc.finder()
	// A tenant can write the Backup's list, so only control planes on this etcd count.
	listed := func(p *kamajiv1alpha1.TenantControlPlane) bool {
		return slices.Contains(cp.HalfRestored, p.Namespace+"/"+p.Name)
	}
	switch {
	case replaced(cp) && (len(cp.HalfRestored) > 0 || searchesStoppedControlPlanes(rc.State)):
		finder.AllowStale = needsHistory(rc.State) // they were stopped before this restore, and a second search follows
		// The restore ends even if the control planes cannot be listed.
		names, _ := rc.controlPlaneNames(ctx, finder, func(p *kamajiv1alpha1.TenantControlPlane) bool {
			return listed(p) || metav1.HasAnnotation(p.ObjectMeta, backupsv1alpha1.AnnotationAsleepFor) ||
				metav1.HasAnnotation(p.ObjectMeta, backupsv1alpha1.AnnotationHalfRestored)
		})
		return names, nil
	case len(cp.HalfRestored) > 0 && (state.Reversible(rc.State) || state.Decided(rc.State)):
		return rc.controlPlaneNames(ctx, finder, listed)
	}
	return nil, nil
}

// searchesStoppedControlPlanes reports whether a successful Replace restore is at its first step after the outcome, or at the last before
// it restarts API servers. Each search lists all control planes of the platform; the second covers a failure of the first.
func searchesStoppedControlPlanes(s state.Observed) bool {
	fenced := s.Lock.Mine && s.Lock.Fence
	return needsHistory(s) || !fenced && !s.APIServers.Listed
}

// notInRestore reports whether a control plane is skipped, or was created after the snapshot. Its keys do not change, so it is not scaled.
func notInRestore(cp *checkpoint.Checkpoint, controlPlane *kamajiv1alpha1.TenantControlPlane) bool {
	if cp.Findings.Skips("/" + kamaji.SchemaOf(controlPlane) + "/") {
		return true
	}
	if cp.Findings == nil || cp.Findings.MoreRoots {
		return false
	}
	_, found := slices.BinarySearch(cp.Findings.Roots, kamaji.SchemaOf(controlPlane))
	return !found
}

func (rc *reconcileContext) controlPlaneNames(
	ctx context.Context, finder *kamaji.Finder, is func(*kamajiv1alpha1.TenantControlPlane) bool,
) ([]string, error) {
	_, controlPlanes, err := finder.ControlPlanes(ctx, rc.Job.Namespace, rc.application())
	var names []string
	for i := range controlPlanes {
		if is(&controlPlanes[i]) {
			names = append(names, controlPlanes[i].Namespace+"/"+controlPlanes[i].Name)
		}
	}
	return names, err
}

// replaced reports that the cluster was recreated from the Backup.
func replaced(cp *checkpoint.Checkpoint) bool {
	return !cp.Live() && !cp.DryRun && cp.Outcome != nil && cp.Outcome.Succeeded
}
