package retentionpolicy

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
)

const day = 24 * time.Hour

var now = time.Date(2026, 11, 20, 3, 0, 0, 0, time.UTC)

// nightly returns Backups of one Plan, named by their age in days.
func nightly(days int) []Candidate {
	candidates := make([]Candidate, 0, days)
	for i := range days {
		candidates = append(candidates, Candidate{
			Name: fmt.Sprint(i), TakenAt: now.Add(-time.Duration(i)*day - time.Hour), Plan: "nightly", Good: true,
		})
	}
	return candidates
}

func names(candidates []Candidate) []string {
	list := make([]string, 0, len(candidates))
	for _, c := range candidates {
		list = append(list, c.Name)
	}
	return list
}

// kept returns the names of the Backups that do not expire.
func kept(policy backupstrategy.Retention, candidates []Candidate) []string {
	expired := names(Evaluate(policy, "nightly", candidates, now).Expired)
	return names(slices.DeleteFunc(slices.Clone(candidates), func(c Candidate) bool { return slices.Contains(expired, c.Name) }))
}

func TestRules(t *testing.T) {
	for _, c := range []struct {
		policy backupstrategy.Retention
		days   int
		want   []string
	}{
		{backupstrategy.Retention{}, 3, []string{"0", "1", "2"}},
		{backupstrategy.Retention{MaxCount: 2}, 5, []string{"0", "1"}},
		{backupstrategy.Retention{MaxAge: 3 * day}, 9, []string{"0", "1", "2", "3"}},
		{backupstrategy.Retention{MaxAge: 3 * day, MaxCount: 2}, 9, []string{"0", "1"}},
		{backupstrategy.Retention{Daily: 3}, 9, []string{"0", "1", "2"}},
		// 20 November 2026 is a Friday: the newest of each week are of that day and of two Sundays.
		{backupstrategy.Retention{Weekly: 3}, 30, []string{"0", "5", "12"}},
		{backupstrategy.Retention{Monthly: 2}, 60, []string{"0", "20"}},
		{backupstrategy.Retention{MaxCount: 2, Weekly: 2, Monthly: 2}, 60, []string{"0", "1", "5", "20"}},
		{backupstrategy.Retention{OthersMaxAge: day}, 9, []string{"0", "1", "2", "3", "4", "5", "6", "7", "8"}},
	} {
		require.Equal(t, c.want, kept(c.policy, nightly(c.days)), c.policy.String())
	}
}

func TestBackupsThatNoPolicyExpires(t *testing.T) {
	one := backupstrategy.Retention{MaxCount: 1, MaxAge: day}
	for name, c := range map[string]struct {
		change func([]Candidate)
		want   []string
	}{
		"a bad newer one displaces no other": {func(c []Candidate) {
			c[0].Good = false
			c[1].Good = false
		}, []string{"0", "1", "2"}},
		"the last verified one":   {func(c []Candidate) { c[2].Verified = true }, []string{"0", "2"}},
		"one that a restore uses": {func(c []Candidate) { c[3].Protected = "in use" }, []string{"0", "3"}},
		"those of another Plan":   {func(c []Candidate) { c[3].Plan = "weekly" }, []string{"0", "3"}},
		"manual ones":             {func(c []Candidate) { c[3].Plan = "" }, []string{"0", "3"}},
		"all, if none is good": {func(c []Candidate) {
			for i := range c {
				c[i].Good = false
			}
		}, []string{"0", "1", "2", "3"}},
		"one dated in the future, which displaces no other": {func(c []Candidate) { c[3].TakenAt = now.Add(day) }, []string{"0", "3"}},
	} {
		candidates := nightly(4)
		c.change(candidates)
		require.Equal(t, c.want, kept(one, candidates), name)
	}
}

func TestTheNextChangeByAge(t *testing.T) {
	candidates := nightly(3)
	result := Evaluate(backupstrategy.Retention{MaxAge: 5 * day}, "nightly", candidates, now)
	require.Empty(t, result.Expired)
	require.Equal(t, candidates[1].TakenAt.Add(5*day), result.Next)
	require.Equal(t, []string{"2"}, names(Evaluate(backupstrategy.Retention{MaxAge: 5 * day}, "nightly", candidates, result.Next).Expired))
}

// history returns a random policy and random Backups, including implausible ones.
func history(r *rand.Rand) (backupstrategy.Retention, []Candidate) {
	few := func(n int) int { return max(0, r.IntN(2*n)-n) }
	policy := backupstrategy.Retention{
		MaxCount: few(8), MaxAge: time.Duration(few(60)) * day, Daily: few(10), Weekly: few(6), Monthly: few(4),
		OthersMaxAge: time.Duration(few(90)) * day,
	}
	candidates := make([]Candidate, r.IntN(80))
	for i := range candidates {
		candidates[i] = Candidate{
			Name: fmt.Sprint(i), TakenAt: now.Add(-time.Duration(r.IntN(120*24)-12) * time.Hour),
			Plan: []string{"nightly", "nightly", "weekly", ""}[r.IntN(4)],
			Good: r.IntN(5) > 0, Verified: r.IntN(3) == 0, Protected: map[int]string{0: "in use"}[r.IntN(12)],
		}
	}
	return policy, candidates
}

func newestOf(candidates []Candidate, which func(Candidate) bool) string {
	newest := Candidate{}
	for _, c := range candidates {
		if which(c) && !c.TakenAt.After(now) && c.TakenAt.After(newest.TakenAt) {
			newest = c
		}
	}
	return newest.Name
}

// The guarantees hold for random histories.
func TestEvaluateProperties(t *testing.T) {
	removed := 0
	for seed := range uint64(2000) {
		r := rand.New(rand.NewPCG(seed, 14))
		policy, candidates := history(r)
		result := Evaluate(policy, "nightly", candidates, now)
		expired := names(result.Expired)
		removed += len(expired)
		why := fmt.Sprintf("seed %d, %s", seed, policy)
		good := func(c Candidate) bool { return c.Good }
		verified := func(c Candidate) bool { return c.Good && c.Verified }
		for _, which := range []func(Candidate) bool{good, verified} {
			last := newestOf(candidates, which)
			at := slices.IndexFunc(candidates, func(c Candidate) bool { return c.Name == last })
			twins := at >= 0 && slices.ContainsFunc(candidates, func(c Candidate) bool {
				return which(c) && c.Name != last && c.TakenAt.Equal(candidates[at].TakenAt)
			})
			require.True(t, twins || !slices.Contains(expired, last), "%s: the last good one", why)
		}
		for _, c := range result.Expired {
			require.Empty(t, c.Protected, "%s: %s is in use", why, c.Name)
			require.NotEqual(t, "weekly", c.Plan, why)
			if c.Plan == "" {
				require.True(t, policy.OthersMaxAge > 0 && now.Sub(c.TakenAt) >= policy.OthersMaxAge, "%s: %s is a manual Backup", why, c.Name)
			}
			require.True(t, slices.ContainsFunc(candidates, func(o Candidate) bool {
				inOrder := !o.TakenAt.Before(c.TakenAt) && !o.TakenAt.After(now)
				return o.Good && o.Name == result.Successor && inOrder
			}), why)
		}

		// The result does not depend on the order of the input or on how many expired Backups are already deleted, so restarts and concurrent
		// controllers agree.
		rest := slices.DeleteFunc(slices.Clone(candidates), func(c Candidate) bool { return slices.Contains(expired, c.Name) && r.IntN(2) == 0 })
		r.Shuffle(len(rest), func(i, j int) { rest[i], rest[j] = rest[j], rest[i] })
		want := slices.DeleteFunc(slices.Clone(expired), func(name string) bool { return !slices.Contains(names(rest), name) })
		again := Evaluate(policy, "nightly", rest, now)
		require.ElementsMatch(t, want, names(again.Expired), why)
		require.Equal(t, result.Successor, again.Successor, why)

		// A newer Backup that is not good displaces no other.
		bad := append(slices.Clone(candidates), Candidate{Name: "bad", TakenAt: now, Plan: "nightly", Verified: true})
		require.Equal(t, expired, names(Evaluate(policy, "nightly", bad, now).Expired), why)
	}
	require.Greater(t, removed, 4000, "the histories expire enough Backups")
}

func TestABackupStaysForADayAfterAFailedVerification(t *testing.T) {
	policy := backupstrategy.Retention{Daily: 3}
	candidates := nightly(3)
	candidates[2].Good = false
	candidates[2].FailedAt = now.Add(-time.Minute)
	result := Evaluate(policy, "nightly", candidates, now)
	require.Empty(t, result.Expired)
	require.Equal(t, candidates[2].FailedAt.Add(day), result.Next)
	require.Equal(t, []string{"2"}, names(Evaluate(policy, "nightly", candidates, result.Next).Expired))
}
