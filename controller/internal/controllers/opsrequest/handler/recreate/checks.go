package recreate

import (
	"context"
	"slices"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
)

// precheck runs the checks of the RestoreJob that the request would create, for a snapshot of the running members.
func precheck(ctx context.Context, h *handler.Context, d backupstrategy.Destination, options map[string]any) error {
	if h.Restores == nil {
		return nil
	}
	raw, err := encodeOptions(options)
	if err != nil {
		return err
	}
	expected := verifier.Verified{
		Minor: database.MinorOf(h.Cluster.Spec.Version), AuthEnabled: h.Cluster.Spec.Auth != nil && h.Cluster.Spec.Auth.Enabled,
	}
	if m := sourceMember(h); m != nil {
		expected.Minor, expected.DatabaseBytes, expected.InUseBytes = database.MinorOf(m.Answer.Version), m.Answer.DBSize, m.Answer.DBInUse
	}
	object := objectIn(d, backupstrategy.SnapshotName(h.Request), expected.DatabaseBytes)
	return h.Restores.Precheck(ctx, client.ObjectKeyFromObject(h.Cluster), raw, object, expected)
}

// checkReady checks what the snapshot needs before the first control plane is scaled down.
func checkReady(ctx context.Context, h *handler.Context) error {
	running := slices.ContainsFunc(h.ControlPlanes, func(p *kamaji.ControlPlane) bool { return p.Observed.WantsServers })
	if h.Restores == nil || h.ScaledDown() || !running {
		return nil
	}
	if err := checkUnblocked(ctx, h); err != nil {
		return err
	}
	place, err := backupRequest(ctx, h)
	if err != nil {
		return err
	}
	return h.Restores.Ready(ctx, h.Request.Namespace,
		objectIn(place.Destination, backupstrategy.SnapshotName(h.Request)+"-check", h.LargestDatabase()))
}

// checkUnblocked returns a waiting fault while Cozystack's built-in driver could take the RestoreJob and delete the cluster again.
func checkUnblocked(ctx context.Context, h *handler.Context) error {
	if h.Restores == nil {
		return nil
	}
	if why := h.Restores.Blocked(ctx); why != "" {
		return fault.Waitingf(opsv1alpha1.ReasonWaitingForRestore, "no restore can begin: %s", why)
	}
	return nil
}

// maxScratchWait bounds the snapshot's wait for scratch space while control planes are scaled down.
const maxScratchWait = 2 * time.Minute

// limitScratchWait returns a context that is cancelled with a terminal fault once a wait for scratch space has lasted too long.
func limitScratchWait(ctx context.Context, limit time.Duration) (limited context.Context, stop func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	var timer *time.Timer
	return artifact.OnWaiting(ctx, func(waiting bool) {
		if !waiting {
			timer.Stop()
			return
		}
		timer = time.AfterFunc(limit, func() {
			cancel(fault.Terminalf(backupsv1alpha1.ReasonWaitingForSlot,
				"other restores used the controller's scratch space for %s. Nothing was deleted. Try again when they have ended", limit))
		})
	}), func() { cancel(nil) }
}

func objectIn(d backupstrategy.Destination, name string, size int64) location.Source {
	object := location.Snapshot(d, name)
	object.SizeBytes = size
	return object
}
