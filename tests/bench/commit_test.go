package bench

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/env"
	"github.com/cozy-etcd/cozy-etcd/tests/env/etcdoperator/node"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

// separateRestarts restarts the members once for each change.
var separateRestarts = baseline{commit: "f25a9c6", variable: "BENCH_BASELINE_CONTROLLER"}

// BenchmarkCombinedCommit times a commit of memory, size, quota and patch version to three real members, until the Etcd is Current. This
// controller and separateRestarts take turns on the same etcd.
// The goal is at most 40% of the time of separateRestarts. BENCH_BASELINE_CONTROLLER can name that binary.
func BenchmarkCombinedCommit(b *testing.B) {
	stage.Silence()
	e, err := env.Start(b.Context(), env.Options{Name: "commit"})
	require.NoError(b, err)
	b.Cleanup(e.Stop)
	p, err := harness.Prepare(b.Context(), e)
	require.NoError(b, err)
	require.NoError(b, p.Operator.InstallStorageClasses(b.Context()))
	values := harness.Quick(3)
	maps.Copy(values, map[string]any{"changes": "Automatic", "gitops": map[string]any{"enabled": true}, "storageClass": node.PinnedClass})
	t, err := p.InstallTenant(b.Context(), "commit", time.Hour, values)
	require.NoError(b, err)

	binaries := []string{p.Binary, separateRestarts.controller(b, p.Root)}
	restartsEach := []int{1, 3}
	var times [2][]time.Duration
	for n := range 2 * envInt(b, "BENCH_COMMITS", 3) {
		p.Binary = binaries[n%2]
		controller, err := p.StartController(b.Context())
		require.NoError(b, err)
		awaitCurrent(b, t, controller)
		restarts, err := harness.CountRestarts(b.Context(), t.Client, t.Namespace)
		require.NoError(b, err)
		began := time.Now()
		commitAll(b, t, n)
		awaitCurrent(b, t, controller)
		times[n%2] = append(times[n%2], time.Since(began))
		require.Equal(b, slices.Repeat([]int{restartsEach[n%2]}, 3), slices.Collect(maps.Values(restarts())), "restarts with %s", p.Binary)
		controller.Stop(time.Minute)
	}
	b.Logf("this controller: %v; %s: %v", times[0], separateRestarts.commit, times[1])
	now := median(times[0]).Seconds()
	before := median(times[1]).Seconds()
	b.ReportMetric(now, "commit-s")
	b.ReportMetric(before, "baseline-s")
	report(b, 100*now/before, "%-of-baseline", "at most 40")
}

// commitAll gives the Etcd the nth set of new values. It bypasses the chart, whose time is the same for both controllers.
func commitAll(b *testing.B, t *harness.Tenant, n int) {
	b.Helper()
	const patch = `{"spec":{"resources":{"limits":{"memory":"%dMi"}},"storage":{"size":"%dGi"},` +
		`"options":{"quotaBackendBytes":%d},"version":%q}}`
	e := &gitopsv1alpha1.Etcd{}
	e.Namespace = t.Namespace
	e.Name = harness.ReleaseName
	raw := fmt.Appendf(nil, patch, 700+n, 8+n, int64(4+n)<<30, []string{"3.6.18", "3.6.11"}[n%2])
	require.NoError(b, t.Client.Patch(b.Context(), e, client.RawPatch(types.MergePatchType, raw)))
}

func awaitCurrent(b *testing.B, t *harness.Tenant, controller *harness.Controller) {
	b.Helper()
	for end := time.Now().Add(5 * time.Minute); ; time.Sleep(50 * time.Millisecond) {
		e := &gitopsv1alpha1.Etcd{}
		key := client.ObjectKey{Namespace: t.Namespace, Name: harness.ReleaseName}
		require.NoError(b, client.IgnoreNotFound(t.Client.Get(b.Context(), key, e)))
		if e.Status.ObservedGeneration == e.Generation && e.Status.GitOps.ChangeRequestStatus == gitopsv1alpha1.Current {
			return
		}
		if time.Now().After(end) {
			b.Fatalf("%+v\nthe controller's log ends with:\n%s", e.Status, controller.LogTail(8192))
		}
	}
}
