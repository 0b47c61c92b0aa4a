package state

import (
	"fmt"
	"slices"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/goodstate"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

// RestoreTime is how long an etcd may continue its change log after the safety snapshot of a restore that replaces it.
const RestoreTime = time.Hour

// Comparison says which snapshots a state is compared with.
type Comparison struct {
	*Sightings
	// WholeEtcd selects all snapshots of the etcd, and ControlPlanes those of any etcd that have one of these intact.
	WholeEtcd     bool
	ControlPlanes []client.ObjectKey

	// Standby means that this cluster may have run beside the one that has written the source.
	Standby bool
	// EarlierJob has restored the etcd in an earlier run, or is nil. JobNames has all RestoreJobs of its namespace.
	EarlierJob *backupsv1alpha1.RestoreJob
	JobNames   []string
}

// findNewer returns the newest snapshot that may have data which the state lacks, or nil. The code that chose the state
// may have overlooked a snapshot, such as one in another store. So findNewer does not repeat that choice, but compares
// the state's time with the times of all snapshots that were seen.
func (s *State) findNewer(c Comparison) *Sighting {
	var newest *Sighting
	for _, seen := range c.byFile {
		ofEtcd := c.WholeEtcd && seen.Etcd == s.request.Etcd
		related := ofEtcd || slices.ContainsFunc(c.ControlPlanes, seen.Holds)
		// A live restore takes a safety snapshot, and a Backup during its writes is then half restored. If that Backup
		// counted as the newest, the user would not be told of the restore. So it counts only if it follows the state.
		olderHalfRestored := seen.flaw == goodstate.HalfRestored && !seen.takenAt.After(s.ReportedTime())
		if !related || olderHalfRestored || !s.counts(c, seen) {
			continue
		}
		if newest == nil || seen.takenAt.After(newest.takenAt) {
			newest = seen
		}
	}
	if newest == nil {
		return nil
	}

	limit := s.ReportedTime()
	if newest.SafetyFor != "" && s.Position != nil {
		limit = limit.Add(-RestoreTime)
	}
	if choseOlder := s.OfEarlierRun() && !s.note().Newest; choseOlder {
		limit = s.confirmedEnd()
	}
	if !newest.takenAt.After(limit) {
		return nil
	}
	return newest
}

// counts reports whether a snapshot can show data that the user would miss.
func (s *State) counts(c Comparison, seen *Sighting) bool {
	ofEarlierRecovery := seen.Place == InSource && !slices.Contains(c.JobNames, seen.SafetyFor)
	ofRecovery := IsRecoveryJob(seen.SafetyFor, seen.Etcd.Name) && !ofEarlierRecovery
	// An idle etcd gets new snapshots of the data that an earlier run has restored.
	sameData := s.OfEarlierRun() && seen.SafetyFor == "" && s.hasRevisionOf(seen)
	if ofRecovery || sameData || seen.revision == initialRevision {
		return false
	}

	local := c.local[seen.clusterUID] || slices.Contains(s.request.OwnClusters, seen.clusterUID)
	afterEarlierRun := c.EarlierJob != nil && !seen.takenAt.Before(c.EarlierJob.CreationTimestamp.Time)
	if local && afterEarlierRun {
		// The etcd keeps those data, unless a control plane that has served is restored again.
		return !c.WholeEtcd && !NoteOf(c.EarlierJob).OnlyRehearsed()
	}
	ofStandby := c.Standby && local && !c.inSource[seen.clusterUID]
	return !ofStandby
}

func (s *State) hasRevisionOf(seen *Sighting) bool {
	return seen.revision > 0 && seen.revision == s.Revision() && seen.clusterUID == s.Snapshot.State().ClusterUID
}

// Check returns a snapshot that speaks against the state, and sets the question about it with its options. It returns
// nil if there is none, or if the user has chosen the state.
func (s *State) Check(c Comparison) *Sighting {
	newer := s.findNewer(c)
	if newer == nil || s.request.givesUpNewerData() {
		return nil
	}
	at := FormatSecond(s.ReportedTime())
	question := fmt.Errorf("%s is newer than its state of %s", newer, at)
	useNewer := UseFlawed
	if newer.SafetyFor != "" {
		useNewer = UndoRestore
		question = fmt.Errorf("RestoreJob %s may have replaced its state of %s, because it took the safety %s. "+
			"To recover the Backup that it restored, use %s",
			newer.SafetyFor, at, newer, s.spell(Choice{Backup: "NAME"}))
	}
	if logContinues := newer.takenAt.Before(s.ReportedTime()); logContinues {
		question = fmt.Errorf("%w. If it was a live restore and had ended by then, that state includes it", question)
	}
	if s.namesSnapshotOrLineage() {
		s.Warnf("%v", question)
		return nil
	}

	s.Question = question
	s.Options = slices.DeleteFunc(s.Options, func(option Option) bool { return option.Purpose == UndoDeletion })
	accept := s.asChoice()
	if s.OfEarlierRun() {
		accept = Choice{Current: true}
	}
	s.offer(WithoutNewer, accept)
	// The etcd's state must not change for the sake of one control plane.
	isOwnState := c.WholeEtcd || s.controlPlane != nil
	canBeChosen := newer.Place == InSource && newer.Etcd == s.request.Etcd && !newer.partial
	if isOwnState && canBeChosen {
		s.offer(useNewer, Choice{Backup: newer.Backup})
	}
	return newer
}
