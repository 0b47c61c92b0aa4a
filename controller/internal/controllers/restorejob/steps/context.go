package steps

import (
	"context"
	"fmt"
	"maps"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/lock"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/flux"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/downloadresult"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/report"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// Context holds what one reconcile has read: the state for the rules, and the objects behind it for the actions.
type Context struct {
	*Tools
	State state.Observed

	Job *backupsv1alpha1.RestoreJob
	// Checkpoint is nil until the cluster is captured. Actions change it in place. If one fails, the reconciler puts
	// State.Checkpoint back.
	Checkpoint *checkpoint.Checkpoint
	// Method is set together with Checkpoint.
	Method Method
	// Request is nil once the checkpoint exists.
	Request *Request
	// Cluster is the EtcdCluster, or nil if it does not exist.
	Cluster *unstructured.Unstructured
	Release *flux.Release
	// Report is the job's report ConfigMap, if it exists and was read.
	Report *metav1.PartialObjectMetadata
	// APIServers is the checkpoint's list of Pods, updated with their current state.
	APIServers *kamaji.Restart
	Lock       *lock.Lock
	// ChangeLog is read only until the recovery target is resolved, and while the undo waits for a flush.
	ChangeLog changelogstate.State
	Safety    safetyObjects
	Volumes   []corev1.PersistentVolume
	// DownloadResult is the result of the download check's Pod, or nil while there is none.
	DownloadResult *downloadresult.Result
	// ControlPlanes are the control planes that the restore scales down or up.
	ControlPlanes []*kamaji.ControlPlane
	// Contested are the control planes that need the job's mark, as namespace/name.
	Contested []string
	// Undo is set by the action that ends a restore which has written all its data.
	Undo *report.Undo

	// fallbacks is nil until stepFallbacks is called.
	fallbacks *verifier.Fallbacks
}

// Request is the resolved spec of a RestoreJob.
type Request struct {
	Backup  *backupsv1alpha1.Backup
	Source  location.Source
	Options checkpoint.Options
	// Spec is the EtcdCluster to recreate.
	Spec map[string]any
	// SpecWarning says which settings Spec may lack, or is empty.
	SpecWarning string
	// Older is the checkpoint of an earlier restore, if Spec came from there.
	Older *checkpoint.Checkpoint
}

// Method has the parts of the shared steps that differ between Replace and Live.
type Method struct {
	// Verify starts the verification of the snapshot in the background, or saves its result.
	Verify Action
	// Check adds to the obstacles why the verified snapshot cannot be restored.
	Check Action
	// CompleteReport adds what only this method reports, such as its expected downtime.
	CompleteReport func(context.Context, *Context, *report.Report) error
	// ControlPlanes returns the control planes that the restore scales down or up, as namespace/name.
	ControlPlanes func(context.Context, *Context) ([]string, error)
	// BeforeSafety runs before the safety snapshot is planned. It is nil for Live.
	BeforeSafety Action
	// SkipSafety runs in place of the safety snapshot if there is no quorum. It is nil for Live, which then aborts.
	SkipSafety Action
}

// Application returns the name of the application, which is also the name of its EtcdCluster and usually of its
// HelmRelease. It returns "" if the application is not known to be an etcd.
func (rc *Context) Application() string {
	if rc.Checkpoint != nil {
		return rc.Checkpoint.Application
	}
	if rc.Request.Backup != nil && rc.State.Request.Backup.Etcd {
		return rc.Request.Backup.Spec.ApplicationRef.Name
	}
	return ""
}

// BackupName returns the name of the Backup that is restored. An undelete may have chosen an older Backup than the job
// names.
func (rc *Context) BackupName() string {
	if rc.Checkpoint != nil && rc.Checkpoint.FoundBackup != "" {
		return rc.Checkpoint.FoundBackup
	}
	return rc.Job.Spec.BackupRef.Name
}

// LiveUID returns the UID of the existing EtcdCluster, or "".
func (rc *Context) LiveUID() types.UID {
	if rc.Cluster == nil {
		return ""
	}
	return rc.Cluster.GetUID()
}

// Key returns the key of an object in the job's namespace.
func (rc *Context) Key(name string) types.NamespacedName {
	return types.NamespacedName{Namespace: rc.Job.Namespace, Name: name}
}

// ListOfCluster lists the objects that have the label of the application's EtcdCluster.
func (rc *Context) ListOfCluster(ctx context.Context, list client.ObjectList) error {
	return rc.Uncached.List(ctx, list, client.InNamespace(rc.Job.Namespace),
		client.MatchingLabels{etcdv1alpha2.LabelCluster: rc.Application()})
}

// SaveCheckpoint saves the checkpoint. It fails if the stored checkpoint has changed since it was read.
func (rc *Context) SaveCheckpoint(ctx context.Context) error {
	return rc.Checkpoints.Save(ctx, rc.Checkpoint)
}

// CopyCheckpoint returns a copy of the checkpoint. The copy is deep only for the parts that an action may change in
// place before it saves.
func (rc *Context) CopyCheckpoint() *checkpoint.Checkpoint {
	cp := *rc.Checkpoint
	cp.Steps = maps.Clone(cp.Steps)
	cp.Safety = shallowCopy(cp.Safety)
	cp.Staged = shallowCopy(cp.Staged)
	return &cp
}

// shallowCopy returns a pointer to a copy of a value, or nil for nil.
func shallowCopy[T any](original *T) *T {
	if original == nil {
		return nil
	}
	copied := *original
	return &copied
}

// patchJob saves changes to the RestoreJob's metadata.
func (rc *Context) patchJob(ctx context.Context, before *backupsv1alpha1.RestoreJob) error {
	patch := client.MergeFromWithOptions(before, client.MergeFromWithOptimisticLock{})
	if err := rc.Client.Patch(ctx, rc.Job, patch, client.FieldOwner(backupsv1alpha1.RestoreFieldManager)); err != nil {
		return fmt.Errorf("save the RestoreJob's finalizers: %w", err)
	}
	return nil
}

// PatchCluster patches the EtcdCluster. It fails if the EtcdCluster has changed since it was read. what describes the
// change in an error.
func (rc *Context) PatchCluster(ctx context.Context, after *unstructured.Unstructured, what string) error {
	patch := client.MergeFromWithOptions(rc.Cluster, client.MergeFromWithOptimisticLock{})
	err := rc.Client.Patch(ctx, after, patch, client.FieldOwner(backupsv1alpha1.RestoreFieldManager))
	return statemachine.ClassifyAPIError(err, backupsv1alpha1.ReasonInternalError, what)
}

// Warn emits a Warning event for the job.
func (rc *Context) Warn(reason, format string, args ...any) {
	rc.Events.Eventf(rc.Job, nil, corev1.EventTypeWarning, reason, "Restore", format, args...)
}

// Cause adds the restored Backup to the description of a step, for the log of disruptive actions.
func (rc *Context) Cause(step string) string {
	operation := "restore"
	if rc.State.RollingBack() {
		operation = "rollback of the restore"
	}
	return fmt.Sprintf("%s of Backup %q: %s", operation, rc.BackupName(), step)
}
