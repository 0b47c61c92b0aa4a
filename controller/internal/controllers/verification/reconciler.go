// Package verification verifies Backups in the background, at three levels: the object exists (Stored), its content is intact (Verified),
// and etcd starts from it (Restorable). It also writes each snapshot's manifest and sealed keys. This package decides what to check and
// when, and package verifier does the checking.
package verification

import (
	"context"
	"errors"
	"sync"
	"time"

	"k8s.io/client-go/tools/events"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/ratelimit"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// Sources locates the object of a Backup through the administrator's strategy.
type Sources interface {
	Source(ctx context.Context, backup *backupsv1alpha1.Backup) (location.Source, error)
}

// Objects checks objects in the object store, and writes their accompanying files.
type Objects interface {
	// CheckExists checks that an object exists and has the expected size.
	CheckExists(ctx context.Context, namespace string, source location.Source, wanted verifier.StagedSnapshot) error
	// PutIfAbsent writes an object whose key is that of the source plus the suffix, unless it exists.
	PutIfAbsent(ctx context.Context, namespace string, source location.Source, suffix string, text []byte) error
	// Exists reports whether the store has an object whose key is that of the source plus the suffix.
	Exists(ctx context.Context, namespace string, source location.Source, suffix string) (bool, error)
}

// Verifier waits for a worker, which downloads and checks a snapshot.
type Verifier interface {
	VerifyInBackground(ctx context.Context, namespace string, source location.Source, testRestore bool, t verifier.Task) (
		verifier.Outcome, error)
}

// Reconciler verifies Backups.
type Reconciler struct {
	client.Client // reads Backups from the API server
	Reader        client.Reader
	// Backups reads the metadata of Backups from the cache.
	Backups  client.Reader
	Sources  Sources
	Objects  Objects
	Verifier Verifier
	// SelectMirrors, if set, labels a Backup that is to be copied. It is then verified whatever its parameters.
	SelectMirrors func(context.Context, client.ObjectKey) error
	// MayBeBase, if set, reports whether a change log needs the revision of a new Backup. It is then verified whatever its parameters.
	MayBeBase func(context.Context, *backupsv1alpha1.Backup) bool
	// RefreshCredentials, if set, updates a namespace's copy of the S3 credentials, as a restore does before it reads.
	RefreshCredentials func(ctx context.Context, namespace string, to backupstrategy.Destination) error
	// UncachedObjects is like Objects, but sees the refreshed credentials at once. RefreshCredentials requires it.
	UncachedObjects Objects
	// NewestBackups, if set, names the Backups of a namespace that its EtcdProtections show as the newest.
	NewestBackups func(ctx context.Context, namespace string) ([]string, error)
	// RestorableMinors, if set, returns the etcd minor versions that the running operator can restore.
	RestorableMinors func(context.Context) ([]string, error)
	Events           events.EventRecorder
	Now              func() time.Time
	// Concurrency applies to the first check of new Backups.
	Concurrency int
	// Wrap, if set, wraps each reconciler.
	Wrap func(reconcile.Reconciler) reconcile.Reconciler

	tenants  sync.Map // *tenant by namespace
	rounds   sync.Map // *rounds by namespace
	backfill backfill
	minors   minorsCache

	once                                sync.Once
	firstCheck, verification, recording operation
}

type operation = statemachine.Operation[*backupsv1alpha1.Backup, Observed, *reconcileContext, struct{}]

// +kubebuilder:rbac:groups=backups.cozystack.io,resources=backups,verbs=get;list;watch;patch
// +kubebuilder:rbac:groups=backups.cozystack.io,resources=backups/status,verbs=patch

// Reconcile runs the first check of a new Backup, which downloads nothing.
func (r *Reconciler) Reconcile(ctx context.Context, request ctrl.Request) (ctrl.Result, error) {
	r.once.Do(r.initOperations)
	if r.SelectMirrors != nil {
		if err := r.SelectMirrors(ctx, request.NamespacedName); err != nil {
			return ctrl.Result{}, err
		}
	}
	return r.firstCheck.Reconcile(ctx, request)
}

func (r *Reconciler) initOperations() {
	r.firstCheck = r.newOperation(r.observeNew)
	r.verification = r.newOperation(r.observeDequeued)
	r.recording = r.newOperation(r.observeProbed)
}

func (r *Reconciler) newOperation(observe func(context.Context, *backupsv1alpha1.Backup) (Observed, *reconcileContext, error)) operation {
	return operation{
		Client: status.WithoutSubresource(r.Client), Now: r.Now, Table: Table, Observe: observe,
		New: func() *backupsv1alpha1.Backup { return &backupsv1alpha1.Backup{} },
		Status: func(b *backupsv1alpha1.Backup) statemachine.Status {
			return statemachine.Status{Conditions: &b.Status.Conditions}
		},
		Hooks: statemachine.Hooks[*backupsv1alpha1.Backup, Observed, *reconcileContext, struct{}]{
			OnActionError: onActionError, Message: statusMessage, UpdateStatus: updateStatus, AfterStatusPatch: r.recordFailure,
		},
	}
}

// SetupWithManager adds three controllers that watch the metadata of Backups: one for new Backups, one that downloads snapshots, and one
// that probes whether their objects still exist.
func (r *Reconciler) SetupWithManager(mgr ctrl.Manager) error {
	pending := builder.WithPredicates(predicate.NewPredicateFuncs(func(o client.Object) bool {
		return o.GetLabels()[backupsv1alpha1.LabelProof] == backupsv1alpha1.ProofPending && o.GetDeletionTimestamp().IsZero()
	}))
	b := ctrl.NewControllerManagedBy(mgr).Named("verify").For(&backupsv1alpha1.Backup{}, builder.OnlyMetadata, pending)
	return errors.Join(ratelimit.Complete(b, controller.Options{MaxConcurrentReconciles: max(r.Concurrency, 1)}, r, r.Wrap),
		r.setupQueues(mgr), r.setupProbes(mgr))
}
