package plan

import (
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// handledUpTo returns the time up to which no tick needs a run. A tick is a scheduled time. The result is the tick in
// the LastRun condition, or else the Plan's creation.
func handledUpTo(plan *backupsv1alpha1.Plan, now time.Time) time.Time {
	lastRun := status.Find(plan.Status.Conditions, backupsv1alpha1.ConditionLastRun).LastTransitionTime.Time
	return later(clampFuture(plan.CreationTimestamp.Time, now), clampFuture(lastRun, now))
}

// clampFuture replaces a stored time that is well in the future. Such a time comes from a wrong clock, and would
// suspend the Plan until then. The replacement lets a recent tick still run, and counts no older tick as missed.
func clampFuture(stored, now time.Time) time.Time {
	if stored.After(now.Add(missedAfter)) {
		return now.Add(-missedAfter)
	}
	return stored
}

// announcedRun returns the time of the next run that the status announces, or zero.
func announcedRun(plan *backupsv1alpha1.Plan) time.Time {
	nextRun := meta.FindStatusCondition(plan.Status.Conditions, backupsv1alpha1.ConditionNextRun)
	if nextRun == nil || nextRun.Status != metav1.ConditionTrue {
		return time.Time{}
	}
	return nextRun.LastTransitionTime.Time
}

// skipUnannounced returns handledUntil, advanced past the ticks that the condition NextRun never announced. Such ticks
// fall in a time when the schedule was different or the Plan was stalled. Counting them as missed would fire an alert
// on every edit.
func skipUnannounced(plan *backupsv1alpha1.Plan, ticks schedule, handledUntil, now time.Time) time.Time {
	ready := meta.FindStatusCondition(plan.Status.Conditions, backupsv1alpha1.ConditionReady)
	if ready == nil {
		return handledUntil
	}
	switch ready.Reason {
	case backupsv1alpha1.ReasonScheduleInvalid:
		// The schedule was just corrected, so its earlier ticks were never due.
		return later(handledUntil, now)
	case backupsv1alpha1.ReasonApplicationNotFound, backupsv1alpha1.ReasonEtcdNotShared:
		// The Plan had no etcd. A recent tick may still run, but the older ones do not count as missed.
		return later(handledUntil, now.Add(-missedAfter))
	}

	announced := announcedRun(plan)
	if announced.IsZero() {
		return handledUntil
	}
	if !announced.After(now) {
		return later(handledUntil, justBefore(announced))
	}

	// The announced run is in the future, so no tick until now was announced. The announcement is plausible if the Plan
	// was edited since, or if it names the next tick. Otherwise it was made with a wrong clock, and is ignored.
	edited := ready.ObservedGeneration != plan.Generation
	plausible := edited || announced.Equal(ticks.After(now))
	if plausible {
		return later(handledUntil, now)
	}
	return handledUntil
}

// supersededRun returns the time of a run that was overdue when the schedule was edited, or zero. The old schedule
// announced that run, and the new schedule lacks it. Such a run counts as missed, and earlier ticks of the new schedule
// do not replace it.
func supersededRun(plan *backupsv1alpha1.Plan, ticks schedule, now time.Time) time.Time {
	ready := meta.FindStatusCondition(plan.Status.Conditions, backupsv1alpha1.ConditionReady)
	edited := ready != nil && ready.ObservedGeneration != plan.Generation
	if !edited {
		return time.Time{}
	}
	announced := announcedRun(plan)
	if announced.IsZero() {
		return time.Time{}
	}
	// The run was not late if its time has not come, or if it may still have been waiting for its jitter.
	if now.Sub(announced) < maxJitter {
		return time.Time{}
	}
	// The new schedule has the same tick, so the run is due or missed like any other.
	if ticks.hasTick(announced) {
		return time.Time{}
	}
	return announced
}
