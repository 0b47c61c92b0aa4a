package state

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/importer"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// NewestLineage is the value of --lineage that selects the lineage with the newest snapshot.
const NewestLineage = "newest"

// chooseSnapshot sets the snapshot to restore. It keeps the choice of an earlier run, unless the flags now ask for
// something else.
func (s *State) chooseSnapshot() error {
	lineages := newestOfEachLineage(s.snapshots)
	takesNewest := len(lineages) > 1 && slices.Contains(s.request.Lineages, NewestLineage)
	s.lineageChosen = takesNewest || slices.ContainsFunc(lineages, s.request.namesLineageOf)

	if s.Snapshot = s.resumedSnapshot(); s.Snapshot != nil {
		return nil
	}
	s.request.EarlierJob = nil
	var err error
	s.Snapshot, err = s.newestCandidate()
	return err
}

// resumedSnapshot returns the snapshot of an earlier run's job, or nil if there is none that the flags allow. It need
// not be a candidate: it can be the empty base of a change log, or a flawed snapshot that the user has named.
func (s *State) resumedSnapshot() *importer.Item {
	request := s.request
	if request.EarlierJob == nil {
		return nil
	}
	if request.Current {
		return snapshotOfJob(s.snapshots, request.EarlierJob.Name)
	}
	allowed := s.snapshots
	if request.backupNamed() || request.To != "" {
		allowed = filterSnapshots(allowed, request.allows)
	}
	snapshot := snapshotOfJob(s.request.inNamedLineages(allowed), request.EarlierJob.Name)
	if snapshot == nil || !jobMatchesFlags(request.EarlierJob.Name, snapshot, request.To, request.backupNamed()) {
		return nil
	}
	return snapshot
}

// newestCandidate returns the snapshot for a new restore. It never guesses between lineages, because the newest lineage
// may be that of an etcd that was recreated empty.
func (s *State) newestCandidate() (*importer.Item, error) {
	allowed := s.request.inNamedLineages(filterSnapshots(s.snapshots, s.request.allows))
	if len(allowed) == 0 {
		return nil, s.errNoSnapshot()
	}
	candidates := allowed
	if !s.request.backupNamed() {
		candidates = filterSnapshots(allowed, func(snapshot *importer.Item) bool {
			return !snapshot.NeverWritten() || slices.Contains(s.writtenInLog, snapshot)
		})
	}
	if len(candidates) == 0 {
		// checkNotEmpty decides about this one.
		return allowed[len(allowed)-1], nil
	}
	candidates = s.withoutContinued(candidates)
	slices.SortStableFunc(candidates, func(a, b *importer.Item) int { return b.TakenAt.Compare(a.TakenAt) })

	var descriptions []string
	var options []Option
	for _, snapshot := range candidates {
		option := Option{Purpose: UseLineage, Flag: "lineage", Value: lineage.Short(snapshot.Lineage)}
		if slices.ContainsFunc(options, func(other Option) bool { return other.Value == option.Value }) {
			continue
		}
		if len(options) > 0 {
			option.Purpose = UseEarlier
		}
		options = append(options, option)
		descriptions = append(descriptions, DescribeSnapshot(snapshot))
	}
	if len(options) == 1 || slices.Contains(s.request.Lineages, NewestLineage) {
		return candidates[0], nil
	}
	s.Options = append(s.Options, options...)
	return nil, fmt.Errorf("it has several lineages, and the newest may be that of an etcd that was recreated empty. "+
		"Choose with --lineage ID: %s", strings.Join(descriptions, "; "))
}

// inNamedLineages applies --lineage. That can list IDs for several etcds, so it does not affect an etcd that has none
// of those lineages.
func (r Request) inNamedLineages(snapshots []*importer.Item) []*importer.Item {
	named := filterSnapshots(snapshots, r.namesLineageOf)
	if len(named) == 0 {
		return snapshots
	}
	return named
}

func (r Request) namesLineageOf(snapshot *importer.Item) bool {
	return slices.ContainsFunc(r.Lineages, func(id string) bool { return lineage.Matches(id, snapshot.Lineage) })
}

// allows reports whether a snapshot may be recovered. A safety snapshot, or a snapshot in which all control planes are
// half restored, is allowed only if the user names it.
func (c Choice) allows(snapshot *importer.Item) bool {
	if !c.backupNamed() {
		return snapshot.Usable()
	}
	return slices.Contains(snapshot.Names(), c.Backup) && snapshot.Outcome != importer.Refused
}

// errNoSnapshot explains why none of an etcd's snapshots can be recovered.
func (s *State) errNoSnapshot() error {
	if s.request.backupNamed() {
		return fmt.Errorf("it has no usable snapshot of a Backup named %q: "+
			"'import --dry-run' lists the names", s.request.Backup)
	}
	var beginningOfTime time.Time
	if refused := describeRefusedAfter(s.snapshots, beginningOfTime); refused != "" {
		return errors.New(refused)
	}
	if len(s.snapshots) == 0 {
		return errors.New("its snapshots were deleted while they were being listed")
	}
	newest := cmp.Or(s.Snapshot, s.snapshots[len(s.snapshots)-1])
	return fmt.Errorf("it has no snapshot to recover, apart from safety snapshots, half-restored ones "+
		"and those of an etcd that was never written to: to use one of those, name it, as in %s",
		s.offer(UseFlawed, Choice{Backup: newest.Backup}))
}

// filterSnapshots returns a new list with the snapshots for which keep returns true.
func filterSnapshots(snapshots []*importer.Item, keep func(*importer.Item) bool) []*importer.Item {
	var kept []*importer.Item
	for _, snapshot := range snapshots {
		if keep(snapshot) {
			kept = append(kept, snapshot)
		}
	}
	return kept
}

// mayBeEmptyByMistake reports whether the state is empty, although the user has not chosen it.
func (s *State) mayBeEmptyByMistake() bool {
	empty := s.Snapshot.NeverWritten() && !s.Position.DiffersFromBase()
	return empty && !s.acceptsEmpty() && !s.HasQuestion()
}

// checkNotEmpty refuses an empty state, unless the user has chosen it, or nothing shows that the etcd was ever used.
func (s *State) checkNotEmpty() error {
	if !s.mayBeEmptyByMistake() {
		return nil
	}
	showsUse := func(snapshot *importer.Item) bool {
		return !snapshot.NeverWritten() || len(snapshot.ControlPlanes) > 0
	}
	if s.request.HasData || s.lastSegment > initialRevision || slices.ContainsFunc(s.snapshots, showsUse) {
		return s.errNoSnapshot()
	}
	s.Warnf("it returns empty, because no snapshot or change log shows a write")
	return nil
}

// describeRefusedAfter describes the snapshots that are newer than a time and cannot be imported. It returns "" if
// there are none.
func describeRefusedAfter(snapshots []*importer.Item, after time.Time) string {
	refused := filterSnapshots(snapshots, func(snapshot *importer.Item) bool {
		return snapshot.Outcome == importer.Refused && snapshot.TakenAt.After(after)
	})
	if len(refused) == 0 {
		return ""
	}

	newest := slices.MaxFunc(refused, func(a, b *importer.Item) int { return a.TakenAt.Compare(b.TakenAt) })
	return fmt.Sprintf("%s cannot be used. The newest is %s: %s",
		text.Count(len(refused), "snapshot"), newest.Key, newest.Problem)
}

// DescribeSnapshot returns the facts by which a user recognizes a snapshot.
func DescribeSnapshot(snapshot *importer.Item) string {
	return fmt.Sprintf("lineage %s, Backup %s of %s, %s, %s",
		lineage.Short(snapshot.Lineage),
		snapshot.Backup,
		text.ReadableTime(snapshot.TakenAt),
		text.Size(snapshot.SizeBytes),
		text.Count(len(snapshot.ControlPlanes), "control plane"),
	)
}
