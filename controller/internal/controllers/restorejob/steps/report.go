package steps

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/fieldmanager"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/clusterspec"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/report"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// ReportRules write the report, and end a dry run or a restore that fails the checks.
var ReportRules = []Rule{
	{Name: "Report", When: reportIsDue, Then: func(state.Observed) Decision {
		return WithStatus(Do("Report", writeReport, backupsv1alpha1.ReasonReporting, "writing the report"))
	}},
	{Name: "ChecksFailed",
		When: func(s state.Observed) bool { return s.Refusal != nil },
		Then: func(s state.Observed) Decision {
			return AbortWith(s.Refusal.Reason, "%s: %s", s.Refusal.Message, UnchangedNote(s))
		}},
	{Name: "DryRun",
		When: func(s state.Observed) bool { return s.Checkpoint.DryRun },
		Then: func(state.Observed) Decision {
			return RecordOutcome(state.Outcome{Succeeded: true, Resume: true, Reason: backupsv1alpha1.ReasonDryRun,
				Message: "the dry run is complete: nothing was changed, and the report says what a restore would do"})
		}},
}

// reportIsDue is also true for a dry run that fails the checks. A refused restore leaves no report.
func reportIsDue(s state.Observed) bool {
	return !s.Reported && (s.Checkpoint.DryRun || s.Refusal == nil)
}

// ObserveReport reads the report's metadata if a rule depends on it.
func ObserveReport(ctx context.Context, rc *Context) error {
	cp := rc.Checkpoint
	if cp == nil || cp.Findings == nil || state.Terminal(rc.State) {
		return nil
	}
	rc.State.Reported = cp.ReportError != ""
	if rc.State.Reported || (rc.State.Job.Reported && !state.Reversible(rc.State) && cp.APIServerRestart == nil) {
		return nil
	}
	cm := apis.Metadata(corev1.SchemeGroupVersion.WithKind("ConfigMap"))
	if err := rc.Reader.Get(ctx, rc.Key(report.ConfigMapName(rc.Job.Name)), cm); client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("read the report: %w", err)
	}
	if c := metav1.GetControllerOf(cm); c != nil && c.UID == rc.Job.UID {
		rc.Report, rc.State.Reported = cm, true
	}
	return nil
}

// writeReport creates the report. If the API server refuses it, a restore continues without it, and a dry run fails.
func writeReport(ctx context.Context, rc *Context) error {
	out, err := rc.buildReport(ctx)
	if err != nil {
		return err
	}
	data, err := out.Data()
	if err != nil {
		return err
	}
	cm := &corev1.ConfigMap{
		ObjectMeta: metav1.ObjectMeta{
			Namespace: rc.Job.Namespace, Name: report.ConfigMapName(rc.Job.Name),
			OwnerReferences: []metav1.OwnerReference{*metav1.NewControllerRef(rc.Job, backupsv1alpha1.GroupVersion.WithKind("RestoreJob"))},
		},
		Data: data,
	}
	if lost := lostText(out.ControlPlanes); lost != "" {
		cm.Annotations = map[string]string{backupsv1alpha1.AnnotationLost: lost}
	}
	if err := rc.publishReport(ctx, cm); err != nil {
		return err
	}
	err = rc.Client.Create(ctx, cm, client.FieldOwner(fieldmanager.Restore))
	if err == nil {
		rc.Report, rc.State.Reported = &metav1.PartialObjectMetadata{ObjectMeta: cm.ObjectMeta}, true
		return nil
	}
	if err = fmt.Errorf("write the report into ConfigMap %q: %w", cm.Name, err); !isPermanent(err) {
		return err
	}
	return rc.handleRefusedReport(ctx, out, err)
}

// publishReport copies a report into the job's EtcdRestoreReport. It precedes each write of the ConfigMap, which marks the step as done.
// The kind is optional, so a restore continues if the copy is refused.
func (rc *Context) publishReport(ctx context.Context, cm *corev1.ConfigMap) error {
	err := report.Publish(ctx, rc.Client, rc.Job, cm.Data)
	if isPermanent(err) {
		rc.Warn(backupsv1alpha1.ReasonReportRefused, "%s", status.Brief(err.Error()))
		return nil
	}
	return err
}

// isPermanent reports whether a retry would fail again. That includes AlreadyExists, since the job's own report would have been observed.
func isPermanent(err error) bool {
	return apierrors.IsAlreadyExists(err) || apierrors.IsForbidden(err) || apierrors.IsInvalid(err) || apierrors.IsBadRequest(err) ||
		apierrors.IsRequestEntityTooLargeError(err)
}

func (rc *Context) handleRefusedReport(ctx context.Context, out report.Report, err error) error {
	if apierrors.IsAlreadyExists(err) {
		if err := ObserveReport(ctx, rc); err != nil || rc.State.Reported {
			return err // another controller was faster
		}
	}
	if rc.Checkpoint.DryRun {
		return fault.Terminalf(backupsv1alpha1.ReasonReportRefused, "%w", err)
	}
	rc.Warn(backupsv1alpha1.ReasonReportRefused, "%s", status.Brief(err.Error()))
	rc.Checkpoint.ReportError, rc.Checkpoint.Findings.Lost = status.Brief(err.Error()), lostText(out.ControlPlanes)
	return rc.SaveCheckpoint(ctx)
}

// lostText names some of the control planes that the snapshot lacks, if there are any.
func lostText(c report.ControlPlanes) string {
	const most = 10
	if c.Lost.Count == 0 {
		return ""
	}
	return fmt.Sprintf("; %s %s not in the snapshot and %[2]s empty after the restore: %s",
		text.Count(c.Lost.Count, "TenantControlPlane"), text.Form(c.Lost.Count, "is", "are"), c.Lost.Join(most))
}

func (rc *Context) buildReport(ctx context.Context) (report.Report, error) {
	cp, f := rc.Checkpoint, rc.Checkpoint.Findings
	out := report.Report{
		FormatVersion: report.FormatVersion, Namespace: rc.Job.Namespace, RestoreJob: rc.Job.Name, Application: cp.Application,
		Backup: rc.BackupName(), DryRun: cp.DryRun, WrittenAt: metav1.NewTime(rc.State.Now),
		Snapshot: report.Snapshot{
			TakenAt: cp.TakenAt, EtcdVersion: cp.EtcdVersion, Revision: cp.Verified.Revision, Keys: cp.Verified.Keys, Bytes: f.DatabaseBytes,
			ObjectBytes: cp.Verified.SizeBytes,
		},
		Live: report.Live{
			Member: f.LiveMember, Revision: f.LiveRevision, Keys: f.LiveKeys, Error: f.LiveError, OtherCluster: cp.Origin.OtherCluster,
		},
		Deleted: f.Deleted, Created: f.Created, ControlPlanes: rc.reportControlPlanes(ctx), Warnings: cp.Warnings(),
		Nodes: report.Nodes{Removed: report.Names(f.RemovedNodes), Returning: report.Names(f.ReturningNodes)},
	}
	if out.Recovery = report.RecoveryOf(cp); out.Recovery != nil {
		out.Snapshot.ObjectBytes = cp.Source.SizeBytes
	}
	if note := cp.MirrorNote(); note != "" {
		out.Warnings = append([]string{note}, out.Warnings...)
	}
	out.Snapshot.EtcdVersion = cmp.Or(out.Snapshot.EtcdVersion, cp.Verified.Minor)
	if f.LiveRevision > 0 && !cp.Origin.OtherCluster {
		distance := f.LiveRevision - cp.Verified.Revision
		out.RevisionDistance = &distance
	}
	t, err := FitTarget(cp, nil)
	if err != nil {
		return out, err
	}
	out.Compatibility = report.Compatibility{
		Compatible: rc.State.Refusal == nil, InUseBytes: cp.Verified.InUseBytes, QuotaBytes: t.QuotaBytes, VolumeBytes: t.VolumeBytes,
		SnapshotVersion: out.Snapshot.EtcdVersion, ClusterVersion: t.Version, SnapshotAuth: cp.Verified.AuthEnabled,
		ClusterAuth: t.AuthEnabled,
	}
	if p := rc.State.Refusal; p != nil {
		out.Compatibility.Reason, out.Compatibility.Message = p.Reason, p.Message
	}
	err = rc.Method.CompleteReport(ctx, rc, &out)
	return out, err
}

// reportControlPlanes classifies the control planes. A failed read is noted in the report.
func (rc *Context) reportControlPlanes(ctx context.Context) report.ControlPlanes {
	survey, err := report.ReadSurvey(ctx, rc.Finder(), rc.Checkpoint, rc.Checkpoint.Findings)
	if err != nil {
		return report.ControlPlanes{Error: status.Brief(err.Error())}
	}
	return survey.ControlPlanes()
}

// UpdateReport changes a part of the report. The restore has succeeded regardless, so a permanent error is only noted in the checkpoint,
// which the caller saves.
func (rc *Context) UpdateReport(ctx context.Context, annotations map[string]string, change func(*report.Report)) error {
	cm := &corev1.ConfigMap{}
	err := rc.Reader.Get(ctx, rc.Key(report.ConfigMapName(rc.Job.Name)), cm)
	if owner := metav1.GetControllerOf(cm); err != nil || owner == nil || owner.UID != rc.Job.UID {
		return client.IgnoreNotFound(err)
	}
	var stored report.Report
	if err := json.Unmarshal([]byte(cm.Data[report.KeyJSON]), &stored); err != nil {
		stored = report.Report{
			FormatVersion: report.FormatVersion, Namespace: rc.Job.Namespace, RestoreJob: rc.Job.Name,
			Application: rc.Checkpoint.Application,
		}
	}
	change(&stored)
	data, err := stored.Data()
	if err != nil {
		return err
	}
	before := cm.DeepCopy()
	cm.Data = data
	for name, value := range annotations {
		metav1.SetMetaDataAnnotation(&cm.ObjectMeta, name, value)
	}
	if err = rc.publishReport(ctx, cm); err == nil {
		err = rc.Client.Patch(ctx, cm, client.MergeFromWithOptions(before, client.MergeFromWithOptimisticLock{}),
			client.FieldOwner(fieldmanager.Restore))
	}
	switch {
	case err == nil, apierrors.IsNotFound(err):
		return nil
	case apierrors.IsConflict(err):
		return &fault.Error{Class: fault.Conflict, Err: err}
	}
	err = fmt.Errorf("update the report: %w", err)
	if !isPermanent(err) && !rc.State.Expired() {
		return err
	}
	rc.Checkpoint.ReportError = status.Brief(err.Error())
	return nil
}

// FitTarget returns the properties of the recreated cluster that a snapshot has to fit.
func FitTarget(cp *checkpoint.Checkpoint, minors []string) (artifact.Target, error) {
	t, cluster := artifact.Target{OperatorMinors: minors, AllowMinor: cp.AllowOtherMinor}, clusterspec.WithChanges(cp)
	t.Version, _, _ = unstructured.NestedString(cluster, "spec", "version")
	t.AuthEnabled, _, _ = unstructured.NestedBool(cluster, "spec", "auth", "enabled")
	t.QuotaBytes, _ = clusterspec.NestedInt(cluster, "spec", "options", "quotaBackendBytes")
	size, found, _ := unstructured.NestedFieldNoCopy(cluster, "spec", "storage", "size")
	if !found {
		return t, nil
	}
	volume, err := resource.ParseQuantity(fmt.Sprint(size)) // it may be an unquoted number of bytes
	if err != nil {
		return t, fault.Terminalf(backupsv1alpha1.ReasonOptionsInvalid, "the storage size %v is not a quantity such as 2Gi: %w", size, err)
	}
	t.VolumeBytes = volume.Value()
	return t, nil
}
