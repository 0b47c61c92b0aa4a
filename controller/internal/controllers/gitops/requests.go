package gitops

import (
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/api/spelling"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/rolloutdiff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// isNew reports whether a request was only built in memory, and has not been created yet.
func isNew(request *opsv1alpha1.EtcdOpsRequest) bool {
	return request.UID == ""
}

// autoApprove marks a request as authorized by the commit. The rollout controller then approves it like any automatic
// change, when its limit on simultaneous changes allows that.
func autoApprove(request *opsv1alpha1.EtcdOpsRequest) {
	metav1.SetMetaDataAnnotation(&request.ObjectMeta, opsv1alpha1.AnnotationAutoApprove, "true")
}

// requestOf returns the facts about an EtcdOpsRequest that the rules need.
func requestOf(request *opsv1alpha1.EtcdOpsRequest) *Request {
	state := &Request{
		Name:           request.Name,
		Message:        request.Status.Message,
		AwaitsApproval: request.AwaitsApproval(),
		Recreates:      recreatesCluster(request),
		Expands:        request.Spec.Type == opsv1alpha1.VolumeExpansion,
		Failed:         request.Status.Phase == opsv1alpha1.Failed || request.Status.Phase == opsv1alpha1.Denied,
		Automatic:      spelling.IsTrue(request.Annotations[opsv1alpha1.AnnotationAutoApprove]),
	}
	if withheld := request.ApprovalWithheld(); withheld != nil {
		state.Withheld = withheld.Message
	}
	return state
}

// requestForEdit returns the state of the request for an edit. An edit is a change of the spec that has not reached
// every member. If the request does not exist, the result is its recent denial from the status history, or else nil.
// The result is also nil if a denied request is about to be retried.
func (rc *reconcileContext) requestForEdit(edit rolloutdiff.Edit) *Request {
	request := edit.Request(rc.cluster, rc.requests...)
	if isNew(request) {
		// The request was either never created, or it was denied and then deleted.
		return rc.recentDenial(request.Name)
	}

	if request.Status.Phase == opsv1alpha1.Denied {
		reason := status.ReadyReason(request.Status.Conditions)
		if rolloutdiff.DenialLifted(rc.cluster, rc.members, reason, request.Status.CompletedAt) {
			// The cause of the denial is gone, so the rollout controller is about to recreate the request.
			return nil
		}
	}

	state := requestOf(request)
	state.Recorded = isRecorded(rc.etcd, request.Name)
	return state
}

// currentHistory returns the requests that the status history lists under the Etcd's current generation.
func currentHistory(etcd *gitopsv1alpha1.Etcd) []gitopsv1alpha1.ChangeRequest {
	var entries []gitopsv1alpha1.ChangeRequest
	for _, generation := range etcd.Status.GitOps.Generations {
		if generation.Generation == etcd.Generation {
			entries = append(entries, generation.Requests...)
		}
	}
	return entries
}

// isRecorded reports whether the status history of the current generation lists a request as ended.
func isRecorded(etcd *gitopsv1alpha1.Etcd, name string) bool {
	for _, entry := range currentHistory(etcd) {
		if entry.Name == name && entry.Phase.Terminal() {
			return true
		}
	}
	return false
}

// denialTTL is the time after which a denied value is retried, in case the cause of the denial is gone.
const denialTTL = 10 * time.Minute

// denialExpired reports whether a denial is old enough for a retry. deniedAt is nil if the time is unknown.
func (rc *reconcileContext) denialExpired(deniedAt *metav1.Time) bool {
	return deniedAt != nil && rc.Now().Sub(deniedAt.Time) >= denialTTL
}

// recentDenial looks up a denied request in the status history of the current generation, because the request itself
// was deleted when its value was rolled back. It returns nil if there was no denial, or if a retry is due.
func (rc *reconcileContext) recentDenial(name string) *Request {
	// The denial counts only while the Etcd reports RequestFailed. The generation alone is not enough, because an
	// autoscaler can withdraw the denied value without changing the generation.
	conditions := rc.etcd.Status.Conditions
	if status.ReadyReason(conditions) != gitopsv1alpha1.ReasonRequestFailed {
		return nil
	}

	var deniedAt *metav1.Time
	if stalled := meta.FindStatusCondition(conditions, status.Stalled); stalled != nil {
		deniedAt = &stalled.LastTransitionTime
	}

	for _, entry := range currentHistory(rc.etcd) {
		if entry.Name != name || entry.Phase != opsv1alpha1.Denied {
			continue
		}
		causeIsGone := rolloutdiff.DenialLifted(rc.cluster, rc.members, entry.Reason, deniedAt)
		if causeIsGone || rc.denialExpired(deniedAt) {
			return nil
		}
		return &Request{Name: name, Message: entry.Message, Failed: true}
	}
	return nil
}
