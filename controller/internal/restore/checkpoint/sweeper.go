package checkpoint

import (
	"context"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/metrics"
)

// SweepInterval is long, because an orphaned checkpoint is harmless and only needs to be noticed.
const SweepInterval = time.Hour

// Sweeper reports checkpoints whose RestoreJob is gone. It deletes none, because one may hold the only copy of a cluster's spec.
type Sweeper struct {
	Store *Store
	Jobs  client.Reader // uncached
}

// Sweep logs and counts the orphaned checkpoints.
func (s *Sweeper) Sweep(ctx context.Context) error {
	checkpoints, err := s.Store.List(ctx, client.MatchingLabels{LabelKind: KindRestore})
	if err != nil {
		return err
	}
	orphans := 0
	for _, cp := range checkpoints {
		if cp.CleanupOnly {
			continue // it is deleted with its staged snapshots
		}
		job := &backupsv1alpha1.RestoreJob{}
		err := s.Jobs.Get(ctx, types.NamespacedName{Namespace: cp.Job.Namespace, Name: cp.Job.Name}, job)
		if err != nil && !apierrors.IsNotFound(err) {
			return err
		}
		if err == nil && job.UID == cp.Job.UID {
			continue
		}
		orphans++
		log.FromContext(ctx).Info("a restore's checkpoint has no RestoreJob", "record", s.Store.Namespace+"/"+Name(cp.Job.UID),
			"restorejob", cp.Job.Namespace+"/"+cp.Job.Name, "kept", cp.Outcome != nil && cp.Outcome.KeepCheckpoint, "remedy",
			"restore the application again with a new RestoreJob, or delete the ConfigMap if the cluster exists")
	}
	metrics.OrphanedCheckpoints.Set(float64(orphans))
	return nil
}
