package worker

import (
	"context"
	"errors"
	"time"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
)

const (
	// probeTimeout bounds a probe's wait in the queue and for its worker, and probeLifetime the age of its result.
	probeTimeout  = 6 * time.Minute
	probeLifetime = time.Minute
)

type probe struct {
	done chan struct{}
	err  error
}

// Probe checks that a restore would get such a worker now, and that the snapshot fits into the controller's scratch space. The check
// outlives the context, so a caller that cannot wait gets a waiting fault, and the result at a later call.
func (q *Queue) Probe(ctx context.Context, n Needs) error {
	q.mu.Lock()
	p := q.probes[n.Namespace]
	forget := func() {
		q.mu.Lock()
		defer q.mu.Unlock()
		if q.probes[n.Namespace] == p {
			delete(q.probes, n.Namespace)
		}
	}
	if p == nil {
		p = &probe{done: make(chan struct{})}
		q.probes[n.Namespace] = p
		go func() {
			p.err = q.probe(context.WithoutCancel(ctx), n)
			close(p.done)
			time.AfterFunc(probeLifetime, forget)
		}()
	}
	q.mu.Unlock()
	select {
	case <-p.done:
		if forget(); !errors.Is(p.err, context.DeadlineExceeded) {
			return p.err
		}
	case <-ctx.Done():
	}
	return fault.Waitingf(backupsv1alpha1.ReasonWaitingForSlot, "waiting until a worker has started, or other restores have freed one")
}

func (q *Queue) probe(ctx context.Context, n Needs) error {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	space, err := q.Workspace(ctx, n.SnapshotBytes)
	if err != nil {
		return err
	}
	_ = space.Close()
	w, err := q.start(ctx, q.poolOf(n), n.Namespace, n, nil)
	if err != nil {
		return err
	}
	return w.Close()
}
