// Package cron parses and evaluates the schedules of Plans, in UTC or in a named time zone.
package cron

import (
	"fmt"
	"hash/fnv"
	"strings"
	"time"
	_ "time/tzdata" // the image has no time zone database

	"github.com/robfig/cron/v3"
	"k8s.io/apimachinery/pkg/types"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

// parser accepts five fields, ? for *, and descriptors such as @daily.
var parser = cron.NewParser(cron.Minute | cron.Hour | cron.Dom | cron.Month | cron.Dow | cron.Descriptor)

const (
	// fieldCount is the number of fields in an expression: minute, hour, day of the month, month and day of the week.
	fieldCount = 5
	// fieldCountWithSeconds is the number of fields in the dialects of cron that start with the second.
	fieldCountWithSeconds = 6
	// dayOfWeekField is the index of the day of the week among these fields.
	dayOfWeekField = 4
)

// Schedule is a parsed schedule. It does not depend on the time zone of the process.
type Schedule struct {
	ticks cron.Schedule
	// zone is the time zone that the schedule names. It is nil if the schedule names none, which means UTC.
	zone *time.Location
}

// Parse parses a schedule. Its errors include the remedy.
func Parse(s backupsv1alpha1.PlanSchedule) (Schedule, error) {
	if s.Type != "" && s.Type != backupsv1alpha1.PlanScheduleCron {
		return Schedule{}, fmt.Errorf("spec.schedule.type: %q is not supported: use %q",
			s.Type, backupsv1alpha1.PlanScheduleCron)
	}
	return ParseField("spec.schedule.cron", s.Cron)
}

// ParseField parses a cron expression, with or without a time zone. field says in errors where the user wrote it.
func ParseField(field, value string) (Schedule, error) {
	zone, expression, err := splitZone(field, strings.TrimSpace(value))
	if err != nil {
		return Schedule{}, err
	}
	ticks, err := parseExpression(field, expression)
	if err != nil {
		return Schedule{}, err
	}
	return Schedule{ticks: ticks, zone: zone}, nil
}

// splitZone splits the time zone off an expression such as "CRON_TZ=Europe/Berlin 30 2 * * *". The zone is nil if the
// expression names none.
func splitZone(field, expression string) (*time.Location, string, error) {
	// Both CRON_TZ= and TZ= are accepted.
	afterPrefix, hasZone := strings.CutPrefix(strings.TrimPrefix(expression, "CRON_"), "TZ=")
	if !hasZone {
		return nil, expression, nil
	}
	name, rest, _ := strings.Cut(afterPrefix, " ")
	zone, found := loadZone(name)
	if !found {
		return nil, "", fmt.Errorf("%s: %q is not a time zone: "+
			"put one such as CRON_TZ=Europe/Berlin before the five fields, or omit it for UTC", field, name)
	}
	return zone, strings.TrimSpace(rest), nil
}

// loadZone returns the time zone of that name, and reports whether there is one.
func loadZone(name string) (*time.Location, bool) {
	// time.LoadLocation would take "" for UTC, and "Local" for the zone of the process.
	if name == "" || name == "Local" {
		return nil, false
	}
	zone, err := time.LoadLocation(name)
	return zone, err == nil
}

// parseExpression parses a cron expression that has no time zone.
func parseExpression(field, expression string) (cron.Schedule, error) {
	fields := strings.Fields(expression)
	switch {
	case expression == "":
		return nil, fmt.Errorf("%s is empty: use five fields, such as \"30 2 * * *\"", field)
	case strings.HasPrefix(expression, "@every"):
		return nil, fmt.Errorf("%s: %q depends on when the controller was started: "+
			"use five fields, such as \"0 */6 * * *\"", field, expression)
	case len(fields) == fieldCountWithSeconds:
		return nil, fmt.Errorf("%s: %q has six fields: omit the seconds", field, expression)
	}

	ticks, err := parser.Parse(expression)
	if err != nil {
		// Many other implementations of cron accept 7 for Sunday.
		advice := ""
		if len(fields) == fieldCount && strings.Contains(fields[dayOfWeekField], "7") {
			advice = ": use 0 or SUN for Sunday"
		}
		return nil, fmt.Errorf("%s: %q: %w%s", field, expression, err, advice)
	}

	// The search starts in a leap year, so that it finds every date that exists.
	leapYear := time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)
	if ticks.Next(leapYear).IsZero() {
		return nil, fmt.Errorf("%s: %q never matches a date", field, expression)
	}
	return ticks, nil
}

// After returns the first run later than t, or zero if there is none.
//
// Runs are wall-clock times in the schedule's zone, and each occurs once. A time that a daylight saving change skips is
// delayed by the size of the change, and a repeated time runs at its first occurrence. A schedule that matches every
// hour follows elapsed time instead.
func (s Schedule) After(t time.Time) time.Time {
	if s.zone == nil {
		return s.ticks.Next(t.UTC())
	}
	if s.matchesEveryHour() {
		return s.ticks.Next(t.In(s.zone)).UTC()
	}
	return s.afterByWallClock(t)
}

// allHours is the set of the hours 0 to 23, with one bit for each hour.
const allHours = 1<<24 - 1

func (s Schedule) matchesEveryHour() bool {
	spec, ok := s.ticks.(*cron.SpecSchedule)
	return ok && spec.Hour&allHours == allHours
}

// maxClockShift exceeds any daylight saving change.
const maxClockShift = 3 * time.Hour

// afterByWallClock returns the first instant after t at which a wall-clock time of the schedule runs, or zero.
//
// Around a daylight saving change, the order of wall-clock times is not the order of their instants. So the search
// starts maxClockShift before t, and continues until maxClockShift after the earliest run that it has found.
func (s Schedule) afterByWallClock(t time.Time) time.Time {
	var earliest time.Time
	searchStart := s.wallClock(t).Add(-maxClockShift)
	for wall := s.ticks.Next(searchStart); !wall.IsZero(); wall = s.ticks.Next(wall) {
		found := !earliest.IsZero()
		if found && wall.After(s.wallClock(earliest).Add(maxClockShift)) {
			break
		}
		run := s.instantOf(wall)
		if !run.After(t) {
			continue
		}
		if !found || run.Before(earliest) {
			earliest = run
		}
	}
	return earliest
}

// wallClock returns what a clock in the schedule's zone shows at t. The result is labelled as UTC, so that calculations
// with it see no daylight saving changes.
func (s Schedule) wallClock(t time.Time) time.Time {
	t = t.In(s.zone)
	return time.Date(t.Year(), t.Month(), t.Day(), t.Hour(), t.Minute(), t.Second(), t.Nanosecond(), time.UTC)
}

// instantOf is the inverse of wallClock: it returns the first instant at which the clock shows a time. For a time that
// a daylight saving change skips, it uses the zone's offset from before the change.
func (s Schedule) instantOf(wall time.Time) time.Time {
	// The two offsets differ only if there is a change within a day.
	const day = 24 * time.Hour
	withOldOffset := wall.Add(-s.offsetAt(wall.Add(-day)))
	withNewOffset := wall.Add(-s.offsetAt(wall.Add(day)))

	if s.wallClock(withOldOffset).Equal(wall) {
		return withOldOffset
	}
	if s.wallClock(withNewOffset).Equal(wall) {
		return withNewOffset
	}
	// The clock never shows this time.
	return withOldOffset
}

// offsetAt returns how far the schedule's zone is ahead of UTC at t.
func (s Schedule) offsetAt(t time.Time) time.Duration {
	_, seconds := t.In(s.zone).Zone()
	return time.Duration(seconds) * time.Second
}

// Jitter returns a whole number of seconds below bound. It is fixed for a Plan, and differs between most Plans.
func Jitter(plan types.UID, bound time.Duration) time.Duration {
	if bound < time.Second {
		return 0
	}
	hash := fnv.New32a()
	_, _ = hash.Write([]byte(plan))
	seconds := hash.Sum32() % uint32(bound/time.Second)
	return time.Duration(seconds) * time.Second
}

// StartTime returns when a Plan's job may start, to spread the jobs of many Plans over a window. The offset from the
// job's creation is fixed per Plan, and is at most half the schedule's interval. Zero means immediately.
func StartTime(plan *backupsv1alpha1.Plan, created time.Time, window time.Duration) time.Time {
	if window == 0 {
		return time.Time{}
	}
	schedule, err := Parse(plan.Spec.Schedule)
	if err != nil {
		return time.Time{}
	}
	next := schedule.After(created)
	interval := schedule.After(next).Sub(next)
	return created.Add(Jitter(plan.UID, min(window, interval/2)))
}
