package autoscaler

import (
	autoscalingv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/autoscaling/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
)

// As charts/etcd advises, members need an eighth of the quota as memory, and at least minMemory.
const (
	quotaPerMemory = 8
	minMemory      = 256 * mebibyte
)

// memoryFor returns the memory that members need for a quota.
func memoryFor(quota int64) int64 {
	return max(minMemory, roundUp(quota/quotaPerMemory, roundingUnit))
}

// pressure explains why the members need more memory, or returns nil.
func (m *Memory) pressure() *observed.Problem {
	switch {
	case m.KilledAtLimit > 0:
		return problem(autoscalingv1alpha1.ReasonOOMKilled,
			"a member was OOM-killed with a limit of %s", quantity(m.KilledAtLimit))
	case m.StrainedAtLimit > 0:
		return problem(autoscalingv1alpha1.ReasonAboveThreshold,
			"a member uses more than %d%% of its limit of %s", m.Threshold, quantity(m.StrainedAtLimit))
	default:
		return nil
	}
}

// insufficient reports whether the recorded limit, which is the limit in the autoscaler's status, has proved too small.
// An OOM kill or high usage with an earlier, smaller limit does not count.
func (m *Memory) insufficient() bool {
	return max(m.KilledAtLimit, m.StrainedAtLimit) >= m.Limit
}

// crashesWithRecordedLimit reports whether a member is down after an OOM kill with the recorded limit.
func (m *Memory) crashesWithRecordedLimit() bool {
	return m.CrashingAtLimit >= m.Limit
}

// increaseDue reports whether the limit is to be raised now.
func (m *Memory) increaseDue() bool {
	if m.pending() {
		// The recorded limit has not reached every member yet, and the next increase normally waits for that. But if a
		// member is OOM-killed even with that limit, the increase is due at once. Otherwise the limit would be rolled
		// back before the cool-down ends.
		return m.KilledAtLimit >= m.Limit
	}
	return m.insufficient() && m.Cooldown == 0
}

// nextLimit returns the limit after one step, regardless of the maximum.
func (m *Memory) nextLimit() int64 {
	return roundUp(m.Limit*(100+m.Step)/100, roundingUnit)
}

// whyAtLimit explains why the memory cannot be raised beyond its recorded value, or returns nil.
func (m *Memory) whyAtLimit() *observed.Problem {
	if m.Limit >= m.Max {
		return problem(autoscalingv1alpha1.ReasonAtMaximum,
			"spec.compute.maxMemory is %s. Raise it (chart value autoscaling.compute.maxMemory)", quantity(m.Max))
	}
	return m.Refused
}
