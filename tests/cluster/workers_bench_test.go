package cluster

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

// TestWorkersBench prints how long restores take alone and beside others. It asserts only that they succeed.
func TestWorkersBench(t *testing.T) {
	c := connect(t)
	proxy := c.startSlowStore(t)
	class := c.newClass(t, backupsv1alpha1.VerificationStored, proxy.endpoint)
	percent, err := strconv.Atoi(setting("PERCENT", "100"))
	require.NoError(t, err, "PERCENT")

	t.Run("large", func(t *testing.T) {
		mib := 400 * percent / 100
		tiny := c.installWithBackups(t, 1, class, content{}, nil)[0]
		large := c.installWithBackups(t, 4, class, mebibytes(mib), nil)
		var alone, beside []*history
		for range 3 {
			alone = append(alone, tiny.timeRestore())
		}
		four := startRestores(large)
		time.Sleep(2 * time.Second)
		for len(beside) == 0 || slices.ContainsFunc(four, (*history).running) {
			beside = append(beside, tiny.timeRestore())
		}
		t.Logf("RESULT tiny, alone: %s", summarize(alone))
		t.Logf("RESULT tiny, beside four of %d MiB: %s; %.2f times as long (goal: 1.3)", mib, summarize(beside), mean(beside)/mean(alone))
		t.Logf("RESULT those four: %s", summarize(four))
		t.Logf("a tiny one alone:%s\nthe slowest tiny one:%s\nthe slowest of the four:%s", alone[0], slowest(beside), slowest(four))
		tiny.checkGenerated(content{})
		forEach(large, func(tn *tenant) { tn.checkGenerated(mebibytes(mib)) })

		proxy.takeDownloads()
		large[0].changeData()
		one := large[0].timeRestore()
		t.Logf("RESULT one of %d MiB, over as much data: %.1f s%s", mib, one.seconds(), one)
		t.Logf("RESULT its downloads:\n%s", strings.Join(proxy.takeDownloads(), "\n"))
		large[0].checkGenerated(mebibytes(mib))
	})
	t.Run("many", func(t *testing.T) {
		tenants := c.installWithBackups(t, 9, class, mebibytes(percent), nil)
		one := tenants[0].timeRestore()
		eight := startRestores(tenants[1:])
		t.Logf("RESULT one of %d MiB: %.1f s", percent, one.seconds())
		t.Logf("RESULT eight at once: %s; the slowest is %.2f times as long (goal: 2)", summarize(eight), slowest(eight).seconds()/one.seconds())
		t.Logf("the one alone:%s\nthe slowest of the eight:%s", one, slowest(eight))
		forEach(tenants, func(tn *tenant) { tn.checkGenerated(mebibytes(percent)) })
	})
}

func (tn *tenant) timeRestore() *history {
	h := tn.watchRestore(map[string]any{"method": "Replace"})
	h.mustSucceed()
	return h
}

func startRestores(tenants []*tenant) (all []*history) {
	for _, tn := range tenants {
		all = append(all, tn.watchRestore(map[string]any{"method": "Replace"}))
	}
	return all
}

func mean(all []*history) (seconds float64) {
	for _, h := range all {
		seconds += h.seconds() / float64(len(all))
	}
	return seconds
}

func slowest(all []*history) *history {
	return slices.MaxFunc(all, func(a, b *history) int { return int(1000 * (a.seconds() - b.seconds())) })
}

func summarize(all []*history) string {
	var each []float64
	for _, h := range all {
		each = append(each, h.seconds())
	}
	return fmt.Sprintf("mean %.1f s of %.1f", mean(all), each)
}

// history has each message of a RestoreJob, since polling would miss some and blur the times.
type history struct {
	t     *testing.T
	ended chan struct{}

	mu      sync.Mutex
	lines   []string
	last    progress
	elapsed time.Duration // from before the creation to the last message
}

// watchRestore starts a restore of the generated Backup.
func (tn *tenant) watchRestore(options map[string]any) *history {
	watcher, err := client.NewWithWatch(tn.config, client.Options{Scheme: tn.Scheme(), Mapper: tn.RESTMapper()})
	require.NoError(tn.t, err)
	ctx, cancel := context.WithTimeout(tn.t.Context(), 2*patience)
	tn.t.Cleanup(cancel)
	h := &history{t: tn.t, ended: make(chan struct{})}
	start := time.Now()
	name := client.MatchingFields{"metadata.name": tn.restore(generatedBackup, options).name}
	changes, err := watcher.Watch(ctx, &backupsv1alpha1.RestoreJobList{}, client.InNamespace(tn.namespace), name)
	require.NoError(tn.t, err)
	go func() {
		defer close(h.ended)
		defer changes.Stop()
		for change := range changes.ResultChan() {
			j, ok := change.Object.(*backupsv1alpha1.RestoreJob)
			if !ok {
				return
			}
			s := j.Status
			now := progressOf(s.Phase.Terminal(), s.Phase == backupsv1alpha1.RestoreJobSucceeded, s.Message, s.Conditions)
			h.record(now, time.Since(start))
			if now.ended {
				return
			}
		}
	}()
	return h
}

func (h *history) record(now progress, elapsed time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if now != h.last {
		h.last = now
		h.elapsed = elapsed
		h.lines = append(h.lines, fmt.Sprintf("\n%6.1f s %s", elapsed.Seconds(), now))
	}
}

func (h *history) String() string {
	h.mu.Lock()
	defer h.mu.Unlock()
	return strings.Join(h.lines, "")
}

func (h *history) running() bool {
	select {
	case <-h.ended:
		return false
	default:
		return true
	}
}

func (h *history) mustSucceed() {
	h.t.Helper()
	<-h.ended
	require.True(h.t, h.last.succeeded, "the restore did not succeed:%s", h)
}

// seconds waits for the restore to succeed, and returns how long it took.
func (h *history) seconds() float64 {
	h.mustSucceed()
	return h.elapsed.Seconds()
}
