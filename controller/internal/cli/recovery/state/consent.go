package state

import (
	"slices"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/importer"
)

// The command asks before it recovers a state that may lack data, unless the user has chosen that state. This file says
// what counts as such a choice for each question. TestWhichFlagsAnswerWhichQuestions has them all in one table.

// givesUpNewerData reports whether the user wants one exact state, whatever is newer: that of a time, of a Backup
// without its log, or of an earlier run.
func (c Choice) givesUpNewerData() bool {
	return c.fixed() || c.Current
}

// namesSnapshotOrLineage reports whether the user has said where the state starts. A newer snapshot then causes only a
// warning.
func (s *State) namesSnapshotOrLineage() bool {
	return s.lineageChosen || s.request.backupNamed() || s.request.To == ToSnapshot
}

// acceptsUnreadable reports whether the user gives up those of some snapshots that cannot be read. An earlier run has
// done so, but a rehearsal has not for those that production has added since.
func (s *State) acceptsUnreadable(snapshots []*importer.Item) bool {
	if s.request.fixed() {
		return true
	}
	if s.note().OnlyRehearsed() {
		return describeRefusedAfter(snapshots, s.request.EarlierJob.CreationTimestamp.Time) == ""
	}
	return s.OfEarlierRun()
}

// acceptsEmpty reports whether the user has chosen a state in which the etcd is empty.
func (s *State) acceptsEmpty() bool {
	return s.request.backupNamed() || s.OfEarlierRun()
}

// acceptsDeletions reports whether the user has chosen the state, with whatever it lacks.
func (s *State) acceptsDeletions() bool {
	if s.continuesEarlierRun() || s.request.backupNamed() {
		return true
	}
	if s.request.To == ToSnapshot {
		// Users also pass this value to get around a damaged log. So it does not accept the loss of everything.
		return slices.ContainsFunc(s.Records, func(c *Record) bool { return c.Deleted == nil })
	}
	return s.request.To != ""
}

// acceptsRecreated reports whether the user has chosen between the control planes that have had one name. exists means
// that the cluster has a control plane of that name.
func (s *State) acceptsRecreated(c *Record, exists bool) bool {
	returnedWithEtcd := exists && c.Deleted == nil && s.continuesEarlierRun()
	return c.Chosen || s.request.given() || returnedWithEtcd
}

// acceptsLostWrites reports whether a deleted control plane may return without its last writes.
func (s *State) acceptsLostWrites(c *Record) bool {
	returnedEarlier := c.LiveJob != ""
	return s.request.givesUpNewerData() || returnedEarlier
}

// acceptsUnreadLog reports whether a rehearsal's data may stay, although the source's log cannot be compared with them.
func (s *State) acceptsUnreadLog() bool {
	return s.request.givesUpNewerData() || s.request.To == ToSnapshot
}
