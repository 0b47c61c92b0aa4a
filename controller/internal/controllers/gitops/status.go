package gitops

import (
	"cmp"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// maxGenerations bounds the history in the status.
const maxGenerations = 10

// updateStatus copies the EtcdCluster's status, and adds the progress of the rollout.
func updateStatus(e *gitopsv1alpha1.Etcd, s Observed, p *reconcileContext, d Decision, _ status.Conditions) {
	st := &e.Status
	ours := slices.DeleteFunc(slices.Clone(st.Conditions), func(c metav1.Condition) bool { return !isOwnCondition(c) })
	if p.cluster != nil {
		st.EtcdClusterStatus = *p.cluster.Status.DeepCopy()
		st.GitOps.ClusterUID = p.cluster.UID
	} else { // keep the cluster ID, so that an empty cluster is not created by accident
		st.EtcdClusterStatus = etcdv1alpha2.EtcdClusterStatus{ClusterID: st.ClusterID}
	}
	if p.cluster != nil && s.Unreadable == "" {
		st.GitOps.Overrides = p.overrides
	}
	st.Conditions = append(ours, slices.DeleteFunc(st.Conditions, isOwnCondition)...)
	st.ObservedGeneration = e.Generation
	st.GitOps.ChangeRequestStatus = cmp.Or(d.Detail.summary, st.GitOps.ChangeRequestStatus)
	if p.requests != nil {
		st.GitOps.Generations = history(st.GitOps.Generations, e, p.requests, d.Detail.failedRequest)
	}
}

func isOwnCondition(c metav1.Condition) bool {
	return c.Type == status.Ready || c.Type == status.Reconciling || c.Type == status.Stalled
}

// history adds new requests to the current generation, updates the phases of the others, and drops those that were deleted before they
// ended. failedRequest is listed under the current generation even if it was created for an earlier one.
func history(
	all []gitopsv1alpha1.Generation, e *gitopsv1alpha1.Etcd, requests []opsv1alpha1.EtcdOpsRequest, failedRequest string,
) []gitopsv1alpha1.Generation {
	for i := range all {
		all[i].Requests = slices.DeleteFunc(all[i].Requests, func(c gitopsv1alpha1.ChangeRequest) bool {
			deleted := !slices.ContainsFunc(requests, func(r opsv1alpha1.EtcdOpsRequest) bool { return r.Name == c.Name })
			return deleted && (!c.Phase.Terminal() || c.Type == opsv1alpha1.Defragment) // an autoscaler repeats those without a commit
		})
	}
	all = slices.DeleteFunc(all, func(g gitopsv1alpha1.Generation) bool { return len(g.Requests) == 0 })
	first := historyStart(all, e, requests)
	for _, r := range requests {
		if r.Name != failedRequest && r.CreationTimestamp.Before(first) {
			continue
		}
		now, known := summarize(&r), false
		for _, g := range all {
			if i := slices.IndexFunc(g.Requests, func(c gitopsv1alpha1.ChangeRequest) bool { return c.Name == r.Name }); i >= 0 {
				g.Requests[i], known = now, known || r.Name != failedRequest || g.Generation == e.Generation
			}
		}
		if known {
			continue
		}
		if len(all) == 0 || all[0].Generation != e.Generation {
			all = append([]gitopsv1alpha1.Generation{{Generation: e.Generation}}, all...)
		}
		all[0].Requests = append(all[0].Requests, now)
	}
	return all[:min(len(all), maxGenerations)]
}

// historyStart returns the creation time of the oldest request in the history, or else of the Etcd. Older requests have been dropped
// from the history and must not be added again.
func historyStart(all []gitopsv1alpha1.Generation, e *gitopsv1alpha1.Etcd, requests []opsv1alpha1.EtcdOpsRequest) *metav1.Time {
	for i := range requests {
		r := &requests[i]
		listed := func(g gitopsv1alpha1.Generation) bool {
			return slices.ContainsFunc(g.Requests, func(c gitopsv1alpha1.ChangeRequest) bool { return c.Name == r.Name })
		}
		if slices.ContainsFunc(all, listed) && !r.CreationTimestamp.Before(&e.CreationTimestamp) {
			return &r.CreationTimestamp
		}
	}
	return &e.CreationTimestamp
}

func summarize(r *opsv1alpha1.EtcdOpsRequest) gitopsv1alpha1.ChangeRequest {
	now := gitopsv1alpha1.ChangeRequest{Name: r.Name, Type: r.Spec.Type, Phase: cmp.Or(r.Status.Phase, opsv1alpha1.Pending)}
	if now.Phase == opsv1alpha1.Failed || now.Phase == opsv1alpha1.Denied {
		now.Reason, now.Message = status.ReadyReason(r.Status.Conditions), status.Brief(r.Status.Message)
	}
	return now
}
