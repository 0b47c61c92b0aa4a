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
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/report"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/fieldmanager"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

func writeReport(state.Observed) step.Decision {
	return step.Shown(step.Do(ActionReport, backupsv1alpha1.ReasonReporting, "writing down what the restore changes"))
}

// writeReport makes the report. What the API server will not take costs the report, and not the restore: only a dry run fails for it, as it has nothing else
// to give.
func (w Preparing) writeReport(ctx context.Context) error {
	out, err := w.buildReport(ctx)
	if err != nil {
		return err
	}
	data, err := out.Data()
	if err != nil {
		return err
	}
	cm := &corev1.ConfigMap{
		ObjectMeta: metav1.ObjectMeta{
			Namespace: w.Job.Namespace, Name: report.ReportName(w.Job.Name),
			OwnerReferences: []metav1.OwnerReference{*metav1.NewControllerRef(w.Job, backupsv1alpha1.GroupVersion.WithKind("RestoreJob"))},
		},
		Data: data,
	}
	if lost := lostText(out.ControlPlanes); lost != "" {
		cm.Annotations = map[string]string{backupsv1alpha1.AnnotationLost: lost}
	}
	err = w.Client.Create(ctx, cm, client.FieldOwner(fieldmanager.Restore))
	switch {
	case err == nil:
		w.Report, w.Seen.Reported = &metav1.PartialObjectMetadata{ObjectMeta: cm.ObjectMeta}, true
		return nil
	case !step.Lasting(err):
		return fmt.Errorf("write the report into ConfigMap %q: %w", cm.Name, err)
	}
	return w.unreported(ctx, out, fmt.Errorf("write the report into ConfigMap %q: %w", cm.Name, err))
}

func (w Preparing) unreported(ctx context.Context, out report.Report, err error) error {
	if apierrors.IsAlreadyExists(err) {
		if err := w.ObserveReport(ctx); err != nil || w.Seen.Reported {
			return err // another controller was faster
		}
	}
	if w.Checkpoint.DryRun {
		return fault.Terminalf(backupsv1alpha1.ReasonReportRefused, "%w", err)
	}
	w.Events.Eventf(w.Job, nil, corev1.EventTypeWarning, backupsv1alpha1.ReasonReportRefused, "Restore", "%s", status.Brief(err.Error()))
	w.Checkpoint.Unreported, w.Checkpoint.Findings.Lost = status.Brief(err.Error()), lostText(out.ControlPlanes)
	return w.Records.Save(ctx, w.Checkpoint)
}

// lostText names some of the control planes that are lost; empty where there are none.
func lostText(c report.ControlPlanes) string {
	const most = 10
	if c.Lost.Count == 0 {
		return ""
	}
	return fmt.Sprintf("; %s %s not in the snapshot and %[2]s empty after the restore: %s",
		text.Count(c.Lost.Count, "TenantControlPlane"), text.Form(c.Lost.Count, "is", "are"), c.Lost.Join(most))
}

// buildReport gathers what the record, the captured cluster, Kamaji's objects and past restores tell.
func (w Preparing) buildReport(ctx context.Context) (report.Report, error) {
	rec, f := w.Checkpoint, w.Checkpoint.Findings
	out := report.Report{
		FormatVersion: report.FormatVersion, Namespace: w.Job.Namespace, RestoreJob: w.Job.Name, Application: rec.Application,
		Backup: w.Job.Spec.BackupRef.Name, DryRun: rec.DryRun, WrittenAt: metav1.NewTime(w.Seen.Now),
		Snapshot: report.Snapshot{
			TakenAt: rec.TakenAt, EtcdVersion: rec.EtcdVersion, Revision: rec.Proof.Revision, Keys: rec.Proof.Keys, Bytes: f.DatabaseBytes, ObjectBytes: rec.Proof.SizeBytes,
		},
		Live: report.Live{
			Member: f.LiveMember, Revision: f.LiveRevision, Keys: f.LiveKeys, Error: f.LiveError, OtherCluster: rec.Origin.OtherCluster,
		},
		Vanish: f.Vanish, Appear: f.Appear, ControlPlanes: w.reportPlanes(ctx), Warnings: f.Warnings,
		Nodes: report.Nodes{Removed: report.Names(f.RemovedNodes), Returning: report.Names(f.ReturningNodes)},
	}
	if out.Snapshot.EtcdVersion == "" {
		out.Snapshot.EtcdVersion = rec.Proof.Minor
	}
	if f.LiveRevision > 0 && !rec.Origin.OtherCluster {
		distance := f.LiveRevision - rec.Proof.Revision
		out.RevisionDistance = &distance
	}
	t, err := world.FitTarget(rec, nil)
	if err != nil {
		return out, err
	}
	out.Fit = report.Fit{
		Fits: w.Seen.Unfit == nil, InUseBytes: rec.Proof.InUseBytes, QuotaBytes: t.QuotaBytes, VolumeBytes: t.VolumeBytes,
		SnapshotVersion: out.Snapshot.EtcdVersion, ClusterVersion: t.Version, SnapshotAuth: rec.Proof.AuthEnabled, ClusterAuth: t.AuthEnabled,
	}
	if p := w.Seen.Unfit; p != nil {
		out.Fit.Reason, out.Fit.Message = p.Reason, p.Message
	}
	if rec.Live() {
		out.Scope = report.ScopeOf(rec)
		return out, nil
	}
	past, err := w.pastRestores(ctx)
	out.Downtime = report.Measure(past)
	return out, err
}

// reportPlanes sorts the control planes. What cannot be read is said in the report.
func (w Preparing) reportPlanes(ctx context.Context) report.ControlPlanes {
	survey, err := report.ReadSurvey(ctx, w.Planes(), w.Checkpoint, w.Checkpoint.Findings)
	if err != nil {
		return report.ControlPlanes{Error: status.Brief(err.Error())}
	}
	return survey.ControlPlanes()
}

// pastRestores measures the restores of the application that succeeded, by the times of their conditions.
func (w Preparing) pastRestores(ctx context.Context) ([]report.Past, error) {
	jobs := &backupsv1alpha1.RestoreJobList{}
	if err := w.Reader.List(ctx, jobs, client.InNamespace(w.Job.Namespace)); err != nil {
		return nil, fmt.Errorf("list RestoreJobs: %w", err)
	}
	var past []report.Past
	for i := range jobs.Items {
		job := &jobs.Items[i]
		gone := meta.FindStatusCondition(job.Status.Conditions, backupsv1alpha1.ConditionDeleted)
		serving := meta.FindStatusCondition(job.Status.Conditions, backupsv1alpha1.ConditionServing)
		if job.Status.Phase != backupsv1alpha1.RestoreJobSucceeded || gone == nil || serving == nil || gone.Status != metav1.ConditionTrue || serving.Status != metav1.ConditionTrue {
			continue
		}
		same, err := w.restored(ctx, job, w.Checkpoint.Application)
		if err != nil {
			return nil, err
		}
		if same {
			past = append(past, report.Past{EndedAt: serving.LastTransitionTime.Time, Downtime: serving.LastTransitionTime.Sub(gone.LastTransitionTime.Time)})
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

func endDryRun(state.Observed) step.Decision {
	return step.Conclude(state.OutcomeFacts{Succeeded: true, Resume: true, Reason: backupsv1alpha1.ReasonDryRun,
		Message: "the dry run is over: nothing was changed, and the report says what a restore would do"})
}
