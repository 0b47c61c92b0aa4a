package autoscaler

import (
	"cmp"
	"fmt"

	autoscalingv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/autoscaling/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
)

func problem(reason, format string, args ...any) *observed.Problem {
	return &observed.Problem{Reason: reason, Message: fmt.Sprintf(format, args...)}
}

// shortage explains why storage or memory cannot grow although it is too small, or returns nil.
func (s Observed) shortage() *observed.Problem {
	if s.Storage != nil && s.Storage.pressure() != nil {
		if limit := s.whyStorageCannotGrow(); limit != nil {
			return limit
		}
	}
	if s.Memory != nil && s.Memory.pressure() != nil {
		return s.whyMemoryCannotGrow()
	}
	return nil
}

// whyStorageCannotGrow explains why the database cannot get more space, or returns nil.
func (s Observed) whyStorageCannotGrow() *observed.Problem {
	storage := s.Storage
	switch {
	case s.CannotRestart != "":
		return problem(autoscalingv1alpha1.ReasonCannotRestart, "%s", s.CannotRestart)
	case s.Defrag.AwaitsApproval:
		return problem(autoscalingv1alpha1.ReasonRolloutBlocked,
			"EtcdOpsRequest %q waits for approval", s.Defrag.OpenRequest)
	case storage.pending() && s.Blocked != "":
		return problem(autoscalingv1alpha1.ReasonRolloutBlocked, "%s", s.Blocked)
	case storage.quotaPending():
		// A larger quota is being rolled out.
		return nil
	}

	if storage.volumeFills() {
		if !storage.canExpandVolume() {
			atMaxSize := problem(autoscalingv1alpha1.ReasonAtMaximum,
				"spec.storage.maxSize is %s. Raise it (chart value autoscaling.storage.maxSize), or delete keys",
				quantity(storage.MaxSize))
			return cmp.Or(storage.SizeRefused, storage.NotExpandable, atMaxSize)
		}
		if expansionSuffices := storage.quotaPressure() == nil; expansionSuffices {
			return nil
		}
	}
	return s.whyQuotaCannotGrow()
}

// whyQuotaCannotGrow explains why the quota cannot be raised, or returns nil.
func (s Observed) whyQuotaCannotGrow() *observed.Problem {
	limit := s.Storage.whyAtLimit()
	if limit == nil {
		// The quota has not reached any limit. If it needs to grow, only a member that is down can delay that.
		if s.Storage.pressure() == nil {
			return nil
		}
		return s.memberDown()
	}

	if s.Defrag.OOMRequest != "" {
		return problem(limit.Reason,
			"%s. EtcdOpsRequest %q had a member OOM-killed: to defragment again, raise the memory or delete it",
			limit.Message, s.Defrag.OOMRequest)
	}
	return limit
}

// whyMemoryCannotGrow explains why the members cannot get more memory, or returns nil.
func (s Observed) whyMemoryCannotGrow() *observed.Problem {
	memory := s.Memory
	switch {
	case memory.NotOwned != nil:
		return memory.NotOwned
	case s.CannotRestart != "":
		return problem(autoscalingv1alpha1.ReasonCannotRestart, "%s", s.CannotRestart)
	case memory.Failed || memory.Withdrawn:
		return s.memoryRolloutFailed()
	case memory.pending() && s.Blocked != "":
		return problem(autoscalingv1alpha1.ReasonRolloutBlocked, "%s", s.Blocked)
	case memory.pending():
		return nil
	case memory.insufficient() && !memory.crashesWithRecordedLimit():
		// A member that is down delays the increase. The exception is a member that is down because the limit is too
		// small, which the default case handles.
		return cmp.Or(memory.whyAtLimit(), s.memberDown())
	default:
		return memory.whyAtLimit()
	}
}

// memoryRolloutFailed explains that more memory could not be rolled out, and when it is tried again.
func (s Observed) memoryRolloutFailed() *observed.Problem {
	retry := "It is tried again after the cool-down"
	if s.Memory.FailedRequest != "" {
		retry = fmt.Sprintf("Fix that, and delete EtcdOpsRequest %q to try again", s.Memory.FailedRequest)
	}
	return problem(autoscalingv1alpha1.ReasonRolloutFailed,
		"more memory could not be rolled out. status.gitops of Etcd %q has the cause. %s", s.Etcd, retry)
}

// memberDown explains that a step waits for a member that is down, or returns nil. A member that is down during a
// rolling restart is not reported, because the restart has its own timeout.
func (s Observed) memberDown() *observed.Problem {
	if s.Down == "" || s.Restarting {
		return nil
	}
	return problem(autoscalingv1alpha1.ReasonMembersUnavailable,
		"%s, and neither quota nor memory is raised until it is back. Repair or replace it", s.Down)
}
