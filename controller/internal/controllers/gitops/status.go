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

// updateStatus copies the EtcdCluster's status to the Etcd, and adds the progress of the rollout.
func updateStatus(etcd *gitopsv1alpha1.Etcd, s Observed, rc *reconcileContext, d Decision, _ status.Conditions) {
	etcdStatus := &etcd.Status
	gitOps := &etcdStatus.GitOps

	// The copy replaces all conditions, so this controller's own conditions are saved first.
	ownConditions := slices.DeleteFunc(slices.Clone(etcdStatus.Conditions), isOperatorCondition)
	if rc.cluster != nil {
		etcdStatus.EtcdClusterStatus = *rc.cluster.Status.DeepCopy()
		gitOps.ClusterUID = rc.cluster.UID
		// The overrides of an unreadable Etcd were not observed, so the previous overrides stay.
		if s.Unreadable == "" {
			gitOps.Overrides = rc.overrides
		}
	} else {
		// The cluster ID stays. It shows that data existed, so that an empty cluster is not created by accident.
		etcdStatus.EtcdClusterStatus = etcdv1alpha2.EtcdClusterStatus{ClusterID: etcdStatus.ClusterID}
	}
	operatorConditions := slices.DeleteFunc(etcdStatus.Conditions, isOwnCondition)
	etcdStatus.Conditions = append(ownConditions, operatorConditions...)

	etcdStatus.ObservedGeneration = etcd.Generation
	gitOps.ChangeRequestStatus = cmp.Or(d.Detail.summary, gitOps.ChangeRequestStatus)
	if requestsWereRead := rc.requests != nil; requestsWereRead {
		gitOps.Generations = updateHistory(gitOps.Generations, etcd, rc.requests, d.Detail.failedRequest)
	}
}

// isOwnCondition reports whether this controller sets a condition. All other conditions come from the EtcdCluster.
func isOwnCondition(c metav1.Condition) bool {
	return c.Type == status.Ready || c.Type == status.Reconciling || c.Type == status.Stalled
}

func isOperatorCondition(c metav1.Condition) bool {
	return !isOwnCondition(c)
}

// updateHistory brings the status history up to date. The history lists requests by the generation of the Etcd, with
// the newest generation first.
//
// New requests are added to the current generation, and the entries of listed requests get their current phase. The
// request named failedRequest is listed under the current generation even if it was created for an earlier generation.
func updateHistory(
	history []gitopsv1alpha1.Generation,
	etcd *gitopsv1alpha1.Etcd,
	requests []opsv1alpha1.EtcdOpsRequest,
	failedRequest string,
) []gitopsv1alpha1.Generation {
	history = dropDeletedRequests(history, requests)
	start := historyStart(history, etcd, requests)

	for _, request := range requests {
		isFailedRequest := request.Name == failedRequest
		if request.CreationTimestamp.Before(start) && !isFailedRequest {
			continue
		}

		entry := historyEntry(&request)
		listedUnder := refreshEntry(history, entry)
		alreadyListed := len(listedUnder) > 0
		if isFailedRequest {
			alreadyListed = slices.Contains(listedUnder, etcd.Generation)
		}
		if alreadyListed {
			continue
		}

		if len(history) == 0 || history[0].Generation != etcd.Generation {
			history = append([]gitopsv1alpha1.Generation{{Generation: etcd.Generation}}, history...)
		}
		history[0].Requests = append(history[0].Requests, entry)
	}
	return history[:min(len(history), maxGenerations)]
}

// dropDeletedRequests removes the entries of requests that were deleted before they ended, and then the generations
// that have no entry left. The entry of a deleted Defragment request is removed even if the request has ended, because
// an autoscaler repeats such requests without a commit.
func dropDeletedRequests(
	history []gitopsv1alpha1.Generation, requests []opsv1alpha1.EtcdOpsRequest,
) []gitopsv1alpha1.Generation {
	exists := map[string]bool{}
	for i := range requests {
		exists[requests[i].Name] = true
	}
	shouldDrop := func(entry gitopsv1alpha1.ChangeRequest) bool {
		if exists[entry.Name] {
			return false
		}
		return !entry.Phase.Terminal() || entry.Type == opsv1alpha1.Defragment
	}

	for i := range history {
		history[i].Requests = slices.DeleteFunc(history[i].Requests, shouldDrop)
	}
	return slices.DeleteFunc(history, func(g gitopsv1alpha1.Generation) bool { return len(g.Requests) == 0 })
}

// refreshEntry replaces a request's entry wherever the history has one, and returns the generations that list it.
func refreshEntry(history []gitopsv1alpha1.Generation, entry gitopsv1alpha1.ChangeRequest) []int64 {
	var listedUnder []int64
	for _, generation := range history {
		if i := indexOfEntry(generation, entry.Name); i >= 0 {
			generation.Requests[i] = entry
			listedUnder = append(listedUnder, generation.Generation)
		}
	}
	return listedUnder
}

// indexOfEntry returns the position of a request in a generation of the history, or -1.
func indexOfEntry(generation gitopsv1alpha1.Generation, name string) int {
	return slices.IndexFunc(generation.Requests, func(e gitopsv1alpha1.ChangeRequest) bool { return e.Name == name })
}

// historyStart returns the creation time of the oldest request in the history, or else that of the Etcd. Older requests
// have been dropped from the history, and must not be added again. requests must be sorted oldest first.
func historyStart(
	history []gitopsv1alpha1.Generation, etcd *gitopsv1alpha1.Etcd, requests []opsv1alpha1.EtcdOpsRequest,
) *metav1.Time {
	for i := range requests {
		request := &requests[i]
		if request.CreationTimestamp.Before(&etcd.CreationTimestamp) {
			continue
		}
		for _, generation := range history {
			if indexOfEntry(generation, request.Name) >= 0 {
				return &request.CreationTimestamp
			}
		}
	}
	return &etcd.CreationTimestamp
}

// historyEntry summarizes a request for the status history.
func historyEntry(request *opsv1alpha1.EtcdOpsRequest) gitopsv1alpha1.ChangeRequest {
	entry := gitopsv1alpha1.ChangeRequest{
		Name:  request.Name,
		Type:  request.Spec.Type,
		Phase: cmp.Or(request.Status.Phase, opsv1alpha1.Pending),
	}
	if entry.Phase == opsv1alpha1.Failed || entry.Phase == opsv1alpha1.Denied {
		entry.Reason = status.ReadyReason(request.Status.Conditions)
		entry.Message = status.Brief(request.Status.Message)
	}
	return entry
}
