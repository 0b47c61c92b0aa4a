package targets

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/tests/builder"
)

func TestTheSearchPrefersALogToTheBackupsInItsWindow(t *testing.T) {
	var backups []backupsv1alpha1.Backup
	for i, name := range []string{"old-base", "in-a-gap", "base", "covered", "next-base", "newest"} {
		b := builder.Backup("a", name).TakenAt(time.Unix(int64(10*i), 0)).Ready().Build()
		backups = append(backups, *b)
	}
	windows := []changelogstate.Window{
		{End: time.Unix(5, 0), EndRevision: 7, Cause: changelogstate.CauseSegmentsMissing, Bases: []changelogstate.Base{{Backup: "old-base"}}},
		{End: time.Unix(45, 0), Bases: []changelogstate.Base{
			{Backup: "base", Revision: 20}, {Backup: "next-base", Revision: 40, Start: time.Unix(41, 0)},
		}},
	}
	for until, want := range map[int64][]string{
		50: {"newest", "next-base to latest", "base to revision 40, continued", "in-a-gap", "old-base to revision 7"},
		30: {"base to revision 40", "in-a-gap", "old-base to revision 7"},
		10: {"in-a-gap", "old-base to revision 7"},
	} {
		var got []string
		for _, p := range periodsOf(backups, windows, time.Unix(until, 0)) {
			line := p.backup.Name
			if p.end.Latest {
				line += " to latest"
			} else if p.end.Revision > 0 {
				line += fmt.Sprint(" to revision ", p.end.Revision)
			}
			if p.newer != nil {
				line += ", continued"
			}
			got = append(got, line)
		}
		require.Equal(t, want, got)
	}
}
