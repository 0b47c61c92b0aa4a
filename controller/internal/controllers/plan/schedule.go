package plan

import (
	"fmt"
	"slices"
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

// maxJitter bounds the delay that spreads Plans with the same schedule.
const maxJitter = time.Minute

// schedule is a cron schedule, and how late a run may start.
type schedule struct {
	cron.Schedule
	maxDelay time.Duration
}

func parse(s backupsv1alpha1.PlanSchedule) (schedule, error) {
	parsed, err := cron.Parse(s)
	return schedule{parsed, missedAfter}, err
}

// due returns the latest tick up to now that is after handled and not yet missed, or zero.
func (s schedule) due(handled, now time.Time) time.Time {
	from := later(now.Add(-s.maxDelay-time.Nanosecond), handled)
	var latest time.Time
	for t := s.After(from); !t.IsZero() && !t.After(now); t = s.After(t) {
		latest = t
	}
	return latest
}

func later(a, b time.Time) time.Time { return slices.MaxFunc([]time.Time{a, b}, time.Time.Compare) }

// missed returns the first tick after handled if it is too old to run, or zero.
func (s schedule) missed(handled, now time.Time) time.Time {
	t := s.After(handled)
	if t.IsZero() || now.Sub(t) <= s.maxDelay {
		return time.Time{}
	}
	return t
}

// jitter returns a fixed per-Plan delay of at most a minute, and at most a tenth of the time to the next tick.
func (s schedule) jitter(uid types.UID, tick time.Time) time.Duration {
	bound := min(maxJitter, s.After(tick).Sub(tick)/10)
	return cron.Jitter(uid, bound)
}

// validateName checks that the names of a Plan's jobs are not too long.
func validateName(plan string, now time.Time) error {
	limit := validation.DNS1123SubdomainMaxLength - len(jobName("", now))
	if len(plan) <= limit {
		return nil
	}
	return fmt.Errorf("metadata.name has %d characters, but at most %d fit with the suffix of its jobs: "+
		"recreate the Plan with a shorter name", len(plan), limit)
}

// jobName returns the name that Cozystack's controller also uses, so that both create the same object.
func jobName(plan string, tick time.Time) string { return fmt.Sprintf("%s-%d", plan, tick.Unix()/60) }

// tickOf is the inverse of jobName. It returns zero for any other name.
func tickOf(plan, job string) time.Time {
	number, found := strings.CutPrefix(job, plan+"-")
	minutes, err := strconv.ParseInt(number, 10, 64)
	if !found || err != nil {
		return time.Time{}
	}
	return time.Unix(minutes*60, 0)
}
