// Package cron parses and evaluates the schedules of Plans, in UTC or in a named time zone.
package cron

import (
	"errors"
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

// Schedule is a parsed schedule. It does not depend on the time zone of the process.
type Schedule struct {
	ticks cron.Schedule
	zone  *time.Location // nil: UTC
}

// Parse parses a schedule. Its errors include the remedy.
func Parse(s backupsv1alpha1.PlanSchedule) (Schedule, error) {
	if s.Type != "" && s.Type != backupsv1alpha1.PlanScheduleCron {
		return Schedule{}, fmt.Errorf("spec.schedule.type: %q is not supported: use %q", s.Type, backupsv1alpha1.PlanScheduleCron)
	}
	zone, expression, err := zoneOf(strings.TrimSpace(s.Cron))
	if err != nil {
		return Schedule{}, err
	}
	switch {
	case expression == "":
		return Schedule{}, errors.New("spec.schedule.cron is empty: use five fields, such as \"30 2 * * *\"")
	case strings.HasPrefix(expression, "@every"):
		return Schedule{}, fmt.Errorf("spec.schedule.cron: %q depends on when the controller was started: "+
			"use five fields, such as \"0 */6 * * *\"", expression)
	case len(strings.Fields(expression)) == 6:
		return Schedule{}, fmt.Errorf("spec.schedule.cron: %q has six fields: omit the seconds", expression)
	}
	parsed, err := parser.Parse(expression)
	if err != nil {
		advice := ""
		if fields := strings.Fields(expression); len(fields) == 5 && strings.Contains(fields[4], "7") {
			advice = ": use 0 or SUN for Sunday"
		}
		return Schedule{}, fmt.Errorf("spec.schedule.cron: %q: %w%s", expression, err, advice)
	}
	if parsed.Next(time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)).IsZero() {
		return Schedule{}, fmt.Errorf("spec.schedule.cron: %q never matches a date", expression)
	}
	return Schedule{parsed, zone}, nil
}

// zoneOf splits the time zone off an expression such as "CRON_TZ=Europe/Berlin 30 2 * * *".
func zoneOf(expression string) (*time.Location, string, error) {
	text, named := strings.CutPrefix(strings.TrimPrefix(expression, "CRON_"), "TZ=")
	if !named {
		return nil, expression, nil
	}
	name, rest, _ := strings.Cut(text, " ")
	zone, err := time.LoadLocation(name)
	if err != nil || name == "" || name == "Local" {
		return nil, "", fmt.Errorf("spec.schedule.cron: %q is not a time zone: "+
			"put one such as CRON_TZ=Europe/Berlin before the five fields, or omit it for UTC", name)
	}
	return zone, strings.TrimSpace(rest), nil
}

// maxClockShift exceeds any daylight saving change.
const maxClockShift = 3 * time.Hour

// After returns the first run later than t, or zero if there is none. Runs are wall-clock times in the zone, and each occurs once. A
// time that a daylight saving change skips is delayed by the size of the change, and a repeated time runs at its first occurrence. A
// schedule that matches every hour follows elapsed time instead.
func (s Schedule) After(t time.Time) time.Time {
	if s.zone == nil {
		return s.ticks.Next(t.UTC())
	}
	if spec, ok := s.ticks.(*cron.SpecSchedule); ok && spec.Hour&everyHour == everyHour {
		return s.ticks.Next(t.In(s.zone)).UTC()
	}
	first := time.Time{}
	for wall := s.ticks.Next(wallClock(t.In(s.zone)).Add(-maxClockShift)); !wall.IsZero(); wall = s.ticks.Next(wall) {
		if !first.IsZero() && wall.After(wallClock(first.In(s.zone)).Add(maxClockShift)) {
			break
		}
		if tick := s.instant(wall); tick.After(t) && (first.IsZero() || tick.Before(first)) {
			first = tick
		}
	}
	return first
}

const everyHour = 1<<24 - 1

// wallClock returns the wall-clock reading of t as a time in UTC.
func wallClock(t time.Time) time.Time {
	return time.Date(t.Year(), t.Month(), t.Day(), t.Hour(), t.Minute(), t.Second(), t.Nanosecond(), time.UTC)
}

// instant returns the first instant with a wall-clock reading. A skipped reading uses the offset from before the change.
func (s Schedule) instant(wall time.Time) time.Time {
	_, before := wall.Add(-24 * time.Hour).In(s.zone).Zone()
	_, after := wall.Add(24 * time.Hour).In(s.zone).Zone()
	by := func(offset int) time.Time { return wall.Add(-time.Duration(offset) * time.Second) }
	if late := by(after); !wallClock(by(before).In(s.zone)).Equal(wall) && wallClock(late.In(s.zone)).Equal(wall) {
		return late
	}
	return by(before)
}

// Jitter returns a duration below bound that is fixed for a Plan and differs between most Plans.
func Jitter(plan types.UID, bound time.Duration) time.Duration {
	if bound < time.Second {
		return 0
	}
	h := fnv.New32a()
	_, _ = h.Write([]byte(plan))
	return time.Duration(h.Sum32()%uint32(bound/time.Second)) * time.Second
}

// StartTime returns when a Plan's job may start, to spread the jobs of many Plans over a window. The offset from the job's creation is
// fixed per Plan, and at most half the schedule's interval. Zero means immediately.
func StartTime(plan *backupsv1alpha1.Plan, created time.Time, window time.Duration) time.Time {
	ticks, err := Parse(plan.Spec.Schedule)
	if err != nil || window == 0 {
		return time.Time{}
	}
	next := ticks.After(created)
	return created.Add(Jitter(plan.UID, min(window, ticks.After(next).Sub(next)/2)))
}
