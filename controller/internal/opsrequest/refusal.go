package opsrequest

import (
	"fmt"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/api/readable"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/opsrequest/operation"
)

// Refusal is why a request is not carried out.
type Refusal = operation.Refusal

// unclear says what of a request cannot be meant: the API server may have accepted it by the rules of an earlier release. Nothing of it counts as left out.
func unclear(r *opsv1alpha1.EtcdOpsRequest) *Refusal {
	problem := readable.Problem(r)
	if t := r.Spec.Timeout; problem == "" && t != nil && t.Duration <= 0 {
		problem = fmt.Sprintf("spec.timeout %s is no time to wait: write one such as 10m", t.Duration)
	}
	if problem == "" {
		return nil
	}
	return &Refusal{Reason: opsv1alpha1.ReasonSpecUnclear, Message: problem + ", in another request"}
}

// refusal says why a request is not carried out; nil where nothing speaks against it.
func (p *pass) refusal() (*Refusal, error) {
	spec, scales := p.Cluster.Spec, p.Request.Spec.HorizontalScaling != nil
	switch {
	case p.seen.Wanted == 0 && (scales || p.seen.HalfDone != "" || p.operation.Sleeps):
		return &Refusal{Reason: opsv1alpha1.ReasonClusterParked, Message: "the cluster is parked (spec.replicas is 0): wake it first, with replicas 1 in the release"}, nil
	case p.seen.Wanted == 0:
		return &Refusal{Reason: opsv1alpha1.ReasonClusterParked, Message: "the cluster is parked (spec.replicas is 0): new members get the new values anyway"}, nil
	case scales: // restarts nobody
	case spec.Storage.Medium != "" && !p.seen.InPlace:
		return &Refusal{Reason: opsv1alpha1.ReasonStorageInMemory, Message: "spec.storage.medium is Memory: a member that restarts would lose its data"}, nil
	case p.seen.tooFew() && !p.seen.Harmless && !p.Request.Spec.AllowDowntime:
		return &Refusal{Reason: opsv1alpha1.ReasonDowntimeNotAllowed, Message: fmt.Sprintf(
			"an etcd of %d members does not answer while one of them restarts: set spec.allowDowntime to true, or scale to 3 members first", p.seen.total())}, nil
	}
	// A member that runs has long read its Secrets; one that starts again reads them anew.
	if err := etcd.CheckMemberSecrets(p.ctx, p.Reader, p.Cluster, p.Now); err != nil && !p.seen.Harmless {
		if fault.ClassOf(err) == fault.Terminal {
			return &Refusal{Reason: fault.ReasonOf(err, opsv1alpha1.ReasonMemberNotBack), Message: err.Error()}, nil
		}
		return nil, err
	}
	if !p.seen.Harmless {
		if refusal, err := p.AuthorityRefused(p.ctx); refusal != nil || err != nil {
			return refusal, err
		}
	}
	if p.operation.Admit == nil {
		return nil, nil
	}
	return p.operation.Admit(p.ctx, &p.World)
}
