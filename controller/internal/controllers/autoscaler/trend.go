package autoscaler

import "time"

const (
	// A measurement ends when rateWindow has passed, or earlier when the file has grown by the quota divided by
	// rateShare. So a short burst is averaged over the window, and does not count as fast growth.
	rateShare  = 20
	rateWindow = 30 * time.Second
	// maxRate keeps projections from overflowing.
	maxRate = gibibyte
)

// trend measures how fast a database file grows. A file whose free pages are reused does not grow, however much is
// written.
type trend struct {
	// since is the start of the current measurement, and size is the size of the file at that time.
	since time.Time
	size  int64
	// members is a checksum of the members that were measured. The trend follows the largest file of these members. If
	// the set changes, that size can jump without any growth.
	members uint32
	// rate is the result of the last complete measurement, in bytes per second.
	rate int64
}

// add takes a sample. If the sample completes the current measurement, add updates the rate and starts a new
// measurement.
func (t *trend) add(now time.Time, size, quota int64, members uint32) {
	grown := size - t.size
	elapsed := now.Sub(t.since)

	// A file that has shrunk was defragmented. The rate is kept, because clients keep writing after a defragmentation.
	canCompare := !t.since.IsZero() && members == t.members && grown >= 0
	// While the file is idle, the measurement keeps restarting, so that idle time does not dilute the next growth.
	idle := grown == 0 && t.rate == 0
	if !canCompare || idle {
		t.startMeasurement(now, size, members)
		return
	}

	grewEnough := grown >= quota/rateShare && elapsed >= time.Second
	if elapsed >= rateWindow || grewEnough {
		t.rate = min(int64(float64(grown)/elapsed.Seconds()), maxRate)
		t.startMeasurement(now, size, members)
	}
}

func (t *trend) startMeasurement(now time.Time, size int64, members uint32) {
	t.since = now
	t.size = size
	t.members = members
}
