package bench

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"k8s.io/utils/ptr"

	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
)

// fullWrite reads all keys again while it writes.
var fullWrite = baseline{commit: "5bdaa0c1", variable: "BENCH_WRITE_BASELINE"}

// BenchmarkFewDifferences times the write of a live restore in which every hundredth object differs. This controller
// and fullWrite take turns on one etcd and one Backup. The jobs take no safety snapshots, which precede the write.
// The goal is at most 0.2 times as long as fullWrite. BENCH_WRITE_BASELINE can name that binary.
func BenchmarkFewDifferences(b *testing.B) {
	keys := envInt(b, "BENCH_KEYS", 100_000)
	p := backedUpControlPlane(b, keys, 10_800)
	options := map[string]any{"controlPlane": "kube", "safetySnapshot": false}

	binaries := []string{p.tenant.Binary, fullWrite.controller(b, p.tenant.Root)}
	var writes, downtimes [2][]float64
	for n := range 2 * envInt(b, "BENCH_ROUNDS", 3) {
		side := n % 2
		p.switchController(binaries[side])
		downtime := p.watchDowntime()
		c := p.undo(fmt.Sprintf("restore-%d", n), keys/100, options)
		write := p.writeSeconds(c)
		down := (<-downtime).Seconds()
		require.Positive(b, down, "the control plane was not seen to stop and start")
		writes[side] = append(writes[side], write)
		downtimes[side] = append(downtimes[side], down)
		b.Logf("%s: write %.2f s, scaled to zero %.1f s, job %.1f s", binaries[side], write, down, c.job.Seconds())
	}
	b.ReportMetric(median(writes[0]), "write-s")
	b.ReportMetric(median(writes[1]), "baseline-write-s")
	b.ReportMetric(median(downtimes[0]), "downtime-s")
	b.ReportMetric(median(downtimes[1]), "baseline-downtime-s")
	report(b, 100*median(writes[0])/median(writes[1]), "%-of-baseline", "at most 20")
}

// switchController replaces the running controller.
func (p *controlPlane) switchController(binary string) {
	p.controller.Stop(time.Minute)
	p.tenant.Binary = binary
	c, err := p.tenant.StartController(p.b.Context())
	require.NoError(p.b, err)
	p.b.Cleanup(c.Kill)
	p.controller = c
}

// watchDowntime delivers how long the control plane is next scaled to zero.
func (p *controlPlane) watchDowntime() <-chan time.Duration {
	w, err := p.tenant.Client.Watch(p.b.Context(), &kamajiv1alpha1.TenantControlPlaneList{})
	require.NoError(p.b, err)
	downtime := make(chan time.Duration, 1)
	go func() {
		defer close(downtime)
		defer w.Stop()
		var stoppedAt time.Time
		for e := range w.ResultChan() {
			plane, ok := e.Object.(*kamajiv1alpha1.TenantControlPlane)
			if !ok {
				return
			}
			stopped := ptr.Deref(plane.Spec.ControlPlane.Deployment.Replicas, 1) == 0
			if stopped && stoppedAt.IsZero() {
				stoppedAt = time.Now()
			}
			if !stopped && !stoppedAt.IsZero() {
				downtime <- time.Since(stoppedAt)
				return
			}
		}
	}()
	return downtime
}
