// Package opsrequest runs EtcdOpsRequests. It applies changes to running members one at a time without losing quorum. STATES.md lists the
// rules.
package opsrequest

import (
	"context"
	"fmt"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/client-go/tools/events"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	ctrlhandler "sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"
	"sigs.k8s.io/controller-runtime/pkg/source"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/lock"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/enqueue"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/ratelimit"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// +kubebuilder:rbac:groups=ops.cozy-etcd.io,resources=etcdopsrequests,verbs=get;list;watch;patch
// +kubebuilder:rbac:groups=ops.cozy-etcd.io,resources=etcdopsrequests/status,verbs=patch
// +kubebuilder:rbac:groups=etcd-operator.cozystack.io,resources=etcdclusters,verbs=get;list;watch;patch
// +kubebuilder:rbac:groups=etcd-operator.cozystack.io,resources=etcdmembers,verbs=get;list;watch;patch
// +kubebuilder:rbac:groups="",resources=pods,verbs=get;list;watch;delete
// +kubebuilder:rbac:groups="",resources=pods/eviction,verbs=create

// Reconciler runs EtcdOpsRequests.
type Reconciler struct {
	handler.Dependencies
	Locks  *lock.Store // read uncached
	Leases cache.Cache // its events requeue waiting requests; may be nil
	Events events.EventRecorder
	Now    func() time.Time
	// Uninstalling returns why the controller must not start new work, or an empty string.
	Uninstalling func(context.Context) string
}

// Reconcile takes the next step of one request.
func (r *Reconciler) Reconcile(ctx context.Context, req ctrl.Request) (ctrl.Result, error) {
	operation := statemachine.Operation[*opsv1alpha1.EtcdOpsRequest, Observed, *reconcileContext, effects]{
		Client: r.Client, Now: r.Now, Table: Table, Observe: r.observeWithReaders,
		New:    func() *opsv1alpha1.EtcdOpsRequest { return &opsv1alpha1.EtcdOpsRequest{} },
		Status: statusOf,
		Hooks: statemachine.Hooks[*opsv1alpha1.EtcdOpsRequest, Observed, *reconcileContext, effects]{
			APIReader: r.Reader, Skip: finished, Ended: func(s Observed) bool { return s.Ended }, OnActionError: onActionError,
			UpdateStatus: updateStatus, AfterStatusPatch: r.recordEvent, Abandon: abandon, ObserveDeadline: observeDeadline, Cause: actionCause,
		},
	}
	return operation.Reconcile(ctx, req)
}

// finished reports whether a request has ended and was cleaned up.
func finished(o *opsv1alpha1.EtcdOpsRequest) bool {
	return o.Status.Phase.Terminal() && len(o.Finalizers) == 0
}

// actionCause adds the type of the request, because the steps of most types look the same.
func actionCause(rc *reconcileContext, d Decision) string {
	what := string(rc.Request.Spec.Type)
	if m := rc.state.restarting(); m != nil && m.Restart.RolledBack {
		what = "rollback of " + what
	}
	return fmt.Sprintf("%s of EtcdCluster %q: %s", what, rc.Request.Spec.ClusterRef.Name, d.Message)
}

// onActionError ends a request whose action has been failing for spec.timeout, because no backup runs while it holds the lock. Restarts,
// RestoreJobs and scaled-down control planes have their own limits.
func onActionError(s Observed, rc *reconcileContext, _ Decision, err error) (Decision, bool) {
	expired := s.deadlineExceeded() && !s.Ended && s.restarting() == nil && s.Restore == nil && !rc.handler.ScalesDown
	return noProgress(s, err.Error()), expired
}

func observeDeadline(_ *opsv1alpha1.EtcdOpsRequest, s Observed) time.Time {
	if s.WaitingSince.IsZero() {
		return time.Time{}
	}
	return s.WaitingSince.Add(s.Timeout)
}

// abandon ends a request whose state cannot be read. A final phase releases the lock.
func abandon(s Observed, rc *reconcileContext, u statemachine.Unreadable) (Decision, bool) {
	const cause = "cannot read the state of the cluster for %s: %v. "
	switch {
	case rc.handler.ScalesDown && !s.Started.IsZero(): // only the full state shows when control planes can be scaled back up
		return Decision{}, false
	case u.Deleting && (u.Ended || s.Started.IsZero()):
		return removeFinalizer(s), s.HasFinalizer
	case u.Ended || !u.Expired:
		return Decision{}, false
	case s.Started.IsZero():
		return deny(opsv1alpha1.ReasonNotInTime, cause+"Nothing was changed", s.Timeout, u.Err), true
	}
	return fail(opsv1alpha1.ReasonNotInTime, cause+"See status.members for what was changed", s.Timeout, u.Err), true
}

// SetupWithManager watches requests and what they wait for.
func (r *Reconciler) SetupWithManager(mgr ctrl.Manager) error {
	waiting := ctrlhandler.EnqueueRequestsFromMapFunc(r.activeRequests)
	b := ctrl.NewControllerManagedBy(mgr).Named("etcdopsrequest").
		For(&opsv1alpha1.EtcdOpsRequest{}, builder.WithPredicates(predicate.Or[client.Object](
			predicate.GenerationChangedPredicate{}, predicate.AnnotationChangedPredicate{},
			predicate.Funcs{UpdateFunc: enqueue.Update(approvalChanged)}))).
		Watches(&opsv1alpha1.EtcdOpsRequest{}, waiting, builder.WithPredicates(enqueue.OnUpdateOrDelete(enqueue.Update(affectsOthers)))).
		// A job that ends may free the lock without a write to the Lease.
		Watches(&backupsv1alpha1.BackupJob{}, waiting, builder.WithPredicates(enqueue.OnUpdateOrDelete(lock.BackupFinished))).
		Watches(&etcdv1alpha2.EtcdMember{}, waiting).
		WatchesMetadata(&corev1.Pod{}, waiting)
	if r.Leases != nil {
		b = b.WatchesRawSource(source.Kind[client.Object](r.Leases, &coordinationv1.Lease{}, waiting))
	}
	sweep := statemachine.Every(historyInterval, "delete the old RestoreJobs of EtcdOpsRequests", r.deleteOldRestoreJobs)
	if err := mgr.Add(sweep); err != nil {
		return err
	}
	return ratelimit.Complete(b, controller.Options{MaxConcurrentReconciles: concurrency}, r)
}

// affectsOthers reports whether a request has entered or left the queue, or has made progress for those that it carries.
func affectsOthers(before, after *opsv1alpha1.EtcdOpsRequest) bool {
	was, is := &before.Status, &after.Status
	return inQueue(before) != inQueue(after) || was.Phase.Terminal() != is.Phase.Terminal() ||
		len(is.Carries) > 0 && (len(was.Carries) != len(is.Carries) || was.Done != is.Done)
}

func approvalChanged(before, after *opsv1alpha1.EtcdOpsRequest) bool {
	return !equality.Semantic.DeepEqual(before.ApprovalWithheld(), after.ApprovalWithheld())
}

// concurrency is the number of workers. They mostly wait for members to respond.
const concurrency = 10

// activeRequests returns the unfinished requests in an object's namespace.
func (r *Reconciler) activeRequests(ctx context.Context, o client.Object) []reconcile.Request {
	active := func(request *opsv1alpha1.EtcdOpsRequest) bool { return !finished(request) }
	return enqueue.Matching(ctx, r.Client, &opsv1alpha1.EtcdOpsRequestList{}, active, client.InNamespace(o.GetNamespace()))
}
