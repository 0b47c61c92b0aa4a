// Package verification verifies Backups in the background, at three levels: the object exists (Stored), its content is
// intact (Verified), and etcd starts from it (Restorable). It also writes each snapshot's manifest and its sealed keys,
// which are the encrypted CA and service-account keys of the control planes. This package decides what to check and
// when, and package verifier does the checking. STATES.md defines the terms and lists the rules.
//
// Three controllers share the table of rules in rules.go:
//
//   - The first check of a new Backup looks for its object, and writes the manifest and the sealed keys
//     (reconciler.go, actions.go, seal.go).
//   - Each namespace has a queue of Backups whose snapshots are downloaded and verified, one at a time
//     (queue.go, dequeue.go, verify.go, attempts.go).
//   - Probes keep checking that the objects of existing Backups are still there (presence.go, probe.go).
//
// The released names of labels and annotations call a verification a proof.
package verification

import (
	"context"
	"errors"
	"sync"

	"filippo.io/age"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/predicate"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/mirroring"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/snapshotinfo"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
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
	CheckExists(ctx context.Context, namespace string, source location.Source, wanted snapshotinfo.StagedSnapshot) error
	// CheckReadable also reads one byte of the object.
	CheckReadable(ctx context.Context, namespace string, source location.Source, wanted snapshotinfo.StagedSnapshot) error
	// PutIfAbsent writes an object whose key is the source's key plus the suffix, unless that object exists.
	PutIfAbsent(ctx context.Context, namespace string, source location.Source, suffix string, text []byte) error
	// Exists reports whether the store has an object whose key is the source's key plus the suffix.
	Exists(ctx context.Context, namespace string, source location.Source, suffix string) (bool, error)
	// Recipient returns the public key of a private store.
	Recipient(ctx context.Context, namespace string, source location.Source) (age.Recipient, error)
	// TryPermissions finds the kinds of requests that the store refuses beside the source's object.
	TryPermissions(ctx context.Context, namespace string, source location.Source, readOnly bool) verifier.Refusals
}

// Verifier waits for a worker, which downloads and checks a snapshot.
type Verifier interface {
	VerifyInBackground(
		ctx context.Context, namespace string, source location.Source, testRestore bool, task verifier.Task,
	) (verifier.Outcome, error)
}

// Reconciler verifies Backups.
type Reconciler struct {
	deps.Common
	Sources  Sources
	Objects  Objects
	Verifier Verifier
	// SelectMirrors, if set, labels a Backup that is to be copied to a mirror. Such a Backup is verified even if its
	// class parameters do not ask for that.
	SelectMirrors func(context.Context, client.ObjectKey) error
	// MayBeBase, if set, reports whether a new Backup may become the base of a change log: the snapshot from which the
	// log is replayed. The log needs the snapshot's revision, so such a Backup is verified whatever its parameters.
	MayBeBase func(context.Context, *backupsv1alpha1.Backup) bool
	// RefreshCredentials, if set, updates a namespace's copy of the S3 credentials, as a restore does before it reads.
	RefreshCredentials func(ctx context.Context, namespace string, to backupstrategy.Destination) error
	// UncachedObjects is like Objects, but sees the refreshed credentials at once. RefreshCredentials requires it.
	UncachedObjects Objects
	// NewestBackups, if set, names the Backups that the EtcdProtections of a namespace show as the newest.
	NewestBackups func(ctx context.Context, namespace string) ([]string, error)
	// Concurrency is how many new Backups get their first check at once.
	Concurrency int

	queueStates sync.Map // *queueState by namespace
	probeStates sync.Map // *probeState by namespace
	relocated   sync.Map // has the namespaces whose Backups may be read from another location since their last round
	backfill    backfill

	// Each of the three controllers has an operation. They apply the same rules, but observe different facts.
	initOnce       sync.Once
	firstCheck     operation
	verification   operation
	probeRecording operation
}

type (
	operation   = statemachine.Operation[*backupsv1alpha1.Backup, Observed, *reconcileContext, struct{}]
	observeFunc = func(context.Context, *backupsv1alpha1.Backup) (Observed, *reconcileContext, error)
)

// +kubebuilder:rbac:groups=backups.cozystack.io,resources=backups,verbs=get;list;watch;patch
// +kubebuilder:rbac:groups=backups.cozystack.io,resources=backups/status,verbs=patch

// Reconcile runs the first check of a new Backup, or a requested probe. Neither downloads the snapshot.
func (r *Reconciler) Reconcile(ctx context.Context, request ctrl.Request) (ctrl.Result, error) {
	r.initOnce.Do(r.initOperations)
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
	r.probeRecording = r.newOperation(r.observeProbed)
}

func (r *Reconciler) newOperation(observe observeFunc) operation {
	return operation{
		Client:  status.WithoutSubresource(r.Client),
		Now:     r.Now,
		Table:   Table,
		Observe: observe,
		New:     func() *backupsv1alpha1.Backup { return &backupsv1alpha1.Backup{} },
		Status: func(b *backupsv1alpha1.Backup) statemachine.Status {
			return statemachine.Status{Conditions: &b.Status.Conditions}
		},
		OnActionError:    onActionError,
		Message:          statusMessage,
		UpdateStatus:     updateStatus,
		AfterStatusPatch: r.reportFirstFailure,
	}
}

// SetupWithManager adds three controllers that watch the metadata of Backups. The first checks new Backups, the second
// downloads and verifies snapshots, and the third probes whether their objects still exist.
func (r *Reconciler) SetupWithManager(mgr ctrl.Manager, guard deps.Guard) error {
	return errors.Join(r.setupFirstChecks(mgr, guard), r.setupQueues(mgr, guard), r.setupProbes(mgr, guard))
}

func (r *Reconciler) setupFirstChecks(mgr ctrl.Manager, guard deps.Guard) error {
	due := predicate.Or(predicate.NewPredicateFuncs(awaitsFirstCheck), predicate.NewPredicateFuncs(awaitsProbe))
	b := ctrl.NewControllerManagedBy(mgr).
		Named("verify").
		For(&backupsv1alpha1.Backup{}, builder.OnlyMetadata, builder.WithPredicates(due))
	options := controller.Options{MaxConcurrentReconciles: max(r.Concurrency, 1)}
	return ratelimit.Complete(b, options, r, guard)
}

func awaitsFirstCheck(backup client.Object) bool {
	return levelOf(backup) == backupsv1alpha1.VerificationPending && backup.GetDeletionTimestamp().IsZero()
}

func awaitsProbe(backup client.Object) bool {
	// A Backup that was imported from a mirror need not have an object in the primary store.
	return backup.GetAnnotations()[backupsv1alpha1.AnnotationProbe] != "" && !mirroring.OnlyInMirror(backup)
}
