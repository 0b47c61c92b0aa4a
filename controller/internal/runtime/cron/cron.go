// Package cron reads the schedules of Plans, in UTC or in a zone that they name.
package cron

import (
	"errors"
	"fmt"
	"hash/fnv"
	"strings"
	"time"
	_ "time/tzdata" // the image has no zones of its own

	"github.com/robfig/cron/v3"
	"k8s.io/apimachinery/pkg/types"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

// parser takes five fields, a question mark for a star, and the names of calendar times.
var parser = cron.NewParser(cron.Minute | cron.Hour | cron.Dom | cron.Month | cron.Dow | cron.Descriptor)

// Schedule is a Plan's. Whatever the zone of the process is does not matter.
type Schedule struct {
	ticks cron.Schedule
	zone  *time.Location // nil: UTC
}

// Parse reads a schedule or says what to write instead.
func Parse(s backupsv1alpha1.PlanSchedule) (Schedule, error) {
	if s.Type != "" && s.Type != backupsv1alpha1.PlanScheduleCron {
		return Schedule{}, fmt.Errorf("spec.schedule.type: %q is not known: write %q", s.Type, backupsv1alpha1.PlanScheduleCron)
	}
	zone, expression, err := zoneOf(strings.TrimSpace(s.Cron))
	if err != nil {
		return Schedule{}, err
	}
	switch {
	case expression == "":
		return Schedule{}, errors.New("spec.schedule.cron is empty: write five fields, such as \"30 2 * * *\"")
	case strings.HasPrefix(expression, "@every"):
		return Schedule{}, fmt.Errorf("spec.schedule.cron: %q depends on when the controller was started: write five fields, such as \"0 */6 * * *\"", expression)
	case len(strings.Fields(expression)) == 6:
		return Schedule{}, fmt.Errorf("spec.schedule.cron: %q has six fields: leave the seconds out", expression)
	}
	parsed, err := parser.Parse(expression)
	if err != nil {
		advice := ""
		if fields := strings.Fields(expression); len(fields) == 5 && strings.Contains(fields[4], "7") {
			advice = ": write 0 or SUN for Sunday"
		}
		return Schedule{}, fmt.Errorf("spec.schedule.cron: %q: %w%s", expression, err, advice)
	}
	if parsed.Next(time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)).IsZero() {
		return Schedule{}, fmt.Errorf("spec.schedule.cron: %q never comes true", expression)
	}
	return Schedule{parsed, zone}, nil
}

// zoneOf takes the zone off an expression, as in "CRON_TZ=Europe/Berlin 30 2 * * *".
func zoneOf(expression string) (*time.Location, string, error) {
	text, named := strings.CutPrefix(strings.TrimPrefix(expression, "CRON_"), "TZ=")
	if !named {
		return nil, expression, nil
	}
	name, rest, _ := strings.Cut(text, " ")
	zone, err := time.LoadLocation(name)
	if err != nil || name == "" || name == "Local" {
		return nil, "", fmt.Errorf("spec.schedule.cron: %q is no time zone: write one such as CRON_TZ=Europe/Berlin before the five fields, or leave it out for UTC", name)
	}
	return zone, strings.TrimSpace(rest), nil
}

// shift is more than any change of the clock.
const shift = 3 * time.Hour

// After is the first tick later than t; zero if there is none. Ticks are times on the wall of the zone, and each comes once: where the clock is put forward over one, it
// comes later by as much, and where it is put back, the first of the two counts. A schedule of every hour goes by real hours instead.
func (s Schedule) After(t time.Time) time.Time {
	if s.zone == nil {
		return s.ticks.Next(t.UTC())
	}
	if spec, ok := s.ticks.(*cron.SpecSchedule); ok && spec.Hour&everyHour == everyHour {
		return s.ticks.Next(t.In(s.zone)).UTC()
	}
	first := time.Time{}
	for wall := s.ticks.Next(wallOf(t.In(s.zone)).Add(-shift)); !wall.IsZero(); wall = s.ticks.Next(wall) {
		if !first.IsZero() && wall.After(wallOf(first.In(s.zone)).Add(shift)) {
			break
		}
		if tick := s.instant(wall); tick.After(t) && (first.IsZero() || tick.Before(first)) {
			first = tick
		}
	}
	return first
}

const everyHour = 1<<24 - 1

// wallOf is what a clock on the wall shows, as if it were UTC.
func wallOf(t time.Time) time.Time {
	return time.Date(t.Year(), t.Month(), t.Day(), t.Hour(), t.Minute(), t.Second(), t.Nanosecond(), time.UTC)
}

// instant is when the clock on the wall shows a time first. One that is passed over is counted on from before the change.
func (s Schedule) instant(wall time.Time) time.Time {
	_, before := wall.Add(-24 * time.Hour).In(s.zone).Zone()
	_, after := wall.Add(24 * time.Hour).In(s.zone).Zone()
	by := func(offset int) time.Time { return wall.Add(-time.Duration(offset) * time.Second) }
	if late := by(after); !wallOf(by(before).In(s.zone)).Equal(wall) && wallOf(late.In(s.zone)).Equal(wall) {
		return late
	}
	return by(before)
}

// Jitter is a time below the bound that is always the same for a Plan, and another for most others.
func Jitter(plan types.UID, bound time.Duration) time.Duration {
	if bound < time.Second {
		return 0
	}
	h := fnv.New32a()
	_, _ = h.Write([]byte(plan))
	return time.Duration(h.Sum32()%uint32(bound/time.Second)) * time.Second
}

// Turn is when a Plan's run may start whose job was created at a time, so that those of many Plans are spread over a window. Its place there is always the same for a Plan,
// and never later than half of the way to the next run. Zero: at once.
func Turn(plan *backupsv1alpha1.Plan, created time.Time, window time.Duration) time.Time {
	ticks, err := Parse(plan.Spec.Schedule)
	if err != nil || window == 0 {
		return time.Time{}
	}
	next := ticks.After(created)
	return created.Add(Jitter(plan.UID, min(window, ticks.After(next).Sub(next)/2)))
}
