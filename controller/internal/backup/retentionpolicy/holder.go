package retentionpolicy

import (
	"slices"
	"time"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
)

// LogHolder returns the oldest base that keeps a change log for longer than a Plan's policy would. Such a base is
// pinned, manual or imported, and no rule will ever delete it. All segments of the log after it stay with it.
func LogHolder(policy backupstrategy.Retention, plan string, candidates []Candidate, now time.Time) (Candidate, bool) {
	// changeLog.retention deletes the log of old bases, even if their Backups stay.
	logIsTrimmed := slices.ContainsFunc(candidates, func(c Candidate) bool { return c.NeededByLog })
	hasLog := slices.ContainsFunc(candidates, func(c Candidate) bool { return c.LogID != "" })
	if logIsTrimmed || !hasLog {
		return Candidate{}, false
	}

	asRuns := make([]Candidate, len(candidates))
	for i, candidate := range candidates {
		asRuns[i] = candidate.asRunOf(plan)
	}
	actual := Evaluate(policy, plan, candidates, now).Verdicts
	ifRuns := Evaluate(policy, plan, asRuns, now).Verdicts

	// keptAnyway has the logs with an older base that stays for another reason.
	keptAnyway := map[string]bool{}
	for _, candidate := range slices.Backward(slices.SortedFunc(slices.Values(candidates), newestFirst)) {
		isBase := candidate.LogID != "" || candidate.MayBeImportedBase
		if !isBase || keptAnyway[candidate.LogID] {
			continue
		}
		keptByUser := candidate.Pinned || candidate.MayBeImportedBase || !candidate.isRunOf(plan)
		outlastsRuns := ifRuns[candidate.Name].expiredBy(now) && !actual[candidate.Name].deletes()
		if keptByUser && outlastsRuns {
			return candidate, true
		}
		if !actual[candidate.Name].expiredBy(now) {
			keptAnyway[candidate.LogID] = true
		}
	}
	return Candidate{}, false
}

// asRunOf returns a Backup as if a Plan had taken it, and no user had pinned or imported it. It does not change the
// Backups of other Plans, which have their own policies.
func (c Candidate) asRunOf(plan string) Candidate {
	if c.Plan != "" && c.Plan != plan {
		return c
	}
	if c.Pinned || c.MayBeImportedBase {
		c.Protected = ""
	}
	if c.Manual || c.Plan == "" {
		c.Plan = plan
		c.Manual = false
		c.ExtraBase = true
	}
	return c
}
