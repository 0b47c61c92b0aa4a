package rollout

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/api/spelling"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/rolloutdiff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// delay withholds the approval of a request until the next check.
type delay struct {
	// recheck is the time until the next check.
	recheck time.Duration
	// reason and message are reported in the request's condition AutoApproved. Without a reason, nothing is reported.
	reason  string
	message string
}

// isUnapproved reports whether a request waits for approval, and has not ended.
func isUnapproved(request *opsv1alpha1.EtcdOpsRequest) bool {
	return request.AwaitsApproval() && !request.Status.Phase.Terminal()
}

// isAuthorizedByCommit reports whether the gitops controller has asked for the automatic approval of a request.
func isAuthorizedByCommit(request *opsv1alpha1.EtcdOpsRequest) bool {
	return spelling.IsTrue(request.Annotations[opsv1alpha1.AnnotationAutoApprove])
}

// nextToApprove returns the request that the controller should approve next, or nil.
func nextToApprove(
	cluster *etcdv1alpha2.EtcdCluster, existing []opsv1alpha1.EtcdOpsRequest, want desiredState,
) *opsv1alpha1.EtcdOpsRequest {
	// Requests from a commit come first, because the gitops controller creates them only when they are due.
	_, managedByGitOps := cluster.Annotations[gitopsv1alpha1.AnnotationWrapper]
	if managedByGitOps {
		if request := unapprovedRequestOfCommit(cluster, existing); request != nil {
			return request
		}
	}
	if !want.automatic {
		return nil
	}

	for _, request := range want.requests {
		// A denied request has changed nothing, so the later requests may run. In GitOps mode they must wait, because
		// the gitops controller is about to revert the rest of the commit.
		if request.Status.Phase == opsv1alpha1.Denied && !managedByGitOps {
			continue
		}
		if isUnapproved(request) {
			return request
		}
		// The request is already approved, has failed, or was denied in GitOps mode. A failed request blocks the later
		// ones until it is deleted.
		return nil
	}
	return nil
}

// unapprovedRequestOfCommit returns a request that a commit has authorized and that waits for approval, or nil.
func unapprovedRequestOfCommit(
	cluster *etcdv1alpha2.EtcdCluster, existing []opsv1alpha1.EtcdOpsRequest,
) *opsv1alpha1.EtcdOpsRequest {
	for i := range existing {
		request := &existing[i]
		if request.Spec.ClusterRef.Name != cluster.Name || !request.DeletionTimestamp.IsZero() {
			continue
		}
		if isAuthorizedByCommit(request) && isUnapproved(request) {
			return request
		}
	}
	return nil
}

// ReasonEarlierRequestFailed is a reason of the condition AutoApproved.
const ReasonEarlierRequestFailed = "EarlierRequestFailed"

// reportBlocked finds the requests that a failed request blocks, and returns them. It explains the cause in their
// condition AutoApproved.
func (r *Reconciler) reportBlocked(ctx context.Context, want desiredState) ([]*opsv1alpha1.EtcdOpsRequest, error) {
	if !want.automatic {
		return nil, nil
	}
	failedAt := slices.IndexFunc(want.requests, func(request *opsv1alpha1.EtcdOpsRequest) bool {
		return request.Status.Phase == opsv1alpha1.Failed
	})
	if failedAt < 0 {
		return nil, nil
	}

	message := fmt.Sprintf("Not approved, because EtcdOpsRequest %q has failed. Correct or revert that edit, "+
		"delete that request to retry it, or approve this one manually", want.requests[failedAt].Name)
	var blocked []*opsv1alpha1.EtcdOpsRequest
	for _, request := range want.requests[failedAt+1:] {
		// A failure does not block a request that a commit has authorized: nextToApprove looks at those first.
		isBlocked := wasCreated(request) && isUnapproved(request) && !isAuthorizedByCommit(request)
		if !isBlocked {
			continue
		}
		err := r.setAutoApproved(ctx, request, metav1.ConditionFalse, ReasonEarlierRequestFailed, message)
		if err != nil {
			return nil, err
		}
		blocked = append(blocked, request)
	}
	return blocked, nil
}

// reportQueued finds the requests that the controller will approve after an earlier request, and returns them. It says
// so in their condition AutoApproved, so that no user is asked to approve them. The requests in others are left alone.
func (r *Reconciler) reportQueued(
	ctx context.Context, existing []opsv1alpha1.EtcdOpsRequest, want desiredState, others []*opsv1alpha1.EtcdOpsRequest,
) ([]*opsv1alpha1.EtcdOpsRequest, error) {
	if !want.automatic || r.MaxChanging == 0 {
		return nil, nil
	}

	var queued []*opsv1alpha1.EtcdOpsRequest
	for _, request := range want.requests {
		if !wasCreated(request) || !isUnapproved(request) || slices.Contains(others, request) {
			continue
		}
		// A request that a rolling restart already carries keeps its shared slot.
		if rolloutdiff.CarrierOf(request, existing) != nil {
			continue
		}
		err := r.setAutoApproved(ctx, request, metav1.ConditionFalse, opsv1alpha1.ReasonWaitingForSlot,
			"Queued behind an earlier change of the same cluster")
		if err != nil {
			return nil, err
		}
		queued = append(queued, request)
	}
	return queued, nil
}

// approveOrDelay approves a request, or reports on the request why it has to wait. It returns when to check again, or
// zero if it has approved the request.
func (r *Reconciler) approveOrDelay(
	ctx context.Context, cluster *unstructured.Unstructured, request *opsv1alpha1.EtcdOpsRequest, want desiredState,
) (time.Duration, error) {
	wait := r.versionDelay(request, want)
	if wait == nil {
		var err error
		wait, err = r.slotDelay(ctx, cluster, request)
		if err != nil {
			return 0, err
		}
	}

	if wait == nil {
		return 0, r.approve(ctx, request, want)
	}
	if wait.reason == "" {
		return wait.recheck, nil
	}
	return wait.recheck, r.setAutoApproved(ctx, request, metav1.ConditionFalse, wait.reason, wait.message)
}

// approve gives a request a slot, which is one of the MaxChanging permits for an automatic change. Later requests share
// the slot if the same rolling restart can apply (carry) them. Finally approve sets the annotation that starts the
// request.
func (r *Reconciler) approve(ctx context.Context, request *opsv1alpha1.EtcdOpsRequest, want desiredState) error {
	// The condition comes first, because slotHolders counts the requests that have it. No request may run without being
	// counted.
	err := r.setAutoApproved(ctx, request, metav1.ConditionTrue, opsv1alpha1.ReasonSlotGranted,
		"Approved by the controller")
	if err != nil {
		return err
	}

	// The carried requests get their conditions before the start too. Otherwise the first member could restart
	// without their changes.
	if err := r.shareSlot(ctx, want); err != nil {
		return err
	}

	before := request.DeepCopy()
	metav1.SetMetaDataAnnotation(&request.ObjectMeta, opsv1alpha1.AnnotationApproved, opsv1alpha1.ChangesAutomatic)
	return r.Client.Patch(ctx, request, client.MergeFrom(before), client.FieldOwner(fieldManager))
}

// setAutoApproved sets a request's condition AutoApproved.
func (r *Reconciler) setAutoApproved(
	ctx context.Context, request *opsv1alpha1.EtcdOpsRequest, state metav1.ConditionStatus, reason, message string,
) error {
	before := request.DeepCopy()
	conditions := status.Conditions{List: &request.Status.Conditions, Generation: request.Generation}
	conditions.Set(opsv1alpha1.ConditionAutoApproved, state, reason, "%s", message)
	_, err := status.Patch(ctx, r.Client, before, request)
	return err
}

// clearStaleAutoApproved removes the condition AutoApproved where it no longer applies. The requests in keep are left
// alone. On any other request, the condition is stale in two cases:
//   - It reports a delay, but the request no longer waits for the controller, for example because a user approved it.
//   - It grants a shared slot, but no request has carried this one.
func (r *Reconciler) clearStaleAutoApproved(
	ctx context.Context, existing []opsv1alpha1.EtcdOpsRequest, keep []*opsv1alpha1.EtcdOpsRequest,
) error {
	for i := range existing {
		request := &existing[i]
		if slices.Contains(keep, request) {
			continue
		}
		reportsDelay := meta.IsStatusConditionFalse(request.Status.Conditions, opsv1alpha1.ConditionAutoApproved)
		slotUnused := request.SharesSlot() && isUnapproved(request) && rolloutdiff.CarrierOf(request, existing) == nil
		if stale := reportsDelay || slotUnused; !stale {
			continue
		}

		before := request.DeepCopy()
		meta.RemoveStatusCondition(&request.Status.Conditions, opsv1alpha1.ConditionAutoApproved)
		if _, err := status.Patch(ctx, r.Client, before, request); client.IgnoreNotFound(err) != nil {
			return err
		}
	}
	return nil
}

// versionDelay holds back a request that would start members with a new minor version, if backups of that version
// cannot be restored. It returns nil if the request may proceed.
func (r *Reconciler) versionDelay(request *opsv1alpha1.EtcdOpsRequest, want desiredState) *delay {
	if r.RestorableMinors == nil {
		return nil
	}

	scaling := request.Spec.HorizontalScaling
	addsMembers := scaling != nil && int(scaling.Replicas) > len(want.members)
	startsSpecVersion := request.Spec.Type == opsv1alpha1.UpdateVersion || addsMembers
	minor := database.MinorOf(want.version)
	startsNewMinor := startsSpecVersion && anyRunsOtherMinor(want.members, minor)
	if !startsNewMinor || slices.Contains(r.RestorableMinors, minor) {
		return nil
	}

	message := fmt.Sprintf("spec.version %s needs manual approval: "+
		"this controller cannot restore backups of etcd %s (restorable: [%s]), "+
		"and the upgrade cannot be undone. Revert spec.version, or approve the request to upgrade anyway",
		want.version, minor, strings.Join(r.RestorableMinors, ", "))
	return &delay{recheck: deniedRetry, reason: opsv1alpha1.ReasonVersionNotRestorable, message: message}
}

// anyRunsOtherMinor reports whether a member runs a minor version of etcd other than the given one.
func anyRunsOtherMinor(members []rolloutdiff.Member, minor string) bool {
	for _, member := range members {
		version := member.RunningVersion()
		if version != "" && database.MinorOf(version) != minor {
			return true
		}
	}
	return false
}
