package opsrequest

import (
	"fmt"
	"slices"

	"sigs.k8s.io/controller-runtime/pkg/client"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/lock"
)

// otherRequests returns the approved, unfinished requests for the same cluster.
func (rc *reconcileContext) otherRequests() ([]opsv1alpha1.EtcdOpsRequest, error) {
	list := &opsv1alpha1.EtcdOpsRequestList{}
	if err := rc.Reader.List(rc.ctx, list, client.InNamespace(rc.Request.Namespace)); err != nil {
		return nil, fmt.Errorf("list EtcdOpsRequests: %w", err)
	}
	return slices.DeleteFunc(list.Items, func(o opsv1alpha1.EtcdOpsRequest) bool {
		return o.UID == rc.Request.UID || o.Spec.ClusterRef != rc.Request.Spec.ClusterRef || o.AwaitsWord() || o.Status.Phase.Terminal() ||
			!o.DeletionTimestamp.IsZero()
	}), nil
}

func awaitLock(s Observed) Decision {
	return decide.Wait(recheckLock, opsv1alpha1.ReasonWaitingForLock, "%s", s.Lock.Ahead)
}

func acquireLock(Observed) Decision {
	return decide.Do(action("Lock", func(rc *reconcileContext) error {
		rc.lock.Acquire(claim(rc.Request))
		return rc.locks.Save(rc.ctx, rc.lock)
	}), opsv1alpha1.ReasonWaitingForLock, "acquiring the application's lock").WithoutStatus()
}

func unlock(Observed) Decision {
	return decide.Do(releaseLock, opsv1alpha1.ReasonWaitingForLock, "releasing the application's lock").WithoutStatus()
}

var releaseLock = action("Unlock", func(rc *reconcileContext) error {
	rc.lock.Release()
	return rc.locks.Save(rc.ctx, rc.lock)
})

// observeRequests looks for a later request that supersedes this one.
func (rc *reconcileContext) observeRequests() error {
	if !rc.state.Started.IsZero() || rc.state.Ended {
		return nil
	}
	others, err := rc.otherRequests()
	for _, o := range others {
		same := o.Spec.Type == rc.Request.Spec.Type && (o.Spec.Type != opsv1alpha1.ReplaceMember || o.Spec.Member == rc.Request.Spec.Member)
		if same && o.Status.StartedAt == nil && claim(rc.Request).Before(claim(&o)) {
			rc.state.SupersededBy = o.Name
		}
	}
	return err
}

func claim(r *opsv1alpha1.EtcdOpsRequest) lock.Claim {
	started := r.Status.StartedAt != nil
	return lock.Claim{Kind: "EtcdOpsRequest", Name: r.Name, UID: r.UID, CreatedAt: r.CreationTimestamp.Time, Started: started}
}

func (rc *reconcileContext) observeLock() error {
	name := rc.Request.Spec.ClusterRef.Name
	l, err := rc.locks.Get(rc.ctx, rc.Request.Namespace, name)
	if err != nil {
		return err
	}
	rc.lock = l
	if rc.state.Ended || rc.state.Deleting {
		rc.state.Lock.Held = l.Holder != nil && l.Holder.UID == rc.Request.UID
		if rc.state.Ended {
			return nil
		}
	}
	verdict, err := rc.locks.Evaluate(rc.ctx, l, claim(rc.Request), rc.contenders)
	rc.state.Lock = LockState{Held: verdict.Held, Ahead: verdict.BlockedBy}
	return err
}

// contenders returns the jobs that wait for the same lock. A request that waits for members before its start is left out, because a later
// request may be the one that repairs them.
func (rc *reconcileContext) contenders() ([]lock.Claim, error) {
	claims, err := lock.RestoreClaims(rc.ctx, rc.Reader, rc.Request.Namespace, rc.Request.Spec.ClusterRef.Name)
	if err != nil {
		return nil, err
	}
	others, err := rc.otherRequests()
	for _, o := range others {
		if o.Status.StartedAt != nil || o.Status.WaitingSince == nil {
			claims = append(claims, claim(&o))
		}
	}
	return claims, err
}
