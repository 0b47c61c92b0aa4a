package planning

import (
	"fmt"
	"slices"
	"time"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/cron"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
)

// An etcd's record is its snapshots and its change log. It may end this long before the source's newest record without
// a warning.
const (
	usualGapWithLog    = 15 * time.Minute
	usualGapWithoutLog = 48 * time.Hour
)

// compareRecordEnds points out the etcds whose record ends well before the others'. A mirror also keeps the last copy
// of a tenant that was deleted on purpose.
func (o *Options) compareRecordEnds(etcds []*EtcdPlan, newest time.Time) {
	for _, t := range etcds {
		// questionOwnEtcd has judged an own etcd.
		if t.RecordEnd.IsZero() || t.Action != Restore || t.ownRecord != nil {
			continue
		}
		needsNaming := o.Full && o.AllNamespaces && !namesEtcd(o.Include, t.Name)
		if needsNaming && newest.After(t.overdueAt()) {
			t.Answers.addFlag(t.Name, BringBack, "include", t.Name.String())
			t.Answers.addFlag(t.Name, LeaveOut, "exclude", t.Name.String())
			question := fmt.Sprintf("it may be a former tenant's, because its record ends %s before the source's newest",
				terminal.Duration(newest.Sub(t.RecordEnd)))
			t.Questions = append(t.Questions, question)
			continue
		}

		usualGap := usualGapWithoutLog
		if t.Position != nil && o.ChoiceFor(t.Name).Target.Latest {
			usualGap = usualGapWithLog
		}
		if gap := newest.Sub(t.RecordEnd); gap > usualGap && !t.Refused() {
			t.Warnf("its record ends %s before the newest in the source. Either it was idle or no longer backed up, "+
				"or it was deleted on purpose: then leave it out with --exclude %s",
				terminal.Duration(gap), t.Name)
		}
	}
}

// overdueAt returns the time that is two intervals of the etcd's most frequent Plan after the end of its record.
// Without a Plan, it is a week after that end.
func (t *EtcdPlan) overdueAt() time.Time {
	var deadlines []time.Time
	for _, plan := range t.storedHome().Plans {
		schedule, err := cron.Parse(plan.Spec.Schedule)
		if err != nil {
			continue
		}
		first := schedule.After(t.RecordEnd)
		second := schedule.After(first)
		twoIntervals := schedule.After(second).Sub(first)
		// A schedule can pause, for example over a weekend. So two runs must also have been due.
		deadlines = append(deadlines, state.Later(t.RecordEnd.Add(twoIntervals), second))
	}
	if len(deadlines) == 0 {
		const week = 7 * 24 * time.Hour
		return t.RecordEnd.Add(week)
	}
	return slices.MinFunc(deadlines, time.Time.Compare)
}
