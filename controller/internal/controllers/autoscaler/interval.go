package autoscaler

import "time"

const (
	// The members are checked again before a client could have used up the free quota. That client is assumed to write
	// burstRate bytes per second, or rateMargin times the measured rate if that is more. A client that writes 1 MiB/s
	// is therefore noticed with seven eighths of the free quota left.
	burstRate  = 16 * mebibyte
	rateMargin = 8

	// minInterval and maxInterval bound the time between two checks.
	minInterval = 2 * time.Second
	maxInterval = 5 * time.Minute
	// stuckInterval applies while only a user can help.
	stuckInterval = 30 * time.Second
	// memoryInterval applies while a member's memory usage has reached half of the threshold.
	memoryInterval = time.Minute
)

// interval returns the time until the next check.
func (s Observed) interval() time.Duration {
	if s.Unavailable {
		// The first failed check is repeated soon. After that, the members are polled slowly.
		if s.WasUnavailable {
			return stuckInterval
		}
		return minInterval
	}

	next := maxInterval
	if s.Storage != nil {
		next = s.intervalForStorage()
	}
	if s.ownsMemory() {
		next = min(next, s.intervalForMemory())
	}
	return max(next, minInterval)
}

func (s Observed) intervalForStorage() time.Duration {
	storage := s.Storage
	needsSpace := storage.pressure() != nil
	if needsSpace && s.whyStorageCannotGrow() != nil {
		return stuckInterval
	}

	freeQuota := storage.RunningQuota - storage.DB
	secondsUntilFull := freeQuota / max(burstRate, rateMargin*storage.Rate)
	return time.Duration(min(secondsUntilFull, int64(maxInterval.Seconds()))) * time.Second
}

func (s Observed) intervalForMemory() time.Duration {
	memory := s.Memory
	next := maxInterval

	halfwayToThreshold := 2*memory.UsedPercent >= memory.Threshold
	if halfwayToThreshold || memory.pressure() != nil {
		next = memoryInterval
	}
	if memory.Cooldown > 0 && memory.insufficient() {
		next = min(next, memory.Cooldown)
	}

	// After a new limit is recorded, the Etcd may still report a failure of the previous limit. The autoscaler
	// therefore ignores failures for writeGrace, and has to look again when that time is over.
	notWritten := memory.Written < memory.Limit
	mayTurnOutFailed := memory.pending() && s.Blocked != "" && !memory.Failed
	if notWritten || mayTurnOutFailed {
		next = min(next, writeGrace)
	}
	return next
}
