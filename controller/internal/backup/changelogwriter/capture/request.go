package capture

import "time"

// These constants limit the flushes that can be requested for one etcd. After a burst of requestBurst flushes, one
// flush is allowed in each requestInterval. So requests cause no more flushes than the shortest flush interval would.
const (
	requestBurst    = 5
	requestInterval = 10 * time.Second
)

// flushRequest holds the latest request to flush early, before the flush interval has passed. It also holds the rate
// limit for such requests. A request above the limit is delayed, not dropped.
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
	// The limit is a token bucket that gains one token in each requestInterval, and is full at refilledAt. A flush
	// needs only the first token.
	const refillAfterFirstToken = (requestBurst - 1) * requestInterval
	allowedAt := r.refilledAt.Add(-refillAfterFirstToken)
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

// wakeForRequest brings the next probe forward to the time at which a requested flush is due. A probe reads etcd's
// revision, and the flush follows once the watch has delivered that revision. While a probe is pending, wakeForRequest
// does nothing, because that probe has to end first.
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
