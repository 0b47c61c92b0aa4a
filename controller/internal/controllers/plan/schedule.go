package plan

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/validation"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/cron"
)

// missedAfter is how late a run may start without schedule.catchUp. Cozystack's controller has the same limit.
const missedAfter = 5 * time.Minute

// These limits apply with concurrencyPolicy Forbid.
const (
	// maxHold is how long after its tick a run waits for an earlier one. It ends just before the run counts as missed,
	// so that the status names the cause.
	maxHold          = missedAfter - holdPollInterval
	holdPollInterval = 5 * time.Second
	// maxHoldingAge is the age at which an unfinished run stops holding up later ones.
	maxHoldingAge = 24 * time.Hour
)

// maxJitter bounds the delay that spreads Plans with the same schedule.
const maxJitter = time.Minute

const secondsPerMinute = 60

// schedule is a cron schedule, and how late a run may start.
type schedule struct {
	cron.Schedule
	maxDelay time.Duration
}

func parseSchedule(spec backupsv1alpha1.PlanSchedule) (schedule, error) {
	parsed, err := cron.Parse(spec)
	return schedule{Schedule: parsed, maxDelay: missedAfter}, err
}

// due returns the latest tick (scheduled time) after handledUntil and up to now. It returns zero if there is none, or
// if that tick is too old to run.
func (s schedule) due(handledUntil, now time.Time) time.Time {
	oldestAllowed := now.Add(-s.maxDelay)
	from := later(justBefore(oldestAllowed), handledUntil)

	var latest time.Time
	for tick := s.After(from); !tick.IsZero() && !tick.After(now); tick = s.After(tick) {
		latest = tick
	}
	return latest
}

// missed returns the first tick after handledUntil if that tick is too old to run, or zero.
func (s schedule) missed(handledUntil, now time.Time) time.Time {
	tick := s.After(handledUntil)
	if tick.IsZero() || now.Sub(tick) <= s.maxDelay {
		return time.Time{}
	}
	return tick
}

// hasTick reports whether the schedule has a tick at exactly this time.
func (s schedule) hasTick(t time.Time) bool {
	return s.After(justBefore(t)).Equal(t)
}

// jitter returns a fixed per-Plan delay of at most a minute, and at most a tenth of the time to the next tick.
func (s schedule) jitter(uid types.UID, tick time.Time) time.Duration {
	interval := s.After(tick).Sub(tick)
	return cron.Jitter(uid, min(maxJitter, interval/10))
}

// justBefore returns the last instant before t, so that a search for the ticks after the result includes t itself.
func justBefore(t time.Time) time.Time {
	return t.Add(-time.Nanosecond)
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}

// validateName checks that the names of a Plan's jobs are not too long.
func validateName(plan string, now time.Time) error {
	suffix := jobName("", now)
	limit := validation.DNS1123SubdomainMaxLength - len(suffix)
	if len(plan) <= limit {
		return nil
	}
	return fmt.Errorf("metadata.name has %d characters, but at most %d fit with the suffix of its jobs: "+
		"recreate the Plan with a shorter name", len(plan), limit)
}

// jobName returns the name of a tick's job: the Plan's name, and the Unix time in minutes. Cozystack's controller uses
// the same name, so that both controllers create the same object.
func jobName(plan string, tick time.Time) string {
	return fmt.Sprintf("%s-%d", plan, tick.Unix()/secondsPerMinute)
}

// tickOf is the inverse of jobName. It returns zero for any other name.
func tickOf(plan, job string) time.Time {
	number, found := strings.CutPrefix(job, plan+"-")
	if !found {
		return time.Time{}
	}
	minutes, err := strconv.ParseInt(number, 10, 64)
	if err != nil {
		return time.Time{}
	}
	return time.Unix(minutes*secondsPerMinute, 0)
}
