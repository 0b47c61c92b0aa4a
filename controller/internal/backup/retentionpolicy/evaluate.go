// Package retentionpolicy decides which Backups a retention policy expires, as pure functions. The retention controller acts on
// the result, and the plugin shows it.
//
// Scope.CandidateOf collects the facts about one Backup, and Evaluate decides from these facts. Forecast combines the
// results of all Plans of an application.
//
// A "good" Backup can replace older Backups. It is usable, and belongs to the lineage of the running cluster. Imports,
// safety snapshots and Backups with only half-restored control planes are never good.
package retentionpolicy

import (
	"cmp"
	"slices"
	"time"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/goodstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/mirroring"
)

// failureGrace is how long a Backup stays after a failed verification. The verification is repeated and may pass,
// and the Backup may be the only Backup of its week or month.
const failureGrace = 24 * time.Hour

// delegatedMaxAge limits the age of the Backups that were taken for Kubernetes applications. These Backups take up
// space in the store of another tenant, which owns the etcd.
const delegatedMaxAge = 7 * 24 * time.Hour

// Evaluation is the result of applying a retention policy.
type Evaluation struct {
	// Expired are the Backups that are to be deleted now, oldest first.
	Expired []Candidate
	// Successor is the name of the newest good Backup. The expired Backups may be deleted only while it exists.
	Successor string
	// Next is when the next Backup expires by age. It is zero if no Backup will.
	Next time.Time
	// Verdicts has an entry for each candidate, by name.
	Verdicts map[string]Verdict
}

// Verdict is what retention does with one Backup. The verdict may change when newer Backups are taken.
type Verdict struct {
	// Expires is when the Backup is deleted. It is the current time if the Backup has expired already, and zero if
	// the Backup is kept.
	Expires time.Time `json:"expires,omitzero"`
	// Reason names the rule that keeps or deletes the Backup.
	Reason string `json:"reason"`
}

// noRule is the reason for keeping a Backup that the policy does not cover.
const noRule = "no rule applies"

// deletes reports whether the verdict deletes the Backup, now or later.
func (v Verdict) deletes() bool { return !v.Expires.IsZero() }

// expiredBy reports whether the verdict deletes the Backup at or before a time.
func (v Verdict) expiredBy(now time.Time) bool { return v.deletes() && !v.Expires.After(now) }

// overrides reports whether v wins over another verdict for the same Backup. Deleting wins over keeping, and an earlier
// deletion wins over a later deletion. A verdict that keeps the Backup wins only over noRule.
func (v Verdict) overrides(other Verdict) bool {
	if !v.deletes() {
		return other.Reason == noRule
	}
	if !other.deletes() {
		return true
	}
	return v.Expires.Before(other.Expires)
}

// Evaluate applies a Plan's policy to the Backups of one application. The policy covers the Plan's own Backups, the
// manual Backups and the safety snapshots. The runs of a replaced default Plan keep their policy.
//
// A Backup expires only if a newer Backup is good, and only good Backups count towards the limits of the policy. The
// newest good Backup and the newest verified Backup always stay.
func Evaluate(policy backupstrategy.Retention, plan string, candidates []Candidate, now time.Time) Evaluation {
	candidates = slices.Clone(candidates)
	slices.SortFunc(candidates, newestFirst)

	e := evaluator{
		policy:     policy,
		plan:       plan,
		now:        now,
		goodStates: chooseGoodStates(candidates, now),
		periods:    periodsOf(policy),
		restores:   restoresAmong(candidates, now),
	}
	result := Evaluation{Verdicts: make(map[string]Verdict, len(candidates))}
	for _, candidate := range candidates {
		result.add(candidate, e.evaluateNext(candidate), now)
	}

	slices.Reverse(result.Expired)
	result.Successor = e.successor
	return result
}

// add enters the verdict for one Backup into the result.
func (e *Evaluation) add(candidate Candidate, verdict Verdict, now time.Time) {
	e.Verdicts[candidate.Name] = verdict
	if !verdict.deletes() {
		return
	}
	if !verdict.Expires.After(now) {
		e.Expired = append(e.Expired, candidate)
		return
	}
	if e.Next.IsZero() || verdict.Expires.Before(e.Next) {
		e.Next = verdict.Expires
	}
}

func newestFirst(a, b Candidate) int {
	return cmp.Or(b.TakenAt.Compare(a.TakenAt), cmp.Compare(b.Name, a.Name))
}

// chooseGoodStates finds the Backups that a recovery would start from, for the etcd and for each control plane.
func chooseGoodStates(candidates []Candidate, now time.Time) goodstate.Choice {
	var states []goodstate.State
	for _, candidate := range candidates {
		if !candidate.Good || candidate.TakenAt.After(now) {
			continue
		}
		states = append(states, goodstate.State{
			Name:          candidate.Name,
			Time:          candidate.TakenAt,
			ControlPlanes: candidate.ControlPlanes,
			HalfRestored:  candidate.HalfRestored,
			NotWhole:      candidate.NotWhole,
		})
	}
	return goodstate.Choose(states)
}

// evaluator visits the Backups from the newest to the oldest, because each verdict depends on the newer Backups.
type evaluator struct {
	policy     backupstrategy.Retention
	plan       string
	now        time.Time
	goodStates goodstate.Choice
	restores   restores

	// The other fields describe the Backups that were visited so far.

	// periods has the days, weeks and months that do not have their Backup yet.
	periods periods
	// successor is the name of the newest good Backup.
	successor string
	// foundVerified means that one of the good Backups is verified.
	foundVerified bool
	// scheduledCount is the number of good Backups from the Plan's scheduled runs.
	scheduledCount int
	// nextRun and nextBackup are the times of the oldest Backups that can start the windows of maxAge and othersMaxAge.
	nextRun    time.Time
	nextBackup time.Time
	// replaced counts the runs of a replaced default Plan. It is nil until the first of them.
	replaced *evaluator
}

// evaluateNext returns the verdict for a Backup that is older than all Backups visited so far.
func (e *evaluator) evaluateNext(candidate Candidate) Verdict {
	if candidate.TakenAt.After(e.now) { // The age of such a Backup is unknown.
		return Verdict{Reason: "dated in the future"}
	}

	verdict := e.applyPolicy(candidate)
	verdict = e.limitDelegated(candidate, verdict)
	verdict = e.applyExceptions(candidate, verdict)
	e.noteWindowStart(candidate, verdict)

	if candidate.supersedesOlder() && e.successor == "" {
		e.successor = candidate.Name
	}
	if candidate.supersedesOlder() && candidate.Verified {
		e.foundVerified = true
	}
	return verdict
}

// applyPolicy returns the verdict of the policy's rules alone.
func (e *evaluator) applyPolicy(candidate Candidate) Verdict {
	if candidate.isRunOf(e.plan) {
		return e.applyPolicyToRun(candidate)
	}
	if candidate.ReplacedPolicy != nil {
		return e.applyReplacedPolicy(candidate)
	}

	if candidate.ExpiresByMaxAge(e.policy) {
		return e.expireAtAge(candidate, e.policy.MaxAge, "maxAge")
	}

	// The remaining Backups are manual, or belong to another Plan, which has its own policy.
	ofAnotherPlan := candidate.Plan != "" && candidate.Plan != e.plan
	if e.policy.OthersMaxAge > 0 && !ofAnotherPlan {
		return e.expireAfterWindow(candidate, e.nextBackup, e.policy.OthersMaxAge, "othersMaxAge")
	}
	return Verdict{Reason: noRule}
}

// applyPolicyToRun returns the verdict for one of the Plan's own runs, and counts the run towards the policy's limits.
// A daily, weekly or monthly Backup is kept whatever maxCount and maxAge say.
func (e *evaluator) applyPolicyToRun(candidate Candidate) Verdict {
	newerRuns := e.scheduledCount
	if candidate.Good {
		if keptBy := e.countGoodRun(candidate); keptBy != "" {
			return Verdict{Reason: keptBy}
		}
	}

	const atOnce = 0
	hasRuleForRuns := e.policy.OfPlans()
	switch {
	case !hasRuleForRuns:
		return Verdict{Reason: noRule}
	case e.policy.MaxCount > 0 && newerRuns >= e.policy.MaxCount:
		return e.expireAtAge(candidate, atOnce, "maxCount")
	case e.policy.MaxAge > 0:
		return e.expireAfterWindow(candidate, e.nextRun, e.policy.MaxAge, "maxAge")
	case e.policy.MaxCount > 0:
		return Verdict{Reason: "within maxCount"}
	default:
		return e.expireAtAge(candidate, atOnce, "not a daily, weekly or monthly one")
	}
}

// countGoodRun counts one of the Plan's good Backups. It returns the daily, weekly or monthly rule that keeps the
// Backup, or "". An extra base is not counted, so that it displaces no scheduled Backup.
func (e *evaluator) countGoodRun(candidate Candidate) (keptBy string) {
	if candidate.ExtraBase {
		return e.periods.coverExtraBase(candidate.TakenAt)
	}
	e.scheduledCount++
	return e.periods.claim(candidate.TakenAt)
}

// limitDelegated limits a Backup's age to delegatedMaxAge if the Backup was taken for a Kubernetes application. The
// limit applies only if the Plan has a retention policy.
func (e *evaluator) limitDelegated(candidate Candidate, verdict Verdict) Verdict {
	if !candidate.Delegated || !e.policy.On() {
		return verdict
	}
	limit := e.expireAtAge(candidate, delegatedMaxAge, "taken for an application")
	if limit.overrides(verdict) {
		return limit
	}
	return verdict
}

// applyExceptions overrides the policy's verdict if the Backup is still needed. It then keeps the Backup, or postpones
// the deletion.
func (e *evaluator) applyExceptions(candidate Candidate, verdict Verdict) Verdict {
	hasSuccessor := e.successor != ""
	isNewestVerified := candidate.Good && candidate.Verified && !e.foundVerified

	switch {
	case candidate.Protected != "":
		return Verdict{Reason: candidate.Protected}
	case e.restores.isCurrent(candidate):
		return Verdict{Reason: "restored since the last Backup"}
	case !hasSuccessor && candidate.Good && candidate.TakenAt.Before(e.restores.last):
		return Verdict{Reason: "last Backup before a restore"}
	case !hasSuccessor && candidate.Good:
		return Verdict{Reason: "newest good Backup"}
	case !hasSuccessor:
		return Verdict{Reason: "no newer good Backup"}
	case verdict.deletes() && e.goodStates.Needs(candidate.Name):
		return Verdict{Reason: e.describeNeed(candidate.Name)}
	case verdict.deletes() && e.restores.goodStatesBefore.Needs(candidate.Name):
		return Verdict{Reason: "last Backup of a control plane before a restore"}
	case isNewestVerified:
		return Verdict{Reason: "newest verified Backup"}
	case verdict.deletes() && candidate.NeededByLog:
		return Verdict{Reason: "base for changeLog.retention"}
	case verdict.deletes() && candidate.HeldUntil.Equal(mirroring.UntilCopied):
		return Verdict{Reason: "base of a change log that a mirror is copying"}
	case verdict.deletes() && candidate.HeldUntil.After(verdict.Expires):
		return Verdict{Expires: candidate.HeldUntil, Reason: verdict.Reason + "; waits for its off-site copy"}
	default:
		return verdict
	}
}

// describeNeed says why a Backup is kept for a control plane that is incomplete in the newer Backups, or missing from
// them. A disaster recovery also recreates a control plane, so a recreated control plane is not called deleted.
func (e *evaluator) describeNeed(backup string) string {
	for _, fallback := range e.goodStates.HalfRestored {
		switch {
		case fallback.Last.Name != backup:
		case fallback.NotWhole:
			return "newest Backup in which control plane " + fallback.ControlPlane + " is whole"
		default:
			return "newest good Backup of half-restored control plane " + fallback.ControlPlane
		}
	}
	if e.goodStates.LostIn(backup) == "" {
		return "last Backup of a control plane that was not whole"
	}
	for _, loss := range e.goodStates.Lost {
		if loss.Last.Name == backup && !loss.Recreated {
			return "newest good Backup of deleted control plane " + loss.ControlPlane
		}
	}
	return "newest good Backup from before control plane " + e.goodStates.LostIn(backup) + " was recreated"
}

// expireAtAge returns a verdict that deletes a Backup once it has reached an age. An age of 0 means at once. The time
// of the deletion is never in the past, and never within failureGrace of a failed verification.
func (e *evaluator) expireAtAge(candidate Candidate, age time.Duration, rule string) Verdict {
	reachesAge := candidate.TakenAt.Add(age)
	graceEnds := candidate.FailedAt.Add(failureGrace)
	latest := slices.MaxFunc([]time.Time{e.now, reachesAge, graceEnds}, time.Time.Compare)
	return Verdict{Expires: latest, Reason: rule}
}
