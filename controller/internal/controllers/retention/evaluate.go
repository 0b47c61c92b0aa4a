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

// Candidate is what Evaluate needs to know about a Backup.
type Candidate struct {
	Name      string
	TakenAt   time.Time
	Plan      string    // the Plan that it refers to, if any
	Manual    bool      // it names the Plan, but is not one of its scheduled runs
	Good      bool      // it can replace older Backups
	FailedAt  time.Time // when its verification failed; zero if it has not
	Verified  bool      // its object passed verification
	Protected bool      // a restore may need it, or it is pinned or exempt
}

// Evaluation is the result of applying a retention policy.
type Evaluation struct {
	Expired []Candidate // oldest first
	// Successor is the newest good Backup. The others may be deleted only while it exists.
	Successor string
	// Next is when the next Backup expires by age, or zero.
	Next time.Time
}

// Evaluate applies a Plan's policy to one application's Backups: the Plan's own, and manual ones. A Backup expires only if a newer one is
// good, so the last good one and the last verified one always stay. Only good Backups displace others.
func Evaluate(policy backupstrategy.Retention, plan string, candidates []Candidate, now time.Time) Evaluation {
	candidates = slices.DeleteFunc(slices.Clone(candidates), func(c Candidate) bool { return c.TakenAt.After(now) }) // its age is unknown
	slices.SortFunc(candidates, func(a, b Candidate) int { return cmp.Or(b.TakenAt.Compare(a.TakenAt), cmp.Compare(b.Name, a.Name)) })
	newest := slices.IndexFunc(candidates, func(c Candidate) bool { return c.Good })
	if newest < 0 {
		return Evaluation{}
	}
	verified := slices.IndexFunc(candidates, func(c Candidate) bool { return c.Good && c.Verified })
	result, newerGood := Evaluation{Successor: candidates[newest].Name}, 0
	periods := periodsOf(policy)
	for i, c := range candidates {
		own := c.Plan == plan && !c.Manual
		kept := own && c.Good && periods.keep(c.TakenAt)
		expires, at := policy.OthersMaxAge > 0, c.TakenAt.Add(policy.OthersMaxAge)
		switch {
		case own:
			expires, at = expiry(policy, newerGood, c.TakenAt)
		case c.Plan != "" && c.Plan != plan:
			expires = false
		}
		if own && c.Good {
			newerGood++
		}
		if rechecked := c.FailedAt.Add(failureGrace); rechecked.After(at) {
			at = rechecked
		}
		switch {
		case !expires || kept || c.Protected || i <= newest || i == verified:
		case at.After(now):
			if result.Next.IsZero() || at.Before(result.Next) {
				result.Next = at
			}
		default:
			result.Expired = append(result.Expired, c)
		}
	}
	slices.Reverse(result.Expired)
	return result
}

// expiry reports whether a Backup of the Plan ever expires, and when.
func expiry(policy backupstrategy.Retention, newerGood int, takenAt time.Time) (bool, time.Time) {
	switch {
	case policy.MaxCount > 0 && newerGood >= policy.MaxCount:
		return true, time.Time{}
	case policy.MaxAge > 0:
		return true, takenAt.Add(policy.MaxAge)
	}
	return policy.OfPlans() && policy.MaxCount == 0, time.Time{} // expired, unless a daily, weekly or monthly rule keeps it
}

// period keeps the newest Backup of each of its last days, weeks or months, in UTC. Units without a Backup do not count, so an outage does
// not reduce the number of Backups kept.
type period struct {
	left int
	unit func(time.Time) string
	last string
}

type periods []*period

func periodsOf(policy backupstrategy.Retention) periods {
	return periods{
		{left: policy.Daily, unit: func(t time.Time) string { return t.Format(time.DateOnly) }},
		{left: policy.Weekly, unit: func(t time.Time) string {
			year, week := t.ISOWeek()
			return fmt.Sprint(year, "/", week)
		}},
		{left: policy.Monthly, unit: func(t time.Time) string { return t.Format("2006-01") }},
	}
}

// keep reports whether any period keeps a Backup. It must be called from the newest Backup to the oldest.
func (p periods) keep(takenAt time.Time) bool {
	kept := false
	for _, each := range p {
		if unit := each.unit(takenAt.UTC()); each.left > 0 && unit != each.last {
			each.left, each.last, kept = each.left-1, unit, true
		}
	}
	return kept
}
