package opsrequest

import (
	"fmt"
	"slices"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/lock"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/specdiff"
)

// otherRequests returns the other requests for the same cluster. They are listed once per reconcile.
func (rc *reconcileContext) otherRequests() ([]opsv1alpha1.EtcdOpsRequest, error) {
	if rc.others == nil {
		list := &opsv1alpha1.EtcdOpsRequestList{}
		if err := rc.Reader.List(rc.ctx, list, client.InNamespace(rc.Request.Namespace)); err != nil {
			return nil, fmt.Errorf("list EtcdOpsRequests: %w", err)
		}
		rc.others = slices.DeleteFunc(list.Items, func(o opsv1alpha1.EtcdOpsRequest) bool {
			return o.UID == rc.Request.UID || o.Spec.ClusterRef != rc.Request.Spec.ClusterRef
		})
	}
	return rc.others, nil
}

// unfinished reports whether a request has neither ended nor been deleted.
func unfinished(r *opsv1alpha1.EtcdOpsRequest) bool {
	return !r.Status.Phase.Terminal() && r.DeletionTimestamp.IsZero()
}

// inQueue reports whether a request holds the lock or wants it now. One that waits for members before its start does not, because a later
// request may be the one that repairs them.
func inQueue(r *opsv1alpha1.EtcdOpsRequest) bool {
	return unfinished(r) && !r.AwaitsWord() && (r.Status.StartedAt != nil || r.Status.WaitingSince == nil)
}

// successor returns an approved, later request that supersedes r, or nil.
func successor(r *opsv1alpha1.EtcdOpsRequest, all []opsv1alpha1.EtcdOpsRequest) (found *opsv1alpha1.EtcdOpsRequest) {
	for i := range all {
		o := &all[i]
		same := o.Spec.Type == r.Spec.Type && (o.Spec.Type != opsv1alpha1.ReplaceMember || o.Spec.Member == r.Spec.Member)
		if same && unfinished(o) && !o.AwaitsWord() && o.Status.StartedAt == nil && claim(r).Before(claim(o)) {
			found = o
		}
	}
	return found
}

// predecessor returns a queued request that comes before r in the rollout order, or nil. Requests for one edit have the same age, so
// the order of the lock alone could raise a quota before the volume has grown.
func predecessor(r *opsv1alpha1.EtcdOpsRequest, all []opsv1alpha1.EtcdOpsRequest) *opsv1alpha1.EtcdOpsRequest {
	for i := range all {
		if r.Status.StartedAt == nil && precedes(&all[i], r) && inQueue(&all[i]) {
			return &all[i]
		}
	}
	return nil
}

func precedes(a, b *opsv1alpha1.EtcdOpsRequest) bool {
	return specdiff.Rank(a.Spec.Type) >= 0 && byRank(a.Spec.Type, b.Spec.Type) < 0
}

// approvalGrace is how long an approved request waits for the approval of one that comes before it. kubectl annotates several requests
// one after another, in the order of their names.
const approvalGrace = 3 * time.Second

// awaitsApprovals reports whether the request could start, but that time has not passed.
func (s Observed) awaitsApprovals() bool {
	return s.EarlierProposal && s.Lock == lock.Verdict{} && s.Uninstalling == "" && s.current() < s.total() &&
		(s.WaitingSince.IsZero() || s.Now.Before(s.WaitingSince.Add(approvalGrace)))
}

func awaitLock(s Observed) Decision {
	return decide.Wait(recheckLock, opsv1alpha1.ReasonWaitingForLock, "%s", s.Lock.BlockedBy)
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

// observeRequests looks for a later request that supersedes this one, and for one that has to run first.
func (rc *reconcileContext) observeRequests() error {
	if !rc.state.Started.IsZero() || rc.state.Ended {
		return nil
	}
	others, err := rc.otherRequests()
	if o := successor(rc.Request, others); o != nil {
		rc.state.SupersededBy = o.Name
	}
	if o := predecessor(rc.Request, others); o != nil {
		rc.state.Predecessor = fmt.Sprintf("EtcdOpsRequest %q (%s)", o.Name, o.Spec.Type)
	}
	proposed := func(o opsv1alpha1.EtcdOpsRequest) bool {
		return precedes(&o, rc.Request) && unfinished(&o) && o.AwaitsWord()
	}
	rc.state.EarlierProposal = rc.Request.Labels[opsv1alpha1.LabelEdited] != "" && slices.ContainsFunc(others, proposed)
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
	rc.state.Lock, err = rc.locks.Evaluate(rc.ctx, l, claim(rc.Request), rc.contenders)
	return err
}

// contenders returns the jobs that wait for the same lock, except for requests that wait for a predecessor or for this request.
func (rc *reconcileContext) contenders() ([]lock.Claim, error) {
	claims, err := lock.RestoreClaims(rc.ctx, rc.Reader, rc.Request.Namespace, rc.Request.Spec.ClusterRef.Name)
	if err != nil {
		return nil, err
	}
	others, err := rc.otherRequests()
	all := append(slices.Clone(others), *rc.Request)
	for i := range others {
		if o := &others[i]; inQueue(o) && predecessor(o, all) == nil && !specdiff.Carries(rc.Request, o) {
			claims = append(claims, claim(o))
		}
	}
	return claims, err
}
