package steps

import (
	"context"
	"slices"
	"strings"

	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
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

// halfRestoredToHold returns those of a Backup's half-restored control planes that the job has to keep stopped.
//
// A migration and a quorum recovery restore the data that etcd has now, so they leave out a control plane that only
// Cozystack has stopped. Cozystack's next restore lifts its own hold, and would not lift this controller's.
func (rc *Context) halfRestoredToHold(ctx context.Context, inBackup []string) []string {
	if ofRequest := rc.Job.Annotations[backupsv1alpha1.AnnotationGeneratedJob] == rc.Job.Name; !ofRequest {
		return inBackup
	}
	// After an error, the control plane is held, and the repair continues.
	return slices.DeleteFunc(inBackup, func(qualifiedName string) bool {
		namespace, name, _ := strings.Cut(qualifiedName, "/")
		controlPlane := &kamajiv1alpha1.TenantControlPlane{}
		if err := rc.Uncached.Get(ctx, client.ObjectKey{Namespace: namespace, Name: name}, controlPlane); err != nil {
			return false
		}
		restore, err := kamaji.RestoreStateOf(ctx, rc.Uncached, controlPlane)
		return err == nil && restore.ByCozystack && !restore.ByController
	})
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
	if cp.Findings.Skips(kamaji.SchemaOf(controlPlane).Prefix()) {
		return true
	}
	// Roots is the sorted list of the first path segments of the snapshot's keys. Kamaji calls that segment the schema
	// of a control plane. If the list is truncated, any control plane may be in the snapshot.
	allRootsKnown := cp.Findings != nil && !cp.Findings.MoreRoots
	if !allRootsKnown {
		return false
	}
	_, inSnapshot := slices.BinarySearch(cp.Findings.Roots, string(kamaji.SchemaOf(controlPlane)))
	return !inSnapshot
}
