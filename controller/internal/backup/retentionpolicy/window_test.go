package retentionpolicy

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
)

// goodBackup returns a run of a Plan, or a manual Backup if plan is empty.
func goodBackup(name, plan string, age time.Duration) Candidate {
	return Candidate{Name: name, Plan: plan, TakenAt: now.Add(-age), Good: true, Verified: true}
}

func TestTheLastBackupBeforeAnOutageStaysForAnotherMaxAge(t *testing.T) {
	policy := backupstrategy.Retention{MaxAge: 14 * day}
	damaged := goodBackup("damaged", "nightly", 0)
	damaged.ExtraBase = true
	candidates := []Candidate{damaged, goodBackup("last", "nightly", 15*day), goodBackup("older", "nightly", 16*day)}

	result := Evaluate(policy, "nightly", candidates, now)
	require.Equal(t, []string{"older"}, names(result.Expired))
	want := Verdict{now.Add(14 * day), "maxAge; until then, needed to go back that far"}
	require.Equal(t, want, result.Verdicts["last"])
	require.Contains(t, names(Evaluate(policy, "nightly", candidates, result.Next).Expired), "last")
}

func TestWhichBackupTakesThePlaceOfTheLastOneBeforeAWindow(t *testing.T) {
	policy := backupstrategy.Retention{MaxAge: 2 * day, OthersMaxAge: 2 * day}
	for name, c := range map[string]struct {
		change                      func(*Candidate)
		replacesRun, replacesManual bool
	}{
		"a run":                    {change: func(*Candidate) {}, replacesRun: true, replacesManual: true},
		"a run of another Plan":    {change: func(c *Candidate) { c.Plan = "weekly" }, replacesManual: true},
		"a manual Backup":          {change: func(c *Candidate) { c.Manual = true }, replacesManual: true},
		"a run for an application": {change: func(c *Candidate) { c.Delegated = true }},
		"a run that is not good":   {change: func(c *Candidate) { c.Good = false }},
	} {
		next := goodBackup("next", "nightly", 3*day)
		c.change(&next)
		for plan, want := range map[string]bool{"nightly": c.replacesRun, "": c.replacesManual} {
			candidates := []Candidate{goodBackup("new", "nightly", 0), next, goodBackup("last", plan, 4*day)}
			verdict := Evaluate(policy, "nightly", candidates, now).Verdicts["last"]
			require.Equal(t, want, verdict.expiredBy(now), "%s, after a Backup of Plan %q", name, plan)
		}
	}
}

func TestARunThatIsDeletedTakesThePlaceOfNoManualBackup(t *testing.T) {
	policy := backupstrategy.Retention{MaxCount: 1, OthersMaxAge: 2 * day}
	candidates := append(nightly(5), goodBackup("manual", "", 9*day))
	require.Equal(t, []string{"0", "manual"}, kept(policy, candidates))
}

func TestTheRunBeforeTheWindowIsNotReportedAsHoldingTheLog(t *testing.T) {
	base := goodBackup("base", "nightly", 9*day)
	base.LogID = "l"
	candidates := []Candidate{goodBackup("manual", "", 5*day), base}
	_, held := LogHolder(backupstrategy.Retention{MaxAge: 2 * day}, "nightly", candidates, now)
	require.False(t, held)
}

func TestARunThatFailedDuringAnOutageOutlastsTheFirstNewBackup(t *testing.T) {
	policy := backupstrategy.Retention{MaxAge: 14 * day}
	missing := Candidate{Name: "missing", Plan: "nightly", TakenAt: now.Add(-16 * day), FailedAt: now.Add(-15 * day)}
	candidates := []Candidate{goodBackup("damaged", "nightly", 0), missing, goodBackup("older", "nightly", 17*day)}

	require.Empty(t, Evaluate(policy, "nightly", candidates, now).Expired)
	require.Len(t, Evaluate(policy, "nightly", candidates, now.Add(14*day)).Expired, 2)
}

func TestAManualBaseThatOutlastsAllRunsIsReportedAsHoldingTheLog(t *testing.T) {
	base := goodBackup("manual", "nightly", 90*day)
	base.Manual = true
	base.Verified = false // The runs are not verified, and the newest verified Backup always stays.
	base.LogID = "l"
	candidates := append(nightly(15), base)

	for _, policy := range []backupstrategy.Retention{{MaxAge: 14 * day}, {MaxCount: 14}} {
		policy.OthersMaxAge = 30 * day
		_, held := LogHolder(policy, "nightly", candidates, now)
		require.True(t, held, policy.String())
		verdict := Evaluate(policy, "nightly", candidates, now).Verdicts["manual"]
		require.Equal(t, Verdict{Reason: "needed to go back as far as othersMaxAge"}, verdict)
	}
}
