package recovery

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/importer"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// newestLineage is the value of --lineage that selects the lineage with the newest snapshot.
const newestLineage = "newest"

// selection is what decides between the snapshots of one etcd.
type selection struct {
	// backup and lineages are the values of --backup and --lineage.
	backup   string
	lineages []string
	// earlierJob names the RestoreJob of an earlier run. It is set only if that job is running, or has created the
	// current cluster.
	earlierJob string
}

// choose returns the snapshot to recover: that of the earlier job, or else the newest candidate. It never guesses
// between lineages, because the newest lineage may be that of an etcd that was recreated empty.
func (s selection) choose(snapshots []*importer.Item) (*importer.Item, error) {
	candidates := s.candidates(snapshots)
	if len(candidates) == 0 {
		return nil, s.errNoSnapshot(snapshots)
	}

	// The earlier job's snapshot need not be a candidate. It can be the empty base of a change log.
	for _, snapshot := range s.allowedByFlags(snapshots) {
		if strings.HasPrefix(s.earlierJob, snapshotJobPrefix(snapshot)) {
			return snapshot, nil
		}
	}

	lineages := describeLineages(candidates)
	acceptsNewest := slices.Contains(s.lineages, newestLineage)
	if len(lineages) > 1 && !acceptsNewest {
		return nil, fmt.Errorf("it has several lineages, "+
			"and the newest may be that of an etcd that was recreated empty. "+
			"Choose with --lineage ID, or --lineage %s: %s", newestLineage, strings.Join(lineages, "; "))
	}
	return candidates[0], nil
}

// allowedByFlags returns the snapshots that --backup and --lineage allow.
func (s selection) allowedByFlags(snapshots []*importer.Item) []*importer.Item {
	allowed := filterSnapshots(snapshots, s.allows)

	// --lineage can list IDs for several etcds. It does not affect an etcd that has none of those lineages.
	if named := filterSnapshots(allowed, s.namesLineageOf); len(named) > 0 {
		return named
	}
	return allowed
}

// candidates returns the snapshots among which a first run chooses, newest first.
func (s selection) candidates(snapshots []*importer.Item) []*importer.Item {
	candidates := s.allowedByFlags(snapshots)

	// Snapshots of an etcd that was never written to are dropped, unless there are no others. If only such snapshots
	// exist, a change log may still add data. checkNotEmpty checks that later.
	if s.backup == "" {
		written := filterSnapshots(candidates, func(snapshot *importer.Item) bool { return !snapshot.NeverWritten() })
		if len(written) > 0 {
			candidates = written
		}
	}

	slices.SortStableFunc(candidates, func(a, b *importer.Item) int { return b.TakenAt.Compare(a.TakenAt) })
	return candidates
}

// allows reports whether a snapshot may be recovered. A safety snapshot, or a snapshot in which all control planes are
// half restored, is allowed only if --backup names it.
func (s selection) allows(snapshot *importer.Item) bool {
	if s.backup == "" {
		return snapshot.Usable()
	}
	return snapshot.Backup == s.backup && snapshot.Outcome != importer.Refused
}

// namesLineageOf reports whether --lineage has the ID of a snapshot's lineage.
func (s selection) namesLineageOf(snapshot *importer.Item) bool {
	for _, input := range s.lineages {
		if lineage.Matches(input, snapshot.Lineage) {
			return true
		}
	}
	return false
}

// errNoSnapshot explains why none of an etcd's snapshots can be recovered.
func (s selection) errNoSnapshot(snapshots []*importer.Item) error {
	if s.backup != "" {
		return fmt.Errorf("it has no usable snapshot of a Backup named %q: "+
			"'import --dry-run' lists the names", s.backup)
	}
	var beginningOfTime time.Time
	if refused := describeRefusedAfter(snapshots, beginningOfTime); refused != "" {
		return errors.New(refused)
	}
	return errors.New("it has no snapshot to recover, apart from safety snapshots, half-restored ones " +
		"and those of an etcd that was never written to: to use one of those, name it with --backup")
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

// checkNotEmpty refuses the snapshot of a new, empty etcd, unless the user has chosen it or its change log adds data.
func (s *session) checkNotEmpty(_ context.Context, t *tenant) error {
	alreadyChosen := s.backupNamed() || t.resumed()
	empty := t.snapshot.NeverWritten() && !t.position.differsFromBase()
	if empty && !alreadyChosen {
		var withoutBackupFlag selection
		return withoutBackupFlag.errNoSnapshot(t.snapshots)
	}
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

// describeLineages describes the newest snapshot of each lineage. The snapshots must be sorted newest first.
func describeLineages(snapshots []*importer.Item) []string {
	var descriptions []string
	seen := map[string]bool{}
	for _, snapshot := range snapshots {
		if !seen[snapshot.Lineage] {
			seen[snapshot.Lineage] = true
			descriptions = append(descriptions, describeSnapshot(snapshot))
		}
	}
	return descriptions
}

func describeSnapshot(snapshot *importer.Item) string {
	return fmt.Sprintf("lineage %s, Backup %s of %s UTC, %s, %s",
		lineage.Short(snapshot.Lineage),
		snapshot.Backup,
		snapshot.TakenAt.UTC().Format(time.DateTime),
		text.Size(snapshot.SizeBytes),
		text.Count(len(snapshot.ControlPlanes), "control plane"),
	)
}
