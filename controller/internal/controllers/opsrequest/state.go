package opsrequest

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/lock"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/quorum"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// Observed is the state of one request and its cluster at one moment. Decisions depend on nothing else.
type Observed struct {
	Now, Started    time.Time
	WaitingSince    time.Time // zero while the request makes progress
	Timeout         time.Duration
	Deleting, Ended bool
	HasFinalizer    bool
	IfReady         bool              // the start waits for unhealthy members
	Retries         int               // remaining, for members that do not come back
	DowntimeAllowed bool              // by the request or the cluster
	SupersededBy    string            // a later request of the same type
	Predecessor     string            // describes an approved request that comes earlier in the rollout order
	EarlierProposal bool              // such a request is waiting for approval
	Proposal        *handler.Proposal // what the request would do; nil unless it awaits approval
	Uninstalling    string            // why the controller starts no further restart
	Lock            lock.Verdict
	Restore         *Restore
	Readers         ReaderState

	Carrier           *Carrier                     // if set, nothing below was observed
	Joining           []opsv1alpha1.CarriedRequest // the requests that this one can carry from the next member on
	FailureUnreported bool                         // this request has failed, and one that it carries has not ended yet

	// These fields come from the request's handler.Handler.
	Desired, Outcome          string
	InPlace, Online, Replaces bool
	Concurrent                bool
	IfInterrupted, Overruled  string
	ClusterStep               string // the step that is due now

	ClusterGone    string   // explains that the EtcdCluster is missing or being deleted
	Replicas       int      // spec.replicas of the EtcdCluster
	TargetReplicas int      // of a HorizontalScaling, otherwise 0
	Members        []Member // sorted by name
	CanRollBack    bool     // the restarting member was given new values
	ScaledDown     bool     // control planes are scaled to zero for this request
	HasData        bool     // the cluster has the control planes' data, so they can be scaled back up
	Alarms         string   // the active alarms
	ResolvedAlarm  string   // an alarm that can be cleared now
	Full           bool     // NOSPACE is active

	Refused   *Refusal // why the request must not start
	Blocked   *Refusal // why no member may be taken down now
	Aborted   *Refusal // why the request must not change another member
	StillFull *Refusal // a request that should free space has not done so
	Withheld  *Refusal // why the controller does not approve the request automatically
}

// Restore is the RestoreJob that completes a request.
type Restore struct {
	Name, Message    string
	Ended, Succeeded bool
}

// Member is the observed state of one member.
type Member struct {
	Name         string
	Current      bool   // the request has been applied to it
	Healthy      bool   // it responds, votes and has caught up
	Problem      string // why it is not healthy
	Leader       bool
	Learner      bool
	Pod          string // UID
	Terminating  bool   // its Pod is being deleted
	Ended        bool   // its Pod is in a final phase, which also counts as Crashing
	Crashing     bool   // so often that the operator will soon replace it and its volume
	Down         bool   // its Pod is not running etcd
	Broken       bool   // it is down or corrupt, and has not been ready since before the request started
	NeedsRestart bool   // an in-place change takes effect only after a restart
	WaitingFor   string // why the request cannot act on it now
	Restart      *RestartState
}

// RestartState describes a restart in progress.
type RestartState struct {
	At           time.Time // when the member's values were changed
	Pod          string    // UID of the Pod to evict
	RolledBack   bool      // the member has its previous values again
	Outdated     bool      // the EtcdCluster has changed since
	Mismatches   int       // Pods that started without the new values
	Kept         string    // tells which new value the rollback has kept
	Cause        string    // why the member was rolled back
	Irreversible string    // why the member cannot be rolled back
}

// maxMismatches limits the Pods that start without the new values. The operator's cache explains one; more point to a webhook.
const maxMismatches = 3

func (m *Member) hasNewPod() bool { return m.Pod != "" && m.Pod != m.Restart.Pod && !m.Terminating }
func (m *Member) hasOldPod() bool { return m.Pod != "" && m.Pod == m.Restart.Pod && !m.Terminating }

// restarting returns the member that is being restarted, or nil.
func (s Observed) restarting() *Member {
	for i := range s.Members {
		if s.Members[i].Restart != nil {
			return &s.Members[i]
		}
	}
	return nil
}

func (s Observed) restartTimedOut() bool { return s.Now.Sub(s.restarting().Restart.At) >= s.Timeout }

// restarted reports whether a new Pod runs with the new values. An in-place change is completed after the restart.
func (s Observed) restarted() bool {
	m := s.restarting()
	return m.hasNewPod() && (m.Current || s.InPlace) && !m.Crashing
}

// needsRollback reports whether the restart has failed. Crashes of the old Pod do not count, because the change may fix them.
func (s Observed) needsRollback() bool {
	m := s.restarting()
	return (s.restartTimedOut() || m.hasNewPod() && m.Crashing || m.Restart.Mismatches >= maxMismatches) && !m.Restart.RolledBack
}

// rollbackEnded reports whether the member was restarted with its previous values, or that has timed out too.
func (s Observed) rollbackEnded() bool {
	return s.restarting().Restart.RolledBack && (s.restarting().hasNewPod() || s.restartTimedOut())
}

// evictable reports whether the old Pod still exists and the quorum does not need it.
func (s Observed) evictable() bool {
	m := s.restarting()
	return m.hasOldPod() && s.Blocked == nil && (s.canDisrupt(m) || m.Restart.RolledBack && !m.Healthy)
}

// order returns the members that are not current: crashing ones first, then other unhealthy ones, followers, and the leader last.
// A concurrent change starts on every member before it waits for any.
func (s Observed) order() []*Member {
	var crashing, unhealthy, followers, leader, waiting []*Member
	for i := range s.Members {
		switch m := &s.Members[i]; {
		case m.Current:
		case s.Concurrent && m.WaitingFor != "":
			waiting = append(waiting, m)
		case m.Crashing:
			crashing = append(crashing, m)
		case !m.Healthy && !s.Online:
			unhealthy = append(unhealthy, m)
		case m.Leader:
			leader = append(leader, m)
		default:
			followers = append(followers, m)
		}
	}
	return slices.Concat(crashing, unhealthy, followers, leader, waiting)
}

// next returns the member to change next, or nil if all are current.
func (s Observed) next() *Member { return cmp.Or(s.order()...) }

func (s Observed) nextCrashes() bool { return s.next() != nil && s.next().Crashing }
func (s Observed) canProceed() bool  { return s.next() != nil && s.canDisrupt(s.next()) }

// nextLeader returns a healthy follower, preferably a current one.
func (s Observed) nextLeader() *Member {
	var best *Member
	for i := range s.Members {
		if m := &s.Members[i]; m.Healthy && !m.Leader && (best == nil || m.Current && !best.Current) {
			best = m
		}
	}
	return best
}

// disrupts reports whether the request makes this member unavailable for a while.
func (s Observed) disrupts(m *Member) bool { return !s.Online || m.NeedsRestart || m.Restart != nil }

// canDisrupt reports whether the other healthy members form a quorum. In a cluster that is too small for that, all others must be healthy
// and downtime must be allowed. A crashing member may always be restarted, but not changed in place: its volume may still be needed.
func (s Observed) canDisrupt(m *Member) bool {
	healthy := s.count(func(o Member) bool { return o.Name != m.Name && o.Healthy })
	switch {
	case m.Crashing && !s.InPlace || !s.disrupts(m):
		return true
	case s.Replaces && !m.Healthy: // members that do not exist yet have no vote
		return healthy >= quorum.Of(s.voters())
	case s.needsDowntime():
		return s.DowntimeAllowed && healthy == s.total()-1
	}
	return healthy >= quorum.Of(s.total())
}

// needsDowntime reports whether the cluster loses its quorum with any one member.
func (s Observed) needsDowntime() bool { return s.total()-1 < quorum.Of(s.total()) }

// queued reports whether another job runs first and there may be work left afterwards. That job may be recreating a missing cluster.
func (s Observed) queued() bool {
	return s.Lock.BlockedBy != "" && (s.ClusterGone != "" || s.current() < s.total())
}

// repairs reports whether the request replaces a member that is already unhealthy.
func (s Observed) repairs() bool { return s.Replaces && s.next() != nil && !s.next().Healthy }

// incomplete reports whether members are missing for a reason that the request does not address.
func (s Observed) incomplete() bool {
	return len(s.Members) < s.Replicas && s.ClusterStep == "" && !s.repairs()
}

// unready reports whether the health of the members keeps a request from starting. Members that crash, or have lost their quorum because
// others crash, do not count: the change may fix that.
func (s Observed) unready() bool {
	stable := s.count(func(m Member) bool { return !m.Crashing || s.InPlace })
	unhealthy := s.healthy() < stable && stable >= quorum.Of(s.total())
	return s.IfReady && unhealthy && !s.repairs() || !s.Online && s.TargetReplicas == 0 && s.next() != nil && !s.canProceed()
}

// removed reports whether a ReplaceMember has done all it can: the operator adds no member while another one is not ready.
func (s Observed) removed() bool {
	broken := s.count(func(m Member) bool { return m.Broken })
	return s.Replaces && s.next() == nil && broken > 0 && s.healthy()+broken == len(s.Members) && s.healthy() >= quorum.Of(s.voters())
}

// deadlineExceeded reports whether there has been no progress for spec.timeout.
func (s Observed) deadlineExceeded() bool {
	return !s.WaitingSince.IsZero() && !s.Now.Before(s.WaitingSince.Add(s.Timeout))
}

// total includes members that do not exist yet, such as one that the operator is replacing.
func (s Observed) total() int   { return max(len(s.Members), s.Replicas, s.TargetReplicas) }
func (s Observed) current() int { return s.count(func(m Member) bool { return m.Current }) }
func (s Observed) healthy() int { return s.count(func(m Member) bool { return m.Healthy }) }
func (s Observed) voters() int  { return s.count(func(m Member) bool { return !m.Learner }) }

func (s Observed) count(matches func(Member) bool) (n int) {
	for _, m := range s.Members {
		if matches(m) {
			n++
		}
	}
	return n
}

// waitingFor describes what the request is waiting for between members, if anything.
func (s Observed) waitingFor() string {
	if next := s.next(); next != nil && next.WaitingFor != "" {
		return "member " + next.Name + ": " + next.WaitingFor
	} else if missing := s.total() - len(s.Members); next == nil && missing > 0 {
		return fmt.Sprintf("%d of %d members that do not exist yet", missing, s.total())
	}
	return ""
}

// progress describes how many members are done.
func (s Observed) progress() string {
	outcome := cmp.Or(optional("run with ", s.Desired), s.Outcome)
	if len(s.Members) == 1 { // the outcome's verb is plural
		return fmt.Sprintf("members that %s: %d of 1", outcome, s.current())
	}
	return fmt.Sprintf("%d of %s %s", s.current(), text.Count(len(s.Members), "member"), outcome)
}

// problems lists the unhealthy members other than the named one, and the active alarms.
func (s Observed) problems(except string) (list string) {
	for _, m := range s.Members {
		if !m.Healthy && m.Name != except {
			list += fmt.Sprintf("; member %s: %s", m.Name, m.Problem)
		}
	}
	return list + s.alarms()
}

func (s Observed) alarms() string { return optional("; active alarms: ", s.Alarms) }

// optional prepends the prefix to a text, unless the text is empty.
func optional(prefix, s string) string {
	if s == "" {
		return ""
	}
	return prefix + s
}

// remedy advises how to make the unhealthy members healthy. It is empty if there are none.
func (s Observed) remedy() string {
	var first *Member
	for i := range s.Members {
		if m := &s.Members[i]; !m.Healthy && (first == nil || m.Ended || m.Down && !first.Down) {
			first = m
		}
	}
	switch {
	case first == nil:
		return ""
	case first.Ended:
		return ". Delete the ended Pods, or create a Restart request: the operator recreates them on their volumes"
	case s.count(func(m Member) bool { return !m.Down }) < quorum.Of(s.voters()):
		return ". Bring back enough members for a quorum; if they are lost permanently, create a RecoverFromQuorumLoss request"
	case s.healthy() < quorum.Of(s.voters()):
		return ". Enough members are running. If this persists, check their logs and the network between them and the controller"
	case s.Full:
		return fmt.Sprintf(". Bring member %s back: it cannot be replaced while the database is full", first.Name)
	}
	return fmt.Sprintf(". Bring member %[1]s back, or create a ReplaceMember request with spec.member: %[1]s", first.Name)
}
