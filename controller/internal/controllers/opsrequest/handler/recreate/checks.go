package recreate

import (
	"context"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/scratch"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/snapshotinfo"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
)

// precheck runs the checks of the RestoreJob that the request would create, for a snapshot of the running members.
func precheck(
	ctx context.Context, h *handler.Context, destination backupstrategy.Destination, options map[string]any,
) error {
	if h.Restores == nil {
		return nil
	}
	encodedOptions, err := encodeOptions(options)
	if err != nil {
		return err
	}

	expected := snapshotinfo.Verified{
		Minor:       database.MinorOf(h.Cluster.Spec.Version),
		AuthEnabled: h.Cluster.Spec.Auth != nil && h.Cluster.Spec.Auth.Enabled,
	}
	if source := sourceMember(h); source != nil {
		expected.Minor = database.MinorOf(source.Answer.Version)
		expected.DatabaseBytes = source.Answer.DBSize
		expected.InUseBytes = source.Answer.DBInUse
	}

	object := snapshotObject(destination, backupstrategy.SnapshotName(h.Request), expected.DatabaseBytes)
	return h.Restores.Precheck(ctx, client.ObjectKeyFromObject(h.Cluster), encodedOptions, object, expected)
}

// checkBeforeScaleDown checks that the snapshot can be stored and that the restore can begin. It runs only until the
// first control plane is scaled down, because its purpose is to avoid needless downtime.
func checkBeforeScaleDown(ctx context.Context, h *handler.Context) error {
	if h.Restores == nil {
		return nil
	}
	anyRunning := slices.ContainsFunc(h.ControlPlanes, func(controlPlane *kamaji.ControlPlane) bool {
		return controlPlane.Observed.WantsServers
	})
	if h.ScaledDown() || !anyRunning {
		return nil
	}

	if err := checkUnblocked(ctx, h); err != nil {
		return err
	}
	probe, err := probeObject(ctx, h)
	if err != nil {
		return err
	}

	// These checks are costly, so they do not run again while the download check is polled.
	polling, err := h.Restores.HasDownloadCheck(ctx, h.Request.Namespace, h.Request.UID)
	if err != nil {
		return err
	}
	if !polling {
		if err := h.Preflight.For(h.Cluster.Annotations).CheckControlPlaneStamps(ctx, h.ControlPlanes); err != nil {
			return err
		}
		if err := dryRunScaleDown(ctx, h); err != nil {
			return err
		}
		if err := h.Restores.Ready(ctx, h.Request.Namespace, probe); err != nil {
			return err
		}
	}

	// Put off the download check while the scale-down is blocked. A finished check deletes its Pod, so each retry would
	// start another one.
	if whyNoScaleDown(h) != "" {
		return nil
	}
	owner := metav1.NewControllerRef(h.Request, opsv1alpha1.GroupVersion.WithKind("EtcdOpsRequest"))
	return h.Restores.CheckDownload(ctx, *owner, h.Cluster, probe)
}

// dryRunScaleDown tries the writes to all control planes in dry runs.
func dryRunScaleDown(ctx context.Context, h *handler.Context) error {
	if len(h.ControlPlanes) == 0 {
		return nil
	}
	return h.Preflight.For(h.Cluster.Annotations).CheckScaleDown(ctx, h.Scaler(), h.ControlPlanes)
}

// dryRunHandOver tries the Backup and the RestoreJob, which are created after the control planes have stopped.
func dryRunHandOver(
	ctx context.Context, h *handler.Context, request backupstrategy.BackupRequest, options map[string]any,
) error {
	if len(h.ControlPlanes) == 0 {
		return nil
	}
	job, err := newRestoreJob(h, options)
	if err != nil {
		return err
	}
	backup, err := backupstrategy.NewBackup(named(request, job.Name, h.Now))
	if err != nil {
		return err
	}

	checks := h.Preflight.For(h.Cluster.Annotations)
	if err := checks.CheckCreation(ctx, "the Backup", backup); err != nil {
		return err
	}
	return checks.CheckCreation(ctx, "the RestoreJob", job)
}

// probeObject returns the location of the object that stands in for the snapshot in the checks. Its name differs from
// the snapshot's.
func probeObject(ctx context.Context, h *handler.Context) (location.Source, error) {
	request, err := backupRequest(ctx, h)
	if err != nil {
		return location.Source{}, err
	}
	name := backupstrategy.SnapshotName(h.Request) + "-check"
	return snapshotObject(request.Destination, name, h.LargestDatabase()), nil
}

// cleanUpDownloadCheck deletes the Pod and the test object of a request that has ended during its download check.
func cleanUpDownloadCheck(ctx context.Context, h *handler.Context) error {
	if h.Restores == nil {
		return nil
	}
	hasPod, err := h.Restores.HasDownloadCheck(ctx, h.Request.Namespace, h.Request.UID)
	if err != nil {
		return err
	}
	// A request that has created its RestoreJob has normally finished the check, which cleans up after itself. A
	// remaining Pod shows that the request has abandoned the check.
	if !hasPod && h.Request.Status.RestoreJob != "" {
		return nil
	}

	probe, err := probeObject(ctx, h)
	if err != nil {
		return err
	}
	return h.Restores.CleanUpDownloadCheck(ctx, h.Request.Namespace, h.Request.UID, probe)
}

// checkUnblocked returns a waiting fault while no RestoreJob may be created. That is so while Cozystack's built-in
// driver could also run the job, and delete the cluster a second time.
func checkUnblocked(ctx context.Context, h *handler.Context) error {
	if h.Restores == nil {
		return nil
	}
	if why := h.Restores.Blocked(ctx); why != "" {
		return fault.Waitingf(opsv1alpha1.ReasonWaitingForRestore, "no restore can begin: %s", why)
	}
	return nil
}

// maxScratchWait bounds the snapshot's wait for scratch space while control planes are scaled down. Scratch space is
// the disk space in which the controller unpacks snapshots, and all restores share it.
const maxScratchWait = 2 * time.Minute

// limitScratchWait returns a context that is cancelled with a terminal fault once a wait for scratch space has lasted
// longer than the limit. The caller must call stop when it is done with the context.
func limitScratchWait(ctx context.Context, limit time.Duration) (limited context.Context, stop func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	giveUp := func() {
		cancel(fault.Terminalf(backupsv1alpha1.ReasonWaitingForSlot,
			"other restores used the controller's scratch space for %s. Nothing was deleted. "+
				"Try again when they have ended", limit))
	}

	// The callback is called with true when a wait begins, and with false when that wait ends.
	var timer *time.Timer
	limited = scratch.OnWaiting(ctx, func(waiting bool) {
		if waiting {
			timer = time.AfterFunc(limit, giveUp)
		} else {
			timer.Stop()
		}
	})
	return limited, func() { cancel(nil) }
}

// snapshotObject returns the location of a snapshot with this name and size at the destination.
func snapshotObject(destination backupstrategy.Destination, name string, size int64) location.Source {
	object := location.Snapshot(destination, name)
	object.SizeBytes = size
	return object
}
