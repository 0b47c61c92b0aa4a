package steps

import (
	"context"
	"slices"

	"sigs.k8s.io/controller-runtime/pkg/log"

	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
)

// warnAboutStoppedClusters adds to a successful restore how to start each cluster that an unfinished restore of
// Cozystack's has left stopped, and whose keys are complete now. The restore does not start it: the other may have
// deleted its disks. An error is only logged, so that it cannot keep the other control planes down.
func (rc *Context) warnAboutStoppedClusters(ctx context.Context) {
	cp := rc.Checkpoint
	if len(cp.Contested) == 0 || cp.Partial() || cp.Findings == nil {
		return
	}
	_, controlPlanes, err := rc.Finder().ControlPlanes(ctx, rc.Job.Namespace, rc.Application())
	if err != nil {
		log.FromContext(ctx).Error(err, "cannot look for clusters that Cozystack has left stopped")
	}
	for i := range controlPlanes {
		controlPlane := &controlPlanes[i]
		if !restoresAllKeysOf(cp, controlPlane) {
			continue
		}
		advice, err := kamaji.StartAdvice(ctx, rc.Uncached, controlPlane)
		if err != nil {
			log.FromContext(ctx).Error(err, "cannot tell whether Cozystack has left a cluster stopped",
				"controlPlane", kamaji.QualifiedName(controlPlane))
		}
		cp.Findings.Warn(advice)
	}
}

func restoresAllKeysOf(cp *checkpoint.Checkpoint, controlPlane *kamajiv1alpha1.TenantControlPlane) bool {
	name := kamaji.QualifiedName(controlPlane)
	if !slices.Contains(cp.Contested, name) || slices.Contains(cp.HalfRestored, name) {
		return false
	}
	return cp.ControlPlane == name || !NotInRestore(cp, controlPlane)
}

// NotInRestore reports whether a control plane is skipped, or was created after the snapshot.
func NotInRestore(cp *checkpoint.Checkpoint, controlPlane *kamajiv1alpha1.TenantControlPlane) bool {
	if cp.Findings.Skips("/" + kamaji.SchemaOf(controlPlane) + "/") {
		return true
	}
	// Roots is the sorted list of the first path segments of the snapshot's keys. Kamaji calls that segment the schema
	// of a control plane. If the list is truncated, any control plane may be in the snapshot.
	allRootsKnown := cp.Findings != nil && !cp.Findings.MoreRoots
	if !allRootsKnown {
		return false
	}
	_, inSnapshot := slices.BinarySearch(cp.Findings.Roots, kamaji.SchemaOf(controlPlane))
	return !inSnapshot
}
