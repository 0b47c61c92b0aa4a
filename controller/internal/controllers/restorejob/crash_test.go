package restorejob

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

// endState returns what a restore leaves behind, without what differs between runs: the namespace, UIDs, times and write counts.
func (f *fixture) endState(job string) string {
	j := f.job(job)
	state := map[string]any{
		"job": fmt.Sprintf("%s %v %v", j.Status.Phase, conditions(j), j.Finalizers), "checkpoints": len(f.checkpoints()),
		"lock": f.lease().Labels, "fence": f.lease().Annotations, "holder": f.holder(),
	}
	for name, u := range map[string]*unstructured.Unstructured{"cluster": f.cluster(), "release": f.helmRelease()} {
		if u == nil {
			continue
		}
		state[name] = map[string]any{
			"spec": u.Object["spec"], "labels": u.GetLabels(), "annotations": slices.Sorted(maps.Keys(u.GetAnnotations())),
			"finalizers": u.GetFinalizers(),
			"fields":     mainFields(u),
		}
	}
	raw, err := json.Marshal(state)
	require.NoError(f.t, err)
	return strings.NewReplacer(f.ns, "NS", string(j.UID), "UID", string(j.UID)[:8], "UID8", string(f.helmRelease().GetUID()),
		"RELEASE").Replace(string(raw))
}

// killPoints returns the writes after which to kill the controller: all with CRASH_REPLAY, else a sample seeded by CRASH_SEED (default 1).
func killPoints(t *testing.T, from, to int) []int {
	t.Helper()
	const sample = 8
	var all []int
	for n := from; n < to; n++ {
		all = append(all, n)
	}
	if os.Getenv("CRASH_REPLAY") != "" || len(all) <= sample {
		return all
	}
	seed := uint64(1)
	if s := os.Getenv("CRASH_SEED"); s != "" {
		var err error
		seed, err = strconv.ParseUint(s, 10, 64)
		require.NoError(t, err)
	}
	rand.New(rand.NewPCG(seed, seed)).Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] }) //nolint:gosec // reproducible
	return all[:sample]
}

// The controller is killed after each of its writes in turn. The restore must end as an undisturbed one does.
func TestRestoreDisturbedAtEachWrite(t *testing.T) {
	t.Parallel()
	undisturbed := newFixture(t)
	undisturbed.setupSingleMember("again")
	require.Equal(t, phaseSucceeded, undisturbed.finish("again").Status.Phase)
	want := undisturbed.endState("again")
	writes := undisturbed.writes
	require.Contains(t, writes, "delete EtcdCluster")
	require.Contains(t, writes, "create EtcdCluster")
	for _, n := range killPoints(t, 0, len(writes)) {
		t.Run(fmt.Sprintf("%02d %s", n+1, writes[n]), func(t *testing.T) {
			t.Parallel()
			f := newFixture(t)
			f.setupSingleMember("again")
			f.killAt = n + 1
			require.Equal(t, phaseSucceeded, f.finish("again").Status.Phase)
			require.JSONEq(t, want, f.endState("again"))
			for _, once := range []string{"delete EtcdCluster", "create EtcdCluster"} {
				require.Equal(t, 1, count(f.writes, once), "%s happens once: %q", once, f.writes)
			}
		})
	}
}

// A restore that fails permanently also ends the same, wherever the controller is killed.
func TestFailingRestoreDisturbedAtEachWrite(t *testing.T) {
	t.Parallel()
	fails := func(f *fixture) string {
		f.setupSingleMember("again")
		f.ops.off = true
		f.run("again", func(j *backupsv1alpha1.RestoreJob) bool { return condition(j, "Whole") != "" })
		f.ops.off, f.ops.bootstrapFails = false, true
		require.Equal(f.t, phaseFailed, f.finish("again").Status.Phase)
		return f.endState("again")
	}
	undisturbed := newFixture(t)
	want := fails(undisturbed)
	start := slices.Index(undisturbed.writes, "create EtcdCluster")
	for _, n := range killPoints(t, start, len(undisturbed.writes)) {
		t.Run(fmt.Sprintf("%02d %s", n+1, undisturbed.writes[n]), func(t *testing.T) {
			t.Parallel()
			f := newFixture(t)
			f.killAt = n + 1
			require.JSONEq(t, want, fails(f))
		})
	}
}

// The controller is killed after each of its writes, from the first recreation on.
func TestRollbackDisturbedAtEachWrite(t *testing.T) {
	t.Parallel()
	rollBack := func(f *fixture) string {
		f.setupSingleMember("again")
		f.failSeed(false)
		require.Equal(f.t, "True/RolledBack", condition(f.finish("again"), "RolledBack"))
		return f.endState("again")
	}
	undisturbed := newFixture(t)
	want := rollBack(undisturbed)
	for _, n := range killPoints(t, slices.Index(undisturbed.writes, "create EtcdCluster"), len(undisturbed.writes)) {
		t.Run(fmt.Sprintf("%02d %s", n+1, undisturbed.writes[n]), func(t *testing.T) {
			t.Parallel()
			f := newFixture(t)
			f.killAt = n + 1
			require.JSONEq(t, want, rollBack(f))
			for _, twice := range []string{"delete EtcdCluster", "create EtcdCluster"} {
				require.Equal(t, 2, count(f.writes, twice), "%q", f.writes)
			}
		})
	}
}

// The result is the same whether the controller is killed before or after it records a defragmented member.
func TestDefragmentationDisturbedAtEachWrite(t *testing.T) {
	t.Parallel()
	undisturbed := newFixture(t)
	undisturbed.setupSingleMember("again")
	undisturbed.exceedQuota()
	require.Equal(t, phaseSucceeded, undisturbed.finish("again").Status.Phase)
	want := undisturbed.endState("again")
	from := slices.Index(undisturbed.writes, "create EtcdCluster")
	for n := from; n < len(undisturbed.writes); n++ {
		if undisturbed.writes[n] != "update ConfigMap" {
			continue
		}
		f := newFixture(t)
		f.setupSingleMember("again")
		f.exceedQuota()
		f.killAt = n + 1
		require.Equal(t, phaseSucceeded, f.finish("again").Status.Phase)
		require.JSONEq(t, want, f.endState("again"))
		require.NotEmpty(t, f.defragmented)
	}
}

// If the controller is killed after any write of the restart, each Pod is still evicted once and the result is the same.
func TestAPIServerRestartDisturbedAtEachWrite(t *testing.T) {
	t.Parallel()
	run := func(t *testing.T, killAt int) *fixture {
		f := newFixture(t)
		f.setupSingleMember("again")
		f.killAt = killAt
		k := f.dataStore()
		k.createControlPlane(f.ns+"-a", "one", 2, refersTo(f.ns))
		job := k.drive("again", 2, func() {})
		require.Equal(t, phaseSucceeded, job.Status.Phase)
		require.Equal(t, "True/"+backupsv1alpha1.ReasonConsumersRestarted, condition(job, "ConsumersRestarted"))
		require.Equal(t, 2, count(f.writes, "eviction Pod"), "%q", f.writes)
		r, _ := f.report("again")
		require.Equal(t, 2, r.APIServerRestart.Restarted)
		require.Empty(t, f.checkpoints())
		return f
	}
	undisturbed := run(t, 0)
	for _, n := range killPoints(t, slices.Index(undisturbed.writes, "eviction Pod")-2, len(undisturbed.writes)) {
		t.Run(fmt.Sprintf("%02d %s", n+1, undisturbed.writes[n]), func(t *testing.T) {
			t.Parallel()
			run(t, n+1)
		})
	}
}
