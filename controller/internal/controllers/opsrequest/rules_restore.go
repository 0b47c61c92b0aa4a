package opsrequest

import (
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
)

// restoreRules apply once a request has created the RestoreJob that recreates its cluster. The request only follows
// that job from then on.
var restoreRules = []Rule{
	on("Restored", Observed.restoreSucceeded, succeedRestored),
	on("NotRestored", func(s Observed) bool { return s.Restore.Ended }, failNotRestored),
	on("HandOver", func(s Observed) bool { return s.Lock.Held }, handOverLock),
	on("Detach", Observed.canDetach, failDetached),
	on("AwaitRestore", always, awaitRestore),
}

func (s Observed) restoreSucceeded() bool {
	return s.Restore.Ended && s.Restore.Succeeded
}

func succeedRestored(s Observed) Decision {
	return succeed(opsv1alpha1.ReasonRestored,
		"RestoreJob %q recreated the cluster: %s", s.Restore.Name, s.Restore.Message)
}

func failNotRestored(s Observed) Decision {
	// HasData means that the cluster still has its data. The Backup is then no longer the newest state.
	advice := "The data is in the Backup of the same name" + s.scaledDownNotice()
	if s.HasData {
		advice = "To try again, create another EtcdOpsRequest rather than a RestoreJob: " +
			"that Backup lacks all later writes"
	}
	return fail(opsv1alpha1.ReasonRestoreFailed, "RestoreJob %q did not recreate the cluster: %s. %s",
		s.Restore.Name, s.Restore.Message, advice)
}

func handOverLock(s Observed) Decision {
	return decide.Do(releaseLock, opsv1alpha1.ReasonWaitingForRestore,
		"releasing the application's lock for RestoreJob %q", s.Restore.Name)
}

// canDetach reports whether a deleted request can end before its RestoreJob does. A request that has scaled control
// planes to zero must stay, because it has to scale them back up if the job fails.
func (s Observed) canDetach() bool {
	return s.Deleting && !s.ScaledDown
}

func failDetached(s Observed) Decision {
	return fail(opsv1alpha1.ReasonStopped, "the request was deleted; RestoreJob %q continues", s.Restore.Name)
}

func awaitRestore(s Observed) Decision {
	return decide.Wait(recheckCluster, opsv1alpha1.ReasonWaitingForRestore,
		"waiting for RestoreJob %q: %s", s.Restore.Name, s.Restore.Message)
}
