package opsrequest

import (
	"fmt"
	"slices"

	"sigs.k8s.io/controller-runtime/pkg/client"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/lock"
)

// others are the requests for the same cluster that may go and have not ended.
func (p *reconcileContext) others() ([]opsv1alpha1.EtcdOpsRequest, error) {
	list := &opsv1alpha1.EtcdOpsRequestList{}
	if err := p.Reader.List(p.ctx, list, client.InNamespace(p.Request.Namespace)); err != nil {
		return nil, fmt.Errorf("list EtcdOpsRequests: %w", err)
	}
	return slices.DeleteFunc(list.Items, func(o opsv1alpha1.EtcdOpsRequest) bool {
		return o.UID == p.Request.UID || o.Spec.ClusterRef != p.Request.Spec.ClusterRef || o.AwaitsWord() || o.Status.Phase.Terminal() || !o.DeletionTimestamp.IsZero()
	}), nil
}

// observeRequests looks for a request that does the same and was made later.
func (p *reconcileContext) observeRequests() error {
	if !p.seen.Started.IsZero() || p.seen.Ended {
		return nil
	}
	others, err := p.others()
	for _, o := range others {
		same := o.Spec.Type == p.Request.Spec.Type && (o.Spec.Type != opsv1alpha1.ReplaceMember || o.Spec.Member == p.Request.Spec.Member)
		if same && o.Status.StartedAt == nil && claim(p.Request).Before(claim(&o)) {
			p.seen.Newer = o.Name
		}
	}
	return err
}

func claim(r *opsv1alpha1.EtcdOpsRequest) lock.Claim {
	return lock.Claim{Kind: "EtcdOpsRequest", Name: r.Name, UID: r.UID, CreatedAt: r.CreationTimestamp.Time, Begun: r.Status.StartedAt != nil}
}

func (p *reconcileContext) observeLock() error {
	name := p.Request.Spec.ClusterRef.Name
	l, err := p.locks.Get(p.ctx, p.Request.Namespace, name)
	if err != nil {
		return err
	}
	p.lock = l
	if p.seen.Ended || p.seen.Deleting {
		p.seen.Lock.Mine = l.Holder != nil && l.Holder.UID == p.Request.UID
		if p.seen.Ended {
			return nil
		}
	}
	verdict, err := p.locks.Judge(p.ctx, l, claim(p.Request), p.rivals)
	p.seen.Lock = LockFacts{Mine: verdict.Mine, Ahead: verdict.Ahead}
	return err
}

// rivals wait for the same lock. A request that waits for members before it begins does not: a later one may be what mends them.
func (p *reconcileContext) rivals() ([]lock.Claim, error) {
	claims, err := lock.RestoreClaims(p.ctx, p.Reader, p.Request.Namespace, p.Request.Spec.ClusterRef.Name)
	if err != nil {
		return nil, err
	}
	others, err := p.others()
	for _, o := range others {
		if o.Status.StartedAt != nil || o.Status.WaitingSince == nil {
			claims = append(claims, claim(&o))
		}
	}
	return claims, err
}
