// Package backupdeletion deletes the Backups that are marked for deletion, and their objects in S3. See STATES.md.
//
// A Backup is marked by a user, or by the retention of a Plan. Retention's mark names a successor: the newer Backup
// that replaces the marked Backup. This package checks again that the successor is good before it deletes anything.
package backupdeletion

import (
	"context"
	"fmt"
	"sync"

	"github.com/go-logr/logr"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/predicate"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/actionlog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/ratelimit"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// concurrency is low, because deletions are not urgent and an unresponsive store must not use many resources.
const concurrency = 2

// Sources locates a Backup's object. It returns a terminal error if the location is uncertain.
type Sources interface {
	// Source returns the object that a restore would read.
	Source(ctx context.Context, backup *backupsv1alpha1.Backup) (location.Source, error)
	// Removable also checks that the object cannot belong to another tenant.
	Removable(ctx context.Context, backup *backupsv1alpha1.Backup) (location.Source, error)
}

// Objects deletes an object in S3 and its companion files. It returns a store.HiddenError if the object is no longer
// listed, but some of its noncurrent versions could not be deleted.
type Objects interface {
	Remove(ctx context.Context, namespace string, source location.Source) error
	// CheckRemovable returns an error if no identity of a private store decrypts the object.
	CheckRemovable(ctx context.Context, namespace string, source location.Source) error
}

// Reconciler deletes marked Backups.
type Reconciler struct {
	deps.Common
	Sources Sources
	Objects Objects
	// ChangeLogs is optional. If it is set, a Backup's base record and segments are deleted with the Backup.
	ChangeLogs ChangeLogs
	// Namespace is the controller's namespace, which has the keys and the state of the change logs.
	Namespace string

	// removed has the UIDs of the Backups whose objects were deleted, until the Backups are gone too.
	removed sync.Map
}

// Reconcile implements reconcile.Reconciler.
func (r *Reconciler) Reconcile(ctx context.Context, req ctrl.Request) (ctrl.Result, error) {
	operation := statemachine.Operation[*backupsv1alpha1.Backup, Observed, *reconcileContext, struct{}]{
		Client:           r.Client,
		Now:              r.Now,
		Table:            Table,
		Observe:          r.observe,
		New:              func() *backupsv1alpha1.Backup { return &backupsv1alpha1.Backup{} },
		Status:           discardedStatus,
		OnActionError:    onActionError,
		AfterStatusPatch: r.emitEvent,
		Cause:            actionCause,
	}
	return operation.Reconcile(ctx, req)
}

// discardedStatus gives the state machine conditions that are never saved. A Backup's own status describes its object,
// so the deletion is reported only in events.
func discardedStatus(*backupsv1alpha1.Backup) statemachine.Status {
	return statemachine.Status{Conditions: new([]metav1.Condition)}
}

// actionCause says who marked the Backup for deletion, for the action log.
func actionCause(rc *reconcileContext, _ Decision) string {
	plan := rc.backup.Annotations[backupsv1alpha1.AnnotationRemoveBy]
	if plan == "" {
		return "a client set annotation " + backupsv1alpha1.AnnotationRemove
	}
	if plan == backupsv1alpha1.RemovedByExpiry {
		return "the data of a deleted application have expired"
	}
	successor := rc.backup.Annotations[backupsv1alpha1.AnnotationSuccessor]
	return fmt.Sprintf("retention of Plan %q; the newer Backup %q remains", plan, successor)
}

// onActionError postpones a deletion that has failed with a terminal error, which only a user can resolve. Other errors
// are left to the state machine.
func onActionError(_ Observed, rc *reconcileContext, decision Decision, err error) (Decision, bool) {
	if fault.ClassOf(err) != fault.Terminal {
		return decision, false
	}
	retry := decide.Wait(recheckBlocked, fault.ReasonOf(err, backupsv1alpha1.ReasonObjectLeft),
		"%s/%s was not deleted; retrying every 6 hours: %s", rc.source.Bucket, rc.source.Key, err)
	retry.Rule = decision.Rule
	return retry, true
}

// emitEvent reports each decision in an event, unless its action failed.
func (r *Reconciler) emitEvent(backup, _ *backupsv1alpha1.Backup, rc *reconcileContext, decision Decision, _ bool) {
	if decision.Err != nil {
		return
	}

	eventType := corev1.EventTypeWarning
	reason := decision.Reason
	message := decision.Message
	switch {
	case rc.versionsLeft != nil:
		reason = backupsv1alpha1.ReasonObjectLeft
		message = "deleted the Backup, and its object is no longer listed, but: " + rc.versionsLeft.Error()
	case decision.Verb == statemachine.Do, decision.Reason == backupsv1alpha1.ReasonStillNeeded:
		eventType = corev1.EventTypeNormal
	}
	r.Events.Eventf(backup, nil, eventType, reason, "Remove", "%s", statemachine.EventNote(message))
}

// SetupWithManager watches marked Backups by their metadata.
func (r *Reconciler) SetupWithManager(mgr ctrl.Manager, guard deps.Guard) error {
	const name = "backupdeletion"
	marked := predicate.NewPredicateFuncs(awaitsDeletion)
	marked.DeleteFunc = func(e event.DeleteEvent) bool {
		r.logIfObjectStays(mgr.GetLogger().WithValues("controller", name), e.Object)
		return awaitsDeletion(e.Object)
	}
	b := ctrl.NewControllerManagedBy(mgr).Named(name).
		For(&backupsv1alpha1.Backup{}, builder.OnlyMetadata, builder.WithPredicates(marked))
	return ratelimit.Complete(b, controller.Options{MaxConcurrentReconciles: concurrency}, r, guard)
}

// logIfObjectStays logs a marked Backup that is gone although its object was not deleted. An event would be deleted
// with the namespace. The message names the Backup, because the logger drops a message that repeats too often.
func (r *Reconciler) logIfObjectStays(log logr.Logger, backup client.Object) {
	_, removed := r.removed.LoadAndDelete(backup.GetUID())
	isReference := backup.GetLabels()[backupsv1alpha1.LabelSourceUID] != ""
	if backupsv1alpha1.ToRemove(backup) && !removed && !isReference {
		log.Info(actionlog.Object("Backup", backup) + " was deleted before its snapshot, which stays in the bucket")
	}
}

// awaitsDeletion reports whether a Backup is marked for deletion, and is not being deleted already.
func awaitsDeletion(backup client.Object) bool {
	return backupsv1alpha1.ToRemove(backup) && backup.GetDeletionTimestamp().IsZero()
}
