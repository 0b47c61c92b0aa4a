// Package backupdeletion deletes the Backups that are marked for deletion, and their objects in S3. See STATES.md.
package backupdeletion

import (
	"context"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/events"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/ratelimit"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// Sources locates a Backup's object and checks that it cannot be another tenant's. It returns a terminal error if that is uncertain.
type Sources interface {
	Removable(ctx context.Context, backup *backupsv1alpha1.Backup) (location.Source, error)
}

// Objects deletes an object in S3 and its companion files. It returns a store.HiddenError if only noncurrent versions remain.
type Objects interface {
	Remove(ctx context.Context, namespace string, source location.Source) error
}

// Reconciler deletes marked Backups.
type Reconciler struct {
	client.Client // reads from a cache, except for Backups
	// Reader reads from the API server.
	Reader client.Reader
	// Metadata is a cache of Backup metadata.
	Metadata client.Reader
	Sources  Sources
	Objects  Objects
	// ChangeLogs, if set, has the base records. Their keys and state are in Namespace, which is the controller's.
	ChangeLogs ChangeLogs
	Namespace  string
	Events     events.EventRecorder
	Now        func() time.Time
	// Wrap is optional middleware around the reconciler.
	Wrap func(reconcile.Reconciler) reconcile.Reconciler
}

// Reconcile implements reconcile.Reconciler. A Backup's status describes its object, so the deletion is reported only in events.
func (r *Reconciler) Reconcile(ctx context.Context, req ctrl.Request) (ctrl.Result, error) {
	operation := statemachine.Operation[*backupsv1alpha1.Backup, Observed, *reconcileContext, struct{}]{
		Client: r.Client, Now: r.Now, Table: Table, Observe: r.observe,
		New: func() *backupsv1alpha1.Backup { return &backupsv1alpha1.Backup{} },
		Status: func(*backupsv1alpha1.Backup) statemachine.Status {
			return statemachine.Status{Conditions: new([]metav1.Condition)}
		},
		Hooks: statemachine.Hooks[*backupsv1alpha1.Backup, Observed, *reconcileContext, struct{}]{
			OnActionError: onActionError, AfterStatusPatch: r.report, Cause: actionCause,
		},
	}
	return operation.Reconcile(ctx, req)
}

// actionCause names who marked the Backup for deletion.
func actionCause(p *reconcileContext, _ Decision) string {
	annotations := p.backup.Annotations
	if plan := annotations[backupsv1alpha1.AnnotationRemoveBy]; plan != "" {
		return fmt.Sprintf("retention of Plan %q; the newer Backup %q remains", plan, annotations[backupsv1alpha1.AnnotationSuccessor])
	}
	return "a client set annotation " + backupsv1alpha1.AnnotationRemove
}

// onActionError postpones a deletion that needs a user's intervention.
func onActionError(_ Observed, p *reconcileContext, d Decision, err error) (Decision, bool) {
	if fault.ClassOf(err) != fault.Terminal {
		return d, false
	}
	retry := decide.Wait(recheckBlocked, fault.ReasonOf(err, backupsv1alpha1.ReasonObjectLeft),
		"%s/%s was not deleted; retrying every 6 hours: %s", p.source.Bucket, p.source.Key, err)
	retry.Rule = d.Rule
	return retry, true
}

// report emits an event for each decision, unless its action failed.
func (r *Reconciler) report(before, _ *backupsv1alpha1.Backup, p *reconcileContext, d Decision, _ bool) {
	kind, reason, message := corev1.EventTypeWarning, d.Reason, d.Message
	switch {
	case d.Err != nil:
		return
	case p.hidden != nil:
		reason, message = backupsv1alpha1.ReasonObjectLeft, "deleted the Backup, and its object is no longer listed, but: "+p.hidden.Error()
	case d.Verb == statemachine.Do || d.Reason == backupsv1alpha1.ReasonStillNeeded:
		kind = corev1.EventTypeNormal
	}
	r.Events.Eventf(before, nil, kind, reason, "Remove", "%s", statemachine.EventNote(message))
}

// SetupWithManager watches marked Backups by their metadata.
func (r *Reconciler) SetupWithManager(mgr ctrl.Manager) error {
	marked := builder.WithPredicates(predicate.NewPredicateFuncs(func(o client.Object) bool {
		return backupsv1alpha1.ToRemove(o) && o.GetDeletionTimestamp().IsZero()
	}))
	b := ctrl.NewControllerManagedBy(mgr).Named("removal").For(&backupsv1alpha1.Backup{}, builder.OnlyMetadata, marked)
	return ratelimit.Complete(b, controller.Options{MaxConcurrentReconciles: concurrency}, r, r.Wrap)
}

// concurrency is low, because deletions are not urgent and an unresponsive store must not use many resources.
const concurrency = 2
