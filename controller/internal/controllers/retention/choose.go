package retention

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
)

// failureGrace is how long a Backup stays after a failed verification. The verification is repeated and may pass,
// and the Backup may be the only one of its week or month.
const failureGrace = 24 * time.Hour

// Copy is what the choice knows of a Backup.
type Copy struct {
	Name     string
	TakenAt  time.Time
	Plan     string    // that made it; empty: none
	Manual   bool      // it names the Plan, but is not one of its scheduled runs
	Good     bool      // it can stand in for older Backups
	FailedAt time.Time // when its verification failed; zero if it has not
	Proven   bool      // its object was read and found whole
	Held     bool      // a restore may need it, or somebody wants it kept
}

// Choice is what goes by the rules.
type Choice struct {
	Going []Copy // the oldest first
	// Successor is the newest good Backup, for whose sake the others may go.
	Successor string
	// Next is when age alone changes the choice; zero: never.
	Next time.Time
}

// Choose says which Backups of one application go by the rules of a Plan: of those that this Plan has made, and of those that no Plan has made. Nothing goes unless a good
// Backup is newer than it, so the last good one stays whatever the rules say, and so does the last proven one. Backups that are not good push out nobody.
func Choose(rules backupstrategy.Retention, plan string, copies []Copy, now time.Time) Choice {
	copies = slices.DeleteFunc(slices.Clone(copies), func(c Copy) bool { return c.TakenAt.After(now) }) // under a wrong clock: who knows how old it is
	slices.SortFunc(copies, func(a, b Copy) int { return cmp.Or(b.TakenAt.Compare(a.TakenAt), cmp.Compare(b.Name, a.Name)) })
	newest := slices.IndexFunc(copies, func(c Copy) bool { return c.Good })
	if newest < 0 {
		return Choice{}
	}
	proven := slices.IndexFunc(copies, func(c Copy) bool { return c.Good && c.Proven })
	choice, newerGood := Choice{Successor: copies[newest].Name}, 0
	periods := periodsOf(rules)
	for i, c := range copies {
		own := c.Plan == plan && !c.Manual
		kept := own && c.Good && periods.keep(c.TakenAt)
		over, at := rules.OthersMaxAge > 0, c.TakenAt.Add(rules.OthersMaxAge)
		switch {
		case own:
			over, at = outlived(rules, newerGood, c.TakenAt)
		case c.Plan != "" && c.Plan != plan:
			over = false
		}
		if own && c.Good {
			newerGood++
		}
		if rechecked := c.FailedAt.Add(failureGrace); rechecked.After(at) {
			at = rechecked
		}
		switch {
		case !over || kept || c.Held || i <= newest || i == proven:
		case at.After(now):
			if choice.Next.IsZero() || at.Before(choice.Next) {
				choice.Next = at
			}
		default:
			choice.Going = append(choice.Going, c)
		}
	}
	slices.Reverse(choice.Going)
	return choice
}

// outlived tells whether a Backup of the Plan goes one day, and when.
func outlived(rules backupstrategy.Retention, newerGood int, takenAt time.Time) (bool, time.Time) {
	switch {
	case rules.MaxCount > 0 && newerGood >= rules.MaxCount:
		return true, time.Time{}
	case rules.MaxAge > 0:
		return true, takenAt.Add(rules.MaxAge)
	}
	return rules.OfPlans() && rules.MaxCount == 0, time.Time{} // what no day, week or month keeps
}

// period keeps the newest Backup of each of its last units, in UTC. Units without a Backup do not count, so that an outage costs none.
type period struct {
	left int
	unit func(time.Time) string
	last string
}

type periods []*period

func periodsOf(rules backupstrategy.Retention) periods {
	return periods{
		{left: rules.Daily, unit: func(t time.Time) string { return t.Format(time.DateOnly) }},
		{left: rules.Weekly, unit: func(t time.Time) string {
			year, week := t.ISOWeek()
			return fmt.Sprint(year, "/", week)
		}},
		{left: rules.Monthly, unit: func(t time.Time) string { return t.Format("2006-01") }},
	}
}

// keep takes Backups from the newest to the oldest.
func (p periods) keep(takenAt time.Time) bool {
	kept := false
	for _, each := range p {
		if unit := each.unit(takenAt.UTC()); each.left > 0 && unit != each.last {
			each.left, each.last, kept = each.left-1, unit, true
		}
	}
	return kept
}
