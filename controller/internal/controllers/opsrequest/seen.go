package opsrequest

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/quorum"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// Observed is everything that a decision rests on: facts about one request and its cluster at one moment.
type Observed struct {
	Now      time.Time
	Wish     string // what members run with then, such as spec.version 3.6.16
	Did      string // where there is no wish: what has become of a member, such as "were restarted"
	Brings   bool   // the member under way other values, which can be taken back
	InPlace  bool   // restarts nobody
	Harmless bool   // members serve meanwhile
	HalfDone string // what is amiss if it stops halfway; empty where nothing is
	Wide     string // what is to be done to the whole cluster now
	// Restore is the RestoreJob that does the rest; nil where there is none.
	Restore *Restore
	// Asleep tells that control planes have no API servers because of the request.
	Asleep bool
	// Kept tells that the etcd has the data of the control planes that sleep, so that they may wake.
	Kept bool
	// Overruled tells that somebody else has undone what the request did.
	Overruled string
	Deleting  bool
	Held      bool // by our finalizer
	Ended     bool
	Started   time.Time
	Timeout   time.Duration
	Newer     string   // a request of the same type that was made later
	Proposed  string   // where nobody has said go: what the request would do
	IfReady   bool     // it waits with its beginning for members that are not healthy
	Retries   int      // that are left for members that do not come back
	Refused   *Refusal // while nothing is changed
	Gone      string   // what has become of the cluster that the request was made for; empty while it is there
	Downtime  bool     // is allowed
	Leaving   string   // why no further member is touched: the controller is about to go
	Lock      LockFacts
	Wanted    int      // members, by spec.replicas
	Target    int      // members, by a request for another number; 0 by all others
	Members   []Member // by name
	// Replaces reports that the request removes a member.
	Replaces bool
	// Alarms lists the active alarms, Full reports that NOSPACE is one of them, and Resolved is one that can be cleared now.
	Alarms, Resolved string
	Full             bool
	// Blocked explains why no member may be taken down now; nil if one may.
	Blocked *Refusal
	// Unmet explains why the request would miss its purpose if it ended now.
	Unmet *Refusal
	// Withheld explains why the controller does not approve the request automatically; nil if that does not apply.
	Withheld *Refusal
	// Waiting is since when nothing goes on; zero while something does.
	Waiting time.Time
}

// Restore is a RestoreJob that does the rest of a request.
type Restore struct {
	Name      string
	Ended     bool
	Succeeded bool
	Message   string
}

// LockFacts is the lock of the application.
type LockFacts struct {
	Mine  bool
	Ahead string // who holds it, or goes first
}

// Member is one member of the cluster.
type Member struct {
	Name     string
	Current  bool   // it runs with what the request brings
	Healthy  bool   // it answers, votes, and has what the others have
	Leads    bool   // the others
	Trouble  string // why it is not healthy
	Crashing bool   // so often that the operator will soon replace it, with its volume
	Pod      string // UID
	Going    bool   // the Pod is being deleted
	Awaits   string // what it is waited for, where nothing can be done to it in place
	UnderWay *UnderWay
	// Learner reports that it has no vote, and Ended that its Pod is in a final phase. An ended member also counts as Crashing.
	Learner, Ended bool
	// Down reports that its Pod is not running etcd.
	Down bool
	// Broken reports that it is down or corrupt, and has not been ready since before the request started.
	Broken bool
	// NeedsRestart reports that a change in place takes effect only after a restart.
	NeedsRestart bool
}

// UnderWay is what stands on a member that is being restarted.
type UnderWay struct {
	At   time.Time // of the change
	Pod  string    // UID of the Pod that has to go
	Back bool      // the member has got its former values again
	// Outdated tells that the EtcdCluster says something else since.
	Outdated bool
	// Missed counts the Pods that came up without the new values.
	Missed int
	// Irreversible explains why the member cannot be rolled back; empty if it can.
	Irreversible string
}

// underWay is the member that is being restarted; nil between two.
func (s Observed) underWay() *Member {
	for i := range s.Members {
		if s.Members[i].UnderWay != nil {
			return &s.Members[i]
		}
	}
	return nil
}

// replaced tells that another Pod is there than the one that had to go.
func (m *Member) replaced() bool { return m.Pod != "" && m.Pod != m.UnderWay.Pod && !m.Going }

// former tells that the Pod which has to go is still there, and nobody has told it to.
func (m *Member) former() bool { return m.Pod != "" && m.Pod == m.UnderWay.Pod && !m.Going }

// gaveUp tells that the member under way has its former values again, or not even those bring it back.
func (s Observed) gaveUp() bool {
	return s.underWay().UnderWay.Back && (s.underWay().replaced() || s.late())
}

// late tells that the member under way has had its time.
func (s Observed) late() bool { return s.Now.Sub(s.underWay().UnderWay.At) >= s.Timeout }

// arrived tells that a new Pod runs with the new values.
// A change in place is completed after the restart.
func (s Observed) arrived() bool {
	m := s.underWay()
	return m.replaced() && (m.Current || s.InPlace) && !m.Crashing
}

// maxMissed is how many Pods may come up without the new values. The operator's cache explains one; more are the work of a webhook.
const maxMissed = 3

// hopeless tells that waiting is of no use. Crashes of the former Pod do not count: the change may be what mends them.
func (m *Member) hopeless() bool { return m.replaced() && m.Crashing || m.UnderWay.Missed >= maxMissed }

// evictable tells that the Pod which has to go is there, and that the quorum does not need it.
func (s Observed) evictable() bool {
	m := s.underWay()
	return m.former() && s.Blocked == nil && (s.spares(m) || m.UnderWay.Back && !m.Healthy)
}

func (s Observed) nextCrashes() bool { return s.next() != nil && s.next().Crashing }

// turn is the member that is under way, or else the next.
func (s Observed) turn() *Member { return cmp.Or(s.underWay(), s.next()) }

// total counts members that are still to come, too: the operator may be replacing one.
func (s Observed) total() int { return max(len(s.Members), s.Wanted, s.Target) }

// next is the member to restart: those that crash or are unhealthy come first, and the leader the last. It is nil where all are current.
func (s Observed) next() *Member {
	if order := s.order(); len(order) > 0 {
		return order[0]
	}
	return nil
}

// order is that in which members have their turn, without those that are current.
func (s Observed) order() []*Member {
	var crashing, unhealthy, followers, leader []*Member
	for i := range s.Members {
		switch m := &s.Members[i]; {
		case m.Current:
		case m.Crashing:
			crashing = append(crashing, m)
		case !m.Healthy && !s.Harmless:
			unhealthy = append(unhealthy, m)
		case m.Leads:
			leader = append(leader, m)
		default:
			followers = append(followers, m)
		}
	}
	return slices.Concat(crashing, unhealthy, followers, leader)
}

// queued tells that somebody else goes first, and that there may be something to do then. A cluster that is gone may be one that they make anew.
func (s Observed) queued() bool {
	return s.Lock.Ahead != "" && (s.Gone != "" || s.current() < s.total())
}

// incomplete tells that members are still to come, and that the request has nothing to do with that.
func (s Observed) incomplete() bool { return len(s.Members) < s.Wanted && s.Wide == "" && !s.repairs() }

// away tells that a member is not healthy, and not because it crashes, or so many others do that there is no quorum: that is what a change may mend.
func (s Observed) away() bool {
	others := s.count(func(m Member) bool { return !m.Crashing || s.InPlace })
	return s.healthy() < others && others >= quorum.Of(s.total())
}

// awaits is what is waited for, with the member whose turn it is.
func (s Observed) awaits() string {
	if next := s.next(); next != nil && next.Awaits != "" {
		return "member " + next.Name + ": " + next.Awaits
	} else if missing := s.total() - len(s.Members); next == nil && missing > 0 {
		return fmt.Sprintf("%d of %d members are still to come", missing, s.total())
	}
	return ""
}

// stood tells that nothing has gone on for as long as one member may take.
func (s Observed) stood() bool { return !s.Waiting.IsZero() && !s.Now.Before(s.Waiting.Add(s.Timeout)) }

// ready tells that there is a next member, and that the others can do without it.
func (s Observed) ready() bool { return s.next() != nil && s.spares(s.next()) }

// spares tells that the cluster serves without a member: the others that are healthy are a quorum of all. Where that cannot be, since there are too few members, all
// others have to be healthy, and downtime must be allowed. Nobody misses the Pod of one that crashes again and again; its volume may be missed.
func (s Observed) spares(m *Member) bool {
	if m.Crashing && !s.InPlace || !s.disrupts(m) {
		return true
	}
	healthy := 0
	for i := range s.Members {
		if o := &s.Members[i]; o.Name != m.Name && o.Healthy {
			healthy++
		}
	}
	if s.Replaces && !m.Healthy { // members that are still to come have no vote yet
		return healthy >= quorum.Of(s.voters())
	}
	if s.tooFew() {
		return s.Downtime && healthy == s.total()-1
	}
	return healthy >= quorum.Of(s.total())
}

// tooFew tells that the cluster cannot lose a member without losing its quorum.
func (s Observed) tooFew() bool { return s.total()-1 < quorum.Of(s.total()) }

// heir is who can lead next: a healthy member, one that is current before others.
func (s Observed) heir() *Member {
	var heir *Member
	for i := range s.Members {
		if m := &s.Members[i]; m.Healthy && !m.Leads && (heir == nil || m.Current && !heir.Current) {
			heir = m
		}
	}
	return heir
}

func (s Observed) current() int { return s.count(func(m Member) bool { return m.Current }) }
func (s Observed) healthy() int { return s.count(func(m Member) bool { return m.Healthy }) }

func (s Observed) count(is func(Member) bool) int {
	n := 0
	for _, m := range s.Members {
		if is(m) {
			n++
		}
	}
	return n
}

// state says how far the members are.
func (s Observed) state() string {
	did := s.Did
	if s.Wish != "" {
		did = "run with " + s.Wish
	}
	if len(s.Members) == 1 { // the verb is a plural
		return fmt.Sprintf("members that %s: %d of 1", did, s.current())
	}
	return fmt.Sprintf("%d of %s %s", s.current(), text.Count(len(s.Members), "member"), did)
}

// trouble names the members that are not healthy, but for one.
func (s Observed) trouble(but string) string {
	text := ""
	for _, m := range s.Members {
		if !m.Healthy && m.Name != but {
			text += fmt.Sprintf("; member %s: %s", m.Name, m.Trouble)
		}
	}
	return text + s.alarms()
}
