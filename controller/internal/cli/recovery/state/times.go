package state

import (
	"time"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/importer"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// RecoveredTime returns the time of the recovered state.
func (s *State) RecoveredTime() time.Time {
	if s.Position == nil {
		return s.Snapshot.TakenAt
	}
	return Later(s.Snapshot.TakenAt, s.Position.Time)
}

// ReportedTime returns the time up to which the state has all writes. An earlier run's job names only its last write,
// but its note has the time that the run has reported.
func (s *State) ReportedTime() time.Time {
	if note := s.note(); note.Newest {
		return Later(s.RecoveredTime(), note.SourceEnd)
	}
	return s.RecoveredTime()
}

// NewestTime returns the time of the newest snapshot.
func NewestTime(snapshots []*importer.Item) time.Time {
	var newest time.Time
	for _, snapshot := range snapshots {
		newest = Later(newest, snapshot.TakenAt)
	}
	return newest
}

// Later returns the later of two times.
func Later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}

// FormatSecond formats a time from the change log without its fraction of a second.
func FormatSecond(at time.Time) string {
	return text.ExactTime(at.Truncate(time.Second))
}
