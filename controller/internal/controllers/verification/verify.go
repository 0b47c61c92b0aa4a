// Package verification proves Backups: that the object is in the store, with a manifest beside it; that all of it can be read; that an etcd starts from it. Nobody waits for that.
package verification

import (
	"context"
	"errors"
	"hash/fnv"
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
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/proving"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/ratelimit"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// Sources tells which object a Backup means, by the administrator's word.
type Sources interface {
	Source(ctx context.Context, backup *backupsv1alpha1.Backup) (location.Source, error)
}

// Objects looks at objects in the store, and writes what lies beside them.
type Objects interface {
	// Confirm tells whether an object is there, with its size.
	Confirm(ctx context.Context, namespace string, source location.Source, wanted verifier.Prepared) error
	// Describe puts a text beside the source's object, unless there is one.
	Describe(ctx context.Context, namespace string, source location.Source, suffix string, text []byte) error
	// Exists reports whether the store has an object whose key is that of the source plus the suffix.
	Exists(ctx context.Context, namespace string, source location.Source, suffix string) (bool, error)
}

// Proofs reads whole objects, and hands them to boot unless that is nil. It gives way to restores.
type Proofs interface {
	Verify(ctx context.Context, namespace string, source location.Source, boot verifier.Boot) (artifact.Facts, error)
}

// Reconciler proves Backups.
type Reconciler struct {
	client.Client // reads Backups from the API server
	Reader        client.Reader
	// Backups knows them by their metadata.
	Backups client.Reader
	Sources Sources
	Objects Objects
	Proofs  Proofs
	Drill   verifier.TestRestore
	Events  events.EventRecorder
	Now     func() time.Time
	// Concurrency of quick looks. Whole objects are read one at a time.
	Concurrency int
	// Wrap may put something between the queue and the reconciler; nil means nothing.
	Wrap func(reconcile.Reconciler) reconcile.Reconciler

	planes  planes
	turns   turns
	damaged damagedOnes
	older   older

	once        sync.Once
	quick, slow statemachine.Operation[*backupsv1alpha1.Backup, Observed, *reconcileContext, struct{}]
}

// +kubebuilder:rbac:groups=backups.cozystack.io,resources=backups,verbs=get;list;watch;patch
// +kubebuilder:rbac:groups=backups.cozystack.io,resources=backups/status,verbs=patch

// Reconcile makes one quick pass over one Backup.
func (r *Reconciler) Reconcile(ctx context.Context, request ctrl.Request) (ctrl.Result, error) {
	r.once.Do(r.assemble)
	return r.quick.Reconcile(ctx, request)
}

func (r *Reconciler) assemble() {
	r.quick, r.slow = r.operation(r.look), r.operation(r.lookLong)
}

func (r *Reconciler) operation(observe func(context.Context, *backupsv1alpha1.Backup) (Observed, *reconcileContext, error)) statemachine.Operation[*backupsv1alpha1.Backup, Observed, *reconcileContext, struct{}] {
	return statemachine.Operation[*backupsv1alpha1.Backup, Observed, *reconcileContext, struct{}]{
		Client: status.Together(r.Client), Now: r.Now, Table: Table, Observe: observe,
		New: func() *backupsv1alpha1.Backup { return &backupsv1alpha1.Backup{} },
		Status: func(b *backupsv1alpha1.Backup) statemachine.Status {
			return statemachine.Status{Conditions: &b.Status.Conditions}
		},
		Hooks: statemachine.Hooks[*backupsv1alpha1.Backup, Observed, *reconcileContext, struct{}]{
			OnActionError: overcome, Message: statusMessage, UpdateStatus: show, AfterStatusPatch: r.tell,
		},
	}
}

// SetupWithManager watches Backups by their metadata: those that nobody has looked at, and, with one worker, those whose turn comes.
func (r *Reconciler) SetupWithManager(mgr ctrl.Manager) error {
	pending := builder.WithPredicates(predicate.NewPredicateFuncs(func(o client.Object) bool {
		return o.GetLabels()[backupsv1alpha1.LabelProof] == backupsv1alpha1.ProofPending && o.GetDeletionTimestamp().IsZero()
	}))
	b := ctrl.NewControllerManagedBy(mgr).Named("verify").For(&backupsv1alpha1.Backup{}, builder.OnlyMetadata, pending)
	return errors.Join(ratelimit.Complete(b, controller.Options{MaxConcurrentReconciles: max(r.Concurrency, 1)}, r.wrap(r)), r.setupTurns(mgr))
}

func (r *Reconciler) wrap(inner reconcile.Reconciler) reconcile.Reconciler {
	if r.Wrap == nil {
		return inner
	}
	return r.Wrap(inner)
}

// look reads what a quick pass rests on.
func (r *Reconciler) look(ctx context.Context, b *backupsv1alpha1.Backup) (Observed, *reconcileContext, error) {
	return r.observe(ctx, b, b.Labels[backupsv1alpha1.LabelProof] == backupsv1alpha1.ProofPending)
}

func (r *Reconciler) observe(ctx context.Context, b *backupsv1alpha1.Backup, wanted bool) (Observed, *reconcileContext, error) {
	b.Generation = 0 // its status is no subresource: each write makes a generation, and to tell that one would be the next write
	p := &reconcileContext{Reconciler: r, backup: b, stage: backupsv1alpha1.ConditionStored}
	s := Observed{
		Now: r.Now(), CreatedAt: b.CreationTimestamp.Time, Etcd: backupstrategy.IsEtcdStrategy(b.Spec.StrategyRef),
		Leaving: !b.DeletionTimestamp.IsZero() || backupsv1alpha1.ToRemove(b), Ready: b.Status.Phase == backupsv1alpha1.BackupReady, Proof: b.Labels[backupsv1alpha1.LabelProof],
	}
	if !s.Etcd || s.Leaving || !s.usable() || !wanted {
		return s, p, nil
	}
	p.policy, _ = proving.PolicyOf(proving.ParametersOf(b)) // the strategy's condition says what is wrong
	s.Verifies, s.Drills = p.policy.Wants(backupsv1alpha1.ProofVerified), p.policy.Wants(backupsv1alpha1.ProofRestorable) && p.policy.DrillEvery > 0
	s.VerifyEvery = p.policy.VerifyEvery
	var err error
	s.Place, err = p.findSource(ctx)
	return s, p, err
}

func timeOf(text string) (time.Time, bool) {
	at, err := time.Parse(time.RFC3339, text)
	return at, err == nil
}

// lookLong reads what else a pass rests on that may take its time.
func (r *Reconciler) lookLong(ctx context.Context, b *backupsv1alpha1.Backup) (Observed, *reconcileContext, error) {
	s, p, err := r.observe(ctx, b, true)
	if err != nil {
		return s, p, err
	}
	all, err := r.all(ctx)
	if err != nil {
		return s, p, err
	}
	p.stage = backupsv1alpha1.ConditionVerified
	p.newest, p.drilled = among(all, b.UID)
	p.interrupted = interruptions(b)
	s.Interrupted = p.interrupted
	sum := fnv.New32a()
	_, _ = sum.Write([]byte(b.UID))
	text, wanted := b.Annotations[backupsv1alpha1.AnnotationNextProof]
	at, isTime := timeOf(text)
	s.Turn = (wanted || p.failed()) && !at.After(s.Now) // else a cache is behind
	s.Asked, s.Sampled = !isTime || s.Proof == backupsv1alpha1.ProofFailed, int(sum.Sum32()%100) < p.policy.Sample
	s.Newest, s.DrillDue = p.newest, !p.drilled.After(s.Now)
	return s, p, nil
}
