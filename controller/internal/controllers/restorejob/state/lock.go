package state

import (
	"fmt"
	"time"
)

// FencePolicy is the name of the admission policy and of its binding, which charts/etcd-controller installs.
const FencePolicy = "etcd-restore-fence.cozy-etcd.io"

// Times of the fence: between two looks whether it works, at first and later, and when one that does not is called missing.
const (
	RecheckFence       = 100 * time.Millisecond
	RecheckFenceSlowly = 5 * time.Second
	FenceGrace         = 10 * time.Second
)

// Behind tells that another job holds the lock or is served first.
func (s Observed) Behind() bool { return !s.Lock.Mine && s.Lock.Ahead != "" }

// QueueEnd is when a restore that could not begin gives up.
func (s Observed) QueueEnd() time.Time { return s.Job.CreatedAt.Add(s.Lock.Limit) }

// Lifts tells that no fence is needed behind this restore: a latched cluster is there, whose release goes back to work, or whoever would bring up an empty
// one is on the way out. A restore that deleted nothing lifts its own fence only: what an earlier one fenced off is as it was.
func (s Observed) Lifts() bool {
	if !s.Checkpoint.DeleteIntended && !s.Lock.FenceMine {
		return false
	}
	return s.Namespace.Terminating || s.ReleaseGoing() || (s.Checkpoint.Outcome.Resume && s.Latched())
}

// fenceNote says how to get rid of a fence that stays.
func (s Observed) fenceNote() string {
	if !s.Lock.Fence || s.Lifts() {
		return ""
	}
	return fmt.Sprintf(". Until a restore succeeds, only a RestoreJob can create the EtcdCluster; if an empty one is wanted: kubectl -n %s delete lease %s", s.Lock.Namespace, s.Lock.Name)
}

// FenceMissing says that the fence does not work, and what to do.
func (s Observed) FenceMissing() string {
	trouble := ""
	if s.Lock.Trouble != "" {
		trouble = fmt.Sprintf(" (%s)", s.Lock.Trouble)
	}
	return fmt.Sprintf("the API server does not refuse an empty EtcdCluster%s: install ValidatingAdmissionPolicy and ValidatingAdmissionPolicyBinding %s of charts/etcd-controller; "+
		"where both are there, restart kube-apiserver, which may have lost sight of Leases; or start the controller with --allow-missing-fence", trouble, FencePolicy)
}
