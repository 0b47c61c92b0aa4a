package recovery

import (
	"time"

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
