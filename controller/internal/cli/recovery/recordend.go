package recovery

import (
	"fmt"
	"slices"
	"time"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/cron"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/importer"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
)

// An etcd's record is its snapshots and its change log. It may end this long before the source's newest record without
// a warning.
const (
	usualGapWithLog    = 15 * time.Minute
	usualGapWithoutLog = 48 * time.Hour
)

// recoveredTime returns the time of the recovered state.
func (t *tenant) recoveredTime() time.Time {
	if t.position == nil {
		return t.snapshot.TakenAt
	}
	return later(t.snapshot.TakenAt, t.position.Time)
}

// findRecordEnd returns the last moment that the source is known to have of the etcd.
func (t *tenant) findRecordEnd() time.Time {
	end := newestTime(t.snapshots)
	if t.position != nil {
		end = later(end, t.position.Time)
	}
	return end
}

// compareRecordEnds points out the etcds whose record ends well before the others'. A mirror also keeps the last copy
// of a tenant that was deleted on purpose.
func (s *session) compareRecordEnds(tenants []*tenant, snapshots []*importer.Item) {
	newest := newestTime(snapshots)
	for _, t := range tenants {
		newest = later(newest, t.recordEnd)
	}

	for _, t := range tenants {
		if t.err != nil || t.resumed() {
			continue
		}
		needsNaming := s.full && s.allNamespaces && !slices.Contains(s.include, t.name.Namespace)
		if needsNaming && newest.After(t.overdueAt()) {
			t.err = fmt.Errorf("its record ends at %s, %s before the newest in the mirror. "+
				"If it was deleted on purpose, add --exclude %[3]s. "+
				"If only its backups had stopped, add --include %[3]s",
				formatSecond(t.recordEnd), terminal.Duration(newest.Sub(t.recordEnd)), t.name.Namespace)
			continue
		}

		usualGap := usualGapWithoutLog
		if t.position != nil && s.target.Latest {
			usualGap = usualGapWithLog
		}
		if gap := newest.Sub(t.recordEnd); gap > usualGap {
			t.warnf("its record ends %s before the newest in the source. Either it was idle or no longer backed up, "+
				"or it was deleted on purpose: then leave it out with --exclude %s",
				terminal.Duration(gap), t.name.Namespace)
		}
	}
}

// overdueAt returns the time that is two intervals of the etcd's most frequent Plan after the end of its record.
// Without a Plan, it is a week after that end.
func (t *tenant) overdueAt() time.Time {
	var deadlines []time.Time
	for _, plan := range t.home().Plans {
		schedule, err := cron.Parse(plan.Spec.Schedule)
		if err != nil {
			continue
		}
		first := schedule.After(t.recordEnd)
		second := schedule.After(first)
		twoIntervals := schedule.After(second).Sub(first)
		// A schedule can pause, for example over a weekend. So two runs must also have been due.
		deadlines = append(deadlines, later(t.recordEnd.Add(twoIntervals), second))
	}
	if len(deadlines) == 0 {
		const week = 7 * 24 * time.Hour
		return t.recordEnd.Add(week)
	}
	return slices.MinFunc(deadlines, time.Time.Compare)
}

func newestTime(snapshots []*importer.Item) time.Time {
	var newest time.Time
	for _, snapshot := range snapshots {
		newest = later(newest, snapshot.TakenAt)
	}
	return newest
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}
