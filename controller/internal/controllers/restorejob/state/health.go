package state

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
)

// Complete reports whether the operator has reconciled the current generation, and all members are ready voters.
// s.Cluster must not be nil.
//
// The cluster's status alone does not show that. The operator sets the condition Available before any member is ready,
// and readyMembers is stale while it adds a member.
func (s Observed) Complete() bool {
	cluster := s.Cluster
	if !cluster.Reconciled || !s.Bootstrapped() {
		return false
	}
	if cluster.Replicas < 1 {
		return false
	}

	allReportedReady := cluster.ReadyMembers == cluster.Replicas
	allExist := int64(len(s.Members)) == cluster.Replicas
	if !allReportedReady || !allExist {
		return false
	}

	for _, member := range s.Members {
		if !isReadyVoter(member) {
			return false
		}
	}
	return true
}

func isReadyVoter(member observed.Member) bool { return member.Ready && member.Voter }

// Healthy reports whether the cluster is complete, all members agree, and clients can read.
func (s Observed) Healthy() bool { return s.Complete() && s.Mismatch() == "" }

// Mismatch describes what is missing or wrong in the answers of the members, or why clients cannot read. It returns ""
// if all is well.
func (s Observed) Mismatch() string { return cmp.Or(s.mismatchBeforeHashes(), s.hashMismatch()) }

// mismatchBeforeHashes is Mismatch without the hashes, which are compared last.
func (s Observed) mismatchBeforeHashes() string {
	if len(s.Members) == 0 {
		return "no member is known"
	}
	for _, member := range s.Members {
		if problem, _ := s.checkMember(member); problem != "" {
			return fmt.Sprintf("member %s: %s", member.Name, problem)
		}
	}
	if mismatch := s.commonKeysMismatch(); mismatch != "" {
		return mismatch
	}

	if !s.Read.Asked {
		return "no key was read yet"
	}
	return s.Read.Error
}

// DefiniteMismatch is like Mismatch, but ignores missing answers and problems that may be temporary.
func (s Observed) DefiniteMismatch() string {
	for _, member := range s.Members {
		if problem, definite := s.checkMember(member); definite {
			return fmt.Sprintf("member %s: %s", member.Name, problem)
		}
	}
	if mismatch := s.commonKeysMismatch(); mismatch != "" {
		return mismatch
	}
	if s.differingMembersExist() {
		return s.hashMismatch()
	}
	return ""
}

// checkMember returns the first problem in a member's answer, or "". The problem is definite if the answer contradicts
// a successful restore. It is not definite if an answer is missing, or if the problem may be temporary, as with a
// learner.
func (s Observed) checkMember(member observed.Member) (problem string, definite bool) {
	answer := member.Etcd
	switch {
	case !answer.Queried:
		return "it was not asked yet", false
	case answer.Error != "":
		return answer.Error, false
	case answer.ClusterID == s.OldClusterID():
		return fmt.Sprintf("its cluster ID %s is that of the previous cluster", answer.ClusterID), true
	case answer.ClusterID != s.Cluster.ClusterID:
		return fmt.Sprintf("its cluster ID is %s, not %s", answer.ClusterID, s.Cluster.ClusterID), true
	case answer.Learner:
		return "it is a learner", false
	case answer.Revision < s.Checkpoint.BootstrapRevision():
		return fmt.Sprintf("it is at revision %d, but the restore starts at %d",
			answer.Revision, s.Checkpoint.BootstrapRevision()), true
	case answer.KeysKnown && answer.Keys != s.Checkpoint.BootstrapKeys():
		return fmt.Sprintf("it has %d keys at revision %d, but the snapshot has %d",
			answer.Keys, s.Checkpoint.BootstrapRevision(), s.Checkpoint.BootstrapKeys()), true
	case len(answer.Alarms) > 0:
		return fmt.Sprintf("it reports %s", strings.Join(answer.Alarms, ", ")), true
	case !answer.Compacted:
		return "it is still compacting revisions from before the backup", false
	case s.NearQuota(member):
		return fmt.Sprintf("its database file has %d bytes, and its quota is %d: etcd refuses writes beyond that. "+
			"Defragment it, or raise spec.options.quotaBackendBytes", answer.DBSize, s.Cluster.QuotaBytes), false
	}
	return "", false
}

// quotaHeadroomDivisor keeps a tenth of the quota free, so that the first writes raise no alarm.
const quotaHeadroomDivisor = 10

// NearQuota reports whether a member's database file is so large that writes may be refused. That is the case from 90%
// of the quota, and a defragmentation may then shrink the file. Once the member was defragmented or the deadline has
// passed, the limit is the whole quota.
func (s Observed) NearQuota(member observed.Member) bool {
	limit := s.Cluster.QuotaBytes
	mayStillDefragment := !member.Defragmented && !s.Expired()
	if mayStillDefragment {
		limit -= limit / quotaHeadroomDivisor
	}
	return member.Etcd.DBSize >= limit
}

// NoSpace is the alarm of a full database.
const NoSpace = "NOSPACE"

// Full reports whether a member has the alarm NOSPACE, and no member has any other alarm.
func (s Observed) Full() bool {
	full := false
	for _, member := range s.Members {
		for _, alarm := range member.Etcd.Alarms {
			if !strings.Contains(alarm, NoSpace) {
				return false
			}
			full = true
		}
	}
	return full
}

// Serving reports whether a member of the new cluster answers with the restored revision.
func (s Observed) Serving() bool {
	if !s.Ours() {
		return false
	}
	hasNewClusterID := s.Cluster.ClusterID != "" && s.Cluster.ClusterID != s.OldClusterID()
	if !hasNewClusterID {
		return false
	}
	return slices.ContainsFunc(s.Members, s.servesRestoredRevision)
}

// servesRestoredRevision reports whether a member answers as a voter of the new cluster, at the restored revision or
// above.
func (s Observed) servesRestoredRevision(member observed.Member) bool {
	answer := member.Etcd
	answered := answer.Queried && answer.Error == ""
	if !answered {
		return false
	}
	if !isReadyVoter(member) || answer.Learner {
		return false
	}
	return answer.ClusterID == s.Cluster.ClusterID && answer.Revision >= s.Checkpoint.BootstrapRevision()
}

// AnyReady reports whether at least one member is ready.
func (s Observed) AnyReady() bool {
	return slices.ContainsFunc(s.Members, func(member observed.Member) bool { return member.Ready })
}

// Revision returns the highest revision that a member has reported.
func (s Observed) Revision() int64 {
	var highest int64
	for _, member := range s.Members {
		highest = max(highest, member.Etcd.Revision)
	}
	return highest
}

// Progress describes how many members are ready.
func (s Observed) Progress() string {
	var ready, voters int
	for _, member := range s.Members {
		if member.Ready {
			ready++
		}
		if isReadyVoter(member) {
			voters++
		}
	}

	progress := fmt.Sprintf("%d of %d members are ready, %d of them voters", ready, s.Cluster.Replicas, voters)
	if s.Cluster.ClusterID == "" {
		progress += ", and no cluster ID is known"
	}
	return progress
}
