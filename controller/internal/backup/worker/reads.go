package worker

import (
	"context"
	"time"
)

// shortReadLimit is how long the read of a change log may keep its slot while other reads wait.
const shortReadLimit = 5 * time.Second

// Read runs a part of a restore that needs memory in the controller, but no worker. Only a few reads run at once.
func (q *Queue) Read(ctx context.Context, namespace string, read func() error) error {
	return q.reading.withRestoreSlot(ctx, namespace, func(*slot) error { return read() })
}

// ReadLog is like Read, but for a change log, whose length is not known beforehand. If the read takes long and another
// read needs its slot, the read is cancelled. It then starts over in the pool for long reads, where it runs to its end.
func (q *Queue) ReadLog(ctx context.Context, namespace string, read func(context.Context) error) error {
	attempt, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	preempt := func() { cancel(errPreempted) }

	err := q.reading.withRestoreSlot(ctx, namespace, func(s *slot) error {
		timer := time.AfterFunc(shortReadLimit, func() { s.setPreempt(preempt) })
		defer timer.Stop()
		return read(attempt)
	})
	if err == nil {
		return nil
	}
	if !wasPreempted(attempt) {
		return err
	}

	return q.longReading.withRestoreSlot(ctx, namespace, func(*slot) error { return read(ctx) })
}
