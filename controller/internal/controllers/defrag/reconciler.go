// Package defrag defragments members on the schedule in their EtcdCluster's annotations, if there is enough space to
// reclaim. It only creates EtcdOpsRequests of type Defragment, which package opsrequest runs.
//
// A tick is a time at which the cron schedule fires. Each cluster is checked once for each tick, after a fixed delay.
package defrag

import (
	"context"
	"errors"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/predicate"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/rolloutdiff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/actionlog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/ratelimit"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// Reconciler creates a Defragment request at each tick, for each cluster that needs a defragmentation.
type Reconciler struct {
	deps.Common
	MemberClient *members.Connector

	// lastTick holds the last tick for which each cluster was checked. It needs no mutex, because the controller has
	// one worker.
	lastTick map[types.NamespacedName]time.Time
}

const (
	fieldManager = "cozy-etcd-ops"
	// labelScheduled is set on the requests. Its value is the name of the EtcdCluster.
	labelScheduled = "cozy-etcd.io/scheduled"
	// ReasonScheduleInvalid is the reason of the event for invalid annotations.
	ReasonScheduleInvalid = "ScheduleInvalid"
)

// SetupWithManager watches the annotations of EtcdClusters. One worker is enough, because a check takes only a few
// calls.
func (r *Reconciler) SetupWithManager(mgr ctrl.Manager, guard deps.Guard) error {
	b := ctrl.NewControllerManagedBy(mgr).
		Named("defrag").
		For(etcdv1alpha2.WholeCluster(), builder.WithPredicates(predicate.AnnotationChangedPredicate{}))
	return ratelimit.Complete(b, controller.Options{MaxConcurrentReconciles: 1}, r, guard)
}

// Reconcile checks a cluster's members if a tick is due, and requeues the cluster for the next tick.
func (r *Reconciler) Reconcile(ctx context.Context, req ctrl.Request) (ctrl.Result, error) {
	if r.lastTick == nil {
		r.lastTick = map[types.NamespacedName]time.Time{}
	}

	cluster := etcdv1alpha2.WholeCluster() // All controllers read this unstructured form, and so share one cache.
	if err := r.Client.Get(ctx, req.NamespacedName, cluster); err != nil {
		delete(r.lastTick, req.NamespacedName)
		return ctrl.Result{}, client.IgnoreNotFound(err)
	}

	policy, err := policyOf(cluster.GetAnnotations())
	if err != nil {
		// The error is reported and not retried. The policy is nil then, so the reconcile ends below.
		r.Events.Eventf(cluster, nil, corev1.EventTypeWarning, ReasonScheduleInvalid, "Defragment",
			"%s", statemachine.EventNote(err.Error()))
	}
	if policy == nil || cluster.GetDeletionTimestamp() != nil {
		return ctrl.Result{}, nil
	}

	now := r.Now()
	tick, nextStart := policy.due(now, cluster.GetUID())
	if tick.After(r.lastTick[req.NamespacedName]) {
		if err := r.createRequestIfNeeded(ctx, cluster, policy, tick); err != nil {
			return ctrl.Result{}, err
		}
		r.lastTick[req.NamespacedName] = tick
	}
	return ctrl.Result{RequeueAfter: max(0, nextStart.Sub(now))}, nil
}

// createRequestIfNeeded creates the request for one tick if a member needs a defragmentation. It first deletes the
// finished requests of earlier ticks. It does nothing while an earlier request has not ended, or if the cluster is not
// running.
func (r *Reconciler) createRequestIfNeeded(
	ctx context.Context, rawCluster *unstructured.Unstructured, policy *policy, tick time.Time,
) error {
	cluster, err := etcdv1alpha2.ClusterOf(rawCluster)
	if err != nil {
		return err
	}
	formed := cluster.Status.ClusterID != ""
	scaledToZero := etcdv1alpha2.Parked(rawCluster)
	if !formed || scaledToZero {
		return nil
	}

	existing := &opsv1alpha1.EtcdOpsRequestList{}
	scheduledForCluster := client.MatchingLabels{labelScheduled: cluster.Name}
	if err := r.Uncached.List(ctx, existing, client.InNamespace(cluster.Namespace), scheduledForCluster); err != nil {
		return fmt.Errorf("list EtcdOpsRequests: %w", err)
	}

	request := newRequest(cluster, tick)
	for i := range existing.Items {
		sameTick := existing.Items[i].Name == request.Name
		inProgress := !existing.Items[i].Status.Phase.Terminal()
		if sameTick || inProgress {
			return nil
		}
	}

	needed, err := r.needsDefrag(ctx, rawCluster, cluster, policy, existing.Items)
	if err != nil {
		return err
	}
	if !needed {
		return nil
	}

	// Only the latest request is kept. These deletions are housekeeping, so Quiet logs them at the debug level only.
	for i := range existing.Items {
		if err := client.IgnoreNotFound(r.Client.Delete(ctx, &existing.Items[i], actionlog.Quiet)); err != nil {
			return err
		}
	}
	return client.IgnoreAlreadyExists(r.Client.Create(ctx, request, client.FieldOwner(fieldManager)))
}

// newRequest builds the Defragment request for a tick. The request is named after the tick, so that a repeated check
// creates no second request.
func newRequest(cluster *etcdv1alpha2.EtcdCluster, tick time.Time) *opsv1alpha1.EtcdOpsRequest {
	unixMinutes := tick.Unix() / 60
	owner := metav1.NewControllerRef(cluster, etcdv1alpha2.GroupVersion.WithKind("EtcdCluster"))
	return &opsv1alpha1.EtcdOpsRequest{
		Namespace:       cluster.Namespace,
		Name:            fmt.Sprintf("%s-defragment-%d", cluster.Name, unixMinutes),
		Labels:          map[string]string{labelScheduled: cluster.Name},
		OwnerReferences: []metav1.OwnerReference{*owner},
		Spec: opsv1alpha1.EtcdOpsRequestSpec{
			ClusterRef: corev1.LocalObjectReference{Name: cluster.Name},
			Type:       opsv1alpha1.Defragment,
		},
	}
}

// wouldRunOutOfMemory reports whether an earlier request got a member OOM-killed, and that member still has the same
// Pod. With the same Pod it has the same memory, so it would be killed again. The schedule resumes when the member is
// restarted or the earlier request is deleted.
func wouldRunOutOfMemory(earlierRequests []opsv1alpha1.EtcdOpsRequest, clusterMembers []rolloutdiff.Member) bool {
	for i := range earlierRequests {
		result := &earlierRequests[i].Status
		ranOutOfMemory := status.ReadyReason(result.Conditions) == opsv1alpha1.ReasonOutOfMemory
		if !ranOutOfMemory || result.StartedAt == nil {
			continue
		}
		for _, member := range clusterMembers {
			if member.OOMKilledSince(result.StartedAt.Time) {
				return true
			}
		}
	}
	return false
}

// needsDefrag asks each member for the size of its database, and applies the policy with the quota that the member
// runs with. It skips a member that does not respond, and returns an error if no member responds. It reports false
// without asking if another defragmentation would get a member OOM-killed again.
func (r *Reconciler) needsDefrag(
	ctx context.Context, rawCluster *unstructured.Unstructured, cluster *etcdv1alpha2.EtcdCluster, policy *policy,
	earlierRequests []opsv1alpha1.EtcdOpsRequest,
) (bool, error) {
	clusterMembers, err := rolloutdiff.Members(ctx, r.Uncached, cluster)
	if err != nil {
		return false, err
	}
	if wouldRunOutOfMemory(earlierRequests, clusterMembers) {
		return false, nil
	}

	hosts := make([]string, len(clusterMembers))
	for i, member := range clusterMembers {
		hosts[i] = member.Host()
	}

	var errs []error
	for i, answer := range r.MemberClient.Statuses(ctx, rawCluster, hosts) {
		if answer.Error != "" {
			errs = append(errs, fmt.Errorf("query member %s: %s", hosts[i], answer.Error))
			continue
		}
		sizes := etcd.Status{DBSize: answer.DBSize, DBInUse: answer.DBInUse}
		if policy.needsDefrag(sizes, clusterMembers[i].RunningQuota()) {
			return true, nil
		}
	}

	if anyResponded := len(errs) < len(hosts); anyResponded {
		return false, nil
	}
	return false, errors.Join(errs...)
}
