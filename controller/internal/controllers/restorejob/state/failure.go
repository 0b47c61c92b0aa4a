package state

import (
	"fmt"
	"slices"
	"strings"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/observed"
)

// RollingBack tells that the restored cluster is given up for the state before.
func (s Observed) RollingBack() bool { return s.Checkpoint != nil && !s.Checkpoint.RollbackAt.IsZero() }

// Rollable tells that there is a way back: a prepared copy of the state before, and it was not gone yet.
func (s Observed) Rollable() bool { return !s.RollingBack() && s.Safety.Prepared }

// Failure says why the recreated cluster has to go: it never formed a quorum, or its data are wrong. A quorum with the right data that is merely slow stays.
// What is certain, as nothing heals it, is a failure at once; the rest is one at the deadline.
func (s Observed) Failure() string {
	c := s.Cluster
	switch {
	case c.ClusterID == "" && c.BootstrapFailed != "":
		return fmt.Sprintf("the operator gave up on the first member for good: %s%s", c.BootstrapFailed, s.Trouble())
	case s.disproved():
		return "the restored data are not as expected: " + s.Wrong()
	case !s.Expired():
		return ""
	case c.ClusterID == "":
		return fmt.Sprintf("no quorum formed within %s%s", s.Timeout(), s.Trouble())
	}
	if wrong := s.WrongData(); wrong != "" {
		return fmt.Sprintf("the restored data are not as expected after %s: %s", s.Timeout(), wrong)
	}
	return ""
}

// disproved tells that the data of a whole cluster are wrong for certain: every member is behind the revision that they all started with, or the keys at that
// revision, counted by the cluster as a whole, are not the snapshot's. No time heals that. One member among others can be replaced, an answer from another
// cluster or a hash may be one of a moment, and alarms can be lifted, so that all these have time until the deadline.
func (s Observed) disproved() bool {
	if !s.Complete() {
		return false
	}
	behind, miscounted := 0, false
	for _, m := range s.Members {
		e := m.Etcd
		if !e.Asked || e.Error != "" || e.Learner || e.ClusterID != s.Cluster.ClusterID || e.ClusterID == s.Checkpoint.OldClusterID {
			return false
		}
		if e.Revision < s.Checkpoint.Revision {
			behind++
		}
		miscounted = miscounted || (e.KeysKnown && e.Keys != s.Checkpoint.Keys)
	}
	return behind == len(s.Members) || (behind == 0 && miscounted)
}

// WrongData is wrong without the alarms that say nothing about the data, such as NOSPACE.
func (s Observed) WrongData() string {
	members := make([]observed.Member, len(s.Members))
	for i, m := range s.Members {
		var alarms []string
		for _, a := range m.Etcd.Alarms {
			if strings.Contains(strings.ToUpper(a), "CORRUPT") {
				alarms = append(alarms, a)
			}
		}
		m.Etcd.Alarms = alarms
		members[i] = m
	}
	s.Members = members
	return s.Wrong()
}

// NoSpace is how etcd names the alarm of a full database.
const NoSpace = "NOSPACE"

// Disarms tells that members answer with a NOSPACE alarm and no other, although none of them is near its quota: it came along with the snapshot, and etcd itself
// never lifts one. It keeps a member from being ready, so that a restored cluster would not come further than its first. This cannot wait until it is whole.
func (s Observed) Disarms() bool {
	if !s.Latched() || !s.Full() {
		return false
	}
	for _, m := range s.Members {
		e := m.Etcd
		if e.Asked && e.Error == "" && (e.ClusterID != s.Cluster.ClusterID || e.Revision < s.Checkpoint.Revision || e.DBSize >= s.Cluster.QuotaBytes) {
			return false
		}
	}
	return true
}

// Full tells that a member reports a full database, and none anything else.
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

// "Defragment" stands among those after the deletion.

// ActionDefragment is for one member at a time.

// nearQuota is the part of the quota that has to be free in a file, so that the first writes do not raise an alarm.
const nearQuota = 10

// crowded tells that the next writes may be refused although the data would fit: deleting old revisions leaves a file that is larger than what it holds. A file
// that was defragmented holds that much. It is only complained of where nothing can be written any more, and so is one at the deadline.
func (s Observed) crowded(m observed.Member) bool {
	quota := s.Cluster.QuotaBytes
	if !m.Defragmented && !s.Expired() {
		quota -= quota / nearQuota
	}
	return m.Etcd.DBSize >= quota
}

// Swollen names the member to defragment next; empty where there is none, or where it is not the time. A member that is being defragmented answers nobody, so
// that all others have to be there, and have nothing to delete any more. The one that leads is the last.
func (s Observed) Swollen() string {
	if s.Expired() || !s.Latched() || (!s.Complete() && !s.Full()) {
		return ""
	}
	next, leads := "", ""
	for _, m := range s.Members {
		switch e := m.Etcd; {
		case !e.Asked || e.Error != "" || !e.Compacted || e.ClusterID != s.Cluster.ClusterID || e.Revision < s.Checkpoint.Revision:
			return ""
		case m.Defragmented || !s.crowded(m):
		case e.Leads:
			leads = m.Name
		case next == "":
			next = m.Name
		}
	}
	if next == "" {
		return leads
	}
	return next
}

func (s Observed) crowdedNote(m observed.Member) string {
	return fmt.Sprintf("its database file has %d bytes, and its quota is %d: etcd refuses writes beyond that. Defragment it, or raise spec.options.quotaBackendBytes",
		m.Etcd.DBSize, s.Cluster.QuotaBytes)
}

// Trouble is what the members' Pods complain about, in brackets.
func (s Observed) Trouble() string {
	if s.SeedTrouble == "" {
		return ""
	}
	return " (" + s.SeedTrouble + ")"
}

// Doubt is what a complete cluster lacks to be whole.
func (s Observed) Doubt() string {
	if !s.Complete() {
		return ""
	}
	return ", but " + s.Mismatch()
}

// Keep says which Secret is in use from now on.
func (s Observed) Keep() string {
	for _, m := range s.Members {
		if m.Credentials != "" {
			return fmt.Sprintf(". Keep Secret %q until the Pod of member %s is replaced: it read the snapshot with it, and cannot start again on its node without it", m.Credentials, m.Name)
		}
	}
	return ""
}

// Remedy says what remains to do where no cluster came up.
func Remedy(s Observed) string {
	return "Delete the EtcdCluster and create a new RestoreJob; the captured spec is kept" + safetyNote(s) + SuspendedNote(s)
}
