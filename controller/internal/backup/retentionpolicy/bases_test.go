package retentionpolicy

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
)

func TestBasesAfterGapsDisplaceNoScheduledBackup(t *testing.T) {
	candidates := nightly(30)
	for _, c := range nightly(30) {
		c.Name = c.Name + "-base"
		c.TakenAt = c.TakenAt.Add(time.Minute)
		c.ExtraBase = true
		candidates = append(candidates, c)
	}
	isBase := func(name string) bool { return strings.HasSuffix(name, "-base") }
	for policy, bases := range map[backupstrategy.Retention]int{
		{MaxCount: 3}: 3, {Daily: 3}: 3, {Daily: 3, Monthly: 2}: 3, {Weekly: 1}: 1,
	} {
		all := kept(policy, candidates)
		scheduled := slices.DeleteFunc(slices.Clone(all), isBase)
		require.Equal(t, kept(policy, nightly(30)), scheduled, policy.String())
		require.GreaterOrEqual(t, len(all)-len(scheduled), bases, policy.String())
		require.NotContains(t, all, "6-base", policy.String())
	}

	// Only outside the window does a base take the place of a scheduled Backup.
	want := []string{"0", "1", "0-base", "1-base", "2-base"}
	require.Equal(t, want, kept(backupstrategy.Retention{MaxAge: 2 * day}, candidates))
}

func TestBaseNamesAreRunsOfThePlanAndDiffer(t *testing.T) {
	first := NextBaseName("nightly", "", now)
	require.Equal(t, fmt.Sprint("nightly-", now.Unix()/60, "-base"), first)
	second := NextBaseName("nightly", first, now)
	require.NotEqual(t, first, second)
	for _, name := range []string{first, second, first + "-again"} {
		require.True(t, IsBaseName(name) && isPlanRun(name, "nightly", now), name)
	}
}

func TestTheBasesThatTheLogsRetentionNeedsAreKept(t *testing.T) {
	backups := threeNights()
	backups[2].Annotations = map[string]string{backupsv1alpha1.AnnotationChangeLog: changelogstate.Base{LogID: "l", Retained: true}.Annotation()}
	backups[1].Annotations = map[string]string{backupsv1alpha1.AnnotationChangeLog: changelogstate.Base{LogID: "l"}.Annotation()}
	verdicts := func() map[string]Verdict {
		var candidates []Candidate
		for i := range backups {
			c, _ := Scope{}.CandidateOf(&backups[i], nil)
			c.Protected = ""
			c.Good = c.Usable
			candidates = append(candidates, c)
		}
		return Evaluate(backupstrategy.Retention{MaxCount: 1}, "nightly", candidates, now).Verdicts
	}
	require.Equal(t, Verdict{Reason: "base for changeLog.retention"}, verdicts()[backups[2].Name])
	require.Equal(t, Verdict{now, "maxCount"}, verdicts()[backups[1].Name])
	backups[2].Status.Phase = backupsv1alpha1.BackupFailed
	require.Equal(t, Verdict{now, "maxCount"}, verdicts()[backups[2].Name], "no restore can start from it")
}
