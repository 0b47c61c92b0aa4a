package opsrequest

import (
	"time"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/lock"
)

// Observed is the state of one request and its cluster at one moment. Decisions depend on nothing else.
//
// A string that describes or explains something is empty if it does not apply.
type Observed struct {
	Now time.Time
	// Started is zero until the request has started.
	Started time.Time
	// WaitingSince is the time since which there has been no progress. It is zero while the request makes progress.
	WaitingSince time.Time
	// Timeout is how long the request may go without progress.
	Timeout time.Duration
	// Deleting means that the request is being deleted.
	Deleting bool
	// Ended means that the request has a final phase.
	Ended        bool
	HasFinalizer bool
	// IfReady means that the request does not start while a member is unhealthy.
	IfReady bool
	// Retries is how many retries are left for members that do not come back.
	Retries int
	// DowntimeAllowed means that the request or the cluster allows downtime.
	DowntimeAllowed bool
	// SupersededBy names a later request of the same type.
	SupersededBy string
	// Predecessor describes an approved request that comes earlier in the rollout order.
	Predecessor string
	// EarlierProposal means that a request that comes earlier in the rollout order is waiting for approval.
	EarlierProposal bool
	// Proposal is what the request would do. It is nil unless the request awaits approval.
	Proposal *handler.Proposal
	// Uninstalling explains that the controller is being uninstalled, and so starts no further restart.
	Uninstalling string
	// Lock says whether the request holds the application's lock, or which job it has to wait for.
	Lock lock.Verdict
	// Restore is nil until the request has created a RestoreJob.
	Restore *Restore
	Readers ReaderState

	// Carrier is the request that applies this request's change. If it is set, the cluster has not been observed.
	Carrier *Carrier
	// Joining are the requests that this request can carry from the next member on. To carry a request is to apply its
	// change in the same rolling restart.
	Joining []opsv1alpha1.CarriedRequest
	// FailureUnreported means that this request has failed, and a request that it carries has not ended yet.
	FailureUnreported bool

	// The following fields come from the request's handler.Handler, which explains them.

	Desired string
	Outcome string
	// InPlace means that the handler has an Apply function.
	InPlace bool
	// ClusterWide means that the handler has a ClusterStep, so the request never restarts a member itself.
	ClusterWide bool
	// Online means that the handler's Impact is Online.
	Online bool
	// Replaces means that the handler's Impact is Removes.
	Replaces      bool
	Concurrent    bool
	IfInterrupted string
	Overruled     string
	// ClusterStep describes the cluster-wide step that is due now.
	ClusterStep string

	// ClusterGone explains that the EtcdCluster is missing or being deleted.
	ClusterGone string
	// Replicas is spec.replicas of the EtcdCluster.
	Replicas int
	// TargetReplicas is the size that a HorizontalScaling asks for. It is 0 for all other types.
	TargetReplicas int
	// Members are sorted by name.
	Members []Member
	// Obstructed names a member that has never started, and cannot start before the request has restarted the others.
	// If it is set, Members and Replicas count only those others.
	Obstructed string
	// CanRollBack means that the restarting member was given new values.
	CanRollBack bool
	// ScaledDown means that control planes are scaled to zero for this request.
	ScaledDown bool
	// HasData means that the cluster has the data of the control planes, so that they can be scaled back up.
	HasData bool
	// Alarms lists the active alarms.
	Alarms string
	// ResolvedAlarm is the type of an alarm that can be cleared now.
	ResolvedAlarm string
	// Full means that the NOSPACE alarm is active.
	Full bool

	// RestartsFirst means that a Defragment is about to start, and is going to restart the members.
	RestartsFirst bool
	// NoRestartCause explains why a Defragment that has started, or is about to, restarts no member.
	NoRestartCause string

	// Refused explains why the request must not start.
	Refused *Refusal
	// Blocked explains why no member may be taken down now.
	Blocked *Refusal
	// LastError is the message of the status if that reports an error which is being retried.
	LastError string
	// Aborted explains why the request must not change another member.
	Aborted *Refusal
	// StillFull explains that the database is full. It is set only for a request that should free space.
	StillFull *Refusal
	// Withheld explains why the controller does not approve the request automatically.
	Withheld *Refusal
}

// Restore is the RestoreJob that completes a request.
type Restore struct {
	Name    string
	Message string
	Ended   bool
	// Succeeded means that the job has recreated the cluster.
	Succeeded bool
}

// Member is the observed state of one member.
type Member struct {
	Name string
	// Current means that the request has been applied to the member.
	Current bool
	// Healthy means that the member responds, votes and has caught up.
	Healthy bool
	// Problem explains why the member is not healthy.
	Problem string
	Leader  bool
	Learner bool
	// Pod is the UID of the member's Pod, or empty if it has none.
	Pod string
	// Terminating means that the Pod is being deleted.
	Terminating bool
	// Ended means that the Pod is in a final phase. Such a member also counts as Crashing.
	Ended bool
	// Crashing means that etcd crashes so often that the operator will soon replace the member and its volume.
	Crashing bool
	// Down means that the Pod is not running etcd.
	Down bool
	// Stuck means that the member cannot start with its spec.
	Stuck bool
	// Repairable means that the member has served and is stuck, and that the request's values may let it start.
	Repairable bool
	// RepairBlocked means that several members await repair, and that this one could not start with the new values.
	RepairBlocked bool
	// Broken means that the member is down or corrupt, and was already unready when the request started.
	Broken bool
	// NeedsRestart means that an in-place change continues only after a restart.
	NeedsRestart bool
	// Begun means that an in-place change is half done on the member, and has to be completed first.
	Begun bool
	// WaitingFor explains why the request cannot act on the member now.
	WaitingFor string
	// Restart is nil unless this request is restarting the member.
	Restart *RestartState
}

// awaitsRepair reports whether the member is down, and waiting for it would not help, but a restart may.
func (m *Member) awaitsRepair() bool { return m.Crashing || m.Repairable }

// RestartState describes a restart in progress.
type RestartState struct {
	// At is when the member's values were changed.
	At time.Time
	// Pod is the UID of the Pod to evict. It is empty if no Pod has to be evicted.
	Pod string
	// RolledBack means that the member has its previous values again.
	RolledBack bool
	// Outdated means that the EtcdCluster has changed since the member was given its values.
	Outdated bool
	// Mismatches counts the Pods that started without the new values.
	Mismatches int
	// Kept is a sentence for messages. It says that the rollback has left the member with its raised quota.
	Kept string
	// Cause explains why the member was rolled back.
	Cause string
	// Irreversible explains why the member cannot be rolled back.
	Irreversible string
}

func (s Observed) hasStarted() bool { return !s.Started.IsZero() }

// deadlineExceeded reports whether there has been no progress for spec.timeout.
func (s Observed) deadlineExceeded() bool {
	if s.WaitingSince.IsZero() {
		return false
	}
	deadline := s.WaitingSince.Add(s.Timeout)
	return !s.Now.Before(deadline)
}

// totalMembers includes members that do not exist yet, such as a member that the operator is replacing.
func (s Observed) totalMembers() int { return max(len(s.Members), s.Replicas, s.TargetReplicas) }

func (s Observed) currentMembers() int { return s.count(func(m Member) bool { return m.Current }) }
func (s Observed) healthyMembers() int { return s.count(func(m Member) bool { return m.Healthy }) }
func (s Observed) votingMembers() int  { return s.count(func(m Member) bool { return !m.Learner }) }

// allCurrent reports whether all members exist and are current, so that the request has no work left.
func (s Observed) allCurrent() bool { return s.currentMembers() == s.totalMembers() }

func (s Observed) count(matches func(Member) bool) int {
	n := 0
	for _, m := range s.Members {
		if matches(m) {
			n++
		}
	}
	return n
}
