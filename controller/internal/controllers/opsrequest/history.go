package opsrequest

import (
	"context"
	"errors"
	"fmt"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/deletionmark"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/actionlog"
)

// +kubebuilder:rbac:groups=backups.cozystack.io,resources=restorejobs,verbs=list;watch;delete

const (
	// keepRestoreJobs is how long the RestoreJob of a request is kept after it has succeeded.
	keepRestoreJobs = 30 * 24 * time.Hour
	// historyInterval is how often the controller looks for old RestoreJobs.
	historyInterval = time.Hour
)

// deleteOldRestoreJobs deletes the RestoreJobs that requests have created, once they have expired.
func (r *Reconciler) deleteOldRestoreJobs(ctx context.Context) error {
	// The jobs are only read, so they need not be copied out of the cache.
	var jobs backupsv1alpha1.RestoreJobList
	if err := r.Client.List(ctx, &jobs, client.UnsafeDisableDeepCopy); err != nil {
		return fmt.Errorf("list RestoreJobs: %w", err)
	}

	var errs []error
	for i := range jobs.Items {
		job := &jobs.Items[i]
		if !r.restoreJobExpired(job) {
			continue
		}

		unchanged := client.Preconditions{UID: &job.UID, ResourceVersion: &job.ResourceVersion}
		if err := r.Client.Delete(ctx, job, unchanged, actionlog.Quiet); client.IgnoreNotFound(err) != nil {
			errs = append(errs, fmt.Errorf("delete RestoreJob %s: %w", client.ObjectKeyFromObject(job), err))
		}
	}
	return errors.Join(errs...)
}

// restoreJobExpired reports whether a request created the job, and the job succeeded more than keepRestoreJobs ago. A
// failed job never expires, because it explains the failure and keeps the Backup for another attempt.
func (r *Reconciler) restoreJobExpired(job *backupsv1alpha1.RestoreJob) bool {
	createdByRequest := job.Annotations[backupsv1alpha1.AnnotationGeneratedJob] == job.Name
	succeeded := job.Status.Phase == backupsv1alpha1.RestoreJobSucceeded && !deletionmark.RestoreInProgress(job)
	old := job.Status.CompletedAt != nil && r.Now().Sub(job.Status.CompletedAt.Time) > keepRestoreJobs
	return createdByRequest && succeeded && old
}
