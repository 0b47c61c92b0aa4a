package state

import (
	"fmt"
	"time"
)

// DefaultTimeout of a whole restore.
const DefaultTimeout = 30 * time.Minute

// Expired tells whether the one deadline has passed. It counts from the start of the job, or of the rollback. What was begun late, or while nobody ran for a while, still gets a
// fair time.
func (s Observed) Expired() bool {
	if s.Job.StartedAt.IsZero() {
		return false
	}
	return !s.Now.Before(s.Deadline())
}

// GraceAfterRecreate is the least time that a recreated cluster gets, unless the whole restore gets less. So does the former one to go, and, once, whatever is
// under way after the deletion when a controller takes over.
const GraceAfterRecreate = 10 * time.Minute

// Deadline is when the waiting ends.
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
	if s.Checkpoint != nil && s.Checkpoint.DeleteIntended {
		begun = append(begun, s.Checkpoint.DeleteAt)
		if s.Checkpoint.GraceUntil.After(deadline) {
			deadline = s.Checkpoint.GraceUntil
		}
	}
	if s.Ours() {
		begun = append(begun, s.Cluster.CreatedAt)
	}
	if s.Checkpoint != nil && s.Checkpoint.WriteIntended {
		begun = append(begun, s.Checkpoint.WriteAt)
		if s.Checkpoint.GraceUntil.After(deadline) {
			deadline = s.Checkpoint.GraceUntil
		}
	}
	for _, at := range begun {
		if at.After(s.Now.Add(Skew)) {
			continue // by a clock that ran ahead, ours or the API server's
		}
		if fair := at.Add(s.fairTime()); fair.After(deadline) {
			deadline = fair
		}
	}
	return deadline
}

// Skew is how far the clocks of the controller and of the API server may be apart without a word.
const Skew = 5 * time.Minute

// startedAt is status.startedAt, as far as the API server's clock bears it out: a restore starts before the end of its queue. A controller whose clock ran
// ahead when it wrote that does not keep it for ever.
func (s Observed) startedAt() time.Time {
	at := s.Job.StartedAt
	if end := s.QueueEnd().Add(Skew); s.Lock.Limit > 0 && !s.Job.CreatedAt.IsZero() && at.After(end) {
		return end
	}
	return at
}

func (s Observed) fairTime() time.Duration { return min(s.Timeout(), GraceAfterRecreate) }

// Overdue tells that the deadline passed while no controller looked. The time that a new one gets is recorded, and given once: a controller that dies again and
// again must not put off the end.
func (s Observed) Overdue() bool {
	return s.Expired() && s.Checkpoint.GraceUntil.IsZero() && s.Now.Before(s.GraceUntil())
}

// GraceUntil is the deadline for a controller that took over late.
func (s Observed) GraceUntil() time.Time { return s.Awake.Add(s.fairTime()) }

// Timeout is how long the whole restore may take.
func (s Observed) Timeout() time.Duration {
	if s.Checkpoint != nil {
		return s.Checkpoint.Timeout
	}
	if s.Request != nil && s.Request.Timeout > 0 {
		return s.Request.Timeout
	}
	return DefaultTimeout
}

// What a restore waits for others to unpack their snapshots is not its fault, and does not count against its deadline.
const (
	// WorthNoting is the time that is recorded at once. A controller that dies forgets no more than that.
	WorthNoting = 30 * time.Second
	// NotCounted is said while it waits.
	NotCounted = "; another restore unpacks its snapshot first. This wait does not count against the deadline"
)

// WaitedNote explains an end that comes later than the timeout says.
func (s Observed) WaitedNote() string {
	if s.Checkpoint.Waited < WorthNoting {
		return ""
	}
	return fmt.Sprintf(", not counting %s in which other restores unpacked their snapshots", s.Checkpoint.Waited.Round(time.Second))
}
