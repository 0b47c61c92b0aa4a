package capture

import "time"

// The limit on requested flushes of one etcd. After a burst they cost no more than the shortest flush interval does.
const (
	requestBurst    = 5
	requestInterval = 10 * time.Second
)

// flushRequest is the latest request to flush before the interval has passed. A request above the limit is delayed, not dropped.
type flushRequest struct {
	// through is the time that the head has to reach. It is zero once the flush has been attempted.
	through time.Time
	// refilledAt is when a whole burst is allowed again.
	refilledAt time.Time
}

// dueAt returns when to flush a log that is complete through a time. It returns false if that log needs no flush.
func (r *flushRequest) dueAt(logThrough time.Time) (time.Time, bool) {
	if !logThrough.Before(r.through) {
		return time.Time{}, false
	}
	allowedAt := r.refilledAt.Add(-(requestBurst - 1) * requestInterval)
	return later(r.through, allowedAt), true
}

// take reports whether a flush is due at a time. If so, the request ends and counts against the limit.
func (r *flushRequest) take(logThrough, at time.Time) bool {
	dueAt, wanted := r.dueAt(logThrough)
	if !wanted || at.Before(dueAt) {
		return false
	}
	r.through = time.Time{}
	r.refilledAt = later(r.refilledAt, at).Add(requestInterval)
	return true
}

// wakeForRequest brings the next probe forward to the time of a requested flush. A pending probe has to end first.
func (s *session) wakeForRequest(now time.Time) {
	dueAt, wanted := s.request.dueAt(s.state.Logs.Open.Head.Through)
	if wanted && s.pending == nil && dueAt.Before(s.wakeAt) {
		s.wakeAt = later(dueAt, now)
	}
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}
