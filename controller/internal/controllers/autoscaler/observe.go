package autoscaler

import (
	"cmp"
	"context"
	"fmt"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	autoscalingv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/autoscaling/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/api/readable"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/rolloutdiff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/speccheck"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// writeGrace is how long the GitOps controller gets to write a newly recorded value. Until then, a failure that the
// Etcd reports may belong to an earlier value.
const writeGrace = 10 * time.Second

// reconcileContext holds the objects that one reconcile has read.
type reconcileContext struct {
	*Reconciler

	autoscaler *autoscalingv1alpha1.EtcdAutoscaler
	etcd       *gitopsv1alpha1.Etcd
	// rawCluster is the EtcdCluster with all its fields, and cluster is the same object in typed form.
	rawCluster *unstructured.Unstructured
	cluster    *etcdv1alpha2.EtcdCluster

	// defragments has the cluster's Defragment requests by name, and latestDefragment is the newest of them.
	defragments      map[string]*opsv1alpha1.EtcdOpsRequest
	latestDefragment *opsv1alpha1.EtcdOpsRequest
	// restoredAt is when the last live restore began to write.
	restoredAt time.Time
	// rolloutFailed is true if the Etcd reports a failed request, and has had the time to write the recorded memory.
	rolloutFailed bool

	state Observed
}

// observe reads the state from which the rules decide. Objects come from the cache. Only the facts about the members
// come from elsewhere, as measure describes.
func (r *Reconciler) observe(
	ctx context.Context, autoscaler *autoscalingv1alpha1.EtcdAutoscaler,
) (Observed, *reconcileContext, error) {
	rc := &reconcileContext{
		Reconciler: r,
		autoscaler: autoscaler,
		etcd:       &gitopsv1alpha1.Etcd{},
		rawCluster: etcdv1alpha2.WholeCluster(),
		state:      Observed{Etcd: autoscaler.Spec.EtcdRef.Name, Refused: readable.Problem(autoscaler)},
	}
	err := rc.fillState(ctx)
	return rc.state, rc, err
}

func (rc *reconcileContext) fillState(ctx context.Context) error {
	s := &rc.state
	if err := rc.observeClaimToEtcd(ctx); err != nil {
		return err
	}
	if s.Refused != "" || s.Suspended != "" {
		return nil
	}

	if err := rc.observeEtcd(ctx); err != nil {
		return err
	}
	if s.EtcdMissing || s.Suspended != "" {
		return nil
	}

	previousReason := status.ReadyReason(rc.autoscaler.Status.Conditions)
	s.WasUnavailable = previousReason == autoscalingv1alpha1.ReasonMembersUnavailable
	rc.observeValues()
	rc.observeObstacles()
	if err := rc.observeRequests(ctx); err != nil {
		return err
	}
	rc.observeMemoryRollout()
	return rc.measure(ctx)
}

// observeClaimToEtcd checks that this autoscaler is the one that applies to its Etcd. It does not apply while it is
// being deleted, or if an older autoscaler names the same Etcd.
func (rc *reconcileContext) observeClaimToEtcd(ctx context.Context) error {
	// The autoscalers are only read, so they need not be copied.
	all := &autoscalingv1alpha1.EtcdAutoscalerList{}
	err := rc.Client.List(ctx, all, client.InNamespace(rc.autoscaler.Namespace), client.UnsafeDisableDeepCopy)
	if err != nil {
		return fmt.Errorf("list EtcdAutoscalers: %w", err)
	}

	s := &rc.state
	oldest := all.For(s.Etcd)
	switch {
	case !rc.autoscaler.DeletionTimestamp.IsZero():
		s.Suspended = "this autoscaler is being deleted"
	case oldest != nil && oldest.Name != rc.autoscaler.Name:
		s.Refused = fmt.Sprintf("spec.etcdRef.name: Etcd %q already has EtcdAutoscaler %q. Delete one of them",
			s.Etcd, oldest.Name)
	}
	return nil
}

// observeEtcd reads the Etcd and its EtcdCluster, and finds out whether autoscaling is suspended.
func (rc *reconcileContext) observeEtcd(ctx context.Context) error {
	s := &rc.state
	key := client.ObjectKey{Namespace: rc.autoscaler.Namespace, Name: s.Etcd}
	err := rc.Client.Get(ctx, key, rc.etcd)
	if apierrors.IsNotFound(err) {
		s.EtcdMissing = true
		return nil
	}
	if err != nil {
		return err
	}

	// A missing EtcdCluster stays empty, and so counts as an etcd that is not running.
	if err := rc.Client.Get(ctx, key, rc.rawCluster); client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("read EtcdCluster %q: %w", key.Name, err)
	}
	rc.cluster, err = etcdv1alpha2.ClusterOf(rc.rawCluster)
	if err != nil {
		return err
	}

	restoring, err := rc.observeRestore(ctx)
	if err != nil {
		return err
	}
	storage, compute := rc.autoscaler.Sections(rc.etcd)
	s.Disabled = storage == nil && compute == nil
	s.Suspended = rc.describeSuspension(restoring)
	return nil
}

// observeRestore reads the etcd's lock, and notes when the last live restore began. A live restore writes keys into the
// running cluster. The Etcd's status does not report a live restore, because such a restore changes no object that the
// GitOps controller watches.
func (rc *reconcileContext) observeRestore(ctx context.Context) (restoring bool, err error) {
	etcdLock, err := rc.Locks.Get(ctx, rc.etcd.Namespace, rc.etcd.Name)
	if err != nil {
		return false, err
	}
	if liveRestores := etcdLock.Writes; len(liveRestores) > 0 {
		latest := liveRestores[len(liveRestores)-1]
		rc.restoredAt = latest.From.Time
	}
	return rc.Locks.Restoring(ctx, etcdLock)
}

// describeSuspension explains why nothing can be measured or changed for now, or returns "".
func (rc *reconcileContext) describeSuspension(restoring bool) string {
	if rc.state.Disabled {
		return fmt.Sprintf("annotation %s of the Etcd lists no section of this autoscaler",
			autoscalingv1alpha1.AnnotationAutoscaling)
	}

	reason, _ := rc.etcdReadiness()
	etcdReportsRestore := reason == gitopsv1alpha1.ReasonWaitingForRestore || reason == gitopsv1alpha1.ReasonRecreating
	if restoring || etcdReportsRestore {
		return "the etcd is being restored"
	}

	neverStarted := rc.cluster.Status.ClusterID == ""
	deleting := !rc.cluster.DeletionTimestamp.IsZero()
	scaledToZero := rolloutdiff.Replicas(rc.cluster.Spec) == 0
	if neverStarted || deleting || scaledToZero {
		return "the etcd is not running"
	}
	return ""
}

// etcdReadiness returns the reason and the message of the Etcd's Ready condition.
func (rc *reconcileContext) etcdReadiness() (reason, message string) {
	ready := status.Find(rc.etcd.Status.Conditions, status.Ready)
	return ready.Reason, ready.Message
}

// recordedValue returns the autoscaler's value of a field, which is never below the cluster's value. inStatus is the
// value in the autoscaler's status, or nil if the autoscaler does not own the field yet.
func (rc *reconcileContext) recordedValue(field rolloutdiff.Scalable, inStatus *resource.Quantity) int64 {
	live := field.Bytes(rc.cluster.Spec)
	if inStatus != nil {
		return max(live, inStatus.Value())
	}

	// A new autoscaler normally starts from the committed value. One commit may both add the autoscaler and raise the
	// field, and that raise should apply. The cluster's value is used instead if an earlier autoscaler has overridden
	// the committed value, or if the commit has failed.
	overridden := rc.etcd.Overridden(rc.cluster)[field.Name] == field.Key(rc.etcd.Spec)
	commitFailed := rc.etcd.Status.GitOps.ChangeRequestStatus == gitopsv1alpha1.Failed
	if overridden || commitFailed {
		return live
	}
	return max(live, field.Bytes(rc.etcd.Spec))
}

// observeValues reads the autoscaler's spec and its recorded values. The CRD has already applied the defaults.
func (rc *reconcileContext) observeValues() {
	storage, compute := rc.autoscaler.Sections(rc.etcd)
	if storage != nil {
		rc.state.Storage = rc.storageState(storage)
	}
	if compute != nil {
		rc.state.Memory = rc.memoryState(compute)
	}
}

func (rc *reconcileContext) storageState(spec *autoscalingv1alpha1.StorageSpec) *Storage {
	storage := &Storage{
		Threshold: int64(spec.Threshold),
		Step:      int64(spec.Step),
		MaxSize:   spec.MaxSize.Value(),
		MaxQuota:  spec.MaxQuota.Value(),
		Size:      rc.recordedValue(rolloutdiff.ScalableSize, rc.autoscaler.Status.Size),
		Quota:     rc.recordedValue(rolloutdiff.ScalableQuota, rc.autoscaler.Status.Quota),
	}

	// Recorded values that the Etcd refuses are dropped, because they would block every commit.
	withRecorded := rc.clusterWith(values{size: storage.Size, quota: storage.Quota})
	if speccheck.Invalid(withRecorded.Spec, rc.cluster) != "" {
		storage.Size = rolloutdiff.ScalableSize.Bytes(rc.cluster.Spec)
		storage.Quota = rolloutdiff.ScalableQuota.Bytes(rc.cluster.Spec)
	}
	return storage
}

func (rc *reconcileContext) memoryState(spec *autoscalingv1alpha1.ComputeSpec) *Memory {
	memory := &Memory{
		Threshold: int64(spec.Threshold),
		Step:      int64(spec.Step),
		Max:       spec.MaxMemory.Value(),
		Limit:     rc.recordedValue(rolloutdiff.ScalableMemory, rc.autoscaler.Status.Memory),
		Written:   rolloutdiff.ScalableMemory.Bytes(rc.cluster.Spec),
	}
	if memory.Written == 0 {
		memory.NotOwned = problem(autoscalingv1alpha1.ReasonNoMemoryLimit,
			"the members have no memory limit. Commit spec.resources.limits.memory (chart value resources.memory)")
	}
	return memory
}

// observeMemoryRollout finds out how much of the cool-down is left, and whether the recorded memory has failed to roll
// out. It also finds out whether an earlier increase was withdrawn, that is, given up after such a failure.
func (rc *reconcileContext) observeMemoryRollout() {
	memory := rc.state.Memory
	if memory == nil {
		return
	}
	recorded := &rc.autoscaler.Status

	hadTimeToWrite := true
	if recorded.MemoryChangedAt != nil {
		age := rc.Now().Sub(recorded.MemoryChangedAt.Time)
		memory.Cooldown = max(0, rc.cooldown()-age)
		hadTimeToWrite = age >= writeGrace
	}
	reason, _ := rc.etcdReadiness()
	rc.rolloutFailed = reason == gitopsv1alpha1.ReasonRequestFailed && hadTimeToWrite

	limited := meta.FindStatusCondition(recorded.Conditions, autoscalingv1alpha1.ConditionMemoryLimited)
	wasWithdrawn := limited != nil && limited.Reason == autoscalingv1alpha1.ReasonRolloutFailed
	retryMustWait := memory.Cooldown > 0 || memory.FailedRequest != ""
	memory.Withdrawn = wasWithdrawn && retryMustWait
	if memory.Withdrawn && recorded.Memory != nil {
		// The withdrawal has lowered the value in the status. That value applies, although the EtcdCluster may still
		// have the larger limit.
		memory.Limit = recorded.Memory.Value()
	}
}

// cooldown returns spec.compute.cooldown.
func (rc *reconcileContext) cooldown() time.Duration {
	compute := rc.autoscaler.Spec.Compute
	if compute == nil || compute.Cooldown == nil {
		return 0
	}
	return compute.Cooldown.Duration
}

func (rc *reconcileContext) keepsDataInMemory() bool {
	return rc.cluster.Spec.Storage.Medium != etcdv1alpha2.StorageMediumDisk
}

// observeObstacles finds what would refuse or hold up a change. The autoscaler needs to know that beforehand, so that
// it expands no volume for a quota that would then be refused.
func (rc *reconcileContext) observeObstacles() {
	s := &rc.state
	switch {
	case rc.keepsDataInMemory():
		s.CannotRestart = "spec.storage.medium is Memory, so a member that restarts would lose its data. " +
			"Restore a Backup to an etcd with volumes"
	case !rolloutdiff.MayRestart(rc.cluster):
		s.CannotRestart = "the only member is unavailable while it restarts or defragments. " +
			"Commit replicas: 3, or allowDowntime: true"
	}

	reason, message := rc.etcdReadiness()
	summary := rc.etcd.Status.GitOps.ChangeRequestStatus
	needsApproval := !rc.changesAreAutomatic() || reason == gitopsv1alpha1.ReasonWaitingForConfirmation
	waitsForUser := summary == gitopsv1alpha1.Pending && needsApproval
	if summary == gitopsv1alpha1.Failed || waitsForUser {
		s.Blocked = fmt.Sprintf("Etcd %q does not roll out the values: %s", rc.etcd.Name, cmp.Or(message, reason))
	}
}
