package restorejob

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
)

// acting lets helm-controller be in the middle of an action, or not.
func (g *rig) acting(on bool) {
	g.t.Helper()
	hr := &fluxv2.HelmRelease{}
	require.NoError(g.t, g.admin.Get(g.t.Context(), client.ObjectKey{Namespace: g.ns, Name: "etcd"}, hr))
	hr.Status.Conditions = nil
	if on {
		hr.Status.Conditions = []metav1.Condition{{Type: fluxv2.ConditionReconciling, Status: metav1.ConditionTrue, Reason: "Progressing", LastTransitionTime: metav1.Now()}}
	}
	require.NoError(g.t, g.admin.Status().Update(g.t.Context(), hr))
}

// What is written while Flux is waited for must be there after a way back.
func TestASafetyCopyThatWaitedForFluxIsTakenAgain(t *testing.T) {
	for _, c := range []struct {
		name    string
		written int64 // the live revision after the wait; the snapshots have 900
		copies  int
	}{
		{"written to", 1000, 2},
		{"quiet", 900, 1},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			g := newRig(t)
			g.answers = func(_ string, s etcd.Status) (etcd.Status, error) {
				if s.Revision == 1000 {
					s.Revision = c.written
				}
				return s, nil
			}
			g.tenant("again")
			g.seedFails(false)
			g.acting(true)
			g.when("again", backupsv1alpha1.ReasonSuspending)
			require.Len(t, g.snapshots(), 1)
			first := g.snapshots()[0].Name
			g.late = 2 * maxSafetyAge
			g.acting(false)
			job := g.finish("again")
			require.Equal(t, "True/RolledBack", condition(job, "RolledBack"), job.Status.Message)
			require.Len(t, g.snapshots(), c.copies)
			require.NotNil(t, g.backup("again"), "the first one stays, as any Backup does")
			require.Empty(t, g.left())
			if c.copies == 1 {
				require.Contains(t, job.Status.Message, ` the data of Backup "again"`)
				return
			}
			second := g.snapshots()[slices.IndexFunc(g.snapshots(), func(s etcdv1alpha2.EtcdSnapshot) bool { return s.Name != first })].Name
			require.NotNil(t, g.backup(second))
			require.Contains(t, job.Status.Message, ` the data of Backup "`+second+`"`)
			asked := slices.Index(g.writes[slices.Index(g.writes, "patch HelmRelease"):], "create EtcdSnapshot")
			require.Positive(t, asked, "after the release was suspended: %q", g.writes)
		})
	}
}

// However long a copy takes, another one is only taken after a wait: a busy cluster is restored, too.
func TestASafetyCopyIsOutOfDateOnlyAfterAWait(t *testing.T) {
	at := metav1.NewTime(now)
	s := &checkpoint.SafetySnapshot{Verified: &verifier.Verified{Revision: 900}, Staged: &verifier.StagedSnapshot{Revision: 5000}, ReadyAt: &at}
	require.False(t, safetyOutdated(s, 901, now.Add(maxSafetyAge)))
	require.True(t, safetyOutdated(s, 901, now.Add(maxSafetyAge+time.Second)))
	require.False(t, safetyOutdated(s, 900, now.Add(time.Hour)), "nothing was written")
	s.ReadyAt = nil
	require.True(t, safetyOutdated(s, 901, now), "an older controller did not say when")
	require.False(t, safetyOutdated(nil, 901, now))
	require.False(t, safetyOutdated(&checkpoint.SafetySnapshot{Skipped: "no quorum"}, 901, now))
}
