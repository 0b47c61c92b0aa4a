// Package defrag defragments members on the schedule in their EtcdCluster's annotations, if there is enough space to reclaim.
package defrag

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/events"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/predicate"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/specdiff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/actionlog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/ratelimit"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// Reconciler creates a Defragment request at each tick for a cluster that needs one.
type Reconciler struct {
	Client       client.Client
	Reader       client.Reader // uncached
	MemberClient *members.Connector
	Events       events.EventRecorder
	Now          func() time.Time

	lastTick map[types.NamespacedName]time.Time // the last tick for which each cluster was checked
}

const (
	fieldManager = "cozy-etcd-ops"
	// labelScheduled is set on the requests. Its value is the name of the EtcdCluster.
	labelScheduled = "cozy-etcd.io/scheduled"
	// ReasonScheduleInvalid is the reason of the event for invalid annotations.
	ReasonScheduleInvalid = "ScheduleInvalid"
)

// SetupWithManager watches the annotations of EtcdClusters. One worker is enough, because a check takes only a few calls.
func (r *Reconciler) SetupWithManager(mgr ctrl.Manager) error {
	b := ctrl.NewControllerManagedBy(mgr).Named("upkeep").
		For(etcdv1alpha2.WholeCluster(), builder.WithPredicates(predicate.AnnotationChangedPredicate{}))
	return ratelimit.Complete(b, controller.Options{MaxConcurrentReconciles: 1}, r)
}

// Reconcile checks a cluster's members if a tick is due, and requeues for the next one.
func (r *Reconciler) Reconcile(ctx context.Context, req ctrl.Request) (ctrl.Result, error) {
	if r.lastTick == nil {
		r.lastTick = map[types.NamespacedName]time.Time{}
	}
	cluster := etcdv1alpha2.WholeCluster()
	if err := r.Client.Get(ctx, req.NamespacedName, cluster); err != nil {
		delete(r.lastTick, req.NamespacedName)
		return ctrl.Result{}, client.IgnoreNotFound(err)
	}
	policy, err := policyOf(cluster.GetAnnotations())
	if err != nil {
		r.Events.Eventf(cluster, nil, corev1.EventTypeWarning, ReasonScheduleInvalid, "Defragment", "%s", statemachine.EventNote(err.Error()))
	}
	if policy == nil || cluster.GetDeletionTimestamp() != nil {
		return ctrl.Result{}, nil
	}
	now := r.Now()
	tick, next := policy.due(now, cluster.GetUID())
	if tick.After(r.lastTick[req.NamespacedName]) {
		if err := r.check(ctx, cluster, policy, tick); err != nil {
			return ctrl.Result{}, err
		}
		r.lastTick[req.NamespacedName] = tick
	}
	return ctrl.Result{RequeueAfter: max(0, next.Sub(now))}, nil
}

// check creates the request for one tick if a member needs it. The request is named after the tick, so a repeat creates no second one.
func (r *Reconciler) check(ctx context.Context, cluster *unstructured.Unstructured, policy *policy, tick time.Time) error {
	c, err := etcdv1alpha2.ClusterOf(cluster)
	if err != nil || c.Status.ClusterID == "" || etcdv1alpha2.Parked(cluster) {
		return err
	}
	existing := &opsv1alpha1.EtcdOpsRequestList{}
	if err := r.Reader.List(ctx, existing, client.InNamespace(c.Namespace), client.MatchingLabels{labelScheduled: c.Name}); err != nil {
		return fmt.Errorf("list EtcdOpsRequests: %w", err)
	}
	request := &opsv1alpha1.EtcdOpsRequest{
		ObjectMeta: metav1.ObjectMeta{
			Namespace: c.Namespace, Name: fmt.Sprintf("%s-defragment-%d", c.Name, tick.Unix()/60), Labels: map[string]string{labelScheduled: c.Name},
			OwnerReferences: []metav1.OwnerReference{*metav1.NewControllerRef(c, etcdv1alpha2.GroupVersion.WithKind("EtcdCluster"))},
		},
		Spec: opsv1alpha1.EtcdOpsRequestSpec{ClusterRef: corev1.LocalObjectReference{Name: c.Name}, Type: opsv1alpha1.Defragment},
	}
	for i := range existing.Items {
		if o := &existing.Items[i]; o.Name == request.Name || !o.Status.Phase.Terminal() {
			return nil
		}
	}
	if needed, err := r.needsDefrag(ctx, cluster, c, policy, existing.Items); err != nil || !needed {
		return err
	}
	for i := range existing.Items { // keep only the latest request
		if err := client.IgnoreNotFound(r.Client.Delete(ctx, &existing.Items[i], actionlog.Quiet)); err != nil {
			return err
		}
	}
	return client.IgnoreAlreadyExists(r.Client.Create(ctx, request, client.FieldOwner(fieldManager)))
}

// wouldRunOutOfMemory reports whether an earlier request had a member OOM-killed, and that member still has the same Pod and so the same
// memory. The schedule resumes when the member is restarted or that request is deleted.
func wouldRunOutOfMemory(earlier []opsv1alpha1.EtcdOpsRequest, found []specdiff.Member) bool {
	return slices.ContainsFunc(earlier, func(o opsv1alpha1.EtcdOpsRequest) bool {
		return status.ReadyReason(o.Status.Conditions) == opsv1alpha1.ReasonOutOfMemory && o.Status.StartedAt != nil &&
			slices.ContainsFunc(found, func(m specdiff.Member) bool { return m.OOMKilledSince(o.Status.StartedAt.Time) })
	})
}

// needsDefrag compares each member's database size with the quota that it runs with. It fails only if no member responds.
func (r *Reconciler) needsDefrag(
	ctx context.Context, raw *unstructured.Unstructured, cluster *etcdv1alpha2.EtcdCluster, policy *policy,
	earlier []opsv1alpha1.EtcdOpsRequest,
) (bool, error) {
	found, err := specdiff.Members(ctx, r.Reader, cluster)
	if err != nil || wouldRunOutOfMemory(earlier, found) {
		return false, err
	}
	hosts := make([]string, len(found))
	for i, m := range found {
		hosts[i] = m.Host()
	}
	var errs []error
	for i, answer := range r.MemberClient.Statuses(ctx, raw, hosts) {
		if answer.Error != "" {
			errs = append(errs, fmt.Errorf("query member %s: %s", hosts[i], answer.Error))
		} else if policy.needsDefrag(etcd.Status{DBSize: answer.DBSize, DBInUse: answer.DBInUse}, found[i].RunningQuota()) {
			return true, nil
		}
	}
	if len(errs) < len(hosts) {
		return false, nil
	}
	return false, errors.Join(errs...)
}
