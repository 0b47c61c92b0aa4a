package retention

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

// nightly are Backups of one Plan, named by their age in days.
func nightly(days int) []Copy {
	copies := make([]Copy, 0, days)
	for i := range days {
		copies = append(copies, Copy{Name: fmt.Sprint(i), TakenAt: now.Add(-time.Duration(i)*day - time.Hour), Plan: "nightly", Good: true})
	}
	return copies
}

func names(copies []Copy) []string {
	list := make([]string, 0, len(copies))
	for _, c := range copies {
		list = append(list, c.Name)
	}
	return list
}

// left are the names of those that stay.
func left(rules backupstrategy.Retention, copies []Copy) []string {
	going := names(Choose(rules, "nightly", copies, now).Going)
	return names(slices.DeleteFunc(slices.Clone(copies), func(c Copy) bool { return slices.Contains(going, c.Name) }))
}

func TestRules(t *testing.T) {
	for _, c := range []struct {
		rules backupstrategy.Retention
		days  int
		want  []string
	}{
		{backupstrategy.Retention{}, 3, []string{"0", "1", "2"}},
		{backupstrategy.Retention{MaxCount: 2}, 5, []string{"0", "1"}},
		{backupstrategy.Retention{MaxAge: 3 * day}, 9, []string{"0", "1", "2"}},
		{backupstrategy.Retention{MaxAge: 3 * day, MaxCount: 2}, 9, []string{"0", "1"}},
		{backupstrategy.Retention{Daily: 3}, 9, []string{"0", "1", "2"}},
		// 20 November 2026 is a Friday: the newest of each week are of that day and of two Sundays.
		{backupstrategy.Retention{Weekly: 3}, 30, []string{"0", "5", "12"}},
		{backupstrategy.Retention{Monthly: 2}, 60, []string{"0", "20"}},
		{backupstrategy.Retention{MaxCount: 2, Weekly: 2, Monthly: 2}, 60, []string{"0", "1", "5", "20"}},
		{backupstrategy.Retention{OthersMaxAge: day}, 9, []string{"0", "1", "2", "3", "4", "5", "6", "7", "8"}},
	} {
		require.Equal(t, c.want, left(c.rules, nightly(c.days)), c.rules.String())
	}
}

func TestWhatStaysWhateverTheRulesSay(t *testing.T) {
	one := backupstrategy.Retention{MaxCount: 1, MaxAge: day}
	for name, c := range map[string]struct {
		change func([]Copy)
		want   []string
	}{
		"a doubtful newer one pushes out nobody":    {func(c []Copy) { c[0].Good, c[1].Good = false, false }, []string{"0", "1", "2"}},
		"the last proven one, until a newer one is": {func(c []Copy) { c[2].Proven = true }, []string{"0", "2"}},
		"one that a restore uses":                   {func(c []Copy) { c[3].Held = true }, []string{"0", "3"}},
		"those of another Plan":                     {func(c []Copy) { c[3].Plan = "weekly" }, []string{"0", "3"}},
		"those made by hand":                        {func(c []Copy) { c[3].Plan = "" }, []string{"0", "3"}},
		"all, where none is good": {func(c []Copy) {
			for i := range c {
				c[i].Good = false
			}
		}, []string{"0", "1", "2", "3"}},
		"one of the future, which pushes out nobody": {func(c []Copy) { c[3].TakenAt = now.Add(day) }, []string{"0", "3"}},
	} {
		copies := nightly(4)
		c.change(copies)
		require.Equal(t, c.want, left(one, copies), name)
	}
}

func TestTheNextChangeByAge(t *testing.T) {
	copies := nightly(3)
	choice := Choose(backupstrategy.Retention{MaxAge: 5 * day}, "nightly", copies, now)
	require.Empty(t, choice.Going)
	require.Equal(t, copies[2].TakenAt.Add(5*day), choice.Next)
	require.Equal(t, []string{"2"}, names(Choose(backupstrategy.Retention{MaxAge: 5 * day}, "nightly", copies, choice.Next).Going))
}

// history is anything that may come together in a namespace, also what should not.
func history(r *rand.Rand) (backupstrategy.Retention, []Copy) {
	few := func(n int) int { return max(0, r.IntN(2*n)-n) }
	rules := backupstrategy.Retention{
		MaxCount: few(8), MaxAge: time.Duration(few(60)) * day, Daily: few(10), Weekly: few(6), Monthly: few(4), OthersMaxAge: time.Duration(few(90)) * day,
	}
	copies := make([]Copy, r.IntN(80))
	for i := range copies {
		copies[i] = Copy{
			Name: fmt.Sprint(i), TakenAt: now.Add(-time.Duration(r.IntN(120*24)-12) * time.Hour), Plan: []string{"nightly", "nightly", "weekly", ""}[r.IntN(4)],
			Good: r.IntN(5) > 0, Proven: r.IntN(3) == 0, Held: r.IntN(12) == 0,
		}
	}
	return rules, copies
}

func newestOf(copies []Copy, which func(Copy) bool) string {
	newest := Copy{}
	for _, c := range copies {
		if which(c) && !c.TakenAt.After(now) && c.TakenAt.After(newest.TakenAt) {
			newest = c
		}
	}
	return newest.Name
}

// The promises hold for histories that nobody thought of.
func TestPropertiesOfTheChoice(t *testing.T) {
	removed := 0
	for seed := range uint64(2000) {
		r := rand.New(rand.NewPCG(seed, 14))
		rules, copies := history(r)
		choice := Choose(rules, "nightly", copies, now)
		going := names(choice.Going)
		removed += len(going)
		why := fmt.Sprintf("seed %d, %s", seed, rules)
		good := func(c Copy) bool { return c.Good }
		proven := func(c Copy) bool { return c.Good && c.Proven }
		for _, which := range []func(Copy) bool{good, proven} {
			last := newestOf(copies, which)
			at := slices.IndexFunc(copies, func(c Copy) bool { return c.Name == last })
			twins := at >= 0 && slices.ContainsFunc(copies, func(c Copy) bool { return which(c) && c.Name != last && c.TakenAt.Equal(copies[at].TakenAt) })
			require.True(t, twins || !slices.Contains(going, last), "%s: the last good one", why)
		}
		for _, c := range choice.Going {
			require.False(t, c.Held, "%s: %s is in use", why, c.Name)
			require.NotEqual(t, "weekly", c.Plan, why)
			if c.Plan == "" {
				require.True(t, rules.OthersMaxAge > 0 && now.Sub(c.TakenAt) >= rules.OthersMaxAge, "%s: %s was made by hand", why, c.Name)
			}
			require.True(t, slices.ContainsFunc(copies, func(o Copy) bool {
				return o.Good && o.Name == choice.Successor && !o.TakenAt.Before(c.TakenAt) && !o.TakenAt.After(now)
			}), why)
		}

		// Whatever part of it was removed, in whatever order the rest is listed, the rest of the choice is the same: so it is for whoever is killed, and for two at once.
		rest := slices.DeleteFunc(slices.Clone(copies), func(c Copy) bool { return slices.Contains(going, c.Name) && r.IntN(2) == 0 })
		r.Shuffle(len(rest), func(i, j int) { rest[i], rest[j] = rest[j], rest[i] })
		want := slices.DeleteFunc(slices.Clone(going), func(name string) bool { return !slices.Contains(names(rest), name) })
		again := Choose(rules, "nightly", rest, now)
		require.ElementsMatch(t, want, names(again.Going), why)
		require.Equal(t, choice.Successor, again.Successor, why)

		// A newer one that is not good takes nobody's place.
		doubtful := append(slices.Clone(copies), Copy{Name: "doubtful", TakenAt: now, Plan: "nightly", Proven: true})
		require.Equal(t, going, names(Choose(rules, "nightly", doubtful, now).Going), why)
	}
	require.Greater(t, removed, 4000, "the histories are such that something goes")
}

func TestABackupStaysForADayAfterAFailedVerification(t *testing.T) {
	rules, copies := backupstrategy.Retention{Daily: 3}, nightly(3)
	copies[2].Good, copies[2].FailedAt = false, now.Add(-time.Minute)
	choice := Choose(rules, "nightly", copies, now)
	require.Empty(t, choice.Going)
	require.Equal(t, copies[2].FailedAt.Add(day), choice.Next)
	require.Equal(t, []string{"2"}, names(Choose(rules, "nightly", copies, choice.Next).Going))
}
