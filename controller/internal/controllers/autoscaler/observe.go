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
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/speccheck"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/specdiff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// writeGrace is how long the Etcd's controller gets to write a recorded value, before an earlier failure is held against that value.
const writeGrace = 10 * time.Second

// reconcileContext holds the objects that one reconcile has read.
type reconcileContext struct {
	*Reconciler
	autoscaler    *autoscalingv1alpha1.EtcdAutoscaler
	etcd          *gitopsv1alpha1.Etcd
	raw           *unstructured.Unstructured // the EtcdCluster
	cluster       *etcdv1alpha2.EtcdCluster  // the same, typed
	defragments   map[string]*opsv1alpha1.EtcdOpsRequest
	latest        *opsv1alpha1.EtcdOpsRequest // of those
	restoredAt    time.Time                   // when the last live restore began to write
	requestFailed bool                        // the Etcd reports that, and has had the time to write the recorded memory
	state         Observed
}

// observe reads objects from the cache. Only what concerns the members comes from elsewhere: see measure.
func (r *Reconciler) observe(ctx context.Context, a *autoscalingv1alpha1.EtcdAutoscaler) (Observed, *reconcileContext, error) {
	rc := &reconcileContext{Reconciler: r, autoscaler: a, etcd: &gitopsv1alpha1.Etcd{}, raw: etcdv1alpha2.WholeCluster()}
	s := &rc.state
	s.Etcd, s.Refused = a.Spec.EtcdRef.Name, readable.Problem(a)
	if err := rc.observeTarget(ctx); err != nil || s.Refused != "" || s.EtcdMissing || s.Suspended != "" {
		return *s, rc, err
	}
	s.WasUnavailable = status.ReadyReason(a.Status.Conditions) == autoscalingv1alpha1.ReasonMembersUnavailable
	rc.observeValues()
	rc.observeObstacles()
	err := rc.observeRequests(ctx)
	if err == nil {
		rc.observeMemoryRollout()
		err = rc.measure(ctx)
	}
	return *s, rc, err
}

func (rc *reconcileContext) observeTarget(ctx context.Context) (err error) {
	s, key := &rc.state, client.ObjectKey{Namespace: rc.autoscaler.Namespace, Name: rc.state.Etcd}
	all := &autoscalingv1alpha1.EtcdAutoscalerList{}
	if err := rc.Client.List(ctx, all, client.InNamespace(key.Namespace), client.UnsafeDisableDeepCopy); err != nil { // they are only read
		return fmt.Errorf("list EtcdAutoscalers: %w", err)
	}
	switch winner := all.For(key.Name); {
	case !rc.autoscaler.DeletionTimestamp.IsZero():
		s.Suspended = "this autoscaler is being deleted"
	case winner != nil && winner.Name != rc.autoscaler.Name:
		s.Refused = fmt.Sprintf("spec.etcdRef.name: Etcd %q already has EtcdAutoscaler %q. Delete one of them", key.Name, winner.Name)
	}
	if s.Refused != "" || s.Suspended != "" {
		return nil
	}
	if err := rc.Client.Get(ctx, key, rc.etcd); err != nil {
		s.EtcdMissing = apierrors.IsNotFound(err)
		return client.IgnoreNotFound(err)
	}
	if err := rc.Client.Get(ctx, key, rc.raw); client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("read EtcdCluster %q: %w", key.Name, err)
	}
	if rc.cluster, err = etcdv1alpha2.ClusterOf(rc.raw); err != nil {
		return err
	}
	restoring, err := rc.observeRestore(ctx)
	storage, compute := rc.autoscaler.Sections(rc.etcd)
	s.Disabled = storage == nil && compute == nil
	s.Suspended = rc.suspension(restoring)
	return err
}

// observeRestore reads the lock. The Etcd does not report a live restore, which changes no object that its controller watches.
func (rc *reconcileContext) observeRestore(ctx context.Context) (restoring bool, err error) {
	l, err := rc.Locks.Get(ctx, rc.etcd.Namespace, rc.etcd.Name)
	if err != nil {
		return false, err
	}
	if len(l.Writes) > 0 {
		rc.restoredAt = l.Writes[len(l.Writes)-1].From.Time
	}
	return rc.Locks.Restoring(ctx, l)
}

func (rc *reconcileContext) suspension(restoring bool) string {
	switch reason, _ := rc.rollout(); {
	case rc.state.Disabled:
		return fmt.Sprintf("annotation %s of the Etcd lists no section of this autoscaler", autoscalingv1alpha1.AnnotationAutoscaling)
	case restoring || reason == gitopsv1alpha1.ReasonWaitingForRestore || reason == gitopsv1alpha1.ReasonRecreating:
		return "the etcd is being restored"
	case rc.cluster.Status.ClusterID == "" || !rc.cluster.DeletionTimestamp.IsZero() || specdiff.Replicas(rc.cluster.Spec) == 0:
		return "the etcd is not running"
	}
	return ""
}

// rollout returns the reason and the message of the Etcd's Ready condition.
func (rc *reconcileContext) rollout() (reason, message string) {
	ready := status.Find(rc.etcd.Status.Conditions, status.Ready)
	return ready.Reason, ready.Message
}

// recordedValue returns the autoscaler's value of a field, which is never below the cluster's. It starts from the committed value, so that
// the commit which adds the autoscaler still applies, unless an earlier autoscaler has overridden that.
func (rc *reconcileContext) recordedValue(f specdiff.Scalable, recorded *resource.Quantity) int64 {
	has := f.Bytes(rc.cluster.Spec)
	switch {
	case recorded != nil:
		return max(has, recorded.Value())
	case rc.etcd.Overridden(rc.cluster)[f.Name] == f.Key(rc.etcd.Spec), rc.etcd.Status.GitOps.ChangeRequestStatus == gitopsv1alpha1.Failed:
		return has
	}
	return max(has, f.Bytes(rc.etcd.Spec))
}

// observeValues reads the spec and the recorded values. The defaults are those of the CRD. Values that the Etcd refuses are dropped,
// because they would block every commit.
func (rc *reconcileContext) observeValues() {
	storage, compute := rc.autoscaler.Sections(rc.etcd)
	recorded := &rc.autoscaler.Status
	if storage != nil {
		rc.state.Storage = &Storage{
			Threshold: int64(storage.Threshold), Step: int64(storage.Step), MaxSize: storage.MaxSize.Value(), MaxQuota: storage.MaxQuota.Value(),
			Size: rc.recordedValue(specdiff.ScalableSize, recorded.Size), Quota: rc.recordedValue(specdiff.ScalableQuota, recorded.Quota),
		}
		if st := rc.state.Storage; speccheck.Invalid(rc.withValues(values{size: st.Size, quota: st.Quota}).Spec, rc.cluster) != "" {
			st.Size, st.Quota = specdiff.ScalableSize.Bytes(rc.cluster.Spec), specdiff.ScalableQuota.Bytes(rc.cluster.Spec)
		}
	}
	if compute == nil {
		return
	}
	m := &Memory{
		Threshold: int64(compute.Threshold), Step: int64(compute.Step), Max: compute.MaxMemory.Value(),
		Limit: rc.recordedValue(specdiff.ScalableMemory, recorded.Memory), Written: specdiff.ScalableMemory.Bytes(rc.cluster.Spec),
	}
	if m.Written == 0 {
		m.Disowned = problem(autoscalingv1alpha1.ReasonNoMemoryLimit,
			"the members have no memory limit. Commit spec.resources.limits.memory (chart value resources.memory)")
	}
	rc.state.Memory = m
}

// observeMemoryRollout finds out whether the recorded memory has failed to roll out, or was withdrawn.
func (rc *reconcileContext) observeMemoryRollout() {
	m, recorded := rc.state.Memory, &rc.autoscaler.Status
	if m == nil {
		return
	}
	settled := true
	if at := recorded.MemoryChangedAt; at != nil {
		age := rc.Now().Sub(at.Time)
		m.Cooldown, settled = max(0, rc.cooldown()-age), age >= writeGrace
	}
	reason, _ := rc.rollout()
	rc.requestFailed = reason == gitopsv1alpha1.ReasonRequestFailed && settled
	limit := meta.FindStatusCondition(recorded.Conditions, autoscalingv1alpha1.ConditionMemoryLimited)
	m.Withdrawn = limit != nil && limit.Reason == autoscalingv1alpha1.ReasonRolloutFailed && (m.Cooldown > 0 || m.FailedRequest != "")
	if m.Withdrawn && recorded.Memory != nil { // the EtcdCluster may still have the larger value
		m.Limit = recorded.Memory.Value()
	}
}

func (rc *reconcileContext) cooldown() time.Duration {
	if c := rc.autoscaler.Spec.Compute; c != nil && c.Cooldown != nil {
		return c.Cooldown.Duration
	}
	return 0
}

// observeObstacles finds what would refuse or hold up a change. No volume is expanded for a quota that would be refused.
func (rc *reconcileContext) observeObstacles() {
	s := &rc.state
	switch {
	case rc.cluster.Spec.Storage.Medium != "":
		s.CannotRestart = "spec.storage.medium is Memory, so a member that restarts would lose its data. Restore a Backup to an etcd with volumes"
	case !specdiff.MayRestart(rc.cluster):
		s.CannotRestart = "the only member is unavailable while it restarts or defragments. Commit replicas: 3, or allowDowntime: true"
	}
	reason, message := rc.rollout()
	if summary := rc.etcd.Status.GitOps.ChangeRequestStatus; summary == gitopsv1alpha1.Failed ||
		summary == gitopsv1alpha1.Pending && (!rc.automatic() || reason == gitopsv1alpha1.ReasonWaitingForConfirmation) {
		s.Blocked = fmt.Sprintf("Etcd %q does not roll out the values: %s", rc.etcd.Name, cmp.Or(message, reason))
	}
}
