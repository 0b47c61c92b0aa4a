package opsrequest

import (
	"cmp"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/specdiff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// Carrier is the request whose rolling restart also applies the change of this one. Its status.carries is the only link between them.
type Carrier struct {
	Name, Reason, Message, Done string
	Failed                      bool
}

// carriedRules follow the carrier. Once that has succeeded, the ordinary rules check the members and end the request.
var carriedRules = []Rule{
	on("Join", func(s Observed) bool { return s.Started.IsZero() }, func(s Observed) Decision {
		d := awaitCarrier(s).Starting().Requeue(statemachine.Immediately)
		d.Verb = statemachine.Persist
		return d
	}),
	on("CarrierFailed", func(s Observed) bool { return s.Carrier.Failed }, func(s Observed) Decision {
		return fail(s.Carrier.Reason, "EtcdOpsRequest %q, which carried this change, failed: %s", s.Carrier.Name, s.Carrier.Message)
	}),
	on("Leave", func(s Observed) bool { return s.Deleting }, func(s Observed) Decision {
		return fail(opsv1alpha1.ReasonStopped, "the request was deleted; EtcdOpsRequest %q continues without this change", s.Carrier.Name)
	}),
	on("AwaitCarrier", always, awaitCarrier),
}

func awaitCarrier(s Observed) Decision {
	return decide.Wait(recheckLock, opsv1alpha1.ReasonCarried,
		"EtcdOpsRequest %q applies this change in its rolling restart; members done: %s", s.Carrier.Name, s.Carrier.Done)
}

func carry(s Observed) Decision {
	var names []string
	for _, c := range s.Joining {
		names = append(names, fmt.Sprintf("%q (%s)", c.Name, c.Type))
	}
	return Decision{
		Verb: statemachine.Persist, RequeueAfter: statemachine.Immediately, Reason: opsv1alpha1.ReasonChangingMember,
		Message: "this rolling restart also applies EtcdOpsRequest " + text.List(names),
		Detail:  effects{carries: true, eventType: corev1.EventTypeNormal},
	}
}

// observeCarrier finds the request that carries this one, and the unfinished requests that this one carries.
func (rc *reconcileContext) observeCarrier() error {
	if !specdiff.Restarts(rc.Request.Spec.Type) || rc.state.Ended && len(rc.Request.Status.Carries) == 0 {
		return nil
	}
	others, err := rc.otherRequests()
	if err != nil {
		return err
	}
	for i := range others {
		if o := &others[i]; specdiff.Carries(rc.Request, o) && unfinished(o) {
			rc.carried = append(rc.carried, o.Spec.Type)
		}
	}
	rc.state.FailureUnreported = rc.Request.Status.Phase == opsv1alpha1.Failed && len(rc.carried) > 0
	c := specdiff.CarrierOf(rc.Request, others)
	if c == nil || rc.state.Ended || c.Status.Phase == opsv1alpha1.Successful && !rc.state.Started.IsZero() {
		return nil
	}
	rc.carrier = c
	rc.state.Carrier = &Carrier{
		Name: c.Name, Reason: status.ReadyReason(c.Status.Conditions), Message: c.Status.Message, Done: c.Status.Done,
		Failed: c.Status.Phase.Terminal() && c.Status.Phase != opsv1alpha1.Successful,
	}
	return nil
}

// sharesRestart reports whether this request and one of another type can be applied together now.
func (rc *reconcileContext) sharesRestart(other opsv1alpha1.Type) bool {
	version, members := rc.Cluster.Spec.Version, rc.SpecMembers()
	return specdiff.SharesRestart(rc.Request.Spec.Type, version, members) && specdiff.SharesRestart(other, version, members)
}

// combineHandlers extends the request to the values of those that it carries. A member that is restarting is completed or rolled back with
// the changes that it was given, even if a request has been deleted since, or spec.version has become another minor version.
func (rc *reconcileContext) combineHandlers() {
	rc.carried = slices.DeleteFunc(rc.carried, func(t opsv1alpha1.Type) bool { return !rc.sharesRestart(t) })
	for _, n := range rc.restarts {
		if rc.carried = n.Carries; len(n.Carries) > 0 && n.Desired != nil && n.Desired.Version != "" &&
			!rc.sharesRestart(opsv1alpha1.UpdateVersion) {
			rc.Cluster.Spec.Version = n.Desired.Version
		}
	}
	rc.carried = slices.DeleteFunc(slices.Clone(rc.carried), func(t opsv1alpha1.Type) bool { return !specdiff.Restarts(t) })
	if len(rc.carried) == 0 || !specdiff.Restarts(rc.Request.Spec.Type) {
		return
	}
	slices.SortFunc(rc.carried, byRank)
	var all []handler.Handler
	for _, t := range slices.SortedFunc(slices.Values(append([]opsv1alpha1.Type{rc.Request.Spec.Type}, rc.carried...)), byRank) {
		all = append(all, handlers[t])
	}
	rc.handler = handler.Combine(all...)
}

func byRank(a, b opsv1alpha1.Type) int { return cmp.Compare(specdiff.Rank(a), specdiff.Rank(b)) }

// observeJoining selects the requests to carry from the next member on. It stops at the first that would be refused or blocked, which
// then reports that itself, so that no change overtakes an earlier one. Nor does any overtake an approved volume expansion.
func (rc *reconcileContext) observeJoining() error {
	s := &rc.state
	if !specdiff.Restarts(rc.Request.Spec.Type) || s.Started.IsZero() || s.Ended || s.restarting() != nil || s.next() == nil {
		return nil
	}
	others, err := rc.otherRequests()
	expands := func(o opsv1alpha1.EtcdOpsRequest) bool {
		return o.Spec.Type == opsv1alpha1.VolumeExpansion && inQueue(&o)
	}
	if err != nil || slices.ContainsFunc(others, expands) {
		return err
	}
	candidates := slices.DeleteFunc(slices.Clone(others), func(o opsv1alpha1.EtcdOpsRequest) bool {
		return !rc.mayCarry(&o) || specdiff.CarrierOf(&o, others) != nil || successor(&o, others) != nil
	})
	slices.SortFunc(candidates, func(a, b opsv1alpha1.EtcdOpsRequest) int { return byRank(a.Spec.Type, b.Spec.Type) })
	for i := range candidates {
		o := &candidates[i]
		if slices.ContainsFunc(s.Joining, func(c opsv1alpha1.CarriedRequest) bool { return c.Type == o.Spec.Type }) {
			continue
		}
		if refusal, err := rc.carryRefusal(o); refusal != nil || err != nil {
			return err
		}
		s.Joining = append(s.Joining, opsv1alpha1.CarriedRequest{Name: o.Name, UID: o.UID, Type: o.Spec.Type})
	}
	return nil
}

// mayCarry reports whether another request is approved, has work left, and asks for the same timeout, retries and downtime as this one.
// Requests for edits and manual ones are not mixed, because a failed edit is retried together with those that failed with it.
func (rc *reconcileContext) mayCarry(o *opsv1alpha1.EtcdOpsRequest) bool {
	own, settings := rc.Request, o.Spec
	settings.Type = own.Spec.Type
	taken := o.Spec.Type == own.Spec.Type || specdiff.Carries(own, o) || slices.Contains(rc.carried, o.Spec.Type)
	if taken || !unfinished(o) || o.Status.StartedAt != nil || o.AwaitsWord() && !o.SharesSlot() || !rc.sharesRestart(o.Spec.Type) {
		return false
	}
	current := handlers[o.Spec.Type].Current
	return equality.Semantic.DeepEqual(settings, own.Spec) && o.Labels[opsv1alpha1.LabelEdited] == own.Labels[opsv1alpha1.LabelEdited] &&
		slices.ContainsFunc(rc.Members, func(m *handler.Member) bool { return !current(&rc.Context, m) })
}

// carryRefusal runs the checks in which another request differs from this one.
func (rc *reconcileContext) carryRefusal(o *opsv1alpha1.EtcdOpsRequest) (*Refusal, error) {
	if refusal := invalidSpec(o); refusal != nil {
		return refusal, nil
	}
	as := *rc
	as.Request, as.handler = o, handlers[o.Spec.Type]
	return firstRefusal(as.healthRefusal, as.handlerRefusal, as.restartBlocker)
}
