package worker

import (
	"context"
	"errors"
	"time"
)

// shortRead is how long the read of a change log keeps its slot when others wait.
const shortRead = 5 * time.Second

// Read runs a function of a restore that needs memory in the controller, but no worker.
func (q *Queue) Read(ctx context.Context, namespace string, read func() error) error {
	return q.reading.run(ctx, namespace, func(*slot) error { return read() })
}

// ReadLog is Read for a change log, whose length is not known beforehand. A long read makes way for others, and starts over once, behind
// the other long ones.
func (q *Queue) ReadLog(ctx context.Context, namespace string, read func(context.Context) error) error {
	attempt, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	err := q.reading.run(ctx, namespace, func(s *slot) error {
		defer time.AfterFunc(shortRead, func() { s.setPreempt(func() { cancel(errPreempted) }) }).Stop()
		return read(attempt)
	})
	if err == nil || !errors.Is(context.Cause(attempt), errPreempted) {
		return err
	}
	return q.longReading.run(ctx, namespace, func(*slot) error { return read(ctx) })
}
