package autoscaler

import (
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	autoscalingv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/autoscaling/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
)

const (
	// leadSeconds is how far ahead growth is projected. It covers the wait for approval, a volume expansion and a whole
	// rolling restart. The last member matters too: if any member reaches its old quota, etcd raises NOSPACE for all.
	leadSeconds = 600
	// maxFactor limits one step of the quota, because a burst may be over before the step is rolled out.
	maxFactor = 4
	// walReserve is the part of a volume for six segments of etcd's log, and for what bbolt preallocates.
	walReserve = 384 * mebibyte
	// maxRequest exceeds etcd's largest request. A quota must leave space for one such request.
	maxRequest = 2 * mebibyte
	// A defragmentation is worthwhile if it frees at least the quota divided by worthwhileShare.
	worthwhileShare = 20
)

// volumeFor returns the size of a volume on which a database as large as the quota can be defragmented. A
// defragmentation writes a copy of the database.
func volumeFor(quota int64) int64 {
	return artifact.VolumeFor(2*quota + walReserve)
}

// quotaFor is the inverse of volumeFor, rounded down to whole mebibytes.
func quotaFor(volume int64) int64 {
	quota := (artifact.UsableBytes(volume) - walReserve) / 2
	return quota - quota%mebibyte
}

// expectedGrowth returns by how much the database is expected to grow before a change is rolled out.
func (s *Storage) expectedGrowth() int64 {
	return s.Rate * leadSeconds
}

// aboveThresholdOf reports whether the database has reached the threshold's percentage of a capacity.
func (s *Storage) aboveThresholdOf(capacity int64) bool {
	return s.DB*100 >= capacity*s.Threshold
}

// soonReaches reports whether the database is expected to reach a capacity before a change is rolled out.
func (s *Storage) soonReaches(capacity int64) bool {
	return s.DB+s.expectedGrowth() >= capacity
}

// pressure explains why the database needs more space, or returns nil. The messages hold no measurements, because
// these would change the status at each check.
func (s *Storage) pressure() *observed.Problem {
	if pressure := s.quotaPressure(); pressure != nil {
		return pressure
	}
	if s.volumeFills() {
		return problem(autoscalingv1alpha1.ReasonAboveThreshold,
			"the database is about to fill its volume of %s, which cannot hold the quota of %s",
			quantity(s.Volume), quantity(s.RunningQuota))
	}
	return nil
}

// volumeFills reports pressure on a volume that would be full before the quota is reached. An example is a volume of
// 1Gi with etcd's default quota of 2Gi.
func (s *Storage) volumeFills() bool {
	usable := artifact.UsableBytes(s.Volume)
	// Like charts/etcd, this leaves at least half of a small volume to the database.
	capacity := max(usable-walReserve, usable/2)
	if holdsQuota := capacity >= s.RunningQuota; holdsQuota {
		return false
	}
	return s.aboveThresholdOf(capacity) || s.soonReaches(capacity)
}

// quotaPressure explains why the database needs a defragmentation or a larger quota, or returns nil.
func (s *Storage) quotaPressure() *observed.Problem {
	switch {
	case s.NoSpace:
		return problem(autoscalingv1alpha1.ReasonNoSpaceAlarm, "etcd has raised the NOSPACE alarm and rejects writes")
	case s.aboveThresholdOf(s.RunningQuota):
		return problem(autoscalingv1alpha1.ReasonAboveThreshold,
			"the database has passed %d%% of its quota of %s", s.Threshold, quantity(s.RunningQuota))
	case s.soonReaches(s.RunningQuota):
		return problem(autoscalingv1alpha1.ReasonGrowingFast,
			"the database would reach its quota of %s within ten minutes", quantity(s.RunningQuota))
	default:
		return nil
	}
}

// lacksDefragSpace reports whether the volume will soon have too little free space for a defragmentation.
func (s *Storage) lacksDefragSpace() bool {
	if s.volumeFills() {
		return true
	}
	if fitsAtFullQuota := s.Volume >= volumeFor(s.Quota); fitsAtFullQuota {
		return false
	}

	// The volume has to hold the file and its copy, with a margin of a tenth. Growth adds to both.
	fileAndCopy := (s.DB + s.InUse) / 10 * 11
	needed := fileAndCopy + 2*s.expectedGrowth() + walReserve
	return needed > artifact.UsableBytes(s.Volume)
}

// defragFits reports whether a member's volume can hold the copy that a defragmentation writes.
func (s *Storage) defragFits() bool {
	return s.DB+s.InUse+s.WAL <= artifact.UsableBytes(s.Volume)
}

// defragSuffices reports whether a defragmentation would end the pressure, with a quarter of the threshold to spare.
func (s *Storage) defragSuffices() bool {
	// This is InUse <= 3/4 of the threshold's share of the quota, written without divisions.
	wellBelowThreshold := 4*s.InUse*100 <= 3*s.RunningQuota*s.Threshold
	outlastsLeadTime := s.InUse+s.expectedGrowth() < s.RunningQuota
	return wellBelowThreshold && outlastsLeadTime
}

// defragHelps reports whether a defragmentation would bring some relief. Either it frees a worthwhile part of a nearly
// full quota, or it frees enough to clear the alarm.
func (s *Storage) defragHelps() bool {
	freed := s.DB - s.InUse
	freesEnough := s.aboveThresholdOf(s.RunningQuota) && freed >= s.RunningQuota/worthwhileShare
	clearsAlarm := s.NoSpace && s.InUse+maxRequest < s.RunningQuota
	return freesEnough || clearsAlarm
}

// largestSize returns the largest value that spec.storage.size can get.
func (s *Storage) largestSize() int64 {
	switch {
	case s.SizeRefused != nil:
		return s.Size
	case s.NotExpandable != nil:
		// Up to the capacity that the volumes already have, the size can grow without an expansion.
		return max(s.Size, min(s.Volume, s.MaxSize))
	default:
		return max(s.Size, s.MaxSize)
	}
}

// largestVolume returns the size that the volumes have or can get. A driver may have provisioned more than was
// requested.
func (s *Storage) largestVolume() int64 {
	if s.NotExpandable != nil {
		return s.Volume
	}
	return max(s.Volume, s.largestSize())
}

func (s *Storage) canExpandVolume() bool {
	return s.largestVolume() > s.Volume
}

// largestQuota returns the largest quota that the maximums and the volumes allow.
func (s *Storage) largestQuota() int64 {
	return min(s.MaxQuota, s.largestSize(), quotaFor(s.largestVolume()))
}

// nextQuota returns the quota after one step.
func (s *Storage) nextQuota() int64 {
	// If the database is already past the threshold, the step starts from the quota that would put it exactly at the
	// threshold.
	start := max(s.Quota, s.DB*100/s.Threshold)
	regularStep := start * (100 + s.Step) / 100
	// A database that grows fast gets enough for twice the lead time, which saves rolling restarts.
	forFastGrowth := s.DB + 2*s.expectedGrowth()

	next := min(max(regularStep, forFastGrowth), start*maxFactor)
	return min(roundUp(next, roundingUnit), s.largestQuota())
}

// sizeFor returns spec.storage.size for a quota. The size grows even if the existing volumes are large enough, because
// a new member gets only that size.
func (s *Storage) sizeFor(quota int64) int64 {
	needed := volumeFor(quota)
	if needed <= s.Size {
		return s.Size
	}

	size := min(roundUp(needed, gibibyte), s.largestSize())
	if needed <= s.Volume {
		// The volumes are large enough, and rounding up must not cause an expansion.
		size = min(size, s.Volume)
	}
	return max(s.Size, size)
}

// whyAtLimit explains why the quota cannot be raised beyond the value in the autoscaler's status, or returns nil.
func (s *Storage) whyAtLimit() *observed.Problem {
	const orDelete = ", or delete keys"

	// A new quota is of use only if it exceeds the recorded quota, and leaves space for a write.
	mustExceed := max(s.Quota, s.DB+maxRequest)
	switch {
	case s.QuotaRefused != nil:
		return s.QuotaRefused
	case s.largestQuota() > mustExceed:
		return nil
	case s.MaxQuota <= mustExceed:
		return problem(autoscalingv1alpha1.ReasonAtMaximum,
			"spec.storage.maxQuota is %s. Raise it (chart value autoscaling.storage.maxQuota)%s",
			quantity(s.MaxQuota), orDelete)
	case s.SizeRefused != nil:
		return s.SizeRefused
	case s.NotExpandable != nil && s.MaxSize > mustExceed:
		return s.NotExpandable
	default:
		return problem(autoscalingv1alpha1.ReasonAtMaximum,
			"spec.storage.maxSize is %s, which leaves no room to defragment a larger database. "+
				"Raise it (chart value autoscaling.storage.maxSize)%s",
			quantity(s.MaxSize), orDelete)
	}
}
