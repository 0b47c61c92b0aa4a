package retentionpolicy

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// A run is a BackupJob that a controller creates for a Plan. The job and its Backup have the same name, which shows
// the kind of run. MINUTE is the Unix time in minutes for which the run was scheduled or requested:
//
//	PLAN-MINUTE              a scheduled run
//	PLAN-MINUTE-base         a run that takes a base for a change log
//	PLAN-MINUTE-shared-base  a run that the tenants below the etcd's owner (its descendants) share
//	PLAN-MINUTE-ready-base   a run for a control plane that has become ready since the last Backup
//
// A run that follows a restore has "-restored" before "-base". It does not start before its MINUTE.
//
// If a Backup is damaged, the run that replaces it has the same name with the suffix "-again".
const (
	baseSuffix    = "-base"
	sharedInfix   = "-shared"
	readyInfix    = "-ready"
	restoredInfix = "-restored"
	retakeSuffix  = "-again"
)

const (
	// earliestStart is how long before its scheduled time a run can start. It allows for clock skew.
	earliestStart = time.Hour
	// latestStart is how long after its scheduled time a run can start. It allows for schedule.window,
	// schedule.catchUp and the queue.
	latestStart = 31 * 24 * time.Hour
)

const secondsPerMinute = 60

// recoveryName matches the name of the run that "recover --full" starts for a Plan. The API server generates the last
// five characters, from an alphabet without vowels.
var recoveryName = regexp.MustCompile(`^recovered-[bcdfghjklmnpqrstvwxz2456789]{5}(` + retakeSuffix + `)?$`)

// NextBaseName returns the name for a run that takes a base for a change log. The name differs from that of the
// previous such run, even within the same minute.
func NextBaseName(plan, previous string, now time.Time) string {
	return fmt.Sprint(plan, "-", minuteAfter(plan, previous, now), baseSuffix)
}

// ReadyRunName returns the name for the run that follows a Backup in which a control plane was still starting.
func ReadyRunName(plan, backup string, takenAt time.Time) string {
	return fmt.Sprint(plan, "-", minuteAfter(plan, backup, takenAt), readyInfix, baseSuffix)
}

// IsReadyRun reports whether a Backup has a name that ReadyRunName returns.
func IsReadyRun(name string) bool { return strings.HasSuffix(name, readyInfix+baseSuffix) }

// minuteAfter returns the MINUTE of a time, or a later one if the previous run has that already.
func minuteAfter(plan, previous string, now time.Time) int64 {
	minute := now.Unix() / secondsPerMinute
	previousMinute, parsed := minuteOfRun(previous, plan)
	if parsed && isPlanRun(previous, plan, now) {
		return max(minute, previousMinute+1)
	}
	return minute
}

// SharedRunName returns the name for a shared run, which serves all tenants below the tenant that owns the etcd.
func SharedRunName(plan string, at time.Time) string {
	return fmt.Sprint(plan, "-", at.Unix()/secondsPerMinute, sharedInfix, baseSuffix)
}

// RestoredRunName returns the name for a run that follows a restore.
func RestoredRunName(plan string, start time.Time) string {
	return fmt.Sprint(plan, "-", start.Unix()/secondsPerMinute, restoredInfix, baseSuffix)
}

// SharedRestoredRunName returns the name for a run that follows the restores of descendants.
func SharedRestoredRunName(plan string, start time.Time) string {
	return fmt.Sprint(plan, "-", start.Unix()/secondsPerMinute, sharedInfix, restoredInfix, baseSuffix)
}

// IsRestoredRun reports whether a BackupJob or Backup is named like a run that follows a restore.
func IsRestoredRun(name string) bool {
	return strings.HasSuffix(strings.TrimSuffix(name, retakeSuffix), restoredInfix+baseSuffix)
}

// StartOfRestoredRun returns when a run that follows a restore may start. It returns false for any other name.
func StartOfRestoredRun(name, plan string) (time.Time, bool) {
	minute, parsed := minuteOfRun(name, plan)
	return time.Unix(minute*secondsPerMinute, 0), parsed && IsRestoredRun(name)
}

// IsSharedRun reports whether a Backup is named like a shared run of the Plan.
func IsSharedRun(name, plan string) bool {
	afterPlan, ofPlan := strings.CutPrefix(name, plan)
	if !ofPlan {
		return false
	}
	return IsBaseName(name) && strings.Contains(afterPlan, sharedInfix)
}

// IsBaseName reports whether a BackupJob or Backup is named like a run that takes a base.
func IsBaseName(name string) bool {
	return strings.HasSuffix(strings.TrimSuffix(name, retakeSuffix), baseSuffix)
}

// minuteOfRun returns the MINUTE in the name of a run. It returns false if the name is not that of a run of the Plan.
func minuteOfRun(name, plan string) (int64, bool) {
	name = strings.TrimSuffix(name, retakeSuffix)
	name = strings.TrimSuffix(name, restoredInfix+baseSuffix)
	name = strings.TrimSuffix(name, baseSuffix)
	name = strings.TrimSuffix(name, readyInfix)
	afterPlan, ofPlan := strings.CutPrefix(name, plan+"-")
	if !ofPlan {
		return 0, false
	}

	minute, err := strconv.ParseInt(strings.TrimSuffix(afterPlan, sharedInfix), 10, 32)
	if err != nil {
		return 0, false
	}
	return minute, true
}

// isPlanRun reports whether a Backup comes from a run of the Plan, and not from a manual BackupJob.
//
// Any BackupJob may set planRef, so the name decides. This controller and Cozystack's name scheduled runs in the same
// way. Unlike the job's owner reference, the name also survives in manifests and old Backups.
func isPlanRun(backup, plan string, takenAt time.Time) bool {
	minute, parsed := minuteOfRun(backup, plan)
	if !parsed {
		return false
	}
	delay := takenAt.Sub(time.Unix(minute*secondsPerMinute, 0))
	return delay >= -earliestStart && delay <= latestStart
}
