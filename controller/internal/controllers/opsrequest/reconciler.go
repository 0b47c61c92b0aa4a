// Package opsrequest brings changes to the running members of an etcd, one by one, with its quorum kept. STATES.md lists the states.
package opsrequest

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/events"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/event"
	ctrlhandler "sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"
	"sigs.k8s.io/controller-runtime/pkg/source"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/lock"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/ratelimit"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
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
	Leases cache.Cache // whose Leases wake the requests that wait; may be nil
	Events events.EventRecorder
	Now    func() time.Time
	// Leaving says why this controller begins nothing any more; empty: it stays.
	Leaving func(context.Context) string

	once      sync.Once
	operation statemachine.Operation[*opsv1alpha1.EtcdOpsRequest, Observed, *reconcileContext, struct{}]
}

// Reconcile makes one pass over one request.
func (r *Reconciler) Reconcile(ctx context.Context, req ctrl.Request) (ctrl.Result, error) {
	r.once.Do(r.assemble)
	return r.operation.Reconcile(ctx, req)
}

func (r *Reconciler) assemble() {
	r.operation = statemachine.Operation[*opsv1alpha1.EtcdOpsRequest, Observed, *reconcileContext, struct{}]{
		Client: r.Client, Now: r.Now, Table: Table, Observe: r.observe,
		New: func() *opsv1alpha1.EtcdOpsRequest { return &opsv1alpha1.EtcdOpsRequest{} },
		Status: func(o *opsv1alpha1.EtcdOpsRequest) statemachine.Status {
			s := &o.Status
			return statemachine.Status{
				Phase: (*string)(&s.Phase), Phases: phases, StartedAt: &s.StartedAt, CompletedAt: &s.CompletedAt, Message: &s.Message, Conditions: &s.Conditions,
			}
		},
		Hooks: statemachine.Hooks[*opsv1alpha1.EtcdOpsRequest, Observed, *reconcileContext, struct{}]{
			APIReader: r.Reader, Skip: over, Ended: func(s Observed) bool { return s.Ended }, OnActionError: giveUp, UpdateStatus: show, AfterStatusPatch: r.tell,
			Abandon: abandon, ObserveDeadline: unreadDeadline,
		},
	}
}

var phases = statemachine.Phases{
	Pending: string(opsv1alpha1.Pending), Running: string(opsv1alpha1.Progressing), Succeeded: string(opsv1alpha1.Successful), Failed: string(opsv1alpha1.Failed),
	Others: []string{string(opsv1alpha1.Denied), string(opsv1alpha1.Skipped)},
}

// over spares requests that have ended and hold nothing every read.
func over(o *opsv1alpha1.EtcdOpsRequest) bool {
	return o.Status.Phase.Terminal() && len(o.Finalizers) == 0
}

// giveUp ends a request whose step has failed for as long as one member may take: while it holds the lock, there is no backup. A member under way, a RestoreJob
// and control planes that sleep have limits of their own.
func giveUp(s Observed, p *reconcileContext, _ Decision, err error) (Decision, bool) {
	return stuck(s, err.Error()), s.stood() && !s.Ended && s.underWay() == nil && s.Restore == nil && !p.operation.Sleeps
}

func unreadDeadline(_ *opsv1alpha1.EtcdOpsRequest, s Observed) time.Time {
	if s.Waiting.IsZero() {
		return time.Time{}
	}
	return s.Waiting.Add(s.Timeout)
}

// stands tells that a pass has brought the request no further.
func stands(d Decision) bool {
	return d.Err != nil || d.Reason == opsv1alpha1.ReasonWaitingForQuorum ||
		slices.Contains([]string{"AwaitInPlace", "AwaitMembers", "AwaitUnblocked", "Blocked"}, d.Rule)
}

// show writes how far the members are, and since when none can go.
func show(o *opsv1alpha1.EtcdOpsRequest, s Observed, p *reconcileContext, d Decision, _ status.Conditions) {
	switch {
	case !stands(d):
		o.Status.WaitingSince = nil
	case o.Status.WaitingSince == nil:
		o.Status.WaitingSince = &metav1.Time{Time: s.Now}
	}
	if !d.ObserveFailed { // incomplete facts would erase what the status records
		showProgress(o, s, p, d)
	}
}

func showProgress(o *opsv1alpha1.EtcdOpsRequest, s Observed, p *reconcileContext, d Decision) {
	before := o.Status.Members
	o.Status.Members = nil
	for i, m := range s.Members {
		if d.Action.Name == "InPlace" { // by this pass
			m.Current = p.operation.Current(&p.Context, p.Members[i])
			s.Members[i].Current = m.Current
		}
		one := opsv1alpha1.MemberStatus{Name: m.Name, Current: m.Current, Since: &metav1.Time{Time: s.Now}, Message: status.Brief(m.Trouble)}
		one.DBSizeBefore = p.Members[i].SizeBefore
		for _, was := range before {
			if was.Name == m.Name && was.Current == m.Current && was.Since != nil {
				one.Since = was.Since
			}
		}
		o.Status.Members = append(o.Status.Members, one)
	}
	if d.Starts && p.operation.Begins != nil {
		p.operation.Begins(&p.Context, &o.Status)
	}
	if s.Target > 0 && s.Overruled == "" {
		o.Status.Replicas = int32(s.Wanted)
	}
	if s.Restore != nil {
		o.Status.RestoreJob = s.Restore.Name
	}
	if d.Rule == "TryAgain" && d.Err == nil {
		o.Status.Retries++
	}
	o.Status.Done = fmt.Sprintf("%d/%d", s.current(), s.total())
}

// tell leaves an event for the beginning of each member's restart, and for the end.
func (r *Reconciler) tell(_, after *opsv1alpha1.EtcdOpsRequest, _ *reconcileContext, d Decision, news bool) {
	if !news || (d.Action.Name != "Change" && d.Action.Name != "PutBack" && !after.Status.Phase.Terminal()) {
		return
	}
	kind := corev1.EventTypeNormal
	if d.Verb == statemachine.Fail || d.Action.Name == "PutBack" {
		kind = corev1.EventTypeWarning
	}
	r.Events.Eventf(after, nil, kind, d.Reason, "Change", "%s", statemachine.Note(after.Status.Message))
}

// SetupWithManager watches requests and what they wait for.
func (r *Reconciler) SetupWithManager(mgr ctrl.Manager) error {
	waiting := ctrlhandler.EnqueueRequestsFromMapFunc(r.underWayIn)
	b := ctrl.NewControllerManagedBy(mgr).Named("etcdopsrequest").
		For(&opsv1alpha1.EtcdOpsRequest{}, builder.WithPredicates(predicate.Or[client.Object](
			predicate.GenerationChangedPredicate{}, predicate.AnnotationChangedPredicate{}, predicate.Funcs{UpdateFunc: approvalChanged}))).
		Watches(&etcdv1alpha2.EtcdMember{}, waiting).
		WatchesMetadata(&corev1.Pod{}, waiting)
	if r.Leases != nil {
		b = b.WatchesRawSource(source.Kind(r.Leases, &coordinationv1.Lease{}, ctrlhandler.TypedEnqueueRequestsFromMapFunc(
			func(ctx context.Context, lease *coordinationv1.Lease) []reconcile.Request {
				return r.underWayIn(ctx, lease)
			})))
	}
	return ratelimit.Complete(b, controller.Options{MaxConcurrentReconciles: concurrency}, r)
}

func approvalChanged(e event.UpdateEvent) bool {
	was, wasRequest := e.ObjectOld.(*opsv1alpha1.EtcdOpsRequest)
	is, isRequest := e.ObjectNew.(*opsv1alpha1.EtcdOpsRequest)
	return wasRequest && isRequest && !equality.Semantic.DeepEqual(was.ApprovalWithheld(), is.ApprovalWithheld())
}

// concurrency of passes. Most of a pass is waiting for members' answers.
const concurrency = 10

// underWayIn finds the requests of an object's namespace that have not ended.
func (r *Reconciler) underWayIn(ctx context.Context, o client.Object) []reconcile.Request {
	list := &opsv1alpha1.EtcdOpsRequestList{}
	if r.Client.List(ctx, list, client.InNamespace(o.GetNamespace())) != nil {
		return nil
	}
	var requests []reconcile.Request
	for i := range list.Items {
		if one := &list.Items[i]; !over(one) {
			requests = append(requests, reconcile.Request{NamespacedName: types.NamespacedName{Namespace: one.Namespace, Name: one.Name}})
		}
	}
	return requests
}
