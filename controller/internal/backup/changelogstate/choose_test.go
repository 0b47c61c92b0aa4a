package changelogstate

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/goodstate"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
)

// openBase returns a base of an open log. Each hour has ten revisions.
func openBase(name, logID string, hour int) Snapshot {
	return Snapshot{Backup: name, LogID: logID, Revision: int64(10 * hour), Start: at(hour)}
}

func unconfirmed(name string, hour int) Snapshot {
	snapshot := openBase(name, "", hour)
	snapshot.Unconfirmed = true
	return snapshot
}

func (s Snapshot) endingAt(hour int, cause string) Snapshot {
	s.End = at(hour)
	s.EndRevision = int64(10 * hour)
	s.Cause = cause
	return s
}

func (s Snapshot) inLineage(lineage string) Snapshot {
	s.Lineage = lineage
	return s
}

// halfRestored gives the snapshot two control planes. The one with the UID "broken" is half restored.
func (s Snapshot) halfRestored() Snapshot {
	s.State.ControlPlanes = map[string]string{"a/first": "broken", "a/second": "healthy"}
	s.State.HalfRestored = []string{"a/first"}
	return s
}

func (s Snapshot) withFlaw(flaw goodstate.Flaw) Snapshot {
	s.State.Flaw = flaw
	return s
}

func TestChooseBase(t *testing.T) {
	hour := func(h int) changelog.Target { return changelog.Target{Time: at(h)} }
	revision := func(r int64) changelog.Target { return changelog.Target{Revision: r} }
	latest := changelog.Target{Latest: true}

	var gaps []Snapshot
	for _, base := range history {
		gaps = append(gaps, Snapshot{Base: base})
	}
	ended := openBase("ended", "x", 1).endingAt(4, CauseCompacted)
	hole := []Snapshot{openBase("before", "x", 1).endingAt(2, CauseSegmentsMissing), openBase("after", "x", 5)}
	half := []Snapshot{openBase("good", "x", 1), openBase("half", "x", 2).halfRestored()}
	halfAfterGap := []Snapshot{ended, openBase("half", "y", 6).halfRestored()}
	lineages := []Snapshot{openBase("lost", "x", 1).inLineage("old"), openBase("empty", "y", 6).inLineage("new")}
	imports := []Snapshot{unconfirmed("i", 1), unconfirmed("j", 3), unconfirmed("k", 5)}
	unknownRevision := unconfirmed("i", 1)
	unknownRevision.Revision = 0
	try := Rules{TryUnconfirmed: true}

	const nothing = "no Backup of this etcd is the base"
	for _, c := range []struct {
		name      string
		snapshots []Snapshot
		target    changelog.Target
		rules     Rules
		want      string
		refusal   string
	}{
		{name: "no snapshots", target: latest, refusal: nothing},
		{name: "the start of a window", snapshots: gaps, target: hour(1), want: "a"},
		{name: "the start of a later base", snapshots: gaps, target: hour(2), want: "b"},
		{name: "the end of a window", snapshots: gaps, target: hour(4), want: "b"},
		{name: "before a failed audit", snapshots: gaps, target: hour(7), want: "c"},
		{name: "open has no end", snapshots: gaps, target: hour(23), rules: Rules{Through: at(11)}, want: "d"},
		{name: "the revision before a base", snapshots: gaps, target: revision(19), want: "a"},
		{name: "the last revision of a log", snapshots: gaps, target: revision(40), want: "b"},
		{name: "the last audited revision", snapshots: gaps, target: revision(80), want: "c"},
		{name: "a revision of the open log", snapshots: gaps, target: revision(1000), want: "d"},
		{name: "latest", snapshots: gaps, target: latest, want: "d"},
		{name: "too early", snapshots: gaps, target: hour(0), refusal: "Nearest reachable: 2026-12-24T01:00:00Z"},
		{name: "too early, or oldest", snapshots: gaps, target: hour(0), rules: Rules{OrOldest: true}, want: "a"},
		{
			name: "between two logs", snapshots: gaps, target: hour(5),
			refusal: "2026-12-24T04:00:00Z (before a gap: Compacted) and 2026-12-24T06:00:00Z",
		},
		{
			name: "in a failed audit", snapshots: gaps, target: hour(9),
			refusal: "2026-12-24T08:00:00Z (before a gap: AuditMismatch) and 2026-12-24T10:00:00Z",
		},
		{name: "a revision in a gap", snapshots: gaps, target: revision(81), refusal: "They are: 2026-12-24T01:00:00Z"},
		{name: "a mirror may have missing segments", snapshots: hole, target: hour(3), want: "before"},

		{name: "half restored", snapshots: half, target: hour(3), want: "good"},
		{name: "half restored, latest", snapshots: half, target: latest, want: "good"},
		{name: "half restored, kept", snapshots: half, target: hour(3), rules: Rules{KeepFlawed: true}, want: "half"},
		{name: "half restored, without alternative", snapshots: halfAfterGap, target: hour(7), want: "half"},
		{
			name: "the restored control plane is half restored", snapshots: half, target: hour(3),
			rules: Rules{ControlPlaneUID: "broken"}, want: "good",
		},
		{
			name: "its neighbor is half restored", snapshots: half, target: hour(3),
			rules: Rules{ControlPlaneUID: "healthy"}, want: "half",
		},

		{name: "any lineage", snapshots: lineages, target: latest, want: "empty"},
		{name: "one lineage", snapshots: lineages, target: latest, rules: Rules{Lineage: "old"}, want: "lost"},
		{name: "no such lineage", snapshots: lineages, target: latest, rules: Rules{Lineage: "x"}, refusal: nothing},

		{name: "unconfirmed, not tried", snapshots: imports, target: hour(4), refusal: nothing},
		{name: "unconfirmed, by time", snapshots: imports, target: hour(4), rules: try, want: "j"},
		{name: "unconfirmed, by revision", snapshots: imports, target: revision(29), rules: try, want: "i"},
		{name: "unconfirmed, early", snapshots: imports, target: hour(0), rules: try, refusal: "Backup i was taken"},
		{
			name: "unconfirmed, of unknown revision", snapshots: []Snapshot{unknownRevision},
			target: revision(29), rules: try, refusal: "before the oldest Backup",
		},
		{
			name: "unconfirmed and flawed", snapshots: []Snapshot{imports[0], imports[1].withFlaw(goodstate.Safety)},
			target: latest, rules: try, want: "i",
		},
		{
			name: "unconfirmed, in a window", snapshots: []Snapshot{ended, imports[1]},
			target: hour(4), rules: try, want: "ended",
		},
		{
			name: "unconfirmed, after the last window", snapshots: []Snapshot{ended, imports[2]},
			target: latest, rules: try, want: "k",
		},
		{
			name: "unconfirmed, as new as a base", snapshots: []Snapshot{ended, imports[0]},
			target: latest, rules: try, want: "ended",
		},
		{
			name: "unconfirmed, before a window and its gap", snapshots: []Snapshot{unconfirmed("i", 0), ended},
			target: hour(5), rules: try, refusal: "Nearest reachable",
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			chosen, err := ChooseBase(c.snapshots, c.target, c.rules)
			if c.refusal == "" {
				require.NoError(t, err)
				require.Equal(t, c.want, chosen.Backup)
				return
			}

			reason := backupsv1alpha1.ReasonRecoveryTargetUnreachable
			if c.refusal == nothing {
				reason = backupsv1alpha1.ReasonChangeLogNotFound
			}
			require.ErrorContains(t, err, c.refusal)
			require.Equal(t, reason, fault.ReasonOf(err, ""))
			require.Equal(t, fault.Terminal, fault.ClassOf(err))
		})
	}
}
