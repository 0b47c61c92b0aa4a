package kinds

import (
	"slices"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/legacy"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/specdiff"
)

// Proposal returns what a proposed request says that it would do.
func Proposal(r *opsv1alpha1.EtcdOpsRequest) string {
	return legacy.Proposal(r.Status).Summary
}

// Approvable reports whether a request waits for approval and would not be denied.
func Approvable(r *opsv1alpha1.EtcdOpsRequest) bool {
	waiting := []string{opsv1alpha1.ReasonProposed, opsv1alpha1.ReasonWaitingForSlot, opsv1alpha1.ReasonVersionNotRestorable}
	return r.Status.Phase == opsv1alpha1.Proposed && r.AwaitsWord() && r.DeletionTimestamp.IsZero() &&
		slices.Contains(waiting, Ready(r.Status.Conditions).Reason)
}

// ApproveTogether reports whether requests of these types belong in one approval: approved one by one, each may restart all members.
func ApproveTogether(a, b opsv1alpha1.Type) bool {
	rollsOut := func(t opsv1alpha1.Type) bool { return t == opsv1alpha1.VolumeExpansion || specdiff.Restarts(t) }
	return a != b && rollsOut(a) && rollsOut(b)
}
