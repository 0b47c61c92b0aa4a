// Package installation tests the controller's first start on a platform with many edits that were never rolled out. It uses a real API
// server and the controller binary, but fake members, because hundreds of real etcds do not fit on one machine.
package installation

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
)

// maxChanging is the default of --max-changing-clusters.
const maxChanging = 5

// Twelve clusters have edits that never reached their members. One command previews the rollouts, which then run five at a time, newest
// edit first.
func TestOldEditsDoNotAllRollAtOnce(t *testing.T) { start(t).rollOutOldEdits(12) }

// BenchmarkOldEdits does the same with 200 clusters, or BENCH_OLD_EDITS.
// The goal is at most 5 concurrent rollouts.
func BenchmarkOldEdits(b *testing.B) {
	etcds := 200
	if s := os.Getenv("BENCH_OLD_EDITS"); s != "" {
		var err error
		etcds, err = strconv.Atoi(s)
		require.NoError(b, err, "BENCH_OLD_EDITS")
	}
	took, w := start(b).rollOutOldEdits(etcds)
	b.ReportMetric(float64(w.maxRolling), "rolling-at-once")
	b.ReportMetric(took.Seconds(), "all-done-s")
	b.Logf("%d etcds with old edits: at most %d rolling at once, of which %d had a member down; all done after %s", etcds, w.maxRolling,
		w.maxDegraded, took.Round(time.Second))
}

func (p *platform) rollOutOldEdits(etcds int) (time.Duration, *observer) {
	p.install(etcds)
	w := p.watch()

	c, err := p.StartController(p.Context(), p.resolve, "--max-changing-clusters=0")
	require.NoError(p, err)
	p.await(c, w, opsv1alpha1.Proposed, etcds)
	p.checkPreview(etcds)
	require.Zero(p, w.maxAffected(), "a rollout started without approval")
	c.Stop(time.Minute)

	began := time.Now()
	c, err = p.StartController(p.Context(), p.resolve)
	require.NoError(p, err)
	p.await(c, w, opsv1alpha1.Successful, etcds)
	took := time.Since(began)
	c.Stop(time.Minute)

	w.mu.Lock()
	defer w.mu.Unlock()
	require.Equal(p, maxChanging, w.maxRolling, "concurrent rollouts")
	require.LessOrEqual(p, w.maxDegraded, maxChanging)
	require.Equal(p, 1, w.maxMissing, "members of one cluster that were down at once")
	require.Len(p, w.order, etcds)
	for place, namespace := range w.order { // concurrent rollouts may start in any order
		require.InDelta(p, place, p.rank(namespace), float64(maxChanging-1), "%v", w.order)
	}
	return took, w
}

// rank returns a cluster's position when sorted by edit, newest first.
func (p *platform) rank(namespace string) int {
	n, err := strconv.Atoi(strings.TrimPrefix(namespace, "tenant-"))
	require.NoError(p, err)
	return n
}

// await waits until all requests are in a phase. It times out only if there is no progress.
func (p *platform) await(c *harness.Controller, w *observer, phase opsv1alpha1.Phase, etcds int) {
	p.Helper()
	seen := 0
	since := time.Now()
	for w.count(phase) < etcds {
		w.mu.Lock()
		if w.changes > seen {
			seen = w.changes
			since = time.Now()
		}
		w.mu.Unlock()
		if time.Since(since) > 2*time.Minute {
			p.Fatalf("%d of %d requests are %s, and there is no progress; the controller's log ends with:\n%s", w.count(phase), etcds,
				phase, c.LogTail(8192))
		}
		time.Sleep(50 * time.Millisecond)
	}
}

// checkPreview reads the requests as `kubectl get etcdops -A -o wide` does.
func (p *platform) checkPreview(etcds int) {
	p.Helper()
	api, err := kubernetes.NewForConfig(p.Config)
	require.NoError(p, err)
	table := &metav1.Table{}
	err = api.Discovery().RESTClient().Get().AbsPath("/apis", opsv1alpha1.GroupVersion.String(), "etcdopsrequests").
		SetHeader("Accept", "application/json;as=Table;v=v1;g=meta.k8s.io").Do(p.Context()).Into(table)
	require.NoError(p, err)
	require.Len(p, table.Rows, etcds)
	for i, row := range table.Rows {
		line := fmt.Sprint(row.Cells)
		require.Contains(p, line, "would roll out spec.resources of the EtcdCluster, which "+
			"restarts these members, one by one: etcd-a, etcd-b, etcd-c; about 30s")
		if i == 0 {
			p.Log(line)
		}
	}
}
