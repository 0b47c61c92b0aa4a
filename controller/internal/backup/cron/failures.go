package cron

import (
	"context"
	"errors"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/actionlog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

// +kubebuilder:rbac:groups=backups.cozystack.io,resources=backupjobs,verbs=list;delete

// KeptFailures is how many earlier failed runs of a Plan remain when another run fails.
const KeptFailures = 3

// DeleteEarlierFailures deletes the failed runs of a job's Plan that match, except for the newest KeptFailures. They
// would pile up otherwise, because Cozystack schedules runs even for an application that does not exist.
func DeleteEarlierFailures(
	ctx context.Context, c deps.Common, job *backupsv1alpha1.BackupJob, matches func(*backupsv1alpha1.BackupJob) bool,
) error {
	planOwner := metav1.GetControllerOf(job)
	if planOwner == nil || job.Spec.PlanRef == nil {
		return nil
	}
	list := &backupsv1alpha1.BackupJobList{}
	if err := c.Uncached.List(ctx, list, client.InNamespace(job.Namespace)); err != nil {
		return err
	}

	plan := &metav1.ObjectMeta{UID: planOwner.UID}
	var failures []*backupsv1alpha1.BackupJob
	for i := range list.Items {
		run := &list.Items[i]
		if run.Status.Phase == backupsv1alpha1.BackupJobFailed && metav1.IsControlledBy(run, plan) && matches(run) {
			failures = append(failures, run)
		}
	}

	// The API server lists by name, and the names of runs sort by time. So the oldest failures come first.
	surplus := max(len(failures)-KeptFailures, 0)
	var errs []error
	for _, failure := range failures[:surplus] {
		err := c.Delete(ctx, failure, client.Preconditions{UID: &failure.UID}, actionlog.Quiet)
		if !apierrors.IsConflict(err) {
			errs = append(errs, client.IgnoreNotFound(err))
		}
	}
	return errors.Join(errs...)
}
