package rollout

import (
	"context"
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/rolloutdiff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// slotDelay holds back a request until its cluster gets a slot, which is a permit for one automatic change. There are
// MaxChanging slots, and a namespace holds at most one. slotDelay returns nil if the request may take a slot now.
func (r *Reconciler) slotDelay(
	ctx context.Context, cluster *unstructured.Unstructured, request *opsv1alpha1.EtcdOpsRequest,
) (*delay, error) {
	if r.MaxChanging == 0 {
		// No slot will ever be free, so the request is not queued.
		const message = "Automatic changes are turned off (controller.maxChangingClusters is 0)"
		return &delay{recheck: recheckSlot, reason: opsv1alpha1.ReasonProposed, message: message}, nil
	}

	// The cache may miss the latest approval. So if the cache lets the request go ahead, the API server is asked too.
	for _, reader := range []client.Reader{r.Client, r.Uncached} {
		wait, err := r.slotDelayFrom(ctx, reader, cluster, request)
		if wait != nil || err != nil {
			return wait, err
		}
	}
	r.queue.leave(client.ObjectKeyFromObject(cluster))
	return nil, nil
}

// slotDelayFrom is slotDelay for the requests that one reader shows.
func (r *Reconciler) slotDelayFrom(
	ctx context.Context, reader client.Reader, cluster *unstructured.Unstructured, request *opsv1alpha1.EtcdOpsRequest,
) (*delay, error) {
	busy, ownRequest, err := r.slotHolders(ctx, reader, cluster, request.Spec.Type)
	if err != nil {
		return nil, err
	}
	key := client.ObjectKeyFromObject(cluster)
	if ownRequest != "" {
		r.queue.leave(key)
		return waitForSlot("EtcdOpsRequest %q for the same cluster has not ended", ownRequest), nil
	}

	namespacesAhead, nextInNamespace := r.queue.join(key, editTime(cluster, request), busy)
	queueComplete, err := r.queue.hasSynced(ctx, r.Client)
	if err != nil {
		return nil, err
	}

	freeSlots := r.MaxChanging - busy.Len()
	switch {
	case !nextInNamespace:
		return waitForSlot("the controller changes one cluster per namespace at a time"), nil
	case namespacesAhead >= freeSlots:
		return waitForSlot("the controller changes at most %s at a time (controller.maxChangingClusters)",
			text.Count(r.MaxChanging, "cluster")), nil
	case !queueComplete:
		return &delay{recheck: recheckSoon}, nil
	}

	return nil, nil
}

func waitForSlot(format string, args ...any) *delay {
	return &delay{
		recheck: recheckSlot,
		reason:  opsv1alpha1.ReasonWaitingForSlot,
		message: "Waiting for a slot: " + fmt.Sprintf(format, args...),
	}
}

// slotHolders returns the namespaces that hold a slot. If the given cluster itself has an approved request that
// must end before one of the next type, the search stops there, and ownRequest is the name of that request.
func (r *Reconciler) slotHolders(
	ctx context.Context, reader client.Reader, cluster client.Object, next opsv1alpha1.Type,
) (busy sets.Set[string], ownRequest string, err error) {
	busy = sets.New[string]()

	// The requests are only read, so they need not be copied.
	all := &opsv1alpha1.EtcdOpsRequestList{}
	if err := reader.List(ctx, all, client.UnsafeDisableDeepCopy); err != nil {
		return nil, "", fmt.Errorf("list EtcdOpsRequests: %w", err)
	}

	for i := range all.Items {
		request := &all.Items[i]
		awaitsApproval := request.AwaitsApproval()
		if awaitsApproval || request.Status.Phase.Terminal() {
			continue
		}
		sameCluster := request.Namespace == cluster.GetNamespace() && request.Spec.ClusterRef.Name == cluster.GetName()
		if sameCluster && !mayOvertake(next, request) {
			return busy, request.Name, nil
		}
		// Slots limit only automatic changes, so a request that a user has approved holds none.
		if isAutoApproved(request) && !r.givesUpSlot(request) {
			busy.Insert(request.Namespace)
		}
	}

	return busy, "", nil
}

// mayOvertake reports whether a request of a type may be approved although an earlier one has not ended. Other resources
// may repair the very member that keeps the earlier request from starting.
func mayOvertake(next opsv1alpha1.Type, earlier *opsv1alpha1.EtcdOpsRequest) bool {
	waitsBeforeStart := earlier.Status.StartedAt == nil && earlier.Status.WaitingSince != nil
	return waitsBeforeStart && next == opsv1alpha1.VerticalScaling && earlier.Spec.Type != next
}

// isAutoApproved reports whether the controller has given a request a slot, either its own or a shared one.
func isAutoApproved(request *opsv1alpha1.EtcdOpsRequest) bool {
	return meta.IsStatusConditionTrue(request.Status.Conditions, opsv1alpha1.ConditionAutoApproved)
}

// givesUpSlot reports whether an approved request only waits for its own cluster, for example for a member on a dead
// node. Such a request must not block other tenants.
func (r *Reconciler) givesUpSlot(request *opsv1alpha1.EtcdOpsRequest) bool {
	reason := status.ReadyReason(request.Status.Conditions)
	if reason == opsv1alpha1.ReasonCarried {
		// A carried request is applied by the rolling restart of another request, its carrier, which holds the slot.
		return true
	}

	waitingSince := request.Status.WaitingSince
	if request.Status.StartedAt == nil {
		return waitingSince != nil || reason == opsv1alpha1.ReasonWaitingForLock
	}
	// Short waits are normal during a rollout.
	return waitingSince != nil && r.Now().Sub(waitingSince.Time) >= stalledAfter
}

// requestsSharingSlot returns the unapproved requests that may join the rolling restart of the carrier. The carrier is
// the request that has a slot of its own. The result follows the carrier in rollout order, and stops before the first
// request that has ended or must roll out alone.
func (want desiredState) requestsSharingSlot() []*opsv1alpha1.EtcdOpsRequest {
	if !want.automatic {
		return nil
	}
	carrierAt := slices.IndexFunc(want.requests, hasOwnSlot)
	if carrierAt < 0 || !want.canShareRestart(want.requests[carrierAt]) {
		return nil
	}

	var sharing []*opsv1alpha1.EtcdOpsRequest
	for _, request := range want.requests[carrierAt+1:] {
		if request.Status.Phase.Terminal() || !want.canShareRestart(request) {
			break
		}
		if request.AwaitsApproval() {
			sharing = append(sharing, request)
		}
	}
	return sharing
}

// hasOwnSlot reports whether a request was given a slot of its own, and has not ended.
func hasOwnSlot(request *opsv1alpha1.EtcdOpsRequest) bool {
	return isAutoApproved(request) && !request.SharesSlot() && !request.Status.Phase.Terminal()
}

func (want desiredState) canShareRestart(request *opsv1alpha1.EtcdOpsRequest) bool {
	return rolloutdiff.SharesRestart(request.Spec.Type, want.version, want.members)
}

// shareSlot allows the approved rolling restart to carry the requests that follow it. If the restart does not carry
// such a request after all, the request waits for a slot of its own.
func (r *Reconciler) shareSlot(ctx context.Context, want desiredState) error {
	for _, request := range want.requestsSharingSlot() {
		err := r.setAutoApproved(ctx, request, metav1.ConditionTrue, opsv1alpha1.ReasonSlotShared,
			"Approved by the controller as part of an earlier request's rolling restart")
		if err != nil {
			return err
		}
	}
	return nil
}
