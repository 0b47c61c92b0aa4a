package state

import (
	"fmt"
	"strings"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/observed"
)

// Complete tells that the objects show a whole cluster: the operator is done with the current generation, all wanted members are there, ready and voters,
// and the cluster is a new one. Neither Available nor readyMembers decides alone, as the first appears before any member is ready and the second is stale
// while a member is being added.
func (s Observed) Complete() bool {
	c := s.Cluster
	if !c.Reconciled || c.Deleting || c.Replicas < 1 || c.ReadyMembers != c.Replicas || int64(len(s.Members)) != c.Replicas || c.ClusterID == "" {
		return false
	}
	for _, m := range s.Members {
		if !m.Ready || !m.Voter {
			return false
		}
	}
	return true
}

// Whole tells that the restore has succeeded: the objects are complete, each member's own answers agree, and clients can read.
func (s Observed) Whole() bool { return s.Complete() && s.Mismatch() == "" }

// Mismatch says what is not as it should be in the members' answers, or keeps clients from reading; empty when all is well.
func (s Observed) Mismatch() string {
	problem, _ := s.judge()
	switch {
	case problem != "":
		return problem
	case !s.Read.Asked:
		return "no key was read yet"
	}
	return s.Read.Error
}

// Wrong is a mismatch that is proven by an answer, not just an answer that is missing.
func (s Observed) Wrong() string {
	for _, m := range s.Members {
		if problem, proven := s.judgeMember(m); proven {
			return fmt.Sprintf("member %s: %s", m.Name, problem)
		}
	}
	return ""
}

func (s Observed) judge() (problem string, proven bool) {
	if len(s.Members) == 0 {
		return "no member is known", false
	}
	for _, m := range s.Members {
		if problem, proven := s.judgeMember(m); problem != "" {
			return fmt.Sprintf("member %s: %s", m.Name, problem), proven
		}
	}
	return "", false
}

func (s Observed) judgeMember(m observed.Member) (problem string, proven bool) {
	e := m.Etcd
	switch {
	case !e.Asked:
		return "it was not asked yet", false
	case e.Error != "":
		return e.Error, false
	case e.ClusterID == s.Checkpoint.OldClusterID:
		return fmt.Sprintf("its cluster ID %s is that of the former cluster", e.ClusterID), true
	case e.ClusterID != s.Cluster.ClusterID:
		return fmt.Sprintf("its cluster ID is %s, not %s", e.ClusterID, s.Cluster.ClusterID), true
	case e.Learner:
		return "it is a learner", false
	case e.Revision < s.Checkpoint.Revision:
		return fmt.Sprintf("it is at revision %d, but the restore starts at %d", e.Revision, s.Checkpoint.Revision), true
	case e.KeysKnown && e.Keys != s.Checkpoint.Keys:
		return fmt.Sprintf("it has %d keys at revision %d, but the snapshot has %d", e.Keys, s.Checkpoint.Revision, s.Checkpoint.Keys), true
	case len(e.Alarms) > 0:
		return fmt.Sprintf("it reports %s", strings.Join(e.Alarms, ", ")), true
	case !e.HashKnown:
		return "its hash is not known yet", false
	case e.Hash != s.Members[0].Etcd.Hash:
		return fmt.Sprintf("its data differ from those of %s at the same revision", s.Members[0].Name), s.Members[0].Etcd.HashKnown
	case !e.Compacted:
		return "it still deletes what was overwritten before the backup", false
	case s.crowded(m):
		return s.crowdedNote(m), false
	}
	return "", false
}

// Serving tells that a member of the new cluster answers with the restored revision.
func (s Observed) Serving() bool {
	if !s.Ours() || s.Cluster.ClusterID == "" || s.Cluster.ClusterID == s.Checkpoint.OldClusterID {
		return false
	}
	for _, m := range s.Members {
		if e := m.Etcd; m.Ready && m.Voter && e.Asked && e.Error == "" && !e.Learner && e.ClusterID == s.Cluster.ClusterID && e.Revision >= s.Checkpoint.Revision {
			return true
		}
	}
	return false
}

// AnyReady tells that at least one member is ready.
func (s Observed) AnyReady() bool {
	for _, m := range s.Members {
		if m.Ready {
			return true
		}
	}
	return false
}

// Revision is the highest that a member has told.
func (s Observed) Revision() int64 {
	var highest int64
	for _, m := range s.Members {
		highest = max(highest, m.Etcd.Revision)
	}
	return highest
}

// Progress says how many members are there.
func (s Observed) Progress() string {
	ready, voters := 0, 0
	for _, m := range s.Members {
		if m.Ready {
			ready++
		}
		if m.Ready && m.Voter {
			voters++
		}
	}
	text := fmt.Sprintf("%d of %d members are ready, %d of them voters", ready, s.Cluster.Replicas, voters)
	if s.Cluster.ClusterID == "" {
		text += ", and no cluster ID is known"
	}
	return text
}
