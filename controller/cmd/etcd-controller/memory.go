package main

import (
	"context"
	"fmt"
	"math"
	"net/http"
	"os"
	"runtime/debug"
	"runtime/metrics"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"
	ctrl "sigs.k8s.io/controller-runtime"
)

const (
	// childReserve is the memory that the etcdutl of a restore needs in the same container.
	childReserve = 176 << 20
	// memoryLogInterval limits how often low memory is logged.
	memoryLogInterval = time.Minute
	// largeHeap is the live heap above which garbage is collected at largeHeapGCPercent. Go's default lets the heap
	// grow to twice its live size. With thousands of etcds, that garbage is a third of the process's memory.
	largeHeap          = 48 << 20
	largeHeapGCPercent = 40
)

// memoryCheck warns before the process reaches its memory limit. An OOM kill would stop backups and restores for all
// tenants.
type memoryCheck struct {
	limit int64 // for the Go runtime; 0 means none
	live  func() uint64
	tuned bool // only Start uses it
}

// newMemoryCheck reads the container's limit from GOMEMLIMIT, which the chart sets. It lowers the Go runtime's limit by
// childReserve, but by at most half, to leave memory for child processes.
func newMemoryCheck() *memoryCheck {
	container := currentMemoryLimit()
	if container == math.MaxInt64 {
		return &memoryCheck{}
	}
	m := &memoryCheck{limit: max(container-childReserve, container/2), live: liveHeap}
	debug.SetMemoryLimit(m.limit)
	return m
}

// currentMemoryLimit returns the Go runtime's memory limit, which is math.MaxInt64 if there is none.
func currentMemoryLimit() int64 {
	return debug.SetMemoryLimit(-1) // A negative value only reads the limit.
}

// childMemory returns the memory limit of a test restore, or 0 for none. It may be called before or after
// newMemoryCheck.
func childMemory() int64 {
	limit := currentMemoryLimit()
	if limit == math.MaxInt64 {
		return 0
	}
	return max(childReserve, limit/3)
}

// liveHeap returns the bytes that the last garbage collection could not free.
func liveHeap() uint64 {
	sample := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(sample)
	return sample[0].Value.Uint64()
}

// check is the readiness check. It fails once the live heap exceeds two thirds of the limit, because most CPU time then
// goes to garbage collection.
func (m *memoryCheck) check(*http.Request) error {
	if m.limit == 0 {
		return nil
	}
	live := int64(m.live()) //nolint:gosec // no heap is that large
	if live > m.limit/3*2 {
		return fmt.Errorf("the controller needs %d MiB of memory, and its limit is %d MiB: "+
			"raise resources.limits.memory of the chart, or delete old BackupJobs and Backups",
			live>>20, m.limit>>20)
	}
	return nil
}

// NeedLeaderElection implements manager.LeaderElectionRunnable.
func (*memoryCheck) NeedLeaderElection() bool { return false }

// tuneGC trades CPU time for memory once the heap is large, unless GOGC is set.
func (m *memoryCheck) tuneGC() {
	if m.limit <= 0 || m.tuned {
		return
	}
	if os.Getenv("GOGC") == "" && m.live() > largeHeap {
		debug.SetGCPercent(largeHeapGCPercent)
		m.tuned = true
	}
}

// Start implements manager.Runnable. Every second it tunes the garbage collector and runs the check. It logs a failed
// check, because the log outlives an OOM kill.
func (m *memoryCheck) Start(ctx context.Context) error {
	var logged time.Time
	wait.UntilWithContext(ctx, func(ctx context.Context) {
		m.tuneGC()
		if err := m.check(nil); err != nil && time.Since(logged) >= memoryLogInterval {
			ctrl.LoggerFrom(ctx).Error(err, "too little memory")
			logged = time.Now()
		}
	}, time.Second)
	return nil
}
