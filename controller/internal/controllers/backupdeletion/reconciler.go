// Package backupdeletion removes Backups that are marked for it, with their objects in S3. STATES.md lists the states.
package backupdeletion

import (
	"context"
	"errors"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/events"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/log"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/ratelimit"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// Sources tells which object of nobody else a Backup means. A terminal fault says why none can be told for sure.
type Sources interface {
	Removable(ctx context.Context, backup *backupsv1alpha1.Backup) (location.Source, error)
}

// Objects removes an object in S3 and what belongs to it. Where only versions stay that no reader finds, the error is a store.HiddenError.
type Objects interface {
	Remove(ctx context.Context, namespace string, source location.Source) error
}

// Reconciler removes marked Backups.
type Reconciler struct {
	client.Client // reads from a cache, but for Backups
	// Reader reads from the API server.
	Reader client.Reader
	// Metadata knows by their metadata which Backups there are.
	Metadata client.Reader
	Sources  Sources
	Objects  Objects
	Events   events.EventRecorder
	Now      func() time.Time
	// Wrap may put something between the queue and the reconciler; nil means nothing.
	Wrap func(reconcile.Reconciler) reconcile.Reconciler

	once      sync.Once
	operation statemachine.Operation[*backupsv1alpha1.Backup, Observed, *reconcileContext, struct{}]
}

// Reconcile makes one pass over one Backup.
func (r *Reconciler) Reconcile(ctx context.Context, req ctrl.Request) (ctrl.Result, error) {
	r.once.Do(r.assemble)
	return r.operation.Reconcile(ctx, req)
}

// assemble makes the operation. A Backup's status says what is known of its object, so that of its removal goes nowhere: events tell it.
func (r *Reconciler) assemble() {
	r.operation = statemachine.Operation[*backupsv1alpha1.Backup, Observed, *reconcileContext, struct{}]{
		Client: r.Client, Now: r.Now, Table: Table, Observe: r.observe,
		New: func() *backupsv1alpha1.Backup { return &backupsv1alpha1.Backup{} },
		Status: func(*backupsv1alpha1.Backup) statemachine.Status {
			return statemachine.Status{Conditions: new([]metav1.Condition)}
		},
		Hooks: statemachine.Hooks[*backupsv1alpha1.Backup, Observed, *reconcileContext, struct{}]{OnActionError: leave, AfterStatusPatch: r.tell},
	}
}

// leave gives up for a while what only a person can make possible: nothing waits for it.
func leave(_ Observed, p *reconcileContext, d Decision, err error) (Decision, bool) {
	if fault.ClassOf(err) != fault.Terminal {
		return d, false
	}
	return Decision{Rule: d.Rule, Verb: statemachine.Wait, Reason: fault.ReasonOf(err, backupsv1alpha1.ReasonObjectLeft), RequeueAfter: recheckLeft,
		Message: p.place.Bucket + "/" + p.place.Key + " is left, and is tried again every 6 hours: " + err.Error()}, true
}

// tell makes an event of each pass that came to something.
func (r *Reconciler) tell(before, _ *backupsv1alpha1.Backup, p *reconcileContext, d Decision, _ bool) {
	kind, reason, message := corev1.EventTypeWarning, d.Reason, d.Message
	switch {
	case d.Err != nil:
		return
	case p.hidden != nil:
		reason, message = backupsv1alpha1.ReasonObjectLeft, "the Backup is removed, and nobody finds its object any more, but: "+p.hidden.Error()
	case d.Verb == statemachine.Do || d.Reason == backupsv1alpha1.ReasonStillNeeded:
		kind = corev1.EventTypeNormal
	}
	r.Events.Eventf(before, nil, kind, reason, "Remove", "%s", statemachine.Note(message))
}

// SetupWithManager watches marked Backups by their metadata.
func (r *Reconciler) SetupWithManager(mgr ctrl.Manager) error {
	marked := builder.WithPredicates(predicate.NewPredicateFuncs(func(o client.Object) bool {
		return backupsv1alpha1.ToRemove(o) && o.GetDeletionTimestamp().IsZero()
	}))
	b := ctrl.NewControllerManagedBy(mgr).Named("removal").For(&backupsv1alpha1.Backup{}, builder.OnlyMetadata, marked)
	var outer reconcile.Reconciler = r
	if r.Wrap != nil {
		outer = r.Wrap(r)
	}
	return ratelimit.Complete(b, controller.Options{MaxConcurrentReconciles: concurrency}, outer)
}

// concurrency is small: a store that hangs must not take much, and nobody waits.
const concurrency = 2

// patience bounds one try at the store.
const patience = time.Minute

// remove deletes the object, then the job that has stored it, and the Backup last, as it alone says what there is to remove. Each finds nothing to do where an earlier try
// has done it.
func (p *reconcileContext) remove(ctx context.Context) error {
	toStore, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	err := p.Objects.Remove(toStore, p.backup.Namespace, p.place)
	var hidden *store.HiddenError
	if errors.As(err, &hidden) {
		p.hidden = hidden
	} else if err != nil {
		return err
	}
	log.FromContext(ctx).Info("removed the object of a Backup", "bucket", p.place.Bucket, "key", p.place.Key)
	return p.forget(ctx)
}
