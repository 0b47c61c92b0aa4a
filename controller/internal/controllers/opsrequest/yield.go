package opsrequest

import (
	"time"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
)

// usualExpansionTime is how long a volume normally takes to grow.
const usualExpansionTime = time.Minute

// yieldsLock reports whether a started request has nothing to do until the cluster provides a node, an image or a
// volume, or until a user removes what blocks it. That may never happen, so the request releases the lock meanwhile.
// Only backups get the lock then, because restores and other requests queue behind a request that has started. For the
// exceptions, see overtakes and goesFirstAsReplacement.
func (s Observed) yieldsLock() bool {
	if s.restarting() != nil {
		evictionIsBlocked := s.Blocked != nil && !s.needsReapply() && !s.needsRollback()
		return evictionIsBlocked || s.restartIsStuck()
	}
	if hasStep := s.ClusterStep != "" || len(s.Joining) > 0; hasStep {
		return false
	}

	if isVolumeExpansion := s.Concurrent; isVolumeExpansion {
		return s.mustWait() && s.Now.Sub(s.Started) >= usualExpansionTime
	}
	if s.Online || s.IfInterrupted != "" {
		return false
	}
	if s.Blocked != nil {
		return true
	}
	waits := s.mustWait() || !s.canProceed()
	return waits && s.count(func(m Member) bool { return m.Stuck }) > 0
}

// restartIsStuck reports whether the restarted member cannot start, and no rule has an answer to that yet.
func (s Observed) restartIsStuck() bool {
	m := s.restarting()
	if !m.Stuck || m.hasOldPod() || m.Restart.RolledBack {
		return false
	}
	hasStep := s.needsReapply() || s.needsRollback() || s.quorumNeedsNextMember()
	return !hasStep
}

func (s Observed) mustYieldLock() bool {
	return s.Lock.Held && s.yieldsLock()
}

func (s Observed) needsLock() bool {
	return !s.Lock.Held && !s.yieldsLock()
}

func (s Observed) canAcquireLock() bool {
	return s.needsLock() && s.Lock.BlockedBy == ""
}

// scalingIsCorrected reports whether a later request asks for another number of members than the one that is stuck.
func (s Observed) scalingIsCorrected() bool {
	return s.SupersededBy != "" && s.yieldsLock()
}

func failCorrected(s Observed) Decision {
	return fail(opsv1alpha1.ReasonOverruled, "superseded by EtcdOpsRequest %q while waiting for %s",
		s.SupersededBy, s.waitingFor())
}
