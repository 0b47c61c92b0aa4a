// Package requests decides which EtcdOpsRequests need attention, for the plugin and the metrics alike.
package requests

import (
	"cmp"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
)

// ConditionMembersCurrent is the condition in which the rollout controller reports whether the members run with the spec.
const ConditionMembersCurrent = "MembersCurrent"

type request = opsv1alpha1.EtcdOpsRequest

// Sort puts the oldest request first.
func Sort(all []*request) {
	slices.SortFunc(all, func(a, b *request) int {
		return cmp.Or(a.CreationTimestamp.Compare(b.CreationTimestamp.Time), cmp.Compare(a.Name, b.Name))
	})
}

// LastProgress returns when a request was created, started or last finished a member.
func LastProgress(r *request) time.Time {
	last := cmp.Or(r.Status.StartedAt, &r.CreationTimestamp).Time
	for _, m := range r.Status.Members {
		if m.Current && m.Since != nil && m.Since.After(last) {
			last = m.Since.Time
		}
	}
	return last
}

// Failures returns the newest unresolved failure of each type. The requests must be in the order that Sort gives them.
// current is the cluster's ConditionMembersCurrent, or nil without a cluster.
func Failures(oldestFirst []*request, current *metav1.Condition) (found []*request) {
	reported := sets.New[opsv1alpha1.Type]()
	retried := sets.New[opsv1alpha1.Type]() // the types of which a newer request has started or succeeded
	for _, r := range slices.Backward(oldestFirst) {
		unreportedFailure := failed(r) && !reported.Has(r.Spec.Type)
		if unreportedFailure && unresolved(r, retried.Has(r.Spec.Type), current) {
			reported.Insert(r.Spec.Type)
			found = append(found, r)
		}
		if r.Status.StartedAt != nil || r.Status.Phase == opsv1alpha1.Successful {
			retried.Insert(r.Spec.Type)
		}
	}
	return found
}

// failed reports whether a request counts as a failure. A denial counts only if the controller created the request. A
// denied request has changed nothing, and a user who creates a request sees the denial anyway.
func failed(r *request) bool {
	if r.Status.Phase == opsv1alpha1.Denied {
		return metav1.GetControllerOfNoCopy(r) != nil
	}
	return r.Status.Phase == opsv1alpha1.Failed
}

// unresolved reports whether a failure still needs attention. The failed request alone does not show that, because it
// is kept after its cause is gone. retried means that a newer request of the same type has started or succeeded.
// current is as in Failures.
func unresolved(r *request, retried bool, current *metav1.Condition) bool {
	rollsOutEdit := r.Labels[opsv1alpha1.LabelEdited] != ""
	if !rollsOutEdit || current == nil {
		return !retried
	}
	if current.Status != metav1.ConditionFalse {
		return false // the edit was corrected or reverted
	}
	// Even an old request may still block the rollout. If a user reverts an edit and then makes it again, the edit
	// reuses its old request.
	if r.BlocksRollout(current) {
		return true
	}
	failedBeforeEdit := r.Status.CompletedAt.Before(&current.LastTransitionTime)
	return !retried && !failedBeforeEdit
}
