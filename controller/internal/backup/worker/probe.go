package worker

import (
	"context"
	"errors"
	"time"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
)

const (
	// probeTimeout bounds how long a probe waits, in the queue, for its worker to start, and for its tasks.
	probeTimeout = 6 * time.Minute
	// probeResultLifetime is how long the result of a probe is kept if no caller collects it.
	probeResultLifetime = time.Minute
)

// probe is an attempt to start a worker, only to find out whether that works.
type probe struct {
	done chan struct{}
	err  error // read after done is closed
}

// Probe checks that a restore would get a worker with these needs now, and that the worker can complete the tasks. It
// also checks that the snapshot fits into the controller's scratch space. If the context ends first, Probe returns a
// waiting error. The check then continues in the background, and a later call returns its result.
func (q *Queue) Probe(ctx context.Context, needs Needs, tasks ...Task) error {
	p := q.findOrStartProbe(ctx, needs, tasks)

	select {
	case <-p.done:
		q.forgetProbe(needs.Namespace, p)
		if !errors.Is(p.err, context.DeadlineExceeded) {
			return p.err
		}
	case <-ctx.Done():
	}

	// The caller or the probe has run out of time, so the result is still unknown.
	return fault.Waitingf(backupsv1alpha1.ReasonWaitingForSlot,
		"waiting until a worker has started, or other restores have freed one")
}

// findOrStartProbe returns the probe of a namespace. It starts a probe if the namespace has none.
func (q *Queue) findOrStartProbe(ctx context.Context, needs Needs, tasks []Task) *probe {
	q.mu.Lock()
	defer q.mu.Unlock()
	if existing := q.probes[needs.Namespace]; existing != nil {
		return existing
	}

	p := &probe{done: make(chan struct{})}
	q.probes[needs.Namespace] = p
	go func() {
		p.err = q.runProbe(context.WithoutCancel(ctx), needs, tasks)
		close(p.done)
		time.AfterFunc(probeResultLifetime, func() { q.forgetProbe(needs.Namespace, p) })
	}()
	return p
}

// forgetProbe removes a probe, unless a newer probe has replaced it.
func (q *Queue) forgetProbe(namespace string, p *probe) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.probes[namespace] == p {
		delete(q.probes, namespace)
	}
}

// runProbe acquires scratch space and then a worker, and gives each back at once. The worker first runs the tasks.
func (q *Queue) runProbe(ctx context.Context, needs Needs, tasks []Task) error {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()

	space, err := q.Workspace(ctx, needs.SnapshotBytes)
	if err != nil {
		return err
	}
	_ = space.Close()

	w, err := q.startAnywhere(ctx, needs.Namespace, needs, notPreemptible)
	if err != nil {
		return err
	}
	for _, task := range tasks {
		if _, err := w.Do(ctx, task); err != nil {
			_ = w.Close()
			return err
		}
	}
	return w.Close()
}
