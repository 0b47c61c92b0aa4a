package delegation

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"path"
	"regexp"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/report"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// +kubebuilder:rbac:groups="",resources=configmaps,verbs=get

// ownReasons are those whose messages concern only the restored control plane. Others may describe the store, the members or a neighbor.
var ownReasons = sets.New(
	backupsv1alpha1.ReasonSucceeded, backupsv1alpha1.ReasonDryRun, backupsv1alpha1.ReasonOptionsInvalid, backupsv1alpha1.ReasonAlreadyRestored,
	backupsv1alpha1.ReasonSelectionNotFound, backupsv1alpha1.ReasonSelectionUnchecked, backupsv1alpha1.ReasonNotDeleted,
	backupsv1alpha1.ReasonNamespaceTerminating, backupsv1alpha1.ReasonStoredVersionMissing, backupsv1alpha1.ReasonVolumeAtRisk,
	backupsv1alpha1.ReasonPauseNeeded, backupsv1alpha1.ReasonEncryptionKeyUnknown, backupsv1alpha1.ReasonControlPlaneHalfRestored,
	backupsv1alpha1.ReasonBackupHalfRestored, backupsv1alpha1.ReasonControlPlaneNotReady, backupsv1alpha1.ReasonControlPlaneNotInBackup,
)

// The messages of a job whose delegate was deleted without a result.
const (
	neverStarted  = "the restore was deleted before it started: nothing was changed"
	resultUnknown = "the owner of the etcd deleted the restore, so its result is unknown. Check the data, and create another RestoreJob"
)

const membersDown = "the etcd is unavailable: ask its owner to bring the members back. "

// summaries replace the messages that a descendant has to act on, but may not see.
var summaries = map[string]string{
	backupsv1alpha1.ReasonWriteUnfinished:           "the control plane may be half restored and stopped: repeat the restore. ",
	backupsv1alpha1.ReasonUndeleteUnfinished:        "only some objects may be back: repeat the undelete. ",
	backupsv1alpha1.ReasonChangeLogNotFound:         "the etcd has no change log for that time: restore a Backup without a target. ",
	backupsv1alpha1.ReasonRecoveryTargetUnreachable: "the change log does not reach the target: choose an earlier one. ",
	backupsv1alpha1.ReasonQuotaTooSmall:             "the etcd has too little free space: ask its owner to raise the quota. Nothing was changed. ",
	backupsv1alpha1.ReasonNotRunning:                membersDown,
	backupsv1alpha1.ReasonQuorumLost:                membersDown,
	backupsv1alpha1.ReasonWaitingForQuorum:          "the etcd has no quorum or is full: if that lasts, ask its owner to repair it. ",
	backupsv1alpha1.ReasonCorruptAlarm:              "the etcd has a CORRUPT alarm: ask its owner to replace the corrupt member. ",
}

// view is what an application may see of a delegate.
type view struct {
	job, delegate *backupsv1alpha1.RestoreJob
	// names has the application's own names for Backups of the etcd. The owner's may be those of a neighbor.
	names map[string]string
}

var backupMention = regexp.MustCompile(`Backup "([^"]*)"`)

func (v view) rename(message string) string {
	return backupMention.ReplaceAllStringFunc(message, func(mention string) string {
		if name := v.names[backupMention.FindStringSubmatch(mention)[1]]; name != "" {
			return fmt.Sprintf("Backup %q", name)
		}
		return "the etcd's Backup"
	})
}

func (v view) message(reason, message string) string {
	if v.job.Namespace == v.delegate.Namespace || ownReasons.Has(reason) {
		return v.rename(message)
	}
	return fmt.Sprintf("%sThe etcd's owner can see the details in the Events of RestoreJob %s",
		summaries[reason], client.ObjectKeyFromObject(v.delegate))
}

// follow reports the delegate's state. Its safety snapshot and its report are copied before the job ends.
func (r *restoreJobs) follow(ctx context.Context, job, delegate *backupsv1alpha1.RestoreJob) (progress, error) {
	conditionsOf(job).Set(backupsv1alpha1.ConditionDelegated, metav1.ConditionTrue, backupsv1alpha1.ReasonDelegated,
		"to RestoreJob %s", client.ObjectKeyFromObject(delegate))
	copyObjectsPresent(job, delegate)
	v := view{job, delegate, map[string]string{}}
	reason := cmp.Or(status.ReadyReason(delegate.Status.Conditions), backupsv1alpha1.ReasonProgressing)
	if !ended(delegate) && !abandoned(delegate) {
		message := progressSummary(job, reason)
		if job.Namespace == delegate.Namespace {
			message = cmp.Or(v.rename(delegate.Status.Message), message)
		}
		return progress{phase: running, reason: reason, message: message}, nil
	}
	if err := r.copyResult(ctx, v); err != nil {
		return progress{}, err
	}
	if ended(delegate) {
		return progress{phase: string(delegate.Status.Phase), reason: reason, message: v.message(reason, delegate.Status.Message)}, nil
	}
	// A restore sets this annotation before it changes anything.
	if delegate.Annotations[backupsv1alpha1.AnnotationRunAs] == "" {
		return progress{}, fault.Terminalf(backupsv1alpha1.ReasonAborted, "%s", neverStarted)
	}
	return progress{}, fault.Terminalf(backupsv1alpha1.ReasonAborted, "%s", resultUnknown)
}

// restoredApplication returns the application of a namespace that a delegate has restored, or nil if it is gone. The
// result is the application's even if the owner has stopped sharing the etcd in the meantime.
func (r *restoreJobs) restoredApplication(
	ctx context.Context, delegate *backupsv1alpha1.RestoreJob, namespace string,
) (*application, error) {
	var o struct{ ControlPlane, ControlPlaneUID string }
	_ = json.Unmarshal(ptr.Deref(delegate.Spec.Options, runtime.RawExtension{}).Raw, &o) // an edited delegate names no application
	a, err := r.resolve(ctx, namespace, strings.TrimPrefix(path.Base(o.ControlPlane), releasePrefix))
	if err != nil && fault.ClassOf(err) != fault.Terminal {
		return nil, err
	}
	exists := err == nil || fault.ReasonOf(err, "") == backupsv1alpha1.ReasonEtcdNotShared
	if !exists || a.etcd.Namespace != delegate.Namespace || string(a.controlPlane.UID) != o.ControlPlaneUID {
		return nil, nil
	}
	return &a, nil
}

// copyResult gives the application the safety Backup and the report.
func (r *restoreJobs) copyResult(ctx context.Context, v view) error {
	a, err := r.restoredApplication(ctx, v.delegate, v.job.Namespace)
	if err != nil {
		return err
	}
	if a == nil {
		return nil
	}
	if err := ignoreRefusal(r.nameBackups(ctx, v, *a)); err != nil {
		return err
	}
	return ignoreRefusal(r.copyReport(ctx, v, *a))
}

// leaveSafetyBackup gives the application the safety Backup of a restore whose requester is gone.
func (r *restoreJobs) leaveSafetyBackup(ctx context.Context, delegate *backupsv1alpha1.RestoreJob, namespace string) error {
	a, err := r.restoredApplication(ctx, delegate, namespace)
	if err != nil {
		return err
	}
	if a == nil {
		return nil
	}
	sources, err := r.sources(ctx, *a)
	if err != nil {
		return err
	}
	safety := safetyBackupOf(delegate, sources)
	if safety == nil {
		return nil
	}
	return ignoreRefusal(client.IgnoreAlreadyExists(r.Create(ctx, newReference(*a, safety))))
}

// ignoreRefusal drops an error that a retry would not change, such as that of a namespace that is being deleted.
func ignoreRefusal(err error) error {
	if fault.ClassOf(err) == fault.Terminal || apierrors.IsForbidden(err) {
		return nil
	}
	return err
}

// safetyBackupOf returns the safety snapshot of a delegate, or nil.
func safetyBackupOf(delegate *backupsv1alpha1.RestoreJob, sources []backupsv1alpha1.Backup) *backupsv1alpha1.Backup {
	isSafety := func(b *backupsv1alpha1.Backup) bool {
		return backupstrategy.SafetyFor(b) == delegate.Name && !b.CreationTimestamp.Before(&delegate.CreationTimestamp)
	}
	// Of two safety snapshots, the one with the job's name has every write.
	final := first(sources, func(b *backupsv1alpha1.Backup) bool { return isSafety(b) && b.Name == delegate.Name })
	return cmp.Or(final, first(sources, isSafety))
}

// progressSummary describes a running job without its delegate's message.
func progressSummary(job *backupsv1alpha1.RestoreJob, reason string) string {
	if reason == backupsv1alpha1.ReasonWaitingForChangeLog {
		return "the change log does not have the latest changes yet: waiting for its next flush"
	}
	if o, err := optionsOf(job); err == nil && o.is("dryRun", false) {
		return "the dry run is in progress"
	}
	return "the restore is in progress"
}

// copyObjectsPresent repeats the condition that names the written objects that did not stay. They are all in the job's own control plane.
func copyObjectsPresent(job, delegate *backupsv1alpha1.RestoreJob) {
	if c := meta.FindStatusCondition(delegate.Status.Conditions, backupsv1alpha1.ConditionObjectsPresent); c != nil {
		conditionsOf(job).Set(c.Type, c.Status, c.Reason, "%s", c.Message)
	}
}

// nameBackups fills in the names of a view, and creates the reference for the safety snapshot.
func (r *restoreJobs) nameBackups(ctx context.Context, v view, a application) error {
	sources, err := r.sources(ctx, a)
	if err != nil {
		return err
	}
	named := apis.Metadata(backupKind)
	_ = r.Metadata.Get(ctx, client.ObjectKey{Namespace: a.Namespace, Name: v.job.Spec.BackupRef.Name}, named) // it may have expired
	if source := first(sources, sourceOf(named)); source != nil {
		v.names[source.Name] = named.Name
	}
	safety := safetyBackupOf(v.delegate, sources)
	if safety == nil {
		return nil
	}
	reference := newReference(a, safety)
	if err := r.Create(ctx, reference); client.IgnoreAlreadyExists(err) != nil {
		return err
	}
	v.names[safety.Name] = reference.Name
	conditionsOf(v.job).Set(backupsv1alpha1.ConditionSafetyCopied, metav1.ConditionTrue, backupsv1alpha1.ReasonSafetySnapshotStored,
		"Backup %q holds the state before the restore", reference.Name)
	return nil
}

func (r *restoreJobs) copyReport(ctx context.Context, v view, a application) error {
	cm, full := &corev1.ConfigMap{}, report.Report{}
	err := r.Reader.Get(ctx, client.ObjectKey{Namespace: v.delegate.Namespace, Name: report.ConfigMapName(v.delegate.Name)}, cm)
	if !metav1.IsControlledBy(cm, v.delegate) || json.Unmarshal([]byte(cm.Data[report.KeyJSON]), &full) != nil || full.Scope == nil ||
		full.Compatibility.Reason == backupsv1alpha1.ReasonControlPlaneNotInBackup {
		return client.IgnoreNotFound(err)
	}
	data, err := v.report(full, a).Data()
	if err != nil {
		return err
	}
	return report.Publish(ctx, r, v.job, data)
}

// report copies only the parts that are about the control plane.
func (v view) report(full report.Report, a application) report.Report {
	out := report.Report{
		FormatVersion: full.FormatVersion, Namespace: a.Namespace, RestoreJob: v.job.Name, Application: a.Name, ControlPlaneOnly: true,
		Backup: v.names[full.Backup], DryRun: full.DryRun, WrittenAt: full.WrittenAt, Recovery: full.Recovery, Scope: full.Scope,
		Snapshot: report.Snapshot{TakenAt: full.Snapshot.TakenAt}, Compatibility: report.Compatibility{Compatible: true},
	}
	out.Scope.Reason, out.Scope.Message = "", ""
	if c := full.Compatibility; !c.Compatible {
		out.Compatibility = report.Compatibility{Reason: c.Reason, Message: v.message(c.Reason, c.Message)}
	}
	for _, warning := range full.Warnings {
		out.Warnings = append(out.Warnings, v.rename(warning))
	}
	return out
}
