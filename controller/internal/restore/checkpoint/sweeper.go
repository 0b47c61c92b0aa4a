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
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/recordkind"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

// SweepInterval is long, because an orphaned checkpoint is harmless and only needs to be noticed.
const SweepInterval = time.Hour

// Sweeper reports checkpoints whose RestoreJob is gone. It never deletes them, because such a checkpoint may hold the
// only copy of a cluster's spec.
type Sweeper struct {
	Store *Store
	// Jobs reads RestoreJobs.
	Jobs deps.Uncached
}

// Sweep logs and counts the orphaned checkpoints.
func (s *Sweeper) Sweep(ctx context.Context) error {
	checkpoints, err := s.Store.List(ctx, client.MatchingLabels{recordkind.Label: KindRestore})
	if err != nil {
		return err
	}

	orphans := 0
	for _, cp := range checkpoints {
		if cp.CleanupOnly {
			// Package staging deletes this checkpoint together with its staged snapshots.
			continue
		}
		exists, err := s.jobExists(ctx, cp.Job)
		if err != nil {
			return err
		}
		if exists {
			continue
		}

		orphans++
		log.FromContext(ctx).Info("a restore's checkpoint has no RestoreJob",
			"record", s.Store.Namespace+"/"+Name(cp.Job.UID),
			"restorejob", cp.Job.Namespace+"/"+cp.Job.Name,
			"kept", cp.keptOnPurpose(),
			"remedy", "restore the application again with a new RestoreJob, "+
				"or delete the ConfigMap if the cluster exists")
	}
	metrics.OrphanedCheckpoints.Set(float64(orphans))
	return nil
}

// jobExists reports whether a RestoreJob still exists. A newer job with the same name does not count.
func (s *Sweeper) jobExists(ctx context.Context, wanted Job) (bool, error) {
	job := &backupsv1alpha1.RestoreJob{}
	err := s.Jobs.Get(ctx, types.NamespacedName{Namespace: wanted.Namespace, Name: wanted.Name}, job)
	if apierrors.IsNotFound(err) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	return job.UID == wanted.UID, nil
}
