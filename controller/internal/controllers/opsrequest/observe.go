package opsrequest

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/lock"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/pods"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/specdiff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// reconcileContext holds the objects that one reconcile has read, for use by its action.
type reconcileContext struct {
	handler.Context
	handler  handler.Handler
	locks    *lock.Store
	ctx      context.Context
	lock     *lock.Lock
	volumes  volumeContext
	restarts map[string]*restartRecord    // by member name
	others   []opsv1alpha1.EtcdOpsRequest // see otherRequests
	carrier  *opsv1alpha1.EtcdOpsRequest  // set with state.Carrier
	carried  []opsv1alpha1.Type           // of the requests whose values this one applies too
	state    Observed
}

// defaultTimeout matches the default of spec.timeout in the CRD.
const defaultTimeout = 10 * time.Minute

// observe bypasses the cache, because a restart must not be based on stale data.
func (r *Reconciler) observe(ctx context.Context, request *opsv1alpha1.EtcdOpsRequest) (Observed, *reconcileContext, error) {
	rc := &reconcileContext{
		Context: handler.Context{Dependencies: r.Dependencies, Request: request, Now: r.Now()},
		handler: handlers[request.Spec.Type], locks: r.Locks, ctx: ctx, restarts: map[string]*restartRecord{},
	}
	s := &rc.state
	s.Now, s.Timeout, s.DowntimeAllowed = rc.Now, defaultTimeout, request.Spec.AllowDowntime
	if t := request.Spec.Timeout; t != nil {
		s.Timeout = t.Duration
	}
	s.Deleting, s.HasFinalizer = !request.DeletionTimestamp.IsZero(), controllerutil.ContainsFinalizer(request, opsv1alpha1.Finalizer)
	rc.Timeout = s.Timeout
	s.Ended, s.InPlace, s.Outcome = request.Status.Phase.Terminal(), rc.handler.Apply != nil, rc.handler.Outcome
	s.Online, s.Replaces = rc.handler.Impact == handler.Online, rc.handler.Impact == handler.Removes
	s.IfInterrupted, s.Concurrent = rc.handler.IfInterrupted, rc.handler.Concurrent
	if r.Uninstalling != nil && !s.Ended {
		s.Uninstalling = r.Uninstalling(ctx)
	}
	s.IfReady = request.Spec.Apply != opsv1alpha1.ApplyAlways && !s.Online
	s.Retries = int(request.Spec.MaxRetries - request.Status.Retries)
	if h := request.Spec.HorizontalScaling; h != nil {
		s.TargetReplicas, s.Timeout = int(h.Replicas), 2*s.Timeout // each step adds or removes up to two members
	}
	if at := request.Status.StartedAt; at != nil {
		s.Started = at.Time
	}
	if at := request.Status.WaitingSince; at != nil {
		s.WaitingSince = at.Time
	}
	if s.Refused = invalidClusterRef(request); s.Refused != nil { // no object, and no lock, can have that name
		s.ClusterGone = s.Refused.Message
		return *s, rc, nil
	}
	if err := rc.observeCarrier(); err != nil || s.Carrier != nil { // the carrier observes the cluster for both
		return *s, rc, err
	}
	for _, observe := range []func() error{
		rc.observeRestore, rc.observeCluster, rc.observeMembers, rc.observeControlPlanes, rc.observeRequests, rc.observeLock,
	} {
		if err := observe(); err != nil {
			return *s, rc, err
		}
	}
	if why := invalidSpec(request); why != nil {
		s.Refused = why
	}
	if rc.Cluster == nil {
		return *s, rc, nil
	}
	err := rc.observeAdmission()
	return *s, rc, err
}

// observeAdmission determines whether the request may proceed, and what it would do.
func (rc *reconcileContext) observeAdmission() (err error) {
	s := &rc.state
	if s.Started.IsZero() && !s.Ended && s.Refused == nil {
		if s.Refused, err = rc.refusal(); err != nil {
			return err
		}
	}
	if !s.Ended && s.Refused == nil && s.Restore == nil {
		if s.Blocked, err = rc.blocker(); err != nil {
			return err
		}
	}
	if err := rc.observeJoining(); err != nil {
		return err
	}
	if c := rc.Request.ApprovalWithheld(); c != nil {
		s.Withheld = &Refusal{Reason: c.Reason, Message: c.Message}
	}
	if rc.Request.AwaitsWord() && (!rc.handler.ScalesDown || s.Refused == nil) { // do not ask to approve a refused recreation
		s.Proposal = new(rc.proposal())
	}
	return nil
}

func (rc *reconcileContext) observeCluster() error {
	name := rc.Request.Spec.ClusterRef.Name
	raw, err := lineage.RunningCluster(rc.ctx, rc.Reader, rc.Request.Namespace, name)
	if err != nil {
		return err
	}
	if raw == nil {
		rc.state.ClusterGone = fmt.Sprintf("spec.clusterRef.name: there is no EtcdCluster %q in this namespace", name)
		rc.state.Refused = &Refusal{Reason: opsv1alpha1.ReasonClusterNotFound, Message: rc.state.ClusterGone}
		return nil
	}
	if rc.Cluster, err = etcdv1alpha2.ClusterOf(raw); err != nil {
		return err
	}
	rc.RawCluster = raw
	rc.state.DowntimeAllowed = rc.state.DowntimeAllowed || opsv1alpha1.DowntimeAllowed(rc.Cluster.Annotations)
	rc.Replicas = specdiff.Replicas(rc.Cluster.Spec)
	rc.state.Replicas = rc.Replicas
	if !rc.Cluster.DeletionTimestamp.IsZero() {
		rc.state.ClusterGone = fmt.Sprintf("EtcdCluster %q is being deleted", name)
		rc.state.Refused = &Refusal{Reason: opsv1alpha1.ReasonClusterNotFound, Message: rc.state.ClusterGone}
	}
	return nil
}

// observeRestore reads the RestoreJob that the request has created, if any.
func (rc *reconcileContext) observeRestore() error {
	if rc.Request.Spec.BackupClassName == "" || rc.state.Started.IsZero() || rc.state.Ended {
		return nil
	}
	job := &backupsv1alpha1.RestoreJob{}
	err := rc.Reader.Get(rc.ctx, types.NamespacedName{Namespace: rc.Request.Namespace, Name: backupstrategy.SnapshotName(rc.Request)}, job)
	if apierrors.IsNotFound(err) {
		if name := rc.Request.Status.RestoreJob; name != "" {
			rc.state.Restore = &Restore{Name: name, Ended: true, Message: "it was deleted"}
		}
		return nil
	}
	if err != nil {
		return fmt.Errorf("read RestoreJob %q: %w", backupstrategy.SnapshotName(rc.Request), err)
	}
	ended, err := rc.locks.Ended(rc.ctx, job.Namespace, lock.RestoreClaim(job))
	// The cluster has its new spec and its data even if an API server did not return. The request's message repeats that of the job.
	recreated := job.Status.Phase == backupsv1alpha1.RestoreJobSucceeded ||
		status.ReadyReason(job.Status.Conditions) == backupsv1alpha1.ReasonControlPlaneNotReady
	rc.state.Restore = &Restore{Name: job.Name, Ended: ended, Succeeded: recreated, Message: job.Status.Message}
	return err
}

func (rc *reconcileContext) observeMembers() error {
	if rc.Cluster == nil {
		return nil
	}
	found, err := rc.Preflight.Members(rc.ctx, rc.Cluster)
	if err != nil {
		return err
	}
	for _, m := range found {
		recorded := recordedStatus(rc.Request, m.Name)
		rc.Members = append(rc.Members, &handler.Member{Member: m, Done: recorded.Current, SizeBefore: recorded.DBSizeBefore})
		if n := restartRecordOf(m.EtcdMember, rc.Request.UID); n != nil {
			rc.restarts[m.Name] = n
			rc.state.CanRollBack = n.Previous != nil && (rc.handler.Desired != nil || !equality.Semantic.DeepEqual(n.Previous, n.Desired))
		}
	}
	rc.combineHandlers()
	if err := rc.observeHealth(); err != nil {
		return err
	}
	if rc.handler.Desired != nil {
		rc.state.Desired = rc.handler.Desired(rc.Cluster.Spec)
	}
	if rc.handler.ClusterStep != nil {
		rc.state.ClusterStep = rc.handler.ClusterStep.Due(&rc.Context)
	}
	if rc.handler.Overruled != nil && !rc.state.Started.IsZero() {
		rc.state.Overruled = rc.handler.Overruled(&rc.Context)
	}
	if rc.handler.Aborted != nil && !rc.state.Started.IsZero() {
		rc.state.Aborted = rc.handler.Aborted(&rc.Context)
	}
	rc.limitToApprovedMinor()
	for _, m := range rc.Members {
		rc.state.Members = append(rc.state.Members, rc.memberState(m))
	}
	return nil
}

// observeHealth asks the members for their status and alarms, and checks the nodes of those that do not respond.
func (rc *reconcileContext) observeHealth() (err error) {
	s := &rc.state
	if s.Ended {
		return nil
	}
	rc.QueryMembers(rc.ctx)
	for _, m := range rc.Members {
		if m.Pod == nil || m.Answer.Responded() {
			continue
		}
		if m.StuckReason, err = pods.StuckTerminating(rc.ctx, rc.Preflight.Reader, m.Pod, rc.Now); err != nil {
			return err
		}
	}
	s.Alarms, s.Full = rc.AlarmNames(), rc.NoSpace()
	if alarm := rc.ResolvedAlarm(); alarm != nil && !rc.handler.ScalesDown { // a restore clears alarms itself
		s.ResolvedAlarm = alarm.Type
	}
	if rc.handler.WhenFull == handler.FreesSpace {
		s.StillFull = rc.DatabaseFull()
	}
	return nil
}

// observeControlPlanes reads the control planes that the request scales to zero.
func (rc *reconcileContext) observeControlPlanes() error {
	if !rc.handler.ScalesDown {
		return nil
	}
	err := rc.LoadControlPlanes(rc.ctx)
	rc.state.ScaledDown, rc.state.HasData = rc.ScaledDown(), rc.state.ClusterGone == "" && rc.HasData()
	return err
}

// restartRecordOf returns the record that this request has stored on a member, or nil.
func restartRecordOf(m *etcdv1alpha2.EtcdMember, request types.UID) *restartRecord {
	n := &restartRecord{}
	if json.Unmarshal([]byte(m.Annotations[opsv1alpha1.AnnotationUnderWay]), n) != nil || n.Request != request {
		return nil
	}
	return n
}

func (rc *reconcileContext) memberState(m *handler.Member) Member {
	f := Member{Name: m.Name, Leader: m.Answer.IsLeader, Problem: rc.Problem(m), Down: m.Down()}
	f.Healthy, f.Learner, f.Ended, f.Broken = f.Problem == "", !m.Status.IsVoter, m.PodEnded(), rc.broken(m)
	if m.Pod != nil {
		f.Pod, f.Terminating = string(m.Pod.UID), !m.Pod.DeletionTimestamp.IsZero()
		// Restart counts are never reset, and a Pod is also unready without quorum or with a full database.
		f.Crashing = f.Ended || m.Answer.Error != "" && !m.Answer.Unauthorized &&
			slices.ContainsFunc(m.Pod.Status.ContainerStatuses, rc.crashLoops)
	}
	f.Current = (rc.state.InPlace || m.Pod != nil && !f.Terminating && !f.Ended) && rc.handler.Current(&rc.Context, m)
	if r := rc.state.Restore; r != nil && r.Succeeded {
		f.Current = true // the restore created it with the new spec
	}
	switch {
	case f.Current:
	case rc.handler.NeedsRestart != nil && rc.handler.NeedsRestart(&rc.Context, m):
		f.NeedsRestart = true
	case rc.handler.WaitingFor != nil:
		f.WaitingFor = rc.handler.WaitingFor(&rc.Context, m)
	case !rc.state.Started.IsZero() && m.CreationTimestamp.After(rc.state.Started):
		f.WaitingFor = f.Problem // it was created with the new values, so a restart would not help
	}
	if n := rc.restarts[m.Name]; n != nil {
		f.Restart = rc.restartState(n)
	}
	return f
}

func (rc *reconcileContext) restartState(n *restartRecord) *RestartState {
	u := &RestartState{At: n.At.Time, Pod: string(n.Pod), RolledBack: n.RolledBack, Mismatches: n.Mismatches}
	u.Kept, u.Cause = n.Kept.notice(), n.Cause
	u.Outdated = n.Desired != nil && !equality.Semantic.DeepEqual(*n.Desired, rc.desired())
	if n.Previous != nil && rc.handler.Irreversible != nil {
		u.Irreversible = rc.handler.Irreversible(&rc.Context, *n.Previous)
	}
	return u
}

// broken reports whether a member is down or corrupt, and was already unready when the request started.
func (rc *reconcileContext) broken(m *handler.Member) bool {
	since := m.CreationTimestamp
	if ready := meta.FindStatusCondition(m.Status.Conditions, etcdv1alpha2.ConditionReady); ready != nil {
		since = ready.LastTransitionTime
	}
	return !m.Ready() && !since.After(rc.state.Started) && (!m.Answer.Responded() || rc.IsCorrupt(m))
}

// stableAfter is how long a container has to run for the kubelet to forget its crashes.
const stableAfter = 10 * time.Minute

func (rc *reconcileContext) crashLoops(c corev1.ContainerStatus) bool {
	stable := c.State.Running != nil && rc.Now.Sub(c.State.Running.StartedAt.Time) > stableAfter
	return !c.Ready && c.RestartCount >= maxCrashes && !stable
}

// maxCrashes is how often etcd may crash with new values. After five crashes the operator replaces the member, using the same values.
const maxCrashes = 3
