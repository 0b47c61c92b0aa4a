package opsrequest

import (
	"cmp"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/rolloutdiff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// Carrier is the request whose rolling restart also applies the change of the observed request. The only link between
// the two requests is the carrier's status.carries.
type Carrier struct {
	Name string
	// Reason is the reason of the carrier's Ready condition.
	Reason  string
	Message string
	// Done is the carrier's status.done, such as "2/3".
	Done string
	// Failed means that the carrier has ended without success.
	Failed bool
}

// carriedRules make a carried request follow its carrier. Once the carrier has succeeded, the ordinary rules apply
// again. They check the members, and end the request.
var carriedRules = []Rule{
	on("Join", func(s Observed) bool { return !s.hasStarted() }, joinCarrier),
	on("CarrierFailed", func(s Observed) bool { return s.Carrier.Failed }, failWithCarrier),
	on("Leave", func(s Observed) bool { return s.Deleting }, leaveCarrier),
	on("AwaitCarrier", always, awaitCarrier),
}

// joinCarrier marks the request as started. A carried request takes no lock, because its carrier holds the lock.
func joinCarrier(s Observed) Decision {
	d := awaitCarrier(s).Starting().Requeue(statemachine.Immediately)
	d.Verb = statemachine.Persist // The decision saves status.startedAt, and only borrows the message of the wait.
	return d
}

func failWithCarrier(s Observed) Decision {
	return fail(s.Carrier.Reason,
		"EtcdOpsRequest %q, which carried this change, failed: %s", s.Carrier.Name, s.Carrier.Message)
}

func leaveCarrier(s Observed) Decision {
	return fail(opsv1alpha1.ReasonStopped,
		"the request was deleted; EtcdOpsRequest %q continues without this change", s.Carrier.Name)
}

func awaitCarrier(s Observed) Decision {
	return decide.Wait(recheckLock, opsv1alpha1.ReasonCarried,
		"EtcdOpsRequest %q applies this change in its rolling restart; members done: %s",
		s.Carrier.Name, s.Carrier.Done)
}

// carryJoining adds the joining requests to status.carries, which makes this request their carrier.
func carryJoining(s Observed) Decision {
	var names []string
	for _, joining := range s.Joining {
		names = append(names, fmt.Sprintf("%q (%s)", joining.Name, joining.Type))
	}
	return Decision{
		Verb:         statemachine.Persist,
		RequeueAfter: statemachine.Immediately,
		Reason:       opsv1alpha1.ReasonChangingMember,
		Message:      "this rolling restart also applies EtcdOpsRequest " + text.List(names),
		Detail:       effects{carries: true, eventType: corev1.EventTypeNormal},
	}
}

// observeCarrier finds the unfinished requests that this request carries, and the request that carries this request.
func (rc *reconcileContext) observeCarrier() error {
	s := &rc.state
	if !rolloutdiff.Restarts(rc.Request.Spec.Type) {
		return nil
	}
	// An ended request matters here only as a carrier, because the requests that it carries may still need its result.
	if s.Ended && len(rc.Request.Status.Carries) == 0 {
		return nil
	}
	others, err := rc.otherRequests()
	if err != nil {
		return err
	}

	for i := range others {
		other := &others[i]
		if rolloutdiff.Carries(rc.Request, other) && unfinished(other) {
			rc.carried = append(rc.carried, other.Spec.Type)
		}
	}
	s.FailureUnreported = rc.Request.Status.Phase == opsv1alpha1.Failed && len(rc.carried) > 0

	carrier := rolloutdiff.CarrierOf(rc.Request, others)
	if carrier == nil || s.Ended {
		return nil
	}
	// Once its carrier has succeeded, a request checks the members itself. A request that has not started keeps its
	// carrier for now, so that the rule Join can mark it as started.
	carrierSucceeded := carrier.Status.Phase == opsv1alpha1.Successful
	if carrierSucceeded && s.hasStarted() {
		return nil
	}

	rc.carrier = carrier
	s.Carrier = &Carrier{
		Name:    carrier.Name,
		Reason:  status.ReadyReason(carrier.Status.Conditions),
		Message: carrier.Status.Message,
		Done:    carrier.Status.Done,
		Failed:  carrier.Status.Phase.Terminal() && !carrierSucceeded,
	}
	return nil
}

// sharesRestart reports whether this request and a request of the other type can be applied in one restart now.
func (rc *reconcileContext) sharesRestart(other opsv1alpha1.Type) bool {
	version := rc.Cluster.Spec.Version
	members := rc.SpecMembers()
	return rolloutdiff.SharesRestart(rc.Request.Spec.Type, version, members) &&
		rolloutdiff.SharesRestart(other, version, members)
}

// combineHandlers extends the request's handler to the values of the requests that it carries.
func (rc *reconcileContext) combineHandlers() {
	rc.carried = slices.DeleteFunc(rc.carried, func(t opsv1alpha1.Type) bool { return !rc.sharesRestart(t) })
	for _, record := range rc.restarts {
		rc.keepChangesOfRestart(record)
	}

	// The types may come from a restart record, which is an annotation that other clients can edit. So only the types
	// that a restart can apply are used.
	rc.carried = slices.DeleteFunc(slices.Clone(rc.carried), func(t opsv1alpha1.Type) bool {
		return !rolloutdiff.Restarts(t)
	})
	if len(rc.carried) == 0 || !rolloutdiff.Restarts(rc.Request.Spec.Type) {
		return
	}
	slices.SortFunc(rc.carried, byRolloutOrder)

	allTypes := append([]opsv1alpha1.Type{rc.Request.Spec.Type}, rc.carried...)
	slices.SortFunc(allTypes, byRolloutOrder)
	var parts []handler.Handler
	for _, requestType := range allTypes {
		parts = append(parts, handlers[requestType])
	}
	rc.handler = handler.Combine(parts...)
}

// keepChangesOfRestart makes sure that a restarting member is completed or rolled back with the changes that it was
// given. That holds even if a carried request has been deleted since, or spec.version has become another minor version.
func (rc *reconcileContext) keepChangesOfRestart(record *restartRecord) {
	rc.carried = record.Carries

	shared := len(record.Carries) > 0
	changesVersion := record.Desired != nil && record.Desired.Version != ""
	if !shared || !changesVersion {
		return
	}
	if !rc.sharesRestart(opsv1alpha1.UpdateVersion) {
		rc.Cluster.Spec.Version = record.Desired.Version // Only this reconcile's copy of the cluster is changed.
	}
}

func byRolloutOrder(a, b opsv1alpha1.Type) int {
	return cmp.Compare(rolloutdiff.Rank(a), rolloutdiff.Rank(b))
}

// observeJoining selects the requests that can join this request's rolling restart. Their changes are applied from the
// next member on.
func (rc *reconcileContext) observeJoining() error {
	s := &rc.state
	inProgress := s.hasStarted() && !s.Ended
	if !rolloutdiff.Restarts(rc.Request.Spec.Type) || !inProgress {
		return nil
	}
	if betweenMembers := s.restarting() == nil && s.next() != nil; !betweenMembers {
		return nil
	}

	others, err := rc.otherRequests()
	if err != nil {
		return err
	}
	// No change may overtake an approved volume expansion.
	if expansionQueued(others) {
		return nil
	}

	for _, candidate := range rc.joinCandidates(others) {
		sameType := func(joining opsv1alpha1.CarriedRequest) bool { return joining.Type == candidate.Spec.Type }
		if slices.ContainsFunc(s.Joining, sameType) {
			continue
		}

		refusal, err := rc.carryRefusal(candidate)
		if err != nil {
			return err
		}
		if refusal != nil {
			// The later candidates do not join either, so that no change overtakes an earlier change. The candidate
			// reports the refusal in its own reconcile.
			return nil
		}
		s.Joining = append(s.Joining, opsv1alpha1.CarriedRequest{
			Name: candidate.Name,
			UID:  candidate.UID,
			Type: candidate.Spec.Type,
		})
	}
	return nil
}

func expansionQueued(requests []opsv1alpha1.EtcdOpsRequest) bool {
	for i := range requests {
		if requests[i].Spec.Type == opsv1alpha1.VolumeExpansion && inQueue(&requests[i]) {
			return true
		}
	}
	return false
}

// joinCandidates returns the requests that this request may carry, in rollout order. It leaves out a request that has a
// carrier already, or that is superseded.
func (rc *reconcileContext) joinCandidates(others []opsv1alpha1.EtcdOpsRequest) []*opsv1alpha1.EtcdOpsRequest {
	var candidates []*opsv1alpha1.EtcdOpsRequest
	for i := range others {
		other := &others[i]
		if !rc.mayCarry(other) {
			continue
		}
		hasCarrier := rolloutdiff.CarrierOf(other, others) != nil
		superseded := supersedingRequest(other, others) != nil
		if !hasCarrier && !superseded {
			candidates = append(candidates, other)
		}
	}

	slices.SortFunc(candidates, func(a, b *opsv1alpha1.EtcdOpsRequest) int {
		return byRolloutOrder(a.Spec.Type, b.Spec.Type)
	})
	return candidates
}

// mayCarry reports whether another request is approved, has work left, and fits into this request's rolling restart.
func (rc *reconcileContext) mayCarry(other *opsv1alpha1.EtcdOpsRequest) bool {
	typeCovered := other.Spec.Type == rc.Request.Spec.Type || slices.Contains(rc.carried, other.Spec.Type)
	if typeCovered || rolloutdiff.Carries(rc.Request, other) {
		return false
	}

	pending := unfinished(other) && other.Status.StartedAt == nil
	// AwaitsApproval means that a request lacks its own approval. SharesSlot means that the controller has approved it, but
	// only as a part of another request's restart.
	approved := !other.AwaitsApproval() || other.SharesSlot()
	if !pending || !approved {
		return false
	}
	if !rc.sharesRestart(other.Spec.Type) || !sameSettings(rc.Request, other) {
		return false
	}

	// The controller sets LabelEdited on the requests that it creates for an edit of the cluster. Such requests never
	// share a restart with a manual request. The reason is that a failed edit is retried together with the other
	// requests of its restart.
	if other.Labels[opsv1alpha1.LabelEdited] != rc.Request.Labels[opsv1alpha1.LabelEdited] {
		return false
	}

	// The Restart that follows a restore is only for one member.
	if other.Labels[backupsv1alpha1.LabelStagingClaim] != rc.Request.Labels[backupsv1alpha1.LabelStagingClaim] {
		return false
	}

	isCurrent := handlers[other.Spec.Type].Current
	return slices.ContainsFunc(rc.Members, func(m *handler.Member) bool { return !isCurrent(&rc.Context, m) })
}

// sameSettings reports whether the specs of two requests differ only in their type. The requests then ask for the same
// timeout, retries and downtime.
func sameSettings(request, other *opsv1alpha1.EtcdOpsRequest) bool {
	otherSpec := other.Spec
	otherSpec.Type = request.Spec.Type
	return equality.Semantic.DeepEqual(otherSpec, request.Spec)
}

// carryRefusal explains why another request would be refused or blocked. It runs only the checks whose result can
// differ from the result for this request.
func (rc *reconcileContext) carryRefusal(other *opsv1alpha1.EtcdOpsRequest) (*Refusal, error) {
	if refusal := invalidSpec(other); refusal != nil {
		return refusal, nil
	}

	asOther := *rc
	asOther.Request = other
	asOther.handler = handlers[other.Spec.Type]
	return handler.FirstRefusal(asOther.healthRefusal, asOther.handlerRefusal, asOther.restartBlocker)
}
