package v1alpha1

import (
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// ConditionAutoApproved is set on a request that the controller approves automatically. It is False while the
// controller withholds the approval. Unlike AnnotationApproved, it cannot be set by the author of a request.
const ConditionAutoApproved = "AutoApproved"

// Reasons of ConditionAutoApproved.
const (
	ReasonSlotGranted          = "SlotGranted"
	ReasonSlotShared           = "SlotShared" // approved only as part of an earlier request's rolling restart
	ReasonWaitingForSlot       = "WaitingForSlot"
	ReasonVersionNotRestorable = "VersionNotRestorable"
)

// AnnotationAutoApprove is set to "true" on a request that a commit to an Etcd has already authorized. The controller
// approves the request regardless of AnnotationChanges, as soon as its limit on concurrent rollouts allows.
const AnnotationAutoApprove = "cozy-etcd.io/auto-approve"

// ApprovalWithheld explains why the controller has not approved the request yet. It returns nil if the request does not
// wait for that.
func (r *EtcdOpsRequest) ApprovalWithheld() *metav1.Condition {
	c := meta.FindStatusCondition(r.Status.Conditions, ConditionAutoApproved)
	withheld := c != nil && c.Status == metav1.ConditionFalse
	waiting := r.AwaitsApproval() && !r.Status.Phase.Terminal()
	if withheld && waiting {
		return c
	}
	return nil
}

// Queued reports whether the request lacks only an approval that the controller will give when its turn comes.
func (r *EtcdOpsRequest) Queued() bool {
	c := meta.FindStatusCondition(r.Status.Conditions, ConditionAutoApproved)
	automatic := c != nil && (c.Status == metav1.ConditionTrue || c.Reason == ReasonWaitingForSlot)
	unfinished := !r.Status.Phase.Terminal()
	return automatic && unfinished && r.AwaitsApproval() && r.Status.CarriedBy == ""
}

// ShownPhase returns the phase that users are shown. It is Queued in place of Proposed if no user has to act.
func (r *EtcdOpsRequest) ShownPhase() Phase {
	if r.Queued() {
		return "Queued"
	}
	return r.Status.Phase
}

// NeedsUserApproval reports whether the request waits for an approval that only a user can give.
func (r *EtcdOpsRequest) NeedsUserApproval() bool {
	return r.AwaitsApproval() && !r.Queued() && r.Status.CarriedBy == ""
}

// SharesSlot reports whether this request is approved only as part of another request's rolling restart. A request of
// the same cluster may then apply this request's change without further approval.
func (r *EtcdOpsRequest) SharesSlot() bool {
	c := meta.FindStatusCondition(r.Status.Conditions, ConditionAutoApproved)
	return c != nil && c.Status == metav1.ConditionTrue && c.Reason == ReasonSlotShared
}

// ChangesPolicy returns the canonical spelling of a value of AnnotationChanges, ignoring case and surrounding
// whitespace. An unknown value is returned trimmed, and is treated like ChangesManual.
func ChangesPolicy(value string) string {
	value = strings.TrimSpace(value)
	for _, policy := range []string{ChangesAutomatic, ChangesManual, ChangesOff} {
		if strings.EqualFold(value, policy) {
			return policy
		}
	}
	if strings.EqualFold(value, "false") { // YAML 1.1 reads an unquoted Off as false
		return ChangesOff
	}
	return value
}

// ShownProposal returns status.proposal. If the request proposes nothing, the summary is its message.
func (r *EtcdOpsRequest) ShownProposal() Proposal {
	if r.Status.Proposal == nil {
		return Proposal{Summary: r.Status.Message}
	}
	return *r.Status.Proposal
}
