package bench

import (
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/watch"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
)

// BenchmarkRollingRestart restarts three real members with an EtcdOpsRequest. It measures the time added to the members' own restarts, and
// the controller's API calls.
// The goal is at most 1 s more for each member. BENCH_ROLLS is the number of requests.
func BenchmarkRollingRestart(b *testing.B) {
	const members = 3
	platform := start(b).Platform
	t, err := platform.InstallTenant(b.Context(), "roll", time.Hour, harness.Quick(members))
	require.NoError(b, err)
	_, err = t.AwaitWhole(b.Context(), members, 5*time.Minute)
	require.NoError(b, err)
	rolls := envInt(b, "BENCH_ROLLS", 5)
	var overheads, totals []time.Duration
	_, offset, err := readCalls(t.AuditLog, 0)
	require.NoError(b, err)
	for range rolls {
		stopWatch := watchRestarts(b, t)
		began := time.Now()
		awaitRoll(b, t)
		took := time.Since(began)
		count, own := stopWatch()
		require.Equal(b, members, count)
		totals = append(totals, took)
		overheads = append(overheads, (took-own)/members)
	}
	during, _, err := readCalls(t.AuditLog, offset)
	require.NoError(b, err)
	slices.Sort(overheads)
	b.Logf("overhead per member, excluding its own restart: %v", overheads)
	b.ReportMetric(median(totals).Seconds(), "roll-s")
	report(b, median(overheads).Seconds(), "overhead-s/member", "at most 1")
	report(b, float64(during.total())/float64(rolls), "calls/roll", "none")
	b.Logf("%d rolls, calls: %s", rolls, during)
}

// awaitRoll restarts all members once.
func awaitRoll(b *testing.B, t *harness.Tenant) {
	b.Helper()
	r := &opsv1alpha1.EtcdOpsRequest{Namespace: t.Namespace, GenerateName: "roll-"}
	r.Spec.ClusterRef.Name = harness.ReleaseName
	r.Spec.Type = opsv1alpha1.Restart
	require.NoError(b, t.Client.Create(b.Context(), r))
	for end := time.Now().Add(5 * time.Minute); !r.Status.Phase.Terminal(); time.Sleep(20 * time.Millisecond) {
		require.True(b, time.Now().Before(end), "%+v", r.Status)
		require.NoError(b, t.Client.Get(b.Context(), client.ObjectKeyFromObject(r), r))
	}
	require.Equal(b, opsv1alpha1.Successful, r.Status.Phase, "%+v", r.Status)
}

// watchRestarts watches members restart. The returned function stops the watch and returns the number of restarts and their total downtime,
// each from the Pod's deletion until the operator reports the member ready.
func watchRestarts(b *testing.B, t *harness.Tenant) func() (int, time.Duration) {
	b.Helper()
	type leave struct {
		pod types.UID
		at  time.Time
	}
	left := map[string]leave{}
	count := 0
	own := time.Duration(0)
	var mu sync.Mutex
	var all []watch.Interface
	for _, list := range []client.ObjectList{&corev1.PodList{}, &etcdv1alpha2.EtcdMemberList{}} {
		w, err := t.Client.Watch(b.Context(), list, client.InNamespace(t.Namespace))
		require.NoError(b, err)
		all = append(all, w)
		go func() {
			for e := range w.ResultChan() {
				mu.Lock()
				switch o := e.Object.(type) {
				case *corev1.Pod:
					leaves := o.DeletionTimestamp != nil || e.Type == watch.Deleted
					if _, known := left[o.Name]; !known && leaves {
						left[o.Name] = leave{o.UID, time.Now()}
					}
				case *etcdv1alpha2.EtcdMember:
					l, known := left[o.Name]
					hasNewPod := known && !l.at.IsZero() && o.Status.PodUID != string(l.pod)
					if hasNewPod && meta.IsStatusConditionTrue(o.Status.Conditions, etcdv1alpha2.ConditionReady) {
						count = count + 1
						own = own + time.Since(l.at)
						left[o.Name] = leave{} // each member restarts only once
					}
				}
				mu.Unlock()
			}
		}()
	}
	return func() (int, time.Duration) {
		for _, w := range all {
			w.Stop()
		}
		mu.Lock()
		defer mu.Unlock()
		return count, own
	}
}
