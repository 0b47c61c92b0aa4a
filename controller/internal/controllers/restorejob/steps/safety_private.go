package steps

import (
	"context"
	"errors"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
)

// maxWholeSafetyStarts is maxSafetyStarts for the snapshot of a whole etcd, which may follow those of a control plane.
const maxWholeSafetyStarts = 2*maxSafetyStarts + 1

// checkPrivateKeyFree does for a private store what checkSnapshotNameFree does for the operator's snapshots.
func (rc *Context) checkPrivateKeyFree(ctx context.Context, whole location.Source) error {
	if !whole.Private {
		return nil
	}
	switch err := rc.lookFor(ctx, rc.Job.Namespace, whole); {
	case errors.Is(err, store.ErrNotFound):
		return nil
	case err == nil:
		return refuseExisting(whole)
	default:
		return err
	}
}

// takeWhole streams a snapshot of the whole etcd into a private store. It is then verified like the operator's.
func (t safetyTask) takeWhole(ctx context.Context) (checkpointUpdate, error) {
	if t.safety.Starts > maxWholeSafetyStarts {
		return nil, fault.Terminalf(backupsv1alpha1.ReasonControllerRestarted, "the controller ended repeatedly while it took one")
	}
	manager := t.snapshotManager()
	manager.OwnTransfer = true
	facts, err := manager.Facts(ctx, t.request.Cluster)
	if err != nil {
		return nil, err
	}
	facts.SafetyFor = t.job.Name

	takenAt := metav1.NewTime(t.Now())
	stored, err := t.Transfer(ctx, t.job.Namespace, t.safety.Source, manager.Stream(t.request.Cluster))
	if err != nil {
		return nil, err
	}
	completedAt := metav1.NewTime(t.Now())
	return func(cp *checkpoint.Checkpoint) {
		cp.Safety.Taken = &checkpoint.TakenSnapshot{Metadata: facts.Metadata()}
		cp.Safety.Source.SizeBytes = stored.SizeBytes
		cp.Safety.Source.Checksum = stored.Checksum
		cp.Safety.TakenAt = takenAt
		cp.Safety.CompletedAt = completedAt
	}, nil
}
