package autoscaler

import (
	"k8s.io/apimachinery/pkg/api/resource"
)

const (
	mebibyte = 1 << 20
	gibibyte = 1 << 30

	// roundingUnit is the multiple to which a new quota or memory limit is rounded up.
	roundingUnit = 16 * mebibyte
)

func quantity(bytes int64) *resource.Quantity {
	return resource.NewQuantity(bytes, resource.BinarySI)
}

func roundUp(bytes, unit int64) int64 {
	return (bytes + unit - 1) / unit * unit
}

// wantsGrowth reports whether a value is to be raised now.
func (s Observed) wantsGrowth() bool {
	return s.nextValues() != s.recordedValues()
}

// nextValues returns the values to record in the autoscaler's status. They equal the recorded values if nothing is to
// grow. A larger quota also raises the size of the volumes and the memory to what that quota needs.
func (s Observed) nextValues() values {
	recorded := s.recordedValues()
	next := recorded

	if s.mayGrowStorage() {
		storage := s.Storage
		if s.shouldRaiseQuota() {
			next.quota = storage.nextQuota()
		}
		expandsForDefrag := storage.lacksDefragSpace() && storage.canExpandVolume()
		if next.quota > recorded.quota || expandsForDefrag {
			next.size = storage.sizeFor(next.quota)
		}
	}

	if s.mayGrowMemory() {
		memory := s.Memory
		if memory.increaseDue() {
			next.memory = memory.nextLimit()
		}
		if next.quota > recorded.quota {
			next.memory = max(next.memory, memoryFor(next.quota))
		}
		next.memory = min(next.memory, memory.Max)
	}
	return next
}

// mayGrowStorage reports whether the size or the quota may take a step now.
func (s Observed) mayGrowStorage() bool {
	if s.Storage == nil || s.Unavailable {
		return false
	}
	if s.Storage.pending() {
		// The previous step has not reached every member. A new value would restart the first members again, while the
		// last member still has the old quota.
		return false
	}
	if s.Down != "" {
		// During a rolling restart, the step waits for the restart to end. Otherwise the volumes may grow: the member
		// may be down because its volume is full, and the other volumes would fill next.
		return !s.Restarting
	}
	// A defragmentation comes first, if it is the answer to the pressure.
	return !s.wantsDefrag()
}

// shouldRaiseQuota reports whether the quota is under pressure and can be raised. A new quota restarts the members, so
// it waits while a member is down.
func (s Observed) shouldRaiseQuota() bool {
	membersCanRestart := s.Down == "" && s.CannotRestart == ""
	return membersCanRestart && s.Storage.quotaPressure() != nil && s.Storage.whyAtLimit() == nil
}

// mayGrowMemory reports whether the memory may take a step now.
func (s Observed) mayGrowMemory() bool {
	if !s.ownsMemory() || s.CannotRestart != "" {
		return false
	}
	if s.Memory.Withdrawn || s.Memory.whyAtLimit() != nil {
		return false
	}
	// While a member is down, the memory grows only if the recorded limit got that member OOM-killed. In any other
	// case, the current request has to time out and roll the member back. A new value would prevent that rollback.
	return s.Down == "" || s.Memory.crashesWithRecordedLimit()
}

// lacksMemory reports whether the autoscaler owns the memory, and the recorded limit has proved too small.
func (s Observed) lacksMemory() bool {
	return s.ownsMemory() && s.Memory.insufficient()
}

// shouldWithdrawMemory reports whether to give up memory that could not be rolled out, and to return to the smallest
// limit that a member has.
func (s Observed) shouldWithdrawMemory() bool {
	if !s.ownsMemory() || !s.Memory.Failed {
		return false
	}
	memory := s.Memory
	if clusterLacksLimit := memory.Written < memory.Limit; clusterLacksLimit {
		return true
	}

	// Some members already have the larger limit. They lose it only if all members are up, and none needs it.
	smallerLimitSuffices := memory.KilledAtLimit == 0 && memory.UsedBytes < memory.Running
	return s.Down == "" && smallerLimitSuffices
}

// wantsDefrag reports whether a defragmentation is the answer to the pressure on the quota.
func (s Observed) wantsDefrag() bool {
	storage := s.Storage
	if storage == nil || storage.quotaPressure() == nil {
		return false
	}
	// OOMRequest is set if a defragmentation got a member OOM-killed. With the same memory, that would happen again.
	canDefrag := storage.defragFits() && s.CannotRestart == "" && s.Defrag.OOMRequest == ""
	if !canDefrag {
		return false
	}

	rolloutBlocked := s.Blocked != ""
	if storage.quotaPending() && !rolloutBlocked {
		// A larger quota is on its way.
		return false
	}

	stepIsStuck := storage.pending() && rolloutBlocked
	if storage.whyAtLimit() != nil || stepIsStuck {
		// No larger quota can be expected. So a defragmentation is worthwhile even if it helps only in part, and it may
		// be repeated early.
		mayRetryUnderAlarm := s.Defrag.RetryIfFull && storage.NoSpace
		mayRun := !s.Defrag.Recent || s.Defrag.Retry || mayRetryUnderAlarm
		return storage.defragHelps() && mayRun
	}

	// If the pressure is back soon after a defragmentation, defragmenting was not the answer, and the quota is raised.
	return storage.defragSuffices() && !s.Defrag.Recent
}

// hasOpenDefragment reports whether a Defragment request exists that has not ended.
func (s Observed) hasOpenDefragment() bool {
	return s.Defrag.OpenRequest != ""
}

// shouldCreateDefragment reports whether a defragmentation is wanted, and can be requested now.
func (s Observed) shouldCreateDefragment() bool {
	return s.wantsDefrag() && !s.hasOpenDefragment() && s.Down == ""
}

// obsoleteDefragment returns the name of a Defragment request to delete, or "". A request is obsolete if it awaits
// approval and is no longer needed. An ended request is obsolete once a later request exists.
func (s Observed) obsoleteDefragment() string {
	if s.Defrag.AwaitsApproval && !s.wantsDefrag() {
		return s.Defrag.OpenRequest
	}
	return s.Defrag.OldRequest
}
