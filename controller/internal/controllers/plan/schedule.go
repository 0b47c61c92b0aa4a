package plan

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/validation"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/cron"
)

// missedAfter is how late a run may start, unless the class lets it be made up for; Cozystack's own controller has the same limit.
const missedAfter = 5 * time.Minute

// maxJitter bounds the delay that keeps plans with the same schedule apart.
const maxJitter = time.Minute

// schedule is a Plan's, with how late a run may start.
type schedule struct {
	cron.Schedule
	late time.Duration
}

// parse reads a schedule or says what to write instead.
func parse(s backupsv1alpha1.PlanSchedule) (schedule, error) {
	parsed, err := cron.Parse(s)
	return schedule{parsed, missedAfter}, err
}

// after is the first tick later than t.
func (s schedule) after(t time.Time) time.Time { return s.After(t) }

// due is the latest tick up to now that is later than handled and not yet missed; zero if there is none.
func (s schedule) due(handled, now time.Time) time.Time {
	from := now.Add(-s.late - time.Nanosecond)
	if handled.After(from) {
		from = handled
	}
	var latest time.Time
	for t := s.after(from); !t.IsZero() && !t.After(now); t = s.after(t) {
		latest = t
	}
	return latest
}

// missed is the first tick later than handled that is too old to be run; zero if there is none.
func (s schedule) missed(handled, now time.Time) time.Time {
	t := s.after(handled)
	if t.IsZero() || now.Sub(t) <= s.late {
		return time.Time{}
	}
	return t
}

// jitter delays the run of a tick by a time that is always the same for a plan: up to a minute, and never more than a tenth of the way to the next tick.
func (s schedule) jitter(uid types.UID, tick time.Time) time.Duration {
	bound := min(maxJitter, s.after(tick).Sub(tick)/10)
	return cron.Jitter(uid, bound)
}

// roomForRuns tells whether the API server takes the names of a plan's runs.
func roomForRuns(plan string, now time.Time) error {
	most := validation.DNS1123SubdomainMaxLength - len(jobName("", now))
	if len(plan) <= most {
		return nil
	}
	return fmt.Errorf("metadata.name has %d characters, and %d at most leave room for the number that each run adds: create the Plan under a shorter name", len(plan), most)
}

// jobName is Cozystack's name for the run of a tick, so that two controllers mean the same object.
func jobName(plan string, tick time.Time) string { return fmt.Sprintf("%s-%d", plan, tick.Unix()/60) }

// tickOf reads the tick back from the name of its job; zero where the name is none of a run.
func tickOf(plan, job string) time.Time {
	number, found := strings.CutPrefix(job, plan+"-")
	minutes, err := strconv.ParseInt(number, 10, 64)
	if !found || err != nil {
		return time.Time{}
	}
	return time.Unix(minutes*60, 0)
}
