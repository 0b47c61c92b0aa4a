package opsrequest

import (
	"cmp"

	corev1 "k8s.io/api/core/v1"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
)

var progressRules = []Rule{
	on("PauseAfterStart", func(s Observed) bool { return s.Now.Before(s.Started.Add(s.pause())) }, func(s Observed) Decision {
		return decide.Wait(s.pause(), opsv1alpha1.ReasonChangingMember, "%s", s.progress()).WithoutStatus()
	}),
	on("Stopped", func(s Observed) bool { return s.Deleting && (s.IfInterrupted == "" || s.waitingFor() != "") }, func(s Observed) Decision {
		return fail(opsv1alpha1.ReasonStopped, "the request was deleted: %s%s", s.progress(), optional(". ", s.IfInterrupted))
	}),
	on("Overruled", func(s Observed) bool { return s.Overruled != "" }, overruled),
	on("ClearAlarm", func(s Observed) bool { return s.ResolvedAlarm != "" }, clearAlarm),
	on("StillFull", func(s Observed) bool { return s.StillFull != nil && s.current() == s.total() }, func(s Observed) Decision {
		return fail(s.StillFull.Reason, "%s, but %s", s.progress(), s.StillFull.Message)
	}),
	on("Removed", Observed.removed, func(s Observed) Decision {
		return succeed(opsv1alpha1.ReasonMemberRemoved, "the member was removed, and %d of %d are healthy. The etcd-operator adds its "+
			"replacement once all remaining members are ready%s%s", s.healthy(), s.Replicas, s.problems(""), s.remedy())
	}),
	on("Successful", func(s Observed) bool {
		return s.ClusterStep == "" && s.current() == s.total() && (s.Online || s.healthy() == s.total())
	}, successful),
	on("Aborted", func(s Observed) bool { return s.Aborted != nil && s.next() != nil }, func(s Observed) Decision {
		return fail(s.Aborted.Reason, "%s. %s", s.Aborted.Message, s.progress())
	}),
	on("DeferRest", func(s Observed) bool { return s.Uninstalling != "" && s.IfInterrupted == "" && !s.ScaledDown }, awaitNextController),
	on("AddFinalizerLate", func(s Observed) bool { return !s.HasFinalizer && !s.Deleting }, addFinalizer),
	on("LockAgain", func(s Observed) bool { return !s.Lock.Held && s.Lock.BlockedBy == "" }, acquireLock),
	on("AwaitLock", func(s Observed) bool { return !s.Lock.Held }, awaitLock),
	on("Carry", func(s Observed) bool { return len(s.Joining) > 0 }, carry),
	on("ClusterStep", func(s Observed) bool { return s.ClusterStep != "" && s.Blocked == nil }, func(s Observed) Decision {
		step := action("ClusterStep", func(rc *reconcileContext) error { return rc.handler.ClusterStep.Do(rc.ctx, &rc.Context) })
		return decide.Do(step, opsv1alpha1.ReasonChangingMember, "%s", s.ClusterStep)
	}),
	on("NotInTime", func(s Observed) bool { return s.waitingFor() != "" && s.deadlineExceeded() }, func(s Observed) Decision {
		return noProgress(s, s.waitingFor())
	}),
	on("AwaitInPlace", func(s Observed) bool { return s.waitingFor() != "" }, awaitInPlace),
	on("BlockedTooLong", func(s Observed) bool { return s.Blocked != nil && s.deadlineExceeded() }, func(s Observed) Decision {
		return fail(s.Blocked.Reason, "%s, and the others were not changed after waiting for %s: %s", s.progress(), s.Timeout, s.Blocked.Message)
	}),
	on("Blocked", func(s Observed) bool { return s.Blocked != nil }, awaitUnblocked),
	on("OthersNotHealthy", func(s Observed) bool { return !s.canProceed() && s.deadlineExceeded() }, othersNotHealthy),
	on("AwaitQuorum", func(s Observed) bool { return !s.canProceed() }, func(s Observed) Decision {
		return stall(opsv1alpha1.ReasonWaitingForQuorum, "%s; waiting for healthy members%s", s.progress(), s.problems(""))
	}),
	on("MoveLeader", func(s Observed) bool { return s.disrupts(s.next()) && s.next().Leader && s.nextLeader() != nil }, moveLeader),
	on("InPlace", func(s Observed) bool { return s.InPlace && !s.next().NeedsRestart }, func(s Observed) Decision {
		apply := action("InPlace", func(rc *reconcileContext) error {
			return rc.handler.Apply(rc.ctx, &rc.Context, rc.Member(s.next().Name))
		})
		return decide.Do(apply, opsv1alpha1.ReasonChangingMember, "working on member %s; %s", s.next().Name, s.progress()).
			With(effects{changesInPlace: true})
	}),
	on("BeginRestart", always, func(s Observed) Decision {
		return decide.Do(action("BeginRestart", (*reconcileContext).beginRestart), opsv1alpha1.ReasonChangingMember,
			"restarting member %s; %s", s.next().Name, s.progress()).With(effects{restarts: s.next().Name, eventType: corev1.EventTypeNormal})
	}),
}

// awaitInPlace polls more often at first, because volumes have no watch and often grow within seconds.
func awaitInPlace(s Observed) Decision {
	d := stall(opsv1alpha1.ReasonWaitingForMember, "waiting for %s; %s", s.waitingFor(), s.progress())
	if s.Concurrent && s.Now.Sub(s.Started) < usualRestart {
		return d.Requeue(recheckMember)
	}
	return d
}

func overruled(s Observed) Decision {
	return fail(opsv1alpha1.ReasonOverruled, "%s. %s", s.Overruled, s.progress())
}

func noProgress(s Observed, cause string) Decision {
	return fail(opsv1alpha1.ReasonNotInTime, "no progress for %s: %s. %s; the remaining members were not changed%s",
		s.Timeout, cause, s.progress(), optional(". ", s.IfInterrupted))
}

func othersNotHealthy(s Observed) Decision {
	if s.next() == nil {
		return fail(opsv1alpha1.ReasonOthersNotHealthy, "%s, but not all became healthy within %s%s%s",
			s.progress(), s.Timeout, s.problems(""), s.remedy())
	}
	return fail(opsv1alpha1.ReasonOthersNotHealthy, "no member could be restarted for %s without a risk to the quorum%s. %s; "+
		"the remaining members were not changed%s", s.Timeout, s.problems(""), s.progress(), s.remedy())
}

func moveLeader(s Observed) Decision {
	leader := cmp.Or(s.restarting(), s.next()).Name
	return decide.Do(action("MoveLeader", func(rc *reconcileContext) error {
		return rc.MoveLeader(rc.ctx, rc.Member(leader), rc.Member(s.nextLeader().Name))
	}), opsv1alpha1.ReasonChangingMember, "member %s is the leader: transferring leadership first", leader)
}

var restoreRules = []Rule{
	on("Restored", func(s Observed) bool { return s.Restore.Ended && s.Restore.Succeeded }, func(s Observed) Decision {
		return succeed(opsv1alpha1.ReasonRestored, "RestoreJob %q recreated the cluster: %s", s.Restore.Name, s.Restore.Message)
	}),
	on("NotRestored", func(s Observed) bool { return s.Restore.Ended }, func(s Observed) Decision {
		advice := "The data is in the Backup of the same name" + s.scaledDownNotice()
		if s.HasData {
			advice = "To try again, create another EtcdOpsRequest rather than a RestoreJob: that Backup lacks all later writes"
		}
		return fail(opsv1alpha1.ReasonRestoreFailed, "RestoreJob %q did not recreate the cluster: %s. %s",
			s.Restore.Name, s.Restore.Message, advice)
	}),
	on("HandOver", func(s Observed) bool { return s.Lock.Held }, func(s Observed) Decision {
		return decide.Do(releaseLock, opsv1alpha1.ReasonWaitingForRestore, "releasing the application's lock for RestoreJob %q", s.Restore.Name)
	}),
	on("Detach", func(s Observed) bool { return s.Deleting && !s.ScaledDown }, func(s Observed) Decision {
		return fail(opsv1alpha1.ReasonStopped, "the request was deleted; RestoreJob %q continues", s.Restore.Name)
	}),
	on("AwaitRestore", always, func(s Observed) Decision {
		return decide.Wait(recheckCluster, opsv1alpha1.ReasonWaitingForRestore, "waiting for RestoreJob %q: %s",
			s.Restore.Name, s.Restore.Message)
	}),
}

var clusterGoneRules = []Rule{
	on("ClusterGone", always, func(s Observed) Decision {
		return fail(opsv1alpha1.ReasonClusterNotFound, "%s%s", s.ClusterGone, s.scaledDownNotice())
	}),
}

// scaledDownNotice warns if the control planes are not scaled back up when the request ends.
func (s Observed) scaledDownNotice() string {
	if !s.ScaledDown || s.HasData {
		return ""
	}
	return ". The control planes stay scaled to zero until a restore succeeds"
}
