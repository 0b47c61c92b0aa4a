package opsrequest

import (
	"slices"
	"time"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/lock"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/rolloutdiff"
)

// observeLock finds out whether the request holds the lock, or which job it has to wait for.
func (rc *reconcileContext) observeLock() error {
	current, err := rc.locks.Get(rc.ctx, rc.Request.Namespace, rc.Request.Spec.ClusterRef.Name)
	if err != nil {
		return err
	}
	rc.lock = current

	// An ended request no longer competes for the lock. It only has to know whether to release it.
	if rc.state.Ended {
		rc.state.Lock.Held = current.Holder != nil && current.Holder.UID == rc.Request.UID
		return nil
	}

	rc.state.Lock, err = rc.locks.Evaluate(rc.ctx, current, lock.RequestClaim(rc.Request), rc.lockContenders)
	return err
}

// lockContenders returns the restores and the other requests that want the same lock. It leaves out a request that has
// to wait for an earlier step of the rollout. It also leaves out the requests that share this request's rolling
// restart.
func (rc *reconcileContext) lockContenders() ([]lock.Claim, error) {
	claims, err := lock.RestoreClaims(rc.ctx, rc.Uncached, rc.Request.Namespace, rc.Request.Spec.ClusterRef.Name)
	if err != nil {
		return nil, err
	}
	others, err := rc.otherRequests()
	if err != nil {
		return nil, err
	}

	if rc.goesFirstAsReplacement(others) {
		// The restores and the other types of requests all queue behind the request that has started.
		claims = nil
		others = slices.DeleteFunc(slices.Clone(others), func(r opsv1alpha1.EtcdOpsRequest) bool {
			return r.Spec.Type != opsv1alpha1.ReplaceMember
		})
	}

	all := append(slices.Clone(others), *rc.Request)
	for i := range others {
		other := &others[i]
		waitsForRequest := predecessor(other, all) != nil || rolloutdiff.Carries(rc.Request, other)
		if !inQueue(other) || waitsForRequest || rc.overtakes(other) {
			continue
		}
		claim := lock.RequestClaim(other)
		yieldsToReplacement := other.Spec.Type == opsv1alpha1.ReplaceMember && !rc.state.Replaces
		if claim.Started && (rc.isHorizontalScaling() || yieldsToReplacement) {
			claim.CreatedAt = time.Time{} // A request that has overtaken this request stays ahead of it.
		}
		claims = append(claims, claim)
	}
	return claims, nil
}

// goesFirstAsReplacement reports whether this request replaces a member while another request is changing the members.
// That request releases the lock only if it cannot continue, and the replacement may be the remedy.
func (rc *reconcileContext) goesFirstAsReplacement(others []opsv1alpha1.EtcdOpsRequest) bool {
	return rc.state.Replaces && slices.ContainsFunc(others, func(other opsv1alpha1.EtcdOpsRequest) bool {
		// A request with a BackupClass releases the lock for its own RestoreJob.
		changesMembers := other.Spec.BackupClassName == ""
		return other.Status.StartedAt != nil && inQueue(&other) && changesMembers
	})
}

// overtakes reports whether this request goes before a scaling, whose new member cannot start without it.
func (rc *reconcileContext) overtakes(other *opsv1alpha1.EtcdOpsRequest) bool {
	if other.Spec.HorizontalScaling == nil || !rc.isRollingUpdate() {
		return false
	}
	return rc.state.Obstructed != "" || rc.state.hasStarted()
}

func awaitLock(s Observed) Decision {
	return decide.Wait(recheckLock, opsv1alpha1.ReasonWaitingForLock, "%s", s.Lock.BlockedBy)
}

func acquireLock(Observed) Decision {
	do := action("Lock", func(rc *reconcileContext) error {
		rc.lock.Acquire(lock.RequestClaim(rc.Request))
		return rc.locks.Save(rc.ctx, rc.lock)
	})
	return decide.Do(do, opsv1alpha1.ReasonWaitingForLock, "acquiring the application's lock").WithoutStatus()
}

func unlock(Observed) Decision {
	return decide.Do(releaseLock, opsv1alpha1.ReasonWaitingForLock, "releasing the application's lock").WithoutStatus()
}

var releaseLock = action("Unlock", func(rc *reconcileContext) error {
	rc.lock.Release()
	return rc.locks.Save(rc.ctx, rc.lock)
})
