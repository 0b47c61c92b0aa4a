package opsrequest

import (
	"context"
	"fmt"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/lock"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/rolloutdiff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// reconcileContext holds the objects that one reconcile has read, for use by its action.
type reconcileContext struct {
	handler.Context
	// handler implements the type of the request. If the request's rolling restart serves other requests too, this
	// handler also applies their values.
	handler handler.Handler
	locks   *lock.UncachedStore
	ctx     context.Context
	lock    *lock.Lock
	volumes volumeContext
	// restarts holds the restart records of this request, by the name of the member.
	restarts map[string]*restartRecord
	// others caches the result of otherRequests.
	others []opsv1alpha1.EtcdOpsRequest
	// carrier is the request that state.Carrier describes.
	carrier *opsv1alpha1.EtcdOpsRequest
	// carried are the types of the other requests whose values this request applies too.
	carried []opsv1alpha1.Type
	state   Observed
}

// defaultTimeout matches the default of spec.timeout in the CRD.
const defaultTimeout = 10 * time.Minute

// observe reads the state of a request and its cluster. It bypasses the cache, because a restart must not be based on
// stale data. With an error, it still returns the state that it has read so far.
func (r *Reconciler) observe(
	ctx context.Context, request *opsv1alpha1.EtcdOpsRequest,
) (Observed, *reconcileContext, error) {
	rc := &reconcileContext{
		Dependencies: r.Dependencies, Request: request, Now: r.Now(),
		handler:  handlers[request.Spec.Type],
		locks:    r.Locks,
		ctx:      ctx,
		restarts: map[string]*restartRecord{},
	}
	rc.Preflight = r.preflightFor(request)
	rc.observeHandler()
	rc.observeRequest()
	if status.ReadyReason(request.Status.Conditions) == backupsv1alpha1.ReasonRetrying {
		rc.state.LastError = request.Status.Message
	}
	if r.Uninstalling != nil && !rc.state.Ended {
		rc.state.Uninstalling = r.Uninstalling(ctx)
	}

	if err := rc.observeObjects(); err != nil {
		return rc.state, rc, err
	}
	err := rc.observeReaders()
	return rc.state, rc, err
}

// observeHandler copies the fixed properties of the request's type to the state.
func (rc *reconcileContext) observeHandler() {
	s := &rc.state
	s.InPlace = rc.handler.Apply != nil
	s.ClusterWide = rc.handler.ClusterStep != nil
	s.Outcome = rc.handler.Outcome
	s.Online = rc.handler.Impact == handler.Online
	s.Replaces = rc.handler.Impact == handler.Removes
	s.IfInterrupted = rc.handler.IfInterrupted
	s.Concurrent = rc.handler.Concurrent
}

// observeRequest copies the facts in the request itself to the state. It must run after observeHandler.
func (rc *reconcileContext) observeRequest() {
	request := rc.Request
	s := &rc.state

	s.Now = rc.Now
	s.Deleting = !request.DeletionTimestamp.IsZero()
	s.HasFinalizer = controllerutil.ContainsFinalizer(request, opsv1alpha1.Finalizer)
	s.Ended = request.Status.Phase.Terminal()
	s.DowntimeAllowed = request.Spec.AllowDowntime
	s.IfReady = request.Spec.Apply != opsv1alpha1.ApplyAlways && !s.Online
	s.Retries = int(request.Spec.MaxRetries - request.Status.Retries)
	if startedAt := request.Status.StartedAt; startedAt != nil {
		s.Started = startedAt.Time
	}
	if waitingSince := request.Status.WaitingSince; waitingSince != nil {
		s.WaitingSince = waitingSince.Time
	}

	rc.Timeout = defaultTimeout
	if request.Spec.Timeout != nil {
		rc.Timeout = request.Spec.Timeout.Duration
	}
	s.Timeout = rc.Timeout
	if scaling := request.Spec.HorizontalScaling; scaling != nil {
		s.TargetReplicas = int(scaling.Replicas)
		// The timeout is meant for one member, and each step of a scaling adds or removes up to two.
		s.Timeout = 2 * rc.Timeout
	}
}

// observeObjects reads the cluster, its members and the other objects that the rules depend on.
func (rc *reconcileContext) observeObjects() error {
	s := &rc.state

	// Nothing can be read with an invalid name, because neither a cluster nor a lock can have that name.
	if refusal := invalidClusterRef(rc.Request); refusal != nil {
		s.Refused = refusal
		s.ClusterGone = refusal.Message
		return nil
	}

	if err := rc.observeCarrier(); err != nil {
		return err
	}
	if s.Carrier != nil {
		return nil // The carrier observes the cluster for both requests.
	}

	steps := []func() error{
		rc.observeRestore,
		rc.observeCluster,
		rc.observeMembers,
		rc.observeQueue,
		rc.observeLock,
		rc.observeControlPlanes,
	}
	for _, step := range steps {
		if err := step(); err != nil {
			return err
		}
	}

	if refusal := invalidSpec(rc.Request); refusal != nil {
		s.Refused = refusal
	}
	if rc.Cluster == nil {
		return nil
	}
	return rc.observeAdmission()
}

// observeAdmission determines whether the request is refused or blocked, which requests can share its rolling restart,
// and what it proposes while it awaits approval.
func (rc *reconcileContext) observeAdmission() error {
	s := &rc.state

	pending := !s.hasStarted() && !s.Ended
	if pending && s.Refused == nil {
		refusal, err := rc.refusal()
		if err != nil {
			return err
		}
		s.Refused = refusal
	}

	active := !s.Ended && s.Refused == nil
	handedOverToRestore := s.Restore != nil
	if active && !handedOverToRestore {
		blocker, err := rc.blocker()
		if err != nil {
			return err
		}
		s.Blocked = blocker
	}

	// A request that already holds the lock must not wait with it. Its first step looks again, and then fails.
	if pending && active && rc.handler.ScalesDown && s.Blocked == nil && !s.Lock.Held {
		blocker, err := rc.CozystackRestoreBlocker(rc.ctx)
		if err != nil {
			return err
		}
		s.Blocked = blocker
	}

	if err := rc.observeDefragmentation(); err != nil {
		return err
	}
	if err := rc.observeJoining(); err != nil {
		return err
	}

	if withheld := rc.Request.ApprovalWithheld(); withheld != nil {
		s.Withheld = &Refusal{Reason: withheld.Reason, Message: withheld.Message}
	}

	// A user is not asked to confirm a recreation that is refused anyway.
	refusedRecreation := rc.handler.ScalesDown && s.Refused != nil
	awaitsApproval := rc.Request.AwaitsApproval()
	if awaitsApproval && !refusedRecreation {
		s.Proposal = new(rc.proposal())
	}
	return nil
}

// observeCluster reads the EtcdCluster. It leaves rc.Cluster nil if there is none.
func (rc *reconcileContext) observeCluster() error {
	name := rc.Request.Spec.ClusterRef.Name
	rawCluster, err := lineage.RunningCluster(rc.ctx, rc.Uncached, rc.Request.Namespace, name)
	if err != nil {
		return err
	}
	if rawCluster == nil {
		rc.setClusterGone(fmt.Sprintf("spec.clusterRef.name: there is no EtcdCluster %q in this namespace", name))
		return nil
	}

	rc.Cluster, err = etcdv1alpha2.ClusterOf(rawCluster)
	if err != nil {
		return err
	}
	rc.RawCluster = rawCluster
	rc.Replicas = rolloutdiff.Replicas(rc.Cluster.Spec)
	rc.state.Replicas = rc.Replicas

	if opsv1alpha1.DowntimeAllowed(rc.Cluster.Annotations) {
		rc.state.DowntimeAllowed = true
	}
	if !rc.Cluster.DeletionTimestamp.IsZero() {
		rc.setClusterGone(fmt.Sprintf("EtcdCluster %q is being deleted", name))
	}
	return nil
}

func (rc *reconcileContext) setClusterGone(message string) {
	rc.state.ClusterGone = message
	rc.state.Refused = &Refusal{Reason: opsv1alpha1.ReasonClusterNotFound, Message: message}
}

// observeRestore reads the RestoreJob that the request has created, if any.
func (rc *reconcileContext) observeRestore() error {
	recreatesCluster := rc.Request.Spec.BackupClassName != "" // Only the types that recreate the cluster take a backup.
	inProgress := rc.state.hasStarted() && !rc.state.Ended
	if !recreatesCluster || !inProgress {
		return nil
	}

	name := backupstrategy.SnapshotName(rc.Request)
	job := &backupsv1alpha1.RestoreJob{}
	err := rc.Uncached.Get(rc.ctx, types.NamespacedName{Namespace: rc.Request.Namespace, Name: name}, job)
	if apierrors.IsNotFound(err) {
		// If the status names a job, that job has existed.
		if recordedName := rc.Request.Status.RestoreJob; recordedName != "" {
			rc.state.Restore = &Restore{Name: recordedName, Ended: true, Message: "it was deleted"}
		}
		return nil
	}
	if err != nil {
		return fmt.Errorf("read RestoreJob %q: %w", name, err)
	}

	// The job's phase is not enough. The job has ended only once it has also cleaned up and removed its finalizer.
	ended, err := rc.locks.Ended(rc.ctx, job.Namespace, lock.RestoreClaim(job))
	if err != nil {
		return err
	}

	// A job also fails if a control plane's API server does not come back. The cluster has its new spec and its data
	// even then, so the request succeeds. The request's message repeats the job's message, and so tells the user about
	// the API server.
	succeeded := job.Status.Phase == backupsv1alpha1.RestoreJobSucceeded
	onlyAPIServerMissing := status.ReadyReason(job.Status.Conditions) == backupsv1alpha1.ReasonControlPlaneNotReady
	rc.state.Restore = &Restore{
		Name:      job.Name,
		Ended:     ended,
		Succeeded: succeeded || onlyAPIServerMissing,
		Message:   job.Status.Message,
	}
	return nil
}

// observeControlPlanes reads the control planes that the request scales to zero. It must run after observeLock.
func (rc *reconcileContext) observeControlPlanes() error {
	if !rc.handler.ScalesDown {
		return nil
	}
	if err := rc.LoadControlPlanes(rc.ctx); err != nil {
		return err
	}
	rc.state.ScaledDown = rc.ScaledDown()
	fence := rc.lock.Fence
	fencedByOwnJob := fence != nil && fence.Job == backupstrategy.SnapshotName(rc.Request)
	rc.state.HasData = rc.state.ClusterGone == "" && rc.HasData(fencedByOwnJob)
	return nil
}
