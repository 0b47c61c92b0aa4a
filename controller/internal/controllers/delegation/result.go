package delegation

import (
	"context"
	"encoding/json"
	"fmt"
	"path"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/report"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
)

// +kubebuilder:rbac:groups="",resources=configmaps,verbs=get

// copyResult gives the application the safety Backup and the report of its delegate. The delegate is the etcd's
// RestoreJob, which did the work.
func (rc *restoreContext) copyResult(ctx context.Context) error {
	if err := rc.hideBackups(ctx); err != nil {
		return err
	}
	app, err := rc.restoredApplication(ctx, rc.view.delegate, rc.job.Namespace)
	if err != nil {
		return err
	}
	if app == nil {
		return nil
	}
	if err := ignoreRefusal(rc.copyBackups(ctx, *app)); err != nil {
		return err
	}
	return ignoreRefusal(rc.copyReport(ctx, *app))
}

// hideBackups gives the view the names of all Backups beside the delegate. A message can also name a Backup that lacks
// the application's control plane, and the application may be gone.
func (rc *restoreContext) hideBackups(ctx context.Context) error {
	backups := apis.MetadataList(backupKind)
	if err := rc.Uncached.List(ctx, backups, client.InNamespace(rc.view.delegate.Namespace)); err != nil {
		return fmt.Errorf("list Backups: %w", err)
	}
	for i := range backups.Items {
		rc.view.hide(backups.Items[i].Name)
	}
	return nil
}

// restoredApplication returns the application that a delegate has restored. The namespace is the application's own. The
// result is nil if the application is gone, was recreated, or has moved to an etcd in another namespace.
func (r *restoreJobs) restoredApplication(
	ctx context.Context, delegate *backupsv1alpha1.RestoreJob, namespace string,
) (*application, error) {
	target := targetOf(delegate)
	name := strings.TrimPrefix(path.Base(target.ControlPlane), cozystack.KubernetesReleasePrefix)

	app, err := r.resolveApplication(ctx, namespace, name)
	refused := fault.ClassOf(err) == fault.Terminal
	if err != nil && !refused {
		return nil, err
	}
	// ReasonEtcdNotShared means that another tenant owns the etcd, and no longer shares it. The application still gets
	// its result. With this refusal, resolveApplication has filled in app.etcd and app.controlPlane.
	applicationGone := refused && fault.ReasonOf(err, "") != backupsv1alpha1.ReasonEtcdNotShared
	if applicationGone {
		return nil, nil
	}

	sameEtcd := app.etcd.Namespace == delegate.Namespace
	if !sameEtcd || !target.writesTo(app.controlPlane) {
		return nil, nil
	}
	return &app, nil
}

// leaveSafetyBackup gives the application the safety Backup of a delegate, after the application's own RestoreJob was
// deleted.
func (r *restoreJobs) leaveSafetyBackup(
	ctx context.Context, delegate *backupsv1alpha1.RestoreJob, namespace string,
) error {
	app, err := r.restoredApplication(ctx, delegate, namespace)
	if err != nil {
		return err
	}
	if app == nil {
		return nil
	}

	sources, err := r.listSources(ctx, *app)
	if err != nil {
		return err
	}
	safety := safetyBackupOf(delegate, sources)
	if safety == nil {
		return nil
	}
	err = r.Create(ctx, newReference(*app, safety))
	return ignoreRefusal(client.IgnoreAlreadyExists(err))
}

// ignoreRefusal drops an error that a retry would not change, for example because the namespace is being deleted.
func ignoreRefusal(err error) error {
	if fault.ClassOf(err) == fault.Terminal || apierrors.IsForbidden(err) {
		return nil
	}
	return err
}

// safetyBackupOf returns the Backup of a delegate's newest safety snapshot, or nil. The sources are sorted newest
// first. A restore that has failed early has marked its safety snapshots for deletion.
func safetyBackupOf(delegate *backupsv1alpha1.RestoreJob, sources []backupsv1alpha1.Backup) *backupsv1alpha1.Backup {
	return findBackup(sources, func(source *backupsv1alpha1.Backup) bool {
		ofEarlierDelegate := source.CreationTimestamp.Before(&delegate.CreationTimestamp)
		takenForThisName := backupstrategy.SafetyFor(source) == delegate.Name
		return takenForThisName && !ofEarlierDelegate && !backupsv1alpha1.ToRemove(source)
	})
}

// copyConditions copies the delegate's conditions ObjectsPresent and Unchanged. The first names the objects that were
// deleted again after the restore. Even a tenant on another tenant's etcd may see it, because all these objects are in
// the job's own control plane.
func copyConditions(job, delegate *backupsv1alpha1.RestoreJob) {
	for _, c := range delegate.Status.Conditions {
		if c.Type == backupsv1alpha1.ConditionObjectsPresent || c.Type == backupsv1alpha1.ConditionUnchanged {
			conditionsOf(job).Set(c.Type, c.Status, c.Reason, "%s", c.Message)
		}
	}
}

// copyReported copies the status of the delegate's Reported condition. A job that fails without it has changed nothing.
func copyReported(job, delegate *backupsv1alpha1.RestoreJob) {
	reported := meta.FindStatusCondition(delegate.Status.Conditions, backupsv1alpha1.ConditionReported)
	switch {
	case reported == nil:
	case reported.Status == metav1.ConditionTrue:
		conditionsOf(job).Set(reported.Type, reported.Status, backupsv1alpha1.ReasonReported,
			"the report is available once the job has ended")
	default:
		conditionsOf(job).Set(reported.Type, reported.Status, backupsv1alpha1.ReasonReportRefused,
			"the report could not be stored")
	}
}

// copyBackups creates the application's reference to the safety Backup. A reference is a Backup that only points at a
// Backup of the etcd. The view gets the names of two references: this new one, and the one that the job restores.
func (rc *restoreContext) copyBackups(ctx context.Context, app application) error {
	sources, err := rc.listSources(ctx, app)
	if err != nil {
		return err
	}

	// The restored reference may have expired by now. Its metadata then stays empty, and matches no source.
	restored := apis.Metadata(backupKind)
	_ = rc.Cached.Get(ctx, client.ObjectKey{Namespace: app.Namespace, Name: rc.job.Spec.BackupRef.Name}, restored)
	if source := findSourceOf(restored, sources); source != nil {
		rc.view.referenceNames[source.Name] = restored.Name
	}

	safety := safetyBackupOf(rc.view.delegate, sources)
	if safety == nil {
		return nil
	}
	reference := newReference(app, safety)
	setSafetyFor(reference, rc.job.Name)
	if err := rc.Create(ctx, reference); client.IgnoreAlreadyExists(err) != nil {
		return err
	}
	rc.view.referenceNames[safety.Name] = reference.Name
	rc.safetyReference = reference.Name
	return nil
}

// copyReport publishes the application's part of the delegate's report as the report of the job.
func (rc *restoreContext) copyReport(ctx context.Context, app application) error {
	view := rc.view
	configMap := &corev1.ConfigMap{}
	key := client.ObjectKey{Namespace: view.delegate.Namespace, Name: report.ConfigMapName(view.delegate.Name)}
	if err := rc.Uncached.Get(ctx, key, configMap); err != nil {
		return client.IgnoreNotFound(err)
	}
	if !metav1.IsControlledBy(configMap, view.delegate) {
		return nil
	}
	full, found := controlPlaneReportIn(configMap)
	if !found {
		return nil
	}

	// The report also knows the Backups that were deleted since.
	view.hide(full.Backup)
	for _, note := range slices.Concat(full.Result, full.Notes) {
		view.hide(note.Backups...)
	}
	filtered := view.filterReport(full, app)
	if filtered.Undo != nil && targetOf(view.delegate).ofPredecessor() && full.Scope.WasEmpty {
		filtered.Undo = &report.Undo{Advice: "To undo the restore, delete the application again"}
	}
	rc.undo = filtered.Undo
	data, err := filtered.Data()
	if err != nil {
		return err
	}
	return report.Publish(ctx, rc, view.job, data)
}

// controlPlaneReportIn decodes the report in a ConfigMap. It reports false if the report is unreadable, or is not
// limited to one control plane. It also reports false if the snapshot lacks the requested control plane.
func controlPlaneReportIn(configMap *corev1.ConfigMap) (report.Report, bool) {
	var full report.Report
	if err := json.Unmarshal([]byte(configMap.Data[report.KeyJSON]), &full); err != nil {
		return report.Report{}, false
	}
	if full.Scope == nil || full.Compatibility.Reason == backupsv1alpha1.ReasonControlPlaneNotInBackup {
		return report.Report{}, false
	}
	return full, true
}
