package worker

import "context"

// earlyStart is the start of a Job that its restore does not need yet. Once the Job runs, it is the restore's idle
// worker.
type earlyStart struct {
	needs  Needs
	cancel context.CancelFunc
	done   chan struct{}
	err    error // read after done is closed
}

// Close cancels the start, and waits until it has ended.
func (e *earlyStart) Close() error {
	e.cancel()
	<-e.done
	return nil
}

// StartEarly starts the Job for a restore's next Acquire, and returns at once. It uses only a free slot, because the
// restore may never need the Job. It does nothing if the snapshot needs no Job, or if the restore already has one.
func (q *Queue) StartEarly(ctx context.Context, restore Restore, needs Needs) {
	runsInJob := q.Launches(needs) && q.Check(needs) == nil
	if restore.JobUID == "" || !runsInJob {
		return
	}
	hasWorker := q.hasIdle(jobKey(restore.JobUID, idleStart)) || q.hasIdle(jobKey(restore.JobUID, idleWorker))
	if hasWorker || q.inheritsKeys(restore) {
		return
	}
	s := q.jobs.acquireIfFree(needs.Namespace)
	if s == nil {
		return
	}

	startCtx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	start := &earlyStart{needs: needs, cancel: cancel, done: make(chan struct{})}
	go func() {
		defer close(start.done)
		start.err = q.launchAndKeep(startCtx, restore, s, needs)
	}()
	q.keepIdle(ctx, restore, idleStart, start)
}

// inheritsKeys reports whether a dry run has left keys to the restore, which then usually needs no worker.
func (q *Queue) inheritsKeys(restore Restore) bool {
	return restore.Sharing == InheritsReads && q.hasIdle(restore.inheritedKey(idleKeys))
}

func (q *Queue) hasIdle(key idleKey) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.idle[key] != nil
}

func (q *Queue) launchAndKeep(ctx context.Context, restore Restore, s *slot, needs Needs) error {
	process, err := q.Launcher.Launch(ctx, needs)
	if err != nil {
		s.release()
		return err
	}
	q.jobs.update(func() { s.workerStarted = true })
	q.Keep(ctx, restore, newWorker(process, s, needs))
	return nil
}

// awaitEarlyStart waits for the Job that the restore has started early, if any, and returns why it did not start. It
// cancels a start that does not meet the needs.
func (q *Queue) awaitEarlyStart(ctx context.Context, restore Restore, needs Needs) error {
	start, ok := q.takeIdle(jobKey(restore.JobUID, idleStart)).(*earlyStart)
	if !ok {
		return nil
	}
	defer func() { _ = start.Close() }()
	if !q.Launches(needs) || !hasSpaceFor(start.needs, needs) {
		return nil
	}

	select {
	case <-start.done:
		return start.err
	case <-ctx.Done():
		return ctx.Err()
	}
}
