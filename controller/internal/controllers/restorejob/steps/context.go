package steps

import (
	"context"
	"fmt"
	"maps"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/events"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/logstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/snapshots"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/storeca"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/fieldmanager"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/lock"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/etcdoperator"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/flux"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/keysync"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/preflight"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/report"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/staging"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// Sources resolves Backups against the administrator's configuration, since tenants can write Backups.
type Sources interface {
	// Source returns the S3 object of a Backup. A terminal error says why it must not be read.
	Source(ctx context.Context, backup *backupsv1alpha1.Backup) (location.Source, error)
	// RestoreMethod returns the default restore method of the BackupClass, or "".
	RestoreMethod(ctx context.Context, backup *backupsv1alpha1.Backup) (string, error)
}

// ChangeLogs reads the change log of a Backup.
type ChangeLogs interface {
	// Resolve verifies the log up to a target, and returns the point that the target stands for.
	Resolve(ctx context.Context, namespace string, source location.Source, target changelog.Target,
		heads verifier.Heads, each func(changelog.Revision) error) (location.LogPoint, error)
}

// Tools are the dependencies of a restore.
type Tools struct {
	Client      client.Client
	Reader      client.Reader // uncached
	Checkpoints *checkpoint.Store
	Sources     Sources
	Locks       *lock.Store // uncached
	// QueueLimit is how long a job waits for the lock. The default is 24 hours.
	QueueLimit time.Duration
	// MissingFence lets a restore delete a cluster although the API server does not refuse an empty one.
	MissingFence bool
	// RepairCertificates lets safety snapshots add a missing name to a server certificate.
	RepairCertificates bool
	// StoreCA, if set, gives the store's private CA to safety snapshots and to the first member of a recreated cluster.
	StoreCA *storeca.Trust
	// Artifacts verifies and stages snapshots. Background runs that work outside the reconciles.
	Artifacts  staging.Artifacts
	ChangeLogs ChangeLogs
	Background *statemachine.Background[*checkpoint.Checkpoint]
	Dialer     etcd.Dialer
	// KeySync writes the keys of live restores.
	KeySync *keysync.Runner
	TLS     members.TLSConfig
	Events  events.EventRecorder
	Now     func() time.Time
	// RestoreMinors returns the etcd minor versions that the running operator can restore, such as 3.6.
	RestoreMinors func(context.Context) ([]string, error)
	// OperatorRuns, if set, returns an error if no operator would recreate a deleted cluster.
	OperatorRuns func(context.Context) error
	// OperatorImages, if set, returns the images of the operator's Pods.
	OperatorImages func(context.Context) (etcdoperator.Images, error)
}

// Members returns the client for the members of an etcd.
func (t *Tools) Members() *members.Connector {
	return &members.Connector{Reader: t.Reader, Dialer: t.Dialer, TLS: t.TLS}
}

// Preflight returns the checks that new members could start.
func (t *Tools) Preflight() *preflight.Checks {
	return &preflight.Checks{Reader: t.Reader, Writer: t.Client, Images: t.OperatorImages}
}

// Finder returns the finder of Kamaji's control planes.
func (t *Tools) Finder() *kamaji.Finder { return &kamaji.Finder{Reader: t.Reader} }

// Staging returns the manager of staged snapshots and their credentials.
func (t *Tools) Staging() *staging.Cleaner {
	return &staging.Cleaner{
		Checkpoints: t.Checkpoints, Reader: t.Reader, Artifacts: t.Artifacts, Background: t.Background, Finished: Finished, Events: t.Events,
		Now: t.Now,
	}
}

func (t *Tools) snapshots() snapshots.Manager {
	return snapshots.Manager{
		Client: t.Client, Reader: t.Reader, Etcd: t.Dialer, Store: t.Artifacts, StoreCA: t.StoreCA, RepairCertificates: t.RepairCertificates,
	}
}

// Method has the parts of the shared steps that differ between Replace and Live.
type Method struct {
	// Verify starts the verification of the snapshot in the background, or saves its result.
	Verify Action
	// Check returns why the verified snapshot cannot be restored, or nil.
	Check func(context.Context, *Context) (*observed.Problem, error)
	// CompleteReport adds what only this method reports, such as its expected downtime.
	CompleteReport func(context.Context, *Context, *report.Report) error
	// ControlPlanes returns those that the restore scales down or up, as namespace/name.
	ControlPlanes func(context.Context, *Context) ([]string, error)
	// BeforeSafety runs before the safety snapshot is planned, and SkipSafety in its place if there is no quorum. Live has neither.
	BeforeSafety, SkipSafety Action
}

// Context holds what one reconcile has read: the state for the rules, and the objects behind it for the actions.
type Context struct {
	*Tools
	State state.Observed

	Job        *backupsv1alpha1.RestoreJob
	Checkpoint *checkpoint.Checkpoint
	// Method is set together with Checkpoint.
	Method Method
	// Saved is the checkpoint as it was read. It replaces Checkpoint if an action fails.
	Saved   *checkpoint.Checkpoint
	Request *Request
	Cluster *unstructured.Unstructured
	Release *flux.Release
	// Report is the job's report ConfigMap, if it exists and was read.
	Report *metav1.PartialObjectMetadata
	// APIServers is the checkpoint's list of Pods, updated with their current state.
	APIServers *kamaji.Restart
	Lock       *lock.Lock
	// ChangeLog is read only until the recovery target is resolved.
	ChangeLog logstate.State
	Safety    safetyObjects
	Volumes   []corev1.PersistentVolume
	// ControlPlanes are those that the restore scales down or up.
	ControlPlanes []*kamaji.ControlPlane
}

// Application returns the name of the application, its EtcdCluster and usually its HelmRelease; "" if it is not known to be an etcd.
func (rc *Context) Application() string {
	switch {
	case rc.Checkpoint != nil:
		return rc.Checkpoint.Application
	case rc.Request.Backup != nil && rc.State.Request.Backup.Etcd:
		return rc.Request.Backup.Spec.ApplicationRef.Name
	}
	return ""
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
	return rc.Reader.List(ctx, list, client.InNamespace(rc.Job.Namespace),
		client.MatchingLabels{etcdv1alpha2.LabelCluster: rc.Application()})
}

// SaveCheckpoint saves the checkpoint, unless it has changed since it was read.
func (rc *Context) SaveCheckpoint(ctx context.Context) error {
	return rc.Checkpoints.Save(ctx, rc.Checkpoint)
}

// Warn emits a Warning event for the job.
func (rc *Context) Warn(reason, format string, args ...any) {
	rc.Events.Eventf(rc.Job, nil, corev1.EventTypeWarning, reason, "Restore", format, args...)
}

// CopyCheckpoint copies the parts of the checkpoint that an action may change before it saves.
func (rc *Context) CopyCheckpoint() *checkpoint.Checkpoint {
	if rc.Checkpoint == nil {
		return nil
	}
	kept := *rc.Checkpoint
	kept.Steps = maps.Clone(kept.Steps)
	kept.Safety = copyOf(kept.Safety)
	kept.Staged = copyOf(kept.Staged)
	return &kept
}

func copyOf[T any](p *T) *T {
	if p == nil {
		return nil
	}
	c := *p
	return &c
}

// patchJob saves changes to the RestoreJob's metadata.
func (rc *Context) patchJob(ctx context.Context, before *backupsv1alpha1.RestoreJob) error {
	patch := client.MergeFromWithOptions(before, client.MergeFromWithOptimisticLock{})
	if err := rc.Client.Patch(ctx, rc.Job, patch, client.FieldOwner(fieldmanager.Restore)); err != nil {
		return fmt.Errorf("save the RestoreJob's finalizers: %w", err)
	}
	return nil
}

// PatchCluster patches the EtcdCluster, unless it has changed since it was read.
func (rc *Context) PatchCluster(ctx context.Context, after *unstructured.Unstructured, what string) error {
	patch := client.MergeFromWithOptions(rc.Cluster, client.MergeFromWithOptimisticLock{})
	return statemachine.ClassifyAPIError(rc.Client.Patch(ctx, after, patch, client.FieldOwner(fieldmanager.Restore)),
		backupsv1alpha1.ReasonInternalError, what)
}

// Request is the resolved spec of a RestoreJob.
type Request struct {
	Backup  *backupsv1alpha1.Backup
	Source  location.Source
	Options checkpoint.Options
	// Spec is the EtcdCluster to recreate. Older is the earlier checkpoint that it came from, if any.
	Spec  map[string]any
	Older *checkpoint.Checkpoint
}

// Cause adds the restored Backup to the description of a step, for the log of disruptive actions.
func (rc *Context) Cause(step string) string {
	what := "restore"
	if rc.State.RollingBack() {
		what = "rollback of the restore"
	}
	return fmt.Sprintf("%s of Backup %q: %s", what, rc.BackupName(), step)
}

// BackupName returns the name of the Backup that is restored.
func (rc *Context) BackupName() string {
	if rc.Checkpoint != nil && rc.Checkpoint.FoundBackup != "" {
		return rc.Checkpoint.FoundBackup
	}
	return rc.Job.Spec.BackupRef.Name
}
