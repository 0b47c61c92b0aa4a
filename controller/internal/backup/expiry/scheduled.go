package expiry

import (
	"fmt"
	"strconv"
	"strings"
	"time"
)

// A scheduled run starts this long before or after its scheduled time at most. The first bound allows for clock skew,
// the second for schedule.window, schedule.catchUp and the queue.
const (
	earliestStart = time.Hour
	latestStart   = 31 * 24 * time.Hour
)

// baseSuffix ends the name of a run that takes the first base of a change log.
const baseSuffix = "-base"

// NextBaseName returns the name for such a run. It differs from that of the previous one, also within the same minute.
func NextBaseName(plan, previous string, now time.Time) string {
	minutes := now.Unix() / 60
	if last, ok := minutesOf(previous, plan); ok && scheduled(previous, plan, now) {
		minutes = max(minutes, last+1)
	}
	return plan + "-" + strconv.FormatInt(minutes, 10) + baseSuffix
}

// sharedInfix marks the base that is taken for the descendants of an etcd's owner.
const sharedInfix = "-shared"

// SharedRunName returns the name for such a run.
func SharedRunName(plan string, at time.Time) string {
	return fmt.Sprint(plan, "-", at.Unix()/60, sharedInfix, baseSuffix)
}

// IsSharedRun reports whether a Backup is named like a run of a Plan that descendants share.
func IsSharedRun(name, plan string) bool {
	rest, ofPlan := strings.CutPrefix(name, plan)
	return ofPlan && IsBaseName(name) && strings.Contains(rest, sharedInfix)
}

// IsBaseName reports whether a BackupJob or Backup is named like a run for a base.
func IsBaseName(name string) bool {
	return strings.HasSuffix(strings.TrimSuffix(name, "-again"), baseSuffix)
}

func minutesOf(name, plan string) (int64, bool) {
	number, found := strings.CutPrefix(strings.TrimSuffix(strings.TrimSuffix(name, "-again"), baseSuffix), plan+"-")
	minutes, err := strconv.ParseInt(strings.TrimSuffix(number, sharedInfix), 10, 32)
	return minutes, found && err == nil
}

// scheduled reports whether a Backup comes from a scheduled run of a Plan, or from one for a base. Any BackupJob may set planRef, so
// the name decides. This controller and Cozystack's both name a run <plan>-<scheduled Unix time in minutes>, and the run that replaces
// a damaged Backup adds "-again". Unlike the job's owner reference, the name also survives in manifests and old Backups.
func scheduled(backup, plan string, takenAt time.Time) bool {
	minutes, ok := minutesOf(backup, plan)
	if !ok {
		return false
	}
	delay := takenAt.Sub(time.Unix(minutes*60, 0))
	return delay >= -earliestStart && delay <= latestStart
}
