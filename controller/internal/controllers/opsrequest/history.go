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
	historyInterval = time.Hour
)

// deleteOldRestoreJobs deletes the RestoreJobs that requests have created, once they are old. A failed one stays, because it explains
// the failure and keeps the Backup for another attempt.
func (r *Reconciler) deleteOldRestoreJobs(ctx context.Context) error {
	var jobs backupsv1alpha1.RestoreJobList
	if err := r.Client.List(ctx, &jobs, client.UnsafeDisableDeepCopy); err != nil { // they are only read
		return fmt.Errorf("list RestoreJobs: %w", err)
	}
	var errs []error
	for i := range jobs.Items {
		job := &jobs.Items[i]
		ofRequest := job.Annotations[backupsv1alpha1.AnnotationGeneratedJob] == job.Name
		succeeded := job.Status.Phase == backupsv1alpha1.RestoreJobSucceeded && !deletionmark.RestoreInProgress(job)
		old := job.Status.CompletedAt != nil && r.Now().Sub(job.Status.CompletedAt.Time) > keepRestoreJobs
		if !ofRequest || !succeeded || !old {
			continue
		}
		err := r.Client.Delete(ctx, job, client.Preconditions{UID: &job.UID, ResourceVersion: &job.ResourceVersion}, actionlog.Quiet)
		if client.IgnoreNotFound(err) != nil {
			errs = append(errs, fmt.Errorf("delete RestoreJob %s: %w", client.ObjectKeyFromObject(job), err))
		}
	}
	return errors.Join(errs...)
}
