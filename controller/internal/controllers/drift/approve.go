package drift

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/specdiff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// delay withholds the approval of a request until the next check. Without a reason, it is not reported on the request.
type delay struct {
	recheck         time.Duration
	reason, message string
}

// candidate returns the request to approve next, or nil. Requests from a commit come first, because the GitOps wrapper creates them only
// when they are due. A failed request blocks the later ones until it is deleted. A denied one changed nothing and blocks no other, except
// under the wrapper, which is about to revert the rest of the commit.
func candidate(cluster *etcdv1alpha2.EtcdCluster, existing []opsv1alpha1.EtcdOpsRequest, want desiredState) *opsv1alpha1.EtcdOpsRequest {
	_, wrapped := cluster.Annotations[gitopsv1alpha1.AnnotationWrapper]
	for i := range existing {
		o := &existing[i]
		if wrapped && o.Annotations[opsv1alpha1.AnnotationAutoApprove] == "true" && o.Spec.ClusterRef.Name == cluster.Name &&
			o.AwaitsWord() && !o.Status.Phase.Terminal() && o.DeletionTimestamp.IsZero() {
			return o
		}
	}
	if !want.automatic {
		return nil
	}
	for _, next := range want.requests {
		switch {
		case next.Status.Phase == opsv1alpha1.Denied && !wrapped:
		case next.Status.Phase.Terminal() || !next.AwaitsWord():
			return nil
		default:
			return next
		}
	}
	return nil
}

// ReasonEarlierRequestFailed is a reason of the condition AutoApproved.
const ReasonEarlierRequestFailed = "EarlierRequestFailed"

// reportBlocked tells the requests behind a failed one why they are not approved, and returns them.
func (r *Reconciler) reportBlocked(ctx context.Context, want desiredState) (blocked []*opsv1alpha1.EtcdOpsRequest, err error) {
	failed := slices.IndexFunc(want.requests, func(o *opsv1alpha1.EtcdOpsRequest) bool { return o.Status.Phase == opsv1alpha1.Failed })
	if !want.automatic || failed < 0 {
		return nil, nil
	}
	message := fmt.Sprintf("Not approved, because EtcdOpsRequest %q has failed. Correct or revert that edit, "+
		"or delete that request to retry it", want.requests[failed].Name)
	for _, o := range want.requests[failed+1:] {
		if o.UID == "" || !o.AwaitsWord() || o.Status.Phase.Terminal() || o.Annotations[opsv1alpha1.AnnotationAutoApprove] == "true" {
			continue
		}
		if err := r.setApproval(ctx, o, metav1.ConditionFalse, ReasonEarlierRequestFailed, message); err != nil {
			return nil, err
		}
		blocked = append(blocked, o)
	}
	return blocked, nil
}

// approve approves a request, or reports on it why it has to wait. It returns when to check again.
func (r *Reconciler) approve(
	ctx context.Context, cluster *unstructured.Unstructured, next *opsv1alpha1.EtcdOpsRequest, want desiredState,
) (time.Duration, error) {
	wait, err := r.versionDelay(ctx, next, want)
	if err == nil && wait == nil {
		wait, err = r.slotDelay(ctx, cluster, next)
	}
	switch {
	case err != nil:
		return 0, err
	case wait != nil && wait.reason == "":
		return wait.recheck, nil
	case wait != nil:
		return wait.recheck, r.setApproval(ctx, next, metav1.ConditionFalse, wait.reason, wait.message)
	}
	// The condition comes first, so that no request runs without being counted.
	if err := r.setApproval(ctx, next, metav1.ConditionTrue, opsv1alpha1.ReasonSlotGranted, "Approved by the controller"); err != nil {
		return 0, err
	}
	// The requests that it carries get their conditions first too. Otherwise its first member could restart without their changes.
	if err := r.shareSlot(ctx, want); err != nil {
		return 0, err
	}
	before := next.DeepCopy()
	metav1.SetMetaDataAnnotation(&next.ObjectMeta, opsv1alpha1.AnnotationApproved, opsv1alpha1.ChangesAutomatic)
	return 0, r.Client.Patch(ctx, next, client.MergeFrom(before), client.FieldOwner(fieldManager))
}

// sharingSlot returns the unapproved requests that the cluster's automatically approved rolling restart may carry: those that follow it
// in the rollout order, up to the first that has ended or must roll alone.
func (want desiredState) sharingSlot() (sharing []*opsv1alpha1.EtcdOpsRequest) {
	granted := slices.IndexFunc(want.requests, func(o *opsv1alpha1.EtcdOpsRequest) bool {
		return !o.Status.Phase.Terminal() && meta.IsStatusConditionTrue(o.Status.Conditions, opsv1alpha1.ConditionAutoApproved) &&
			!o.SharesSlot()
	})
	if !want.automatic || granted < 0 {
		return nil
	}
	for i, o := range want.requests[granted:] {
		if o.Status.Phase.Terminal() || !specdiff.SharesRestart(o.Spec.Type, want.version, want.members) {
			break
		}
		if i > 0 && o.AwaitsWord() {
			sharing = append(sharing, o)
		}
	}
	return sharing
}

// shareSlot lets those requests be carried. One that is not carried in the end waits for a slot of its own.
func (r *Reconciler) shareSlot(ctx context.Context, want desiredState) error {
	for _, o := range want.sharingSlot() {
		err := r.setApproval(ctx, o, metav1.ConditionTrue, opsv1alpha1.ReasonSlotShared,
			"Approved by the controller as part of an earlier request's rolling restart")
		if err != nil {
			return err
		}
	}
	return nil
}

func (r *Reconciler) setApproval(
	ctx context.Context, o *opsv1alpha1.EtcdOpsRequest, state metav1.ConditionStatus, reason, message string,
) error {
	before := o.DeepCopy()
	conditions := status.Conditions{List: &o.Status.Conditions, Generation: o.Generation}
	conditions.Set(opsv1alpha1.ConditionAutoApproved, state, reason, "%s", message)
	_, err := status.Patch(ctx, r.Client, before, o)
	return err
}

// clearApprovals removes the reported delay from requests that no longer wait for the controller, such as those that a user has approved.
// It also withdraws a shared slot that was not used. The requests in keep are left alone.
func (r *Reconciler) clearApprovals(ctx context.Context, existing []opsv1alpha1.EtcdOpsRequest, keep []*opsv1alpha1.EtcdOpsRequest) error {
	for i := range existing {
		o := &existing[i]
		unused := o.SharesSlot() && o.AwaitsWord() && !o.Status.Phase.Terminal() && specdiff.CarrierOf(o, existing) == nil
		if slices.Contains(keep, o) || !unused && !meta.IsStatusConditionFalse(o.Status.Conditions, opsv1alpha1.ConditionAutoApproved) {
			continue
		}
		before := o.DeepCopy()
		meta.RemoveStatusCondition(&o.Status.Conditions, opsv1alpha1.ConditionAutoApproved)
		if _, err := status.Patch(ctx, r.Client, before, o); client.IgnoreNotFound(err) != nil {
			return err
		}
	}
	return nil
}

// versionDelay holds back a request that would start members with a new minor version from which no backup can be restored.
func (r *Reconciler) versionDelay(ctx context.Context, next *opsv1alpha1.EtcdOpsRequest, want desiredState) (*delay, error) {
	scaling := next.Spec.HorizontalScaling
	startsMembers := next.Spec.Type == opsv1alpha1.UpdateVersion || scaling != nil && int(scaling.Replicas) > len(want.members)
	minor := database.MinorOf(want.version)
	differs := func(m specdiff.Member) bool {
		return m.RunningVersion() != "" && database.MinorOf(m.RunningVersion()) != minor
	}
	if r.RestorableMinors == nil || !startsMembers || !slices.ContainsFunc(want.members, differs) {
		return nil, nil
	}
	minors, err := r.RestorableMinors(ctx)
	if err != nil || slices.Contains(minors, minor) {
		return nil, err
	}
	return &delay{deniedRetry, opsv1alpha1.ReasonVersionNotRestorable, fmt.Sprintf(
		"spec.version %s needs manual approval: the etcd-operator and this controller cannot restore backups of etcd %s (restorable: [%s]), "+
			"and the upgrade cannot be undone. Revert spec.version, or approve the request to upgrade anyway",
		want.version, minor, strings.Join(minors, ", "))}, nil
}

// slotDelay holds back a request until its cluster gets a slot.
func (r *Reconciler) slotDelay(ctx context.Context, cluster *unstructured.Unstructured, next *opsv1alpha1.EtcdOpsRequest) (*delay, error) {
	waiting := func(format string, args ...any) (*delay, error) {
		return &delay{recheckSlot, opsv1alpha1.ReasonWaitingForSlot, "Waiting for a slot: " + fmt.Sprintf(format, args...)}, nil
	}
	if r.MaxChanging == 0 {
		return waiting("automatic changes are turned off (controller.maxChangingClusters is 0)")
	}
	busy, own, err := r.slots(ctx, cluster)
	if err != nil {
		return nil, err
	}
	if own != "" {
		return waiting("EtcdOpsRequest %q for the same cluster has not ended", own)
	}
	key := client.ObjectKeyFromObject(cluster)
	ahead, first := r.queue.join(key, editTime(cluster, next), busy)
	switch complete, err := r.queue.hasSynced(ctx, r.Client); {
	case err != nil:
		return nil, err
	case !first:
		return waiting("the controller changes one cluster per namespace at a time")
	case ahead >= r.MaxChanging-busy.Len():
		return waiting("the controller changes at most %s at a time (controller.maxChangingClusters)", text.Count(r.MaxChanging, "cluster"))
	case !complete:
		return &delay{recheck: recheckStart}, nil
	}
	r.queue.leave(key)
	return nil, nil
}

// slots returns the namespaces that hold a slot, and the name of a request that is in progress for the given cluster.
// The cache may miss the latest approval, so a free slot is confirmed with the API server.
func (r *Reconciler) slots(ctx context.Context, cluster client.Object) (busy sets.Set[string], own string, err error) {
	busy = sets.New[string]()
	for _, reader := range []client.Reader{r.Client, r.Reader} {
		all := &opsv1alpha1.EtcdOpsRequestList{}
		if err := reader.List(ctx, all, client.UnsafeDisableDeepCopy); err != nil { // they are only read
			return nil, "", fmt.Errorf("list EtcdOpsRequests: %w", err)
		}
		for i := range all.Items {
			switch o := &all.Items[i]; {
			case o.Status.Phase.Terminal() || o.AwaitsWord():
			case o.Namespace == cluster.GetNamespace() && o.Spec.ClusterRef.Name == cluster.GetName():
				return busy, o.Name, nil
			case meta.IsStatusConditionTrue(o.Status.Conditions, opsv1alpha1.ConditionAutoApproved) && !r.onlyWaits(o):
				busy.Insert(o.Namespace)
			}
		}
		if busy.Len() >= r.MaxChanging || busy.Has(cluster.GetNamespace()) {
			break
		}
	}
	return busy, "", nil
}

// onlyWaits reports whether a request waits for its own cluster, for example for a member on a dead node. It must not block other tenants.
// A carried request waits for its carrier, which holds the slot.
func (r *Reconciler) onlyWaits(o *opsv1alpha1.EtcdOpsRequest) bool {
	if status.ReadyReason(o.Status.Conditions) == opsv1alpha1.ReasonCarried {
		return true
	}
	since := o.Status.WaitingSince
	if o.Status.StartedAt == nil {
		return since != nil || status.ReadyReason(o.Status.Conditions) == opsv1alpha1.ReasonWaitingForLock
	}
	return since != nil && r.Now().Sub(since.Time) >= stalledAfter
}
