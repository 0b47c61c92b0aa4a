package opsrequest

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/remedies"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/quorum"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// This file builds the parts that the messages of several rules share. A part that continues a message starts with its
// own punctuation, so that it can be empty.

// waitingFor describes what the request is waiting for between two members. It is empty if there is nothing.
func (s Observed) waitingFor() string {
	if !s.mustWait() {
		return ""
	}
	if next := s.next(); next != nil {
		return "member " + next.Name + optional(": ", next.WaitingFor)
	}
	missing := s.totalMembers() - len(s.Members)
	return fmt.Sprintf("%d of %d members that do not exist yet", missing, s.totalMembers())
}

// blockedBy explains why no member may be taken down now. It is empty if nothing prevents that.
func (s Observed) blockedBy() string {
	if s.Blocked == nil {
		return ""
	}
	return s.Blocked.Message
}

// progress describes how many members are done, such as "2 of 3 members were restarted".
func (s Observed) progress() string {
	outcome := cmp.Or(optional("run with ", s.Desired), s.Outcome)
	if len(s.Members) == 1 {
		// The verb of the outcome is plural, so it cannot follow "1 member".
		return fmt.Sprintf("members that %s: %d of 1", outcome, s.currentMembers())
	}
	return fmt.Sprintf("%d of %s %s", s.currentMembers(), text.Count(len(s.Members), "member"), outcome)
}

// problems lists the unhealthy members and the active alarms.
func (s Observed) problems() string {
	const noMember = ""
	return s.problemsExcept(noMember)
}

// problemsExcept lists the unhealthy members other than the named member, and the active alarms.
func (s Observed) problemsExcept(name string) string {
	var list strings.Builder
	for _, m := range s.Members {
		if !m.Healthy && m.Name != name {
			fmt.Fprintf(&list, "; member %s: %s", m.Name, m.Problem)
		}
	}
	return list.String() + s.alarms()
}

func (s Observed) alarms() string {
	return optional("; active alarms: ", s.Alarms)
}

// optional prepends the prefix to a text, unless the text is empty.
func optional(prefix, s string) string {
	if s == "" {
		return ""
	}
	return prefix + s
}

// remedy advises how to make the unhealthy members healthy. It is empty if there are none.
func (s Observed) remedy() string {
	worst := s.worstMember()
	if worst == nil {
		return ""
	}

	running := s.count(func(m Member) bool { return !m.Down })
	needed := quorum.Of(s.votingMembers())
	switch {
	case worst.Ended:
		return ". Delete the ended Pods, or create a Restart request: the operator recreates them on their volumes"
	case worst.Stuck && worst.Learner:
		return fmt.Sprintf(". Correct the values that keep member %s from starting, or lower replicas", worst.Name)
	case running < needed && len(s.Members) == 1:
		return ". " + remedies.RestoreOnlyMember
	case running < needed:
		return ". " + remedies.RegainQuorum
	case s.healthyMembers() < needed:
		return ". Enough members are running. " +
			"If this persists, check their logs and the network between them and the controller"
	case s.Full:
		return fmt.Sprintf(". Bring member %s back: it cannot be replaced while the database is full", worst.Name)
	}
	return fmt.Sprintf(". Bring member %[1]s back, or create a ReplaceMember request with spec.member: %[1]s",
		worst.Name)
}

// worstMember returns the unhealthy member that the remedy is about, or nil. It prefers a member whose Pod has ended,
// and then a member that is down.
func (s Observed) worstMember() *Member {
	var worst *Member
	for i := range s.Members {
		m := &s.Members[i]
		if m.Healthy {
			continue
		}
		if worst == nil {
			worst = m
			continue
		}
		firstThatIsDown := m.Down && !worst.Down
		if m.Ended || firstThatIsDown {
			worst = m
		}
	}
	return worst
}

// scaledDownNotice warns if the control planes are not scaled back up when the request ends.
func (s Observed) scaledDownNotice() string {
	if s.ScaledDown && !s.HasData {
		return ". The control planes stay scaled to zero until a restore succeeds"
	}
	return ""
}
