package state

import "time"

const (
	// DefaultTimeout applies to the whole restore.
	DefaultTimeout = 30 * time.Minute
	// GraceAfterRecreate is the minimum time for the deletion, the recreation and the write, and for a controller that takes over after
	// the deadline. A shorter timeout takes precedence.
	GraceAfterRecreate = 10 * time.Minute
	// MaxClockSkew is the tolerated difference between the clocks of the controller and the API server.
	MaxClockSkew = 5 * time.Minute
)

// Timeout returns how long the whole restore may take.
func (s Observed) Timeout() time.Duration {
	if s.Checkpoint != nil {
		return s.Checkpoint.Timeout
	}
	if s.Request != nil && s.Request.Timeout > 0 {
		return s.Request.Timeout
	}
	return DefaultTimeout
}

// Expired reports whether the job has started and its deadline has passed.
func (s Observed) Expired() bool { return !s.Job.StartedAt.IsZero() && !s.Now.Before(s.Deadline()) }

// Deadline returns the start of the job or of its rollback plus the timeout, extended for steps that began late.
func (s Observed) Deadline() time.Time {
	timeout := s.Timeout()
	deadline := s.startedAt().Add(timeout)
	if s.Checkpoint != nil {
		deadline = deadline.Add(s.Checkpoint.Waited)
	}
	if s.RollingBack() {
		deadline = s.Checkpoint.RollbackAt.Add(timeout)
	}
	var begun []time.Time
	if cp := s.Checkpoint; cp != nil && (cp.DeleteIntended || cp.WriteIntended) {
		begun = append(begun, cp.DeleteAt, cp.WriteAt) // one of them is zero
		if cp.GraceUntil.After(deadline) {
			deadline = cp.GraceUntil
		}
	}
	if s.Ours() {
		begun = append(begun, s.Cluster.CreatedAt)
	}
	for _, at := range begun {
		if at.After(s.Now.Add(MaxClockSkew)) {
			continue // written by a clock that was ahead
		}
		if fair := at.Add(s.gracePeriod()); fair.After(deadline) {
			deadline = fair
		}
	}
	return deadline
}

// startedAt returns status.startedAt, but no later than the end of the queue, in case a controller's clock was ahead when it wrote it.
func (s Observed) startedAt() time.Time {
	at := s.Job.StartedAt
	if end := s.QueueEnd().Add(MaxClockSkew); s.Lock.Limit > 0 && !s.Job.CreatedAt.IsZero() && at.After(end) {
		return end
	}
	return at
}

// QueueEnd returns when a job that could not start fails.
func (s Observed) QueueEnd() time.Time { return s.Job.CreatedAt.Add(s.Lock.Limit) }

func (s Observed) gracePeriod() time.Duration { return min(s.Timeout(), GraceAfterRecreate) }

// NeedsGrace reports whether the deadline passed while no controller was running. The extension is granted once, so that a crash-looping
// controller cannot postpone the end.
func (s Observed) NeedsGrace() bool {
	return s.Expired() && s.Checkpoint.GraceUntil.IsZero() && s.Now.Before(s.GraceUntil())
}

// GraceUntil returns the deadline for a controller that took over late.
func (s Observed) GraceUntil() time.Time { return s.ActiveSince.Add(s.gracePeriod()) }
