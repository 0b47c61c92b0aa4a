package opsrequest

import (
	"fmt"
	"slices"

	"sigs.k8s.io/controller-runtime/pkg/client"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/lock"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/rolloutdiff"
)

// otherRequests returns the other requests for the same cluster. They are listed once per reconcile.
func (rc *reconcileContext) otherRequests() ([]opsv1alpha1.EtcdOpsRequest, error) {
	if rc.others != nil {
		return rc.others, nil
	}

	list := &opsv1alpha1.EtcdOpsRequestList{}
	if err := rc.Uncached.List(rc.ctx, list, client.InNamespace(rc.Request.Namespace)); err != nil {
		return nil, fmt.Errorf("list EtcdOpsRequests: %w", err)
	}
	rc.others = slices.DeleteFunc(list.Items, func(request opsv1alpha1.EtcdOpsRequest) bool {
		return request.UID == rc.Request.UID || request.Spec.ClusterRef != rc.Request.Spec.ClusterRef
	})
	return rc.others, nil
}

// unfinished reports whether a request has neither ended nor been deleted.
func unfinished(request *opsv1alpha1.EtcdOpsRequest) bool {
	return !request.Status.Phase.Terminal() && request.DeletionTimestamp.IsZero()
}

// inQueue reports whether a request holds the lock or wants it now.
func inQueue(request *opsv1alpha1.EtcdOpsRequest) bool {
	// Even a deleted request needs the lock to finish a restart.
	if request.Status.Restarting != "" && !request.Status.Phase.Terminal() {
		return true
	}
	awaitsApproval := request.AwaitsApproval()
	if !unfinished(request) || awaitsApproval {
		return false
	}

	// A request leaves the queue while it waits for members before its start. Otherwise it could block the later
	// request that repairs those members.
	waitsBeforeStart := request.Status.StartedAt == nil && request.Status.WaitingSince != nil
	return !waitsBeforeStart
}

// supersedingRequest returns a later request for the same operation that is approved and has not started, or nil.
func supersedingRequest(
	request *opsv1alpha1.EtcdOpsRequest, all []opsv1alpha1.EtcdOpsRequest,
) *opsv1alpha1.EtcdOpsRequest {
	var found *opsv1alpha1.EtcdOpsRequest
	for i := range all {
		other := &all[i]
		pending := unfinished(other) && other.Status.StartedAt == nil
		approved := !other.AwaitsApproval()
		if !pending || !approved {
			continue
		}
		later := lock.RequestClaim(request).Before(lock.RequestClaim(other))
		if later && sameOperation(request, other) {
			found = other
		}
	}
	return found
}

// sameOperation reports whether two requests have the same type. Two replacements must also name the same member.
func sameOperation(a, b *opsv1alpha1.EtcdOpsRequest) bool {
	if a.Spec.Type != b.Spec.Type {
		return false
	}
	return a.Spec.Type != opsv1alpha1.ReplaceMember || a.Spec.Member == b.Spec.Member
}

// predecessor returns a queued request that must run before the given request starts, or nil. The lock alone cannot
// ensure that order, because it goes by age, and the requests for one edit have the same age. For example, a quota
// could be raised before the volume has grown.
func predecessor(request *opsv1alpha1.EtcdOpsRequest, all []opsv1alpha1.EtcdOpsRequest) *opsv1alpha1.EtcdOpsRequest {
	if request.Status.StartedAt != nil {
		return nil
	}
	for i := range all {
		if precedes(&all[i], request) && inQueue(&all[i]) {
			return &all[i]
		}
	}
	return nil
}

// precedes reports whether the types of both requests are in the rollout order, and the type of a comes first. The
// rollout order is volume size, resources, options and version. Other types have the rank -1.
func precedes(a, b *opsv1alpha1.EtcdOpsRequest) bool {
	inRolloutOrder := rolloutdiff.Rank(a.Spec.Type) >= 0
	return inRolloutOrder && byRolloutOrder(a.Spec.Type, b.Spec.Type) < 0
}

// observeQueue looks for a later request that supersedes this request, and for requests that have to run before it.
func (rc *reconcileContext) observeQueue() error {
	s := &rc.state
	// Only a scaling can be superseded after its start. The other types follow an edit of the EtcdCluster.
	canBeSuperseded := !s.hasStarted() || rc.isHorizontalScaling()
	if s.Ended || !canBeSuperseded {
		return nil
	}
	others, err := rc.otherRequests()
	if err != nil {
		return err
	}

	if later := supersedingRequest(rc.Request, others); later != nil {
		s.SupersededBy = later.Name
	}
	if earlier := predecessor(rc.Request, others); earlier != nil {
		s.Predecessor = fmt.Sprintf("EtcdOpsRequest %q (%s)", earlier.Name, earlier.Spec.Type)
	}
	// Only the requests that the controller creates for an edit are approved together. So a manual request never waits
	// for the approval of another request.
	if createdForEdit := rc.Request.Labels[opsv1alpha1.LabelEdited] != ""; createdForEdit {
		s.EarlierProposal = hasEarlierProposal(rc.Request, others)
	}
	return nil
}

// hasEarlierProposal reports whether a request that comes earlier in the rollout order is waiting for approval.
func hasEarlierProposal(request *opsv1alpha1.EtcdOpsRequest, all []opsv1alpha1.EtcdOpsRequest) bool {
	for i := range all {
		other := &all[i]
		awaitsApproval := unfinished(other) && other.AwaitsApproval()
		if awaitsApproval && precedes(other, request) {
			return true
		}
	}
	return false
}
