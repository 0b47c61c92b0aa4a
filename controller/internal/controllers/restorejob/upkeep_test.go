package restorejob

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/api/meta"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
)

// swell lets the files of restored members outgrow their quota, until each is defragmented. The second one leads.
func (g *rig) swell() {
	g.answers = func(member string, s etcd.Status) (etcd.Status, error) {
		if g.ours() {
			s.MemberID, s.Leader = 1, 9
			if strings.HasSuffix(member, "1") {
				s.Leader = 1
			}
			g.mu.Lock()
			defer g.mu.Unlock()
			if s.DBSize = 2 << 30; slices.Contains(g.defragmented, member) {
				s.DBSize = 1 << 20
			}
		}
		return s, nil
	}
}

// No restore is called a success while a member deletes, or while the next write would find its database full.
func TestSuccessWaitsForRoom(t *testing.T) {
	t.Parallel()
	g := newRig(t)
	g.tenant("again")
	g.swell()
	g.compacting = func(string) bool { return true }
	job := g.run("again", func(j *backupsv1alpha1.RestoreJob) bool {
		c := meta.FindStatusCondition(j.Status.Conditions, backupsv1alpha1.ConditionReady)
		return c != nil && c.Reason == backupsv1alpha1.ReasonVerifying && strings.Contains(c.Message, "still compacting")
	})
	require.False(t, job.Status.Phase.Terminal())
	require.Empty(t, g.defragmented, "a file that still grows is left alone")
	g.compacting = nil
	require.Equal(t, okPhase, g.finish("again").Status.Phase)
	require.Len(t, g.defragmented, 3)
	require.True(t, strings.HasSuffix(g.defragmented[2], "1"), "the one that leads is the last: %q", g.defragmented)
}

// It ends at its deadline with what is true, and does not go back for that.
func TestACompactionThatNeverEnds(t *testing.T) {
	t.Parallel()
	g := newRig(t)
	g.tenant("again")
	g.compacting = func(string) bool { return true }
	g.run("again", func(j *backupsv1alpha1.RestoreJob) bool {
		return strings.Contains(j.Status.Message, "still compacting")
	})
	g.late = time.Hour
	g.background = NewBackground()
	g.background.ActiveSince(time.Now())
	job := g.finish("again")
	require.Equal(t, "True/"+backupsv1alpha1.ReasonIncomplete, condition(job, "Stalled"))
	require.Contains(t, job.Status.Message, "serves, but not all members are healthy")
	require.Contains(t, job.Status.Message, "still compacting")
	require.Nil(t, g.suspended())
	require.False(t, g.startsFromSafety())
}

// Killed after it has recorded a member, or before, it goes on, and ends the same.
func TestC62KilledWhileItDefragments(t *testing.T) {
	t.Parallel()
	undisturbed := newRig(t)
	undisturbed.small("again")
	undisturbed.swell()
	require.Equal(t, okPhase, undisturbed.finish("again").Status.Phase)
	want := undisturbed.canonical("again")
	from := slices.Index(undisturbed.writes, "create EtcdCluster")
	for n := from; n < len(undisturbed.writes); n++ {
		if undisturbed.writes[n] != "update ConfigMap" {
			continue
		}
		g := newRig(t)
		g.small("again")
		g.swell()
		g.killAt = n + 1
		require.Equal(t, okPhase, g.finish("again").Status.Phase)
		require.JSONEq(t, want, g.canonical("again"))
		require.NotEmpty(t, g.defragmented)
	}
}
