package jobcache

import (
	"context"
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/metrics"
)

// replaceLastFailure reports whether a job has to stay cached as the last failure of its etcd. The last job of an etcd
// stays cached if it failed, because the metric of failed backups is computed from it. So at most one finished job of
// each etcd stays.
//
// If the job is the last one to have ended, the function also excludes the earlier failed jobs of the etcd. Call it
// before the job itself is excluded. Otherwise a crash could leave an earlier failure as the last job in the cache.
func (r *Reconciler) replaceLastFailure(ctx context.Context, job *backupsv1alpha1.BackupJob) (keep bool, err error) {
	if !isEndedEtcdJob(job) {
		return false, nil
	}
	cached := &backupsv1alpha1.BackupJobList{}
	if err := r.List(ctx, cached, client.InNamespace(job.Namespace), client.UnsafeDisableDeepCopy); err != nil {
		return false, fmt.Errorf("list BackupJobs: %w", err)
	}

	var earlierFailures []*backupsv1alpha1.BackupJob
	for i := range cached.Items {
		other := &cached.Items[i]
		sameEtcd := other.Spec.ApplicationRef.Name == job.Spec.ApplicationRef.Name
		if !isEndedEtcdJob(other) || !sameEtcd {
			continue
		}
		if metrics.EndedBefore(job, other) {
			// This job is not the last. The reconcile of the last job excludes the earlier failures.
			return false, nil
		}
		if metrics.EndedBefore(other, job) && other.Status.Phase == backupsv1alpha1.BackupJobFailed {
			earlierFailures = append(earlierFailures, other)
		}
	}
	for _, earlier := range earlierFailures {
		if err := r.excludeFromCache(ctx, earlier); err != nil {
			return false, err
		}
	}

	if job.Status.Phase != backupsv1alpha1.BackupJobFailed {
		return false, nil
	}
	// The etcd must exist, or a tenant could fill the cache with failed jobs for etcds that it has made up.
	return r.clusterExists(ctx, job)
}

func isEndedEtcdJob(job *backupsv1alpha1.BackupJob) bool {
	return backupstrategy.IsEtcdApplication(job.Spec.ApplicationRef) && job.Status.CompletedAt != nil
}

// clusterExists reports whether the application of a job has an EtcdCluster.
func (r *Reconciler) clusterExists(ctx context.Context, job *backupsv1alpha1.BackupJob) (bool, error) {
	key := client.ObjectKey{Namespace: job.Namespace, Name: job.Spec.ApplicationRef.Name}
	err := r.Get(ctx, key, etcdv1alpha2.WholeCluster())
	if apierrors.IsNotFound(err) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("read EtcdCluster %s: %w", key, err)
	}
	return true, nil
}
