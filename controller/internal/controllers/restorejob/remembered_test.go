package restorejob

import (
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/clusterspec"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

func rememberedCases() []decideCase {
	succeeded := with(ended3(good), func(s *state.Observed) { s.Cluster.DeadlineRaised, s.Cluster.RestoreListed = false, false })
	return []decideCase{
		{"RecordHistory", "succeeded", succeeded, statemachine.Do, actionRecordHistory.Name, ""},
		{"Resume", "a failed restore may come again", with(succeeded, func(s *state.Observed) {
			s.Checkpoint.Outcome = &state.Outcome{Resume: true, Reason: "Incomplete"}
		}), statemachine.Do, actionResume.Name, ""},
		{"RefuseRestored", "made anew", with(sound(), func(s *state.Observed) { s.Request.RestoredAt = now }), statemachine.Fail, "", backupsv1alpha1.ReasonAlreadyRestored},
	}
}

// recreateJob does what Git does after somebody has cleared a finished job away.
func (g *rig) recreateJob(name string, options map[string]any) *backupsv1alpha1.RestoreJob {
	g.t.Helper()
	require.NoError(g.t, g.admin.Delete(g.t.Context(), g.job(name)))
	g.await(func() bool { return g.job(name) == nil })
	return g.order(name, options)
}

func (g *rig) order(name string, options map[string]any) *backupsv1alpha1.RestoreJob {
	g.t.Helper()
	raw, err := json.Marshal(options)
	require.NoError(g.t, err)
	job := newJob(name)
	job.Spec.Options = &runtime.RawExtension{Raw: raw}
	g.create(job)
	return g.finish(name)
}

func TestC64ARestoreThatGitMakesAnewRestoresNothing(t *testing.T) {
	t.Parallel()
	g := newRig(t)
	g.uncovered("again")
	ended := g.finish("again")
	require.Equal(t, okPhase, ended.Status.Phase, ended.Status.Message)
	fast := map[string]any{"safetySnapshot": false}
	before := g.cluster()

	job := g.recreateJob("again", fast)
	require.Equal(t, "True/"+backupsv1alpha1.ReasonAlreadyRestored, condition(job, "Stalled"), job.Status.Message)
	require.Contains(t, job.Status.Message, "create a RestoreJob with another name")
	require.Empty(t, job.Finalizers)
	require.Equal(t, before.GetResourceVersion(), g.cluster().GetResourceVersion())

	require.Equal(t, okPhase, g.order("another", fast).Status.Phase)
	require.NotEqual(t, before.GetUID(), g.cluster().GetUID())
	require.Len(t, clusterspec.History(g.cluster()), 2, "carried through the later restore")
	g.apply(chartCluster(g.ns, false))
	require.Len(t, clusterspec.History(g.cluster()), 2, "an upgrade of the chart leaves it")
	require.Equal(t, "True/"+backupsv1alpha1.ReasonAlreadyRestored, condition(g.recreateJob("again", fast), "Stalled"))
	require.Equal(t, okPhase, g.recreateJob("again", map[string]any{"dryRun": true}).Status.Phase, "a dry run may look again")

	require.NoError(t, g.admin.Delete(t.Context(), g.cluster()))
	g.await(func() bool { return g.cluster() == nil })
	b := g.backup("good")
	b.Spec.DriverMetadata[backupsv1alpha1.MetadataClusterSpec] = `{"version":"3.6.11","replicas":3,"storage":{"size":"1Gi"}}`
	require.NoError(t, g.admin.Update(t.Context(), b))
	require.Equal(t, okPhase, g.recreateJob("again", fast).Status.Phase, "without a live cluster nothing blocks")
}

func TestC64TheListIsBounded(t *testing.T) {
	u := &unstructured.Unstructured{Object: map[string]any{}}
	rec := func(i int) *checkpoint.Checkpoint {
		return &checkpoint.Checkpoint{Job: checkpoint.Job{Name: fmt.Sprint("job-", i)}, BackupUID: types.UID("b"), Outcome: &checkpoint.Outcome{At: metav1.NewTime(now.Add(time.Duration(i) * time.Second))}}
	}
	for i := range clusterspec.MaxHistory + 10 {
		require.False(t, clusterspec.InHistory(u, rec(i)))
		require.NoError(t, clusterspec.AddToHistory(u, rec(i)))
		require.NoError(t, clusterspec.AddToHistory(u, rec(i)), "killed in between, it is noted again")
		require.True(t, clusterspec.InHistory(u, rec(i)))
	}
	require.Len(t, clusterspec.History(u), clusterspec.MaxHistory)
	require.False(t, clusterspec.InHistory(u, rec(9)))
	require.True(t, clusterspec.InHistory(u, rec(10)))
	u.SetAnnotations(map[string]string{backupsv1alpha1.AnnotationRestored: "broken"})
	require.NoError(t, clusterspec.AddToHistory(u, rec(1)))
	require.Len(t, clusterspec.History(u), 1)
}
