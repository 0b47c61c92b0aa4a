package autoscaler

import "time"

const (
	// A rate is measured over a twentieth of the quota or over rateWindow, whichever is reached first. A short burst has no rate.
	rateShare  = 20
	rateWindow = 30 * time.Second
	// maxRate keeps projections from overflowing.
	maxRate = gibibyte
)

// trend measures how fast a database file grows. A file whose free pages are reused does not grow, however much is written.
type trend struct {
	since time.Time // the start of the measurement
	size  int64     // at that time
	// members identifies the members that were measured. The largest file also changes when its member stops or starts to respond.
	members uint32
	rate    int64 // bytes per second
}

// add takes a sample.
func (t *trend) add(now time.Time, size, quota int64, members uint32) {
	grown, elapsed := size-t.size, now.Sub(t.since)
	switch {
	case t.since.IsZero(), members != t.members, grown < 0, grown == 0 && t.rate == 0: // a defragmentation does not stop the client that writes
	case elapsed >= rateWindow, grown >= quota/rateShare && elapsed >= time.Second:
		t.rate = min(int64(float64(grown)/elapsed.Seconds()), maxRate)
	default:
		return
	}
	t.since, t.size, t.members = now, size, members
}
