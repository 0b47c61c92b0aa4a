package retentionpolicy

import "time"

// maxAge and othersMaxAge are windows. To go back to the start of a window, a user needs the newest good Backup from
// before it. After a long outage, that may be the only Backup from before the data were damaged.

// canStartWindow reports whether a Backup may be kept as the newest one before a window. A Backup that was taken for
// an application may not, because it expires after delegatedMaxAge.
func (c Candidate) canStartWindow() bool { return c.supersedesOlder() && !c.Delegated }

// expireAfterWindow returns a verdict that deletes a Backup once the next good Backup has left the window too. next is
// when that Backup was taken, or zero if there is none.
func (e *evaluator) expireAfterWindow(candidate Candidate, next time.Time, window time.Duration, rule string) Verdict {
	byOwnAge := e.expireAtAge(candidate, window, rule)
	isRun := candidate.isRunOf(e.plan)
	// After the repair of a store, a new Backup may be taken before the failed ones are checked again.
	mayPassRecheck := isRun && !candidate.Delegated && !candidate.FailedAt.IsZero()
	if !candidate.canStartWindow() && !mayPassRecheck {
		return byOwnAge
	}
	needed := Verdict{Reason: "needed to go back as far as " + rule}
	if next.IsZero() {
		return needed
	}

	verdict := e.expireAtAge(candidate, next.Sub(candidate.TakenAt)+window, rule)
	startsWindow := byOwnAge.expiredBy(e.now) && !verdict.expiredBy(e.now)
	if !startsWindow {
		return verdict
	}
	if !isRun {
		// Other rules may delete each later run before it leaves this window, so no date can be given.
		return needed
	}
	verdict.Reason += "; until then, needed to go back that far"
	return verdict
}

// noteWindowStart records a Backup as the next good one of the older Backups.
func (e *evaluator) noteWindowStart(candidate Candidate, verdict Verdict) {
	if !candidate.canStartWindow() || verdict.expiredBy(e.now) {
		return
	}
	if candidate.isRunOf(e.plan) {
		e.nextRun = candidate.TakenAt
	}
	// A manual Backup expires once a newer Backup is older than othersMaxAge, and so can start that window instead.
	// If maxAge is shorter than othersMaxAge, a scheduled Backup is deleted before it gets that old. It must not count
	// as that newer Backup, or nothing would be left from before the window.
	if !verdict.expiredBy(candidate.TakenAt.Add(e.policy.OthersMaxAge)) {
		e.nextBackup = candidate.TakenAt
	}
}
