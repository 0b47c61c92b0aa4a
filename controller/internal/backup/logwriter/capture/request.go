package capture

import "time"

// These constants limit the flushes that can be requested for one etcd. After a burst of requestBurst flushes, one
// flush is allowed in each requestInterval. Requests then cost no more than the shortest flush interval does.
const (
	requestBurst    = 5
	requestInterval = 10 * time.Second
)

// flushRequest is the latest request to flush before the flush interval has passed, and the state of the limit on such
// requests. A request above the limit is delayed, not dropped.
type flushRequest struct {
	// through is the time that the head has to reach. It is zero once the flush has been attempted.
	through time.Time
	// refilledAt is when a whole burst is allowed again. Each requested flush moves it by one requestInterval.
	refilledAt time.Time
}

// dueAt returns when to flush a log that is complete through logThrough. It returns false if the log has already
// reached the requested time, or if there is no request.
func (r *flushRequest) dueAt(logThrough time.Time) (time.Time, bool) {
	if !logThrough.Before(r.through) {
		return time.Time{}, false
	}
	// One flush is allowed as soon as the burst has been refilled by one.
	allowedAt := r.refilledAt.Add(-(requestBurst - 1) * requestInterval)
	return laterOf(r.through, allowedAt), true
}

// takeIfDue reports whether a flush is due at a time. If so, the request ends, and counts against the limit.
func (r *flushRequest) takeIfDue(logThrough, at time.Time) bool {
	dueAt, wanted := r.dueAt(logThrough)
	if !wanted || at.Before(dueAt) {
		return false
	}
	r.through = time.Time{}
	r.refilledAt = laterOf(r.refilledAt, at).Add(requestInterval)
	return true
}

// wakeForRequest brings the next probe forward to the time at which a requested flush is due. It does nothing while a
// probe is pending, because that probe has to end first.
func (s *session) wakeForRequest(now time.Time) {
	dueAt, wanted := s.request.dueAt(s.state.Logs.Open.Head.Through)
	if !wanted || s.pendingProbe != nil {
		return
	}
	if dueAt.Before(s.wakeAt) {
		s.wakeAt = laterOf(dueAt, now)
	}
}

func laterOf(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}
