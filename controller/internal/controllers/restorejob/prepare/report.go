package prepare

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/step"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/world"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/record"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/restorereport"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/plural"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

func writeReport(state.Seen) step.Decision {
	return step.Shown(step.Do(ActionReport, backupsv1alpha1.ReasonReporting, "writing down what the restore changes"))
}

// writeReport makes the report. What the API server will not take costs the report, and not the restore: only a dry run fails for it, as it has nothing else
// to give.
func (w Preparing) writeReport(ctx context.Context) error {
	report, err := w.buildReport(ctx)
	if err != nil {
		return err
	}
	data, err := report.Data()
	if err != nil {
		return err
	}
	cm := &corev1.ConfigMap{
		ObjectMeta: metav1.ObjectMeta{
			Namespace: w.Job.Namespace, Name: restorereport.ReportName(w.Job.Name),
			OwnerReferences: []metav1.OwnerReference{*metav1.NewControllerRef(w.Job, backupsv1alpha1.GroupVersion.WithKind("RestoreJob"))},
		},
		Data: data,
	}
	if lost := lostText(report.ControlPlanes); lost != "" {
		cm.Annotations = map[string]string{backupsv1alpha1.AnnotationLost: lost}
	}
	err = w.Client.Create(ctx, cm, client.FieldOwner(record.FieldManager))
	switch {
	case err == nil:
		w.Report, w.Seen.Reported = &metav1.PartialObjectMetadata{ObjectMeta: cm.ObjectMeta}, true
		return nil
	case !step.Lasting(err):
		return fmt.Errorf("write the report into ConfigMap %q: %w", cm.Name, err)
	}
	return w.unreported(ctx, report, fmt.Errorf("write the report into ConfigMap %q: %w", cm.Name, err))
}

func (w Preparing) unreported(ctx context.Context, report restorereport.Report, err error) error {
	if apierrors.IsAlreadyExists(err) {
		if err := w.ObserveReport(ctx); err != nil || w.Seen.Reported {
			return err // another controller was faster
		}
	}
	if w.Record.DryRun {
		return fault.Terminalf(backupsv1alpha1.ReasonReportRefused, "%w", err)
	}
	w.Events.Eventf(w.Job, nil, corev1.EventTypeWarning, backupsv1alpha1.ReasonReportRefused, "Restore", "%s", status.Brief(err.Error()))
	w.Record.Unreported, w.Record.Findings.Lost = status.Brief(err.Error()), lostText(report.ControlPlanes)
	return w.Records.Save(ctx, w.Record)
}

// lostText names some of the control planes that are lost; empty where there are none.
func lostText(c restorereport.ControlPlanes) string {
	const most = 10
	if c.Lost.Count == 0 {
		return ""
	}
	return fmt.Sprintf("; %s %s not in the snapshot and %[2]s empty after the restore: %s",
		plural.Count(c.Lost.Count, "TenantControlPlane"), plural.Form(c.Lost.Count, "is", "are"), c.Lost.Join(most))
}

// buildReport gathers what the record, the captured cluster, Kamaji's objects and past restores tell.
func (w Preparing) buildReport(ctx context.Context) (restorereport.Report, error) {
	rec, f := w.Record, w.Record.Findings
	report := restorereport.Report{
		FormatVersion: restorereport.FormatVersion, Namespace: w.Job.Namespace, RestoreJob: w.Job.Name, Application: rec.Application,
		Backup: w.Job.Spec.BackupRef.Name, DryRun: rec.DryRun, WrittenAt: metav1.NewTime(w.Seen.Now),
		Snapshot: restorereport.Snapshot{
			TakenAt: rec.TakenAt, EtcdVersion: rec.EtcdVersion, Revision: rec.Proof.Revision, Keys: rec.Proof.Keys, Bytes: f.DatabaseBytes, ObjectBytes: rec.Proof.SizeBytes,
		},
		Live: restorereport.Live{
			Member: f.LiveMember, Revision: f.LiveRevision, Keys: f.LiveKeys, Error: f.LiveError, OtherCluster: rec.Origin.OtherCluster,
		},
		Vanish: f.Vanish, Appear: f.Appear, ControlPlanes: w.reportPlanes(ctx), Warnings: f.Warnings,
		Nodes: restorereport.Nodes{Removed: restorereport.Names(f.RemovedNodes), Returning: restorereport.Names(f.ReturningNodes)},
	}
	if report.Snapshot.EtcdVersion == "" {
		report.Snapshot.EtcdVersion = rec.Proof.Minor
	}
	if f.LiveRevision > 0 && !rec.Origin.OtherCluster {
		distance := f.LiveRevision - rec.Proof.Revision
		report.RevisionDistance = &distance
	}
	t, err := world.FitTarget(rec, nil)
	if err != nil {
		return report, err
	}
	report.Fit = restorereport.Fit{
		Fits: w.Seen.Unfit == nil, InUseBytes: rec.Proof.InUseBytes, QuotaBytes: t.QuotaBytes, VolumeBytes: t.VolumeBytes,
		SnapshotVersion: report.Snapshot.EtcdVersion, ClusterVersion: t.Version, SnapshotAuth: rec.Proof.AuthEnabled, ClusterAuth: t.AuthEnabled,
	}
	if p := w.Seen.Unfit; p != nil {
		report.Fit.Reason, report.Fit.Message = p.Reason, p.Message
	}
	if rec.Live() {
		report.Scope = restorereport.ScopeOf(rec)
		return report, nil
	}
	past, err := w.pastRestores(ctx)
	report.Downtime = restorereport.Measure(past)
	return report, err
}

// reportPlanes sorts the control planes. What cannot be read is said in the report.
func (w Preparing) reportPlanes(ctx context.Context) restorereport.ControlPlanes {
	survey, err := w.Planes().Survey(ctx, w.Record, w.Record.Findings)
	if err != nil {
		return restorereport.ControlPlanes{Error: status.Brief(err.Error())}
	}
	return survey.ControlPlanes()
}

// pastRestores measures the restores of the application that succeeded, by the times of their conditions.
func (w Preparing) pastRestores(ctx context.Context) ([]restorereport.Past, error) {
	jobs := &backupsv1alpha1.RestoreJobList{}
	if err := w.Reader.List(ctx, jobs, client.InNamespace(w.Job.Namespace)); err != nil {
		return nil, fmt.Errorf("list RestoreJobs: %w", err)
	}
	var past []restorereport.Past
	for i := range jobs.Items {
		job := &jobs.Items[i]
		gone := meta.FindStatusCondition(job.Status.Conditions, backupsv1alpha1.ConditionDeleted)
		serving := meta.FindStatusCondition(job.Status.Conditions, backupsv1alpha1.ConditionServing)
		if job.Status.Phase != backupsv1alpha1.RestoreJobSucceeded || gone == nil || serving == nil || gone.Status != metav1.ConditionTrue || serving.Status != metav1.ConditionTrue {
			continue
		}
		same, err := w.restored(ctx, job, w.Record.Application)
		if err != nil {
			return nil, err
		}
		if same {
			past = append(past, restorereport.Past{EndedAt: serving.LastTransitionTime.Time, Downtime: serving.LastTransitionTime.Sub(gone.LastTransitionTime.Time)})
		}
	}
	return past, nil
}

// restored tells whether a job restored an application. One whose Backup is gone is not counted.
func (w Preparing) restored(ctx context.Context, job *backupsv1alpha1.RestoreJob, application string) (bool, error) {
	backup := &backupsv1alpha1.Backup{}
	err := w.Reader.Get(ctx, types.NamespacedName{Namespace: job.Namespace, Name: job.Spec.BackupRef.Name}, backup)
	if err != nil {
		return false, client.IgnoreNotFound(err)
	}
	return world.IsEtcd(backup.Spec.ApplicationRef) && backup.Spec.ApplicationRef.Name == application, nil
}

func endDryRun(state.Seen) step.Decision {
	return step.Conclude(state.OutcomeFacts{Succeeded: true, Resume: true, Reason: backupsv1alpha1.ReasonDryRun,
		Message: "the dry run is over: nothing was changed, and the report says what a restore would do"})
}
