package kinds

import (
	"slices"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/rolloutdiff"
)

// Approvable reports whether a request waits for approval and would not be denied.
func Approvable(r *opsv1alpha1.EtcdOpsRequest) bool {
	waitsForApproval := r.Status.Phase == opsv1alpha1.Proposed && r.AwaitsApproval()
	beingDeleted := !r.DeletionTimestamp.IsZero()
	if !waitsForApproval || beingDeleted {
		return false
	}
	return slices.Contains(approvableReasons, Ready(r.Status.Conditions).Reason)
}

// approvableReasons are the reasons of a proposed request that could run. Any other reason says why it would be denied.
var approvableReasons = []string{
	opsv1alpha1.ReasonProposed, opsv1alpha1.ReasonWaitingForSlot, opsv1alpha1.ReasonVersionNotRestorable,
}

// ApproveTogether reports whether requests of two different types belong in one approval. That is so if both roll out
// an edit. If they were approved one by one, each could cause its own rolling restart.
func ApproveTogether(a, b opsv1alpha1.Type) bool {
	if a == b {
		return false
	}
	return rollsOutEdit(a) && rollsOutEdit(b)
}

// rollsOutEdit reports whether a type of request rolls out an edit of the EtcdCluster. A volume expansion is the only
// such type that restarts no member, so rolloutdiff.Restarts leaves it out.
func rollsOutEdit(requestType opsv1alpha1.Type) bool {
	return requestType == opsv1alpha1.VolumeExpansion || rolloutdiff.Restarts(requestType)
}
