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

// replaceLastFailure excludes the failed jobs of the same etcd that ended before this one, and reports whether this one takes their place.
// The last job of an etcd stays cached if it failed, because the metric of failed backups is computed from it. That is one job per etcd.
//
// Call it before the job is excluded. Otherwise a crash could leave an earlier failure as the last job in the cache.
func (r *Reconciler) replaceLastFailure(ctx context.Context, job *backupsv1alpha1.BackupJob) (bool, error) {
	if !endedEtcdJob(job) {
		return false, nil
	}
	cached := &backupsv1alpha1.BackupJobList{}
	if err := r.List(ctx, cached, client.InNamespace(job.Namespace), client.UnsafeDisableDeepCopy); err != nil {
		return false, fmt.Errorf("list BackupJobs: %w", err)
	}
	isLast := true
	var earlierFailures []*backupsv1alpha1.BackupJob
	for i := range cached.Items {
		other := &cached.Items[i]
		if !endedEtcdJob(other) || other.Spec.ApplicationRef.Name != job.Spec.ApplicationRef.Name {
			continue
		}
		if metrics.EndedBefore(job, other) {
			isLast = false
		}
		if metrics.EndedBefore(other, job) && other.Status.Phase == backupsv1alpha1.BackupJobFailed {
			earlierFailures = append(earlierFailures, other)
		}
	}
	if !isLast { // the last job excludes the earlier ones
		return false, nil
	}
	for _, earlier := range earlierFailures {
		if err := r.exclude(ctx, earlier); err != nil {
			return false, err
		}
	}
	if job.Status.Phase != backupsv1alpha1.BackupJobFailed {
		return false, nil
	}
	return r.clusterExists(ctx, job)
}

func endedEtcdJob(job *backupsv1alpha1.BackupJob) bool {
	return backupstrategy.IsEtcdApplication(job.Spec.ApplicationRef) && job.Status.CompletedAt != nil
}

// clusterExists keeps a tenant from filling the cache with jobs for etcds that it has made up.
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
