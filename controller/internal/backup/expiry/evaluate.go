// Package expiry decides which Backups a retention policy expires, as pure functions. The controller acts on the result, and the plugin
// shows it.
package expiry

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/goodstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/offsite"
)

// failureGrace is how long a Backup stays after a failed verification. The verification is repeated and may pass,
// and the Backup may be the only one of its week or month.
const failureGrace = 24 * time.Hour

// delegatedMaxAge bounds what Kubernetes applications add to the store of an etcd's owner.
const delegatedMaxAge = 7 * 24 * time.Hour

// Candidate is what Evaluate needs to know about a Backup.
type Candidate struct {
	Name      string
	TakenAt   time.Time
	Plan      string    // the Plan that it refers to, if any
	Manual    bool      // it names the Plan, but is not one of its scheduled runs
	ExtraBase bool      // it was taken for a change log without a base; it expires with the scheduled runs, but displaces none
	Delegated bool      // it is a run for descendants, or the safety snapshot of a Kubernetes application
	Usable    bool      // it can be restored, as far as is known
	Good      bool      // it can replace older Backups
	FailedAt  time.Time // when its verification failed; zero if it has not
	Verified  bool      // its object passed verification
	Protected string    // why no rule may delete it, if so: a restore may need it, or it is pinned or exempt
	HeldUntil time.Time // until when it waits for a copy in a mirror; zero if it waits for none
	MarkedBy  string    // the Plan that marked it for deletion; Evaluate ignores it
	// NeededByLog means that it is a base within changeLog.retention, or the newest one before that.
	NeededByLog bool
	// ControlPlanes and HalfRestored are those of its goodstate.State, if it is good.
	ControlPlanes map[string]string
	HalfRestored  []string
}

// Evaluation is the result of applying a retention policy.
type Evaluation struct {
	Expired []Candidate // oldest first
	// Successor is the newest good Backup. The others may be deleted only while it exists.
	Successor string
	// Next is when the next Backup expires by age, or zero.
	Next time.Time
	// Verdicts has an entry for each candidate, by name.
	Verdicts map[string]Verdict
}

// Verdict is what retention does with one Backup, unless newer Backups change it.
type Verdict struct {
	// Expires is when the Backup is deleted. It is the present for one that has expired, and zero for one that is kept.
	Expires time.Time `json:"expires,omitzero"`
	// Reason names the rule that keeps or deletes it.
	Reason string `json:"reason"`
}

const noRule = "no rule applies"

// Evaluate applies a Plan's policy to one application's Backups: the Plan's own, and manual ones. A Backup expires only if a newer one is
// good, so the newest good ones and the last verified one always stay. Only good Backups displace others.
func Evaluate(policy backupstrategy.Retention, plan string, candidates []Candidate, now time.Time) Evaluation {
	candidates = slices.Clone(candidates)
	slices.SortFunc(candidates, func(a, b Candidate) int { return cmp.Or(b.TakenAt.Compare(a.TakenAt), cmp.Compare(b.Name, a.Name)) })
	result := Evaluation{Verdicts: make(map[string]Verdict, len(candidates))}
	w := walk{policy: policy, plan: plan, now: now, periods: periodsOf(policy), good: newestGood(candidates, now)}
	for _, c := range candidates {
		v := w.next(c)
		result.Verdicts[c.Name] = v
		switch {
		case v.Expires.IsZero():
		case !v.Expires.After(now):
			result.Expired = append(result.Expired, c)
		case result.Next.IsZero() || v.Expires.Before(result.Next):
			result.Next = v.Expires
		}
	}
	slices.Reverse(result.Expired)
	result.Successor = w.successor
	return result
}

func newestGood(candidates []Candidate, now time.Time) goodstate.Choice {
	var states []goodstate.State
	for _, c := range candidates {
		if c.Good && !c.TakenAt.After(now) {
			states = append(states, goodstate.State{
				Name: c.Name, Time: c.TakenAt, ControlPlanes: c.ControlPlanes, HalfRestored: c.HalfRestored,
			})
		}
	}
	return goodstate.Choose(states)
}

// walk judges Backups from the newest to the oldest.
type walk struct {
	policy  backupstrategy.Retention
	plan    string
	now     time.Time
	periods periods
	good    goodstate.Choice

	successor     string // the newest good Backup so far
	newerVerified bool   // a good Backup so far was verified
	newerGood     int    // the Plan's own good Backups so far
}

func (w *walk) next(c Candidate) Verdict {
	if c.TakenAt.After(w.now) { // its age is unknown
		return Verdict{Reason: "dated in the future"}
	}
	v := w.byRules(c)
	if limit := w.expires(c, delegatedMaxAge, "taken for an application"); c.Delegated && w.policy.On() && limit.overrides(v) {
		v = limit
	}
	switch {
	case c.Protected != "":
		v = Verdict{Reason: c.Protected}
	case w.successor == "" && c.Good:
		v = Verdict{Reason: "newest good Backup"}
	case w.successor == "":
		v = Verdict{Reason: "no newer good Backup"}
	case w.good.FallbackIn(c.Name) != "" && !v.Expires.IsZero():
		v = Verdict{Reason: "newest good Backup of half-restored control plane " + w.good.FallbackIn(c.Name)}
	case w.good.Needs(c.Name) && !v.Expires.IsZero():
		v = Verdict{Reason: "newest good Backup of deleted control plane " + w.good.LostIn(c.Name)}
	case c.Good && c.Verified && !w.newerVerified:
		v = Verdict{Reason: "newest verified Backup"}
	case !v.Expires.IsZero() && c.NeededByLog:
		v = Verdict{Reason: "base for changeLog.retention"}
	case !v.Expires.IsZero() && c.HeldUntil.Equal(offsite.UntilCopied):
		v = Verdict{Reason: "base of a change log that a mirror is copying"}
	case !v.Expires.IsZero() && c.HeldUntil.After(v.Expires):
		v = Verdict{c.HeldUntil, v.Reason + "; waits for its off-site copy"}
	}
	if c.Good {
		w.successor, w.newerVerified = cmp.Or(w.successor, c.Name), w.newerVerified || c.Verified
	}
	return v
}

// byRules applies the policy alone, and counts the Backup against it.
func (w *walk) byRules(c Candidate) Verdict {
	own, policy := c.Plan == w.plan && !c.Manual, w.policy
	newerGood := w.newerGood
	if own && c.Good {
		if rule := w.count(c); rule != "" {
			return Verdict{Reason: rule}
		}
	}
	switch {
	case !own && policy.OthersMaxAge > 0 && (c.Plan == "" || c.Plan == w.plan):
		return w.expires(c, policy.OthersMaxAge, "othersMaxAge")
	case !own || !policy.OfPlans():
		return Verdict{Reason: noRule}
	case policy.MaxCount > 0 && newerGood >= policy.MaxCount:
		return w.expires(c, 0, "maxCount")
	case policy.MaxAge > 0:
		return w.expires(c, policy.MaxAge, "maxAge")
	case policy.MaxCount > 0:
		return Verdict{Reason: "within maxCount"}
	}
	return w.expires(c, 0, "not a daily, weekly or monthly one")
}

// count counts one of the Plan's good Backups, and returns the period that keeps it, if any.
func (w *walk) count(c Candidate) string {
	if c.ExtraBase {
		return w.periods.cover(c.TakenAt)
	}
	w.newerGood++
	return w.periods.keep(c.TakenAt)
}

func (w *walk) expires(c Candidate, age time.Duration, rule string) Verdict {
	return Verdict{slices.MaxFunc([]time.Time{w.now, c.TakenAt.Add(age), c.FailedAt.Add(failureGrace)}, time.Time.Compare), rule}
}

// period keeps the newest Backup of each of its last days, weeks or months, in UTC. Units without a Backup do not count, so an outage does
// not reduce the number of Backups kept.
type period struct {
	name string
	left int
	unit func(time.Time) string
	last string
}

type periods []*period

func periodsOf(policy backupstrategy.Retention) periods {
	return periods{
		{name: "daily", left: policy.Daily, unit: func(t time.Time) string { return t.Format(time.DateOnly) }},
		{name: "weekly", left: policy.Weekly, unit: func(t time.Time) string {
			year, week := t.ISOWeek()
			return fmt.Sprint(year, "/", week)
		}},
		{name: "monthly", left: policy.Monthly, unit: func(t time.Time) string { return t.Format("2006-01") }},
	}
}

// cover returns the shortest period of the policy if that has not reached its oldest unit before this time. It uses up no unit.
func (p periods) cover(takenAt time.Time) string {
	for _, each := range p {
		switch {
		case each.left > 0, each.last == each.unit(takenAt.UTC()):
			return "base within " + each.name
		case each.last != "":
			return ""
		}
	}
	return ""
}

// keep returns the longest period that keeps a Backup, if any. It must be called from the newest Backup to the oldest.
func (p periods) keep(takenAt time.Time) (kept string) {
	for _, each := range p {
		if unit := each.unit(takenAt.UTC()); each.left > 0 && unit != each.last {
			each.left, each.last, kept = each.left-1, unit, each.name
		}
	}
	return kept
}
