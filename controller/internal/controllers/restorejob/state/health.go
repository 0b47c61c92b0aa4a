package state

import (
	"fmt"
	"slices"
	"strings"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
)

// Complete reports whether the operator has reconciled the current generation, and all members are ready voters. Neither Available nor
// readyMembers is enough: the first is set before any member is ready, and the second is stale while a member is added.
func (s Observed) Complete() bool {
	c := s.Cluster
	if !c.Reconciled || c.Deleting || c.Replicas < 1 || c.ReadyMembers != c.Replicas || int64(len(s.Members)) != c.Replicas ||
		c.ClusterID == "" {
		return false
	}
	for _, m := range s.Members {
		if !m.Ready || !m.Voter {
			return false
		}
	}
	return true
}

// Healthy reports whether the cluster is complete, all members agree, and clients can read.
func (s Observed) Healthy() bool { return s.Complete() && s.Mismatch() == "" }

// Mismatch describes what is missing or wrong in the answers of the members, or why clients cannot read; "" if nothing is.
func (s Observed) Mismatch() string {
	if len(s.Members) == 0 {
		return "no member is known"
	}
	for _, m := range s.Members {
		if problem, _ := s.checkMember(m); problem != "" {
			return fmt.Sprintf("member %s: %s", m.Name, problem)
		}
	}
	if !s.Read.Asked {
		return "no key was read yet"
	}
	return s.Read.Error
}

// DefiniteMismatch is like Mismatch, but ignores missing answers.
func (s Observed) DefiniteMismatch() string {
	for _, m := range s.Members {
		if problem, definite := s.checkMember(m); definite {
			return fmt.Sprintf("member %s: %s", m.Name, problem)
		}
	}
	return ""
}

func (s Observed) checkMember(m observed.Member) (problem string, definite bool) {
	e := m.Etcd
	switch {
	case !e.Queried:
		return "it was not asked yet", false
	case e.Error != "":
		return e.Error, false
	case e.ClusterID == s.Checkpoint.OldClusterID:
		return fmt.Sprintf("its cluster ID %s is that of the previous cluster", e.ClusterID), true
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
		return "it is still compacting revisions from before the backup", false
	case s.NearQuota(m):
		return fmt.Sprintf("its database file has %d bytes, and its quota is %d: etcd refuses writes beyond that. "+
			"Defragment it, or raise spec.options.quotaBackendBytes", e.DBSize, s.Cluster.QuotaBytes), false
	}
	return "", false
}

// quotaHeadroomDivisor keeps a tenth of the quota free, so that the first writes raise no alarm.
const quotaHeadroomDivisor = 10

// NearQuota reports whether a member's database file is so large that writes may be refused; compaction does not shrink it. After a
// defragmentation or the deadline, only a file that has reached the quota counts.
func (s Observed) NearQuota(m observed.Member) bool {
	quota := s.Cluster.QuotaBytes
	if !m.Defragmented && !s.Expired() {
		quota -= quota / quotaHeadroomDivisor
	}
	return m.Etcd.DBSize >= quota
}

// NoSpace is the alarm of a full database.
const NoSpace = "NOSPACE"

// Full reports whether a member has the alarm NOSPACE, and none has another.
func (s Observed) Full() bool {
	alarmed := false
	for _, m := range s.Members {
		if slices.ContainsFunc(m.Etcd.Alarms, func(a string) bool { return !strings.Contains(a, NoSpace) }) {
			return false
		}
		alarmed = alarmed || len(m.Etcd.Alarms) > 0
	}
	return alarmed
}

// Serving reports whether a member of the new cluster answers with the restored revision.
func (s Observed) Serving() bool {
	if !s.Ours() || s.Cluster.ClusterID == "" || s.Cluster.ClusterID == s.Checkpoint.OldClusterID {
		return false
	}
	for _, m := range s.Members {
		if e := m.Etcd; m.Ready && m.Voter && e.Queried && e.Error == "" && !e.Learner && e.ClusterID == s.Cluster.ClusterID &&
			e.Revision >= s.Checkpoint.Revision {
			return true
		}
	}
	return false
}

// AnyReady reports whether at least one member is ready.
func (s Observed) AnyReady() bool {
	return slices.ContainsFunc(s.Members, func(m observed.Member) bool { return m.Ready })
}

// Revision returns the highest revision that a member has reported.
func (s Observed) Revision() int64 {
	var highest int64
	for _, m := range s.Members {
		highest = max(highest, m.Etcd.Revision)
	}
	return highest
}

// Progress describes how many members are ready.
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
