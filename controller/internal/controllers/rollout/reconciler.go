// Package rollout creates an EtcdOpsRequest for each edit of an EtcdCluster that has not reached the members. It approves
// the request if the cluster's policy for changes is Automatic. A member that cannot start gets the edit directly.
//
// An automatic approval needs a slot. There are Reconciler.MaxChanging slots, and a namespace holds at most one.
//
// One rolling restart can apply several edits. The first of their requests is the carrier, which restarts the members.
// The other requests are carried, and share the carrier's slot.
package rollout

import (
	"context"
	"fmt"
	"slices"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/handler"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/rolloutdiff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/etcdoperator"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/actionlog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// +kubebuilder:rbac:groups=ops.cozy-etcd.io,resources=etcdopsrequests,verbs=create;delete
// +kubebuilder:rbac:groups=ops.cozy-etcd.io,resources=etcdopsrequests/status,verbs=patch
// +kubebuilder:rbac:groups=etcd-operator.cozystack.io,resources=etcdclusters/status,verbs=patch
// +kubebuilder:rbac:groups=etcd-operator.cozystack.io,resources=etcdclusters/finalizers,verbs=update
// +kubebuilder:rbac:groups=autoscaling.k8s.io,resources=verticalpodautoscalers,verbs=list;watch

// Reconciler keeps one request for each edit that has not reached the members.
type Reconciler struct {
	deps.Common
	// MaxChanging limits how many clusters are changed automatically at a time. When the controller is first
	// installed, many clusters may have old edits that were never rolled out.
	MaxChanging int
	// RestorableMinors are the etcd minor versions for which the controller's image has an etcdutl. If it is nil, all
	// versions count as restorable.
	RestorableMinors []string
	// Images returns the images of the operator's Pods, for dry runs. It may be nil.
	Images func(context.Context) (etcdoperator.Images, error)

	queue slotQueue
	// watchAutoscalers starts the watch on VerticalPodAutoscalers when it is first called.
	watchAutoscalers func() error
}

// DefaultMaxChanging is the default of MaxChanging.
const DefaultMaxChanging = 5

const (
	fieldManager = "cozy-etcd-ops"
	// recheckSlot is the polling interval for a free slot. The end of another request triggers a reconcile earlier.
	recheckSlot = 30 * time.Second
	// recheckSoon is the delay after a conflict. It also replaces recheckSlot until every cluster has been reconciled
	// once.
	recheckSoon = time.Second
	// deniedRetry is the delay before a denied edit is retried, because the cause may be gone by then.
	deniedRetry = 10 * time.Minute
	// liftedRetry replaces deniedRetry once the cause of the denial is known to be gone.
	liftedRetry = 3 * time.Second
	// stalledAfter is how long a running request may wait for its members. After that, the request no longer holds a
	// slot.
	stalledAfter = time.Minute
)

// Reconcile creates the missing requests, deletes obsolete requests, sets the cluster's conditions, and approves the
// next request if it may.
func (r *Reconciler) Reconcile(ctx context.Context, req ctrl.Request) (ctrl.Result, error) {
	r.queue.leave(req.NamespacedName)

	recheck, err := r.reconcile(ctx, req.NamespacedName)
	if apierrors.IsConflict(err) {
		// Conflicts are expected, because other controllers also write the status of clusters and requests.
		return ctrl.Result{RequeueAfter: recheckSoon}, nil
	}
	if err != nil {
		return ctrl.Result{}, client.IgnoreNotFound(err)
	}

	// No slot is granted until every cluster has been reconciled once, and those first reconciles have a low priority.
	// With a slow API server, rechecks at a higher priority would hold them up forever.
	return ctrl.Result{RequeueAfter: recheck, Priority: new(handler.LowPriority)}, nil
}

// reconcile returns the time until the cluster has to be checked again, or zero if only an event can change anything.
func (r *Reconciler) reconcile(ctx context.Context, key client.ObjectKey) (time.Duration, error) {
	rawCluster := etcdv1alpha2.WholeCluster()
	if err := r.Uncached.Get(ctx, key, rawCluster); err != nil {
		return 0, err
	}
	cluster, err := etcdv1alpha2.ClusterOf(rawCluster)
	if err != nil {
		return 0, err
	}
	if !cluster.DeletionTimestamp.IsZero() {
		return 0, nil
	}

	existing, err := r.listRequests(ctx, key)
	if err != nil {
		return 0, err
	}
	want, err := r.desiredStateOf(ctx, cluster, existing)
	if err != nil {
		return 0, err
	}

	if err := r.followCorrection(ctx, cluster, want); err != nil {
		return 0, err
	}
	if bootstrapping := cluster.Status.ClusterID == "" && rolloutdiff.Replicas(cluster.Spec) > 0; bootstrapping {
		return 0, nil
	}

	if err := r.deleteObsolete(ctx, cluster, existing, want); err != nil {
		return 0, err
	}
	if err := r.trimHistory(ctx, cluster, existing, want); err != nil {
		return 0, err
	}
	if err := r.createMissing(ctx, want.requests); err != nil {
		return 0, err
	}
	if err := r.updateClusterConditions(ctx, cluster, want); err != nil {
		return 0, err
	}

	next := nextToApprove(cluster, existing, want)
	blocked, err := r.reportBlocked(ctx, want)
	if err != nil {
		return 0, err
	}
	// The condition AutoApproved of these requests is set in this reconcile, so it must not be cleared as stale.
	keep := append(slices.Concat(want.requestsSharingSlot(), blocked), next)
	queued, err := r.reportQueued(ctx, existing, want, keep)
	if err != nil {
		return 0, err
	}
	if err := r.clearStaleAutoApproved(ctx, existing, append(keep, queued...)); err != nil {
		return 0, err
	}

	if next == nil {
		// A rolling restart that is already approved can still carry the edits that were made since.
		if err := r.shareSlot(ctx, want); err != nil {
			return 0, err
		}
		return r.recheckAfter(cluster, want), nil
	}

	recheck, err := r.approveOrDelay(ctx, rawCluster, next, want)
	if err != nil {
		return 0, err
	}
	if recheck > 0 {
		return recheck, nil
	}
	return r.recheckAfter(cluster, want), nil
}

// listRequests returns the requests that were created for edits of a cluster. It bypasses the cache.
func (r *Reconciler) listRequests(ctx context.Context, cluster client.ObjectKey) ([]opsv1alpha1.EtcdOpsRequest, error) {
	list := &opsv1alpha1.EtcdOpsRequestList{}
	labels := client.MatchingLabels{opsv1alpha1.LabelEdited: cluster.Name}
	if err := r.Uncached.List(ctx, list, client.InNamespace(cluster.Namespace), labels); err != nil {
		return nil, fmt.Errorf("list EtcdOpsRequests: %w", err)
	}
	return list.Items, nil
}

// wasCreated reports whether a request came from the API server, and was not only built in memory.
func wasCreated(request *opsv1alpha1.EtcdOpsRequest) bool {
	return request.UID != ""
}

func (r *Reconciler) createMissing(ctx context.Context, requests []*opsv1alpha1.EtcdOpsRequest) error {
	for _, request := range requests {
		if wasCreated(request) {
			continue
		}
		err := r.Client.Create(ctx, request, client.FieldOwner(fieldManager))
		if client.IgnoreAlreadyExists(err) != nil {
			return fmt.Errorf("create EtcdOpsRequest %q: %w", request.Name, err)
		}
	}
	return nil
}

// gitOnlyTypes are the types of requests that are created for an Etcd in Git or for its autoscaler, and never for an
// edit of the EtcdCluster.
var gitOnlyTypes = []opsv1alpha1.Type{
	opsv1alpha1.HorizontalScaling,
	opsv1alpha1.RotateAuth,
	opsv1alpha1.StorageMigration,
	opsv1alpha1.ReconfigureTLS,
	opsv1alpha1.Defragment,
}

// deleteObsolete deletes the unapproved and the denied requests that no edit needs any more. It also deletes a denied
// request that is due for a retry, so that a later reconcile creates the request again.
func (r *Reconciler) deleteObsolete(
	ctx context.Context, cluster *etcdv1alpha2.EtcdCluster, existing []opsv1alpha1.EtcdOpsRequest, want desiredState,
) error {
	for i := range existing {
		request := &existing[i]
		if slices.Contains(gitOnlyTypes, request.Spec.Type) {
			// want never lists these types, so they would always seem obsolete. Their own controllers delete them.
			continue
		}

		denied := request.Status.Phase == opsv1alpha1.Denied
		var obsolete bool
		if want.needs(request) {
			obsolete = denied && r.untilRetry(cluster, want.members, request) <= 0
		} else {
			obsolete = denied || isUnapproved(request)
		}
		if !obsolete {
			continue
		}

		if err := r.deleteIfUnchanged(ctx, request); err != nil {
			return err
		}
	}
	return nil
}

// deleteIfUnchanged deletes a request, unless it was changed since it was read. A request that is gone is no error.
func (r *Reconciler) deleteIfUnchanged(ctx context.Context, request *opsv1alpha1.EtcdOpsRequest) error {
	unchanged := client.Preconditions{UID: &request.UID, ResourceVersion: &request.ResourceVersion}
	return client.IgnoreNotFound(r.Client.Delete(ctx, request, unchanged, actionlog.Quiet))
}

// recheckAfter returns when the first denied request is due for a retry, or zero if only an event can change anything.
func (r *Reconciler) recheckAfter(cluster *etcdv1alpha2.EtcdCluster, want desiredState) time.Duration {
	var after time.Duration
	if want.autoscaler != "" {
		// No event arrives if the autoscaler was deleted before its watch started.
		after = deniedRetry
	}

	for _, request := range want.requests {
		if request.Status.Phase != opsv1alpha1.Denied {
			continue
		}
		// An overdue retry gets a second, because zero would mean no further check.
		remaining := max(time.Second, r.untilRetry(cluster, want.members, request))
		if after == 0 || remaining < after {
			after = remaining
		}
	}
	return after
}

// untilRetry returns the time that is left until a denied request is retried. It is negative if the retry is overdue.
func (r *Reconciler) untilRetry(
	cluster *etcdv1alpha2.EtcdCluster, members []rolloutdiff.Member, denied *opsv1alpha1.EtcdOpsRequest,
) time.Duration {
	deniedAt := denied.Status.CompletedAt
	if deniedAt == nil {
		return deniedRetry
	}

	retryAfter := deniedRetry
	reason := status.ReadyReason(denied.Status.Conditions)
	if causeIsGone := rolloutdiff.DenialLifted(cluster, members, reason, deniedAt); causeIsGone {
		retryAfter = liftedRetry
	}
	return deniedAt.Add(retryAfter).Sub(r.Now())
}
