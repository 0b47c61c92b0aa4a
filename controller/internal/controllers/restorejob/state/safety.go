package state

import (
	"fmt"
	"time"
)

// QuorumGrace is how long a cluster without quorum may take to get it back, from the loss, or from the start where that came later. A moment's weakness must not
// cost the safety copy, and a dead cluster must not wait.
const QuorumGrace = 30 * time.Second

// QuorumAwaited is the end of the time of grace. A loss that is yet to come was noted under a clock that runs ahead, and would keep a dead cluster waiting.
func (s Observed) QuorumAwaited() time.Time {
	from := s.Job.StartedAt
	if at := s.Quorum.LostAt; at.After(from) && !at.After(s.Now.Add(QuorumGrace)) {
		from = at
	}
	return from.Add(QuorumGrace)
}

// Votes says how far the live cluster is from a quorum.
func (s Observed) Votes() string {
	return fmt.Sprintf("%d of %d voters are ready, %d are needed", s.Quorum.ReadyVoters, s.Quorum.Voters, s.Quorum.Needed)
}

// WhySkipped says why there is no safety copy.
func (s Observed) WhySkipped() string {
	if s.Cluster == nil {
		return "no EtcdCluster is there"
	}
	return "the live cluster cannot serve, " + s.Votes()
}

// safetyNote names the Backup of the state before, where there is one.
func safetyNote(s Observed) string {
	if !s.Safety.Prepared {
		return ""
	}
	return fmt.Sprintf("; the state before the restore is in Backup %q", s.Safety.Backup)
}
