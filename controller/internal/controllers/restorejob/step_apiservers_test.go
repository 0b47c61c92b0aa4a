package restorejob

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/observed"
)

func TestControlPlaneStartedAfterTheRestoreIsNotRestarted(t *testing.T) {
	t.Parallel()
	g := newRig(t)
	g.small("again")
	k := g.dataStore()
	k.plane(g.ns+"-a", "mixed", 1, refersTo(g.ns))
	g.run("again", func(*backupsv1alpha1.RestoreJob) bool {
		checkpoints := g.records()
		return len(checkpoints) == 1 && checkpoints[0].Outcome != nil
	})
	time.Sleep(time.Second) // creation timestamps are in whole seconds
	mixed, started := g.ns+"-a/mixed", g.ns+"-a/started"
	k.pod(k.sets[mixed], k.sets[mixed].Spec.Template.Labels, true)
	k.plane(g.ns+"-a", "started", 2, refersTo(g.ns))
	replaced, kept := k.uids(mixed), k.uids(started)

	job := k.drive("again", 2, func() {})
	require.Equal(t, okPhase, job.Status.Phase, job.Status.Message)
	require.ElementsMatch(t, kept, k.uids(started))
	require.Equal(t, 2, count(g.writes, "eviction Pod"), "%q", g.writes)
	for _, uid := range replaced {
		require.NotContains(t, k.uids(mixed), uid, "a control plane with one old Pod is restarted as a whole")
	}
}

func TestPodPredatesRestore(t *testing.T) {
	for name, c := range map[string]struct {
		pod, outcome time.Duration // after the recreation of the cluster
		want         bool
	}{
		"before the recreation":                    {-time.Second, time.Minute, true},
		"before the outcome":                       {time.Second, time.Minute, true},
		"in the second of the outcome":             {time.Minute, time.Minute, false},
		"the controller's clock is behind":         {-time.Second, -time.Hour, true},
		"in the same second as the cluster itself": {0, 0, true},
	} {
		rc := &reconcileContext{State: state.Observed{
			Cluster: &observed.Cluster{CreatedAt: now}, Checkpoint: &state.Checkpoint{DecidedAt: now.Add(c.outcome)},
		}}
		pod := corev1.Pod{ObjectMeta: metav1.ObjectMeta{CreationTimestamp: metav1.NewTime(now.Add(c.pod))}}
		require.Equal(t, c.want, rc.predatesRestore(pod), name)
	}
}
