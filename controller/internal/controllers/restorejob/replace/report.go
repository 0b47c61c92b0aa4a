package replace

import (
	"context"
	"fmt"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/steps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/report"
)

func completeReport(ctx context.Context, rc *steps.Context, out *report.Report) error {
	out.CanKeepVolumes = canKeepVolumes(ctx, rc)
	if err := addNoSafetySnapshot(ctx, rc, out); err != nil {
		return err
	}
	return addPastRestores(ctx, rc, out)
}

// addNoSafetySnapshot says if the restore will take no safety snapshot as things stand, and what it keeps instead.
func addNoSafetySnapshot(ctx context.Context, rc *steps.Context, out *report.Report) (err error) {
	if state.Refused(rc.State) {
		return nil
	}

	expected := *rc.Checkpoint
	cause := "spec.options.safetySnapshot is false"
	if !expected.SkipSafetySnapshot {
		current := rc.State
		if rc.Cluster != nil {
			if current.Quorum, err = rc.CountVoters(ctx); err != nil || current.Quorum.CanServe() {
				return err
			}
		}
		cause = steps.SafetySkipReason(current)
		expected.Safety = &checkpoint.SafetySnapshot{Skipped: cause}
	}

	out.NoSafetySnapshot = &report.NoSafetySnapshot{Cause: cause}
	if retention := expected.VolumeRetention(); retention > 0 && rc.Cluster != nil {
		kept, err := memberVolumes(ctx, rc)
		if err != nil {
			return err
		}
		out.NoSafetySnapshot.KeptVolumes = len(kept)
		out.NoSafetySnapshot.KeptSeconds = int64(retention.Seconds())
	}
	return nil
}

// canKeepVolumes reports whether the plugin may advise adding the option keepOldVolumes. In doubt it may, because a
// refusal loses no data.
func canKeepVolumes(ctx context.Context, rc *steps.Context) bool {
	if rc.Cluster == nil || rc.Checkpoint.KeepVolumesSeconds > 0 {
		return false
	}
	return fault.ClassOf(checkCanKeepVolumes(ctx, rc)) != fault.Terminal
}

// addPastRestores adds the downtimes of the application's earlier successful restores to the report.
func addPastRestores(ctx context.Context, rc *steps.Context, out *report.Report) error {
	jobs := &backupsv1alpha1.RestoreJobList{}
	if err := rc.Uncached.List(ctx, jobs, client.InNamespace(rc.Job.Namespace)); err != nil {
		return fmt.Errorf("list RestoreJobs: %w", err)
	}

	var past []report.PastRestore
	for i := range jobs.Items {
		job := &jobs.Items[i]
		downtime, measured := downtimeOf(job)
		if !measured {
			continue
		}
		sameApplication, err := restoredApplication(ctx, rc, job, rc.Checkpoint.Application)
		if err != nil {
			return err
		}
		if sameApplication {
			past = append(past, downtime)
		}
	}
	out.Downtime = report.SummarizeDowntime(past)
	return nil
}

// downtimeOf returns the time from a job's condition Deleted to its condition Serving. It returns false unless the job
// has succeeded and both conditions are true.
func downtimeOf(job *backupsv1alpha1.RestoreJob) (report.PastRestore, bool) {
	if job.Status.Phase != backupsv1alpha1.RestoreJobSucceeded {
		return report.PastRestore{}, false
	}
	deleted := meta.FindStatusCondition(job.Status.Conditions, backupsv1alpha1.ConditionDeleted)
	if deleted == nil || deleted.Status != metav1.ConditionTrue {
		return report.PastRestore{}, false
	}
	serving := meta.FindStatusCondition(job.Status.Conditions, backupsv1alpha1.ConditionServing)
	if serving == nil || serving.Status != metav1.ConditionTrue {
		return report.PastRestore{}, false
	}
	return report.PastRestore{
		EndedAt:  serving.LastTransitionTime.Time,
		Downtime: serving.LastTransitionTime.Sub(deleted.LastTransitionTime.Time),
	}, true
}

// restoredApplication reports whether a job restored the given application. A job whose Backup is gone does not count.
func restoredApplication(
	ctx context.Context, rc *steps.Context, job *backupsv1alpha1.RestoreJob, application string,
) (bool, error) {
	backup := &backupsv1alpha1.Backup{}
	err := rc.Uncached.Get(ctx, types.NamespacedName{Namespace: job.Namespace, Name: job.Spec.BackupRef.Name}, backup)
	if err != nil {
		return false, client.IgnoreNotFound(err)
	}
	ref := backup.Spec.ApplicationRef
	return backupstrategy.IsEtcdApplication(ref) && ref.Name == application, nil
}
