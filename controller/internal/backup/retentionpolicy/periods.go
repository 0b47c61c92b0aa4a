package retentionpolicy

import (
	"fmt"
	"time"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
)

// period is the rule daily, weekly or monthly. Its unit is a day, a week or a month, in UTC, and it keeps the newest
// Backup in each of the most recent units. Units without a Backup do not count, so an outage does not reduce the number
// of Backups kept.
type period struct {
	name string
	// unitOf returns a string that is the same for all times in one unit.
	unitOf func(time.Time) string
	// unitsLeft is the number of Backups that the rule can still keep.
	unitsLeft int
	// lastUnit is the oldest unit so far in which the rule has kept a Backup, or "".
	lastUnit string
}

// periods are ordered from the shortest unit to the longest. Their methods must be called with the Backups in order,
// from the newest to the oldest.
type periods []*period

func periodsOf(policy backupstrategy.Retention) periods {
	return periods{
		{name: "daily", unitOf: dayOf, unitsLeft: policy.Daily},
		{name: "weekly", unitOf: weekOf, unitsLeft: policy.Weekly},
		{name: "monthly", unitOf: monthOf, unitsLeft: policy.Monthly},
	}
}

func dayOf(t time.Time) string { return t.Format(time.DateOnly) }

func weekOf(t time.Time) string {
	year, week := t.ISOWeek()
	return fmt.Sprint(year, "/", week)
}

func monthOf(t time.Time) string { return t.Format("2006-01") }

// claim offers a Backup to the daily, weekly and monthly rules. A rule keeps the Backup if the rule has units left, and
// has no Backup for that day, week or month yet. claim returns the name of the longest rule that keeps the Backup, or
// "".
func (all periods) claim(takenAt time.Time) (keptBy string) {
	for _, p := range all {
		unit := p.unitOf(takenAt.UTC())
		if p.unitsLeft > 0 && unit != p.lastUnit {
			p.unitsLeft--
			p.lastUnit = unit
			keptBy = p.name
		}
	}
	return keptBy
}

// coverExtraBase returns the reason to keep an extra base, or "". Only the policy's shortest period decides: with
// daily=7 and weekly=4, the base stays if it is from the day of the oldest daily Backup or later. Unlike claim,
// coverExtraBase uses up no unit.
func (all periods) coverExtraBase(takenAt time.Time) (keptBy string) {
	for _, p := range all {
		reachesBack := p.unitsLeft > 0 || p.lastUnit == p.unitOf(takenAt.UTC())
		if reachesBack {
			return "base within " + p.name
		}

		// A period without units left has either used them up, or is not set in the policy.
		usedUp := p.lastUnit != ""
		if usedUp {
			return ""
		}
	}
	return ""
}
