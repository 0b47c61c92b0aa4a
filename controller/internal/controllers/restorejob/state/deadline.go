package state

import (
	"time"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/joboptions"
)

const (
	// GraceAfterRecreate is the grace period. The deletion, the recreation and the write each get at least this much
	// time, even past the deadline. So does a controller that takes over after the deadline. If the restore's timeout
	// is shorter, the grace period is that timeout.
	GraceAfterRecreate = 10 * time.Minute
	// MaxClockSkew is the tolerated difference between the clocks of the controller and the API server.
	MaxClockSkew = 5 * time.Minute
)

// Timeout returns how long the whole restore may take.
func (s Observed) Timeout() time.Duration {
	if s.Checkpoint != nil {
		return time.Duration(s.Checkpoint.TimeoutSeconds) * time.Second
	}
	if s.Request != nil && s.Request.Timeout > 0 {
		return s.Request.Timeout
	}
	return joboptions.DefaultTimeout
}

// Expired reports whether the job has started and its deadline has passed.
func (s Observed) Expired() bool {
	if s.Job.StartedAt.IsZero() {
		return false
	}
	return !s.Now.Before(s.Deadline())
}

// Deadline returns when the restore runs out of time. Normally that is the start of the job, or of its rollback, plus
// the timeout. A deletion, a write or a recreation that began late extends it by the grace period. So does a controller
// that took over late.
func (s Observed) Deadline() time.Time {
	deadline := s.regularDeadline()

	// Checkpoint.GraceUntil is the deadline that a controller has set after it took over late.
	if s.changesData() && s.Checkpoint.GraceUntil != nil && s.Checkpoint.GraceUntil.After(deadline) {
		deadline = s.Checkpoint.GraceUntil.Time
	}

	for _, began := range s.disruptiveStepStarts() {
		// A start in the future comes from a clock that is ahead, and must not extend the deadline.
		fromFastClock := began.After(s.Now.Add(MaxClockSkew))
		if fromFastClock {
			continue
		}
		if graceEnd := began.Add(s.gracePeriod()); graceEnd.After(deadline) {
			deadline = graceEnd
		}
	}
	return deadline
}

// regularDeadline returns the deadline without any grace period. The time that the restore has waited for a worker
// extends it, except in a rollback, which gets a new timeout. So does the staging before a rollback.
func (s Observed) regularDeadline() time.Time {
	if s.RollingBack() {
		return s.Checkpoint.Rollback.At.Add(s.Timeout())
	}
	if s.Checkpoint != nil && s.Checkpoint.PlannedRollback != nil {
		return s.Checkpoint.PlannedRollback.At.Add(s.Timeout() + s.UnsavedWait)
	}

	deadline := s.startedAt().Add(s.Timeout())
	if s.Checkpoint != nil {
		deadline = deadline.Add(s.Waited())
	}
	return deadline
}

// Waited returns how long the restore has waited because other restores occupied the workers.
func (s Observed) Waited() time.Duration {
	return time.Duration(s.Checkpoint.WaitedSeconds)*time.Second + s.UnsavedWait
}

// disruptiveStepStarts returns when the deletion, the write and the recreation began. Each of them gets the grace
// period. The result may include a zero time, because a restore either deletes or writes.
func (s Observed) disruptiveStepStarts() []time.Time {
	var starts []time.Time
	if s.changesData() {
		cp := s.Checkpoint
		starts = append(starts, cp.IntentAt(checkpoint.StepDelete), cp.IntentAt(checkpoint.StepWrite))
	}
	if s.Ours() {
		starts = append(starts, s.Cluster.CreatedAt)
	}
	return starts
}

// startedAt returns status.startedAt, but no later than QueueEnd plus MaxClockSkew. A later time can only have been
// written by a controller whose clock was ahead.
func (s Observed) startedAt() time.Time {
	queueEndKnown := s.Lock.Limit > 0 && !s.Job.CreatedAt.IsZero()
	latestStart := s.QueueEnd().Add(MaxClockSkew)
	if queueEndKnown && s.Job.StartedAt.After(latestStart) {
		return latestStart
	}
	return s.Job.StartedAt
}

// QueueEnd returns the time by which a job must have started. A job that is still queued then fails.
func (s Observed) QueueEnd() time.Time { return s.Job.CreatedAt.Add(s.Lock.Limit) }

func (s Observed) gracePeriod() time.Duration { return min(s.Timeout(), GraceAfterRecreate) }

// NeedsGrace reports whether the deadline passed while no controller was running. The deadline is then extended, but
// only once, so that a crash-looping controller cannot postpone the end.
func (s Observed) NeedsGrace() bool {
	if !s.Expired() {
		return false
	}
	alreadyGranted := s.Checkpoint.GraceUntil != nil
	justTookOver := s.Now.Before(s.GraceUntil())
	return justTookOver && !alreadyGranted
}

// GraceUntil returns the deadline for a controller that took over late.
func (s Observed) GraceUntil() time.Time { return s.ActiveSince.Add(s.gracePeriod()) }
