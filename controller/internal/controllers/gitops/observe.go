package gitops

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/api/readable"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/rolloutdiff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/flux"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/preflight"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// reconcileContext holds the objects that one reconcile has read, for its action and its status.
type reconcileContext struct {
	*Reconciler

	etcd *gitopsv1alpha1.Etcd
	// spec is the spec to roll out: the Etcd's spec with the overrides.
	spec      etcdv1alpha2.EtcdClusterSpec
	overrides []gitopsv1alpha1.Override

	// live is the EtcdCluster with all its fields, and cluster is the same object in typed form. Both are nil if
	// there is no EtcdCluster.
	live    *unstructured.Unstructured
	cluster *etcdv1alpha2.EtcdCluster
	// desired is the EtcdCluster with the spec to roll out. For an existing cluster, it includes the API server's
	// defaults. It is nil if the spec was refused.
	desired *unstructured.Unstructured
	members []rolloutdiff.Member

	// nextPart is the first part of the spec that is not fully rolled out. A part is a group of fields that are written
	// together.
	nextPart *part
	// laterParts are written together with nextPart, because they share its rolling restart.
	laterParts []part

	// requests are the EtcdOpsRequests that this cluster or this Etcd owns, oldest first.
	requests []opsv1alpha1.EtcdOpsRequest
	// fieldRequests are the existing or new requests for the immutable fields that the commit changes.
	fieldRequests []fieldRequest
	// nextRequest is the request for the next step. It is set only for the types that this controller creates.
	nextRequest     *opsv1alpha1.EtcdOpsRequest
	obsoleteRequest *opsv1alpha1.EtcdOpsRequest
	// noBackupClass explains why no BackupClass could be chosen for a recreation.
	noBackupClass string

	state Observed
}

// observe reads the state from which the rules decide. Only the requests and BackupClasses come from the cache.
func (r *Reconciler) observe(ctx context.Context, etcd *gitopsv1alpha1.Etcd) (Observed, *reconcileContext, error) {
	rc := &reconcileContext{
		Reconciler: r,
		etcd:       etcd,
		spec:       etcd.Spec,
		state: Observed{
			Name:         etcd.Name,
			Deleting:     !etcd.DeletionTimestamp.IsZero(),
			HasFinalizer: controllerutil.ContainsFinalizer(etcd, gitopsv1alpha1.Finalizer),
			Unreadable:   readable.Problem(etcd),
			HadData:      etcd.Status.ClusterID != "",
		},
	}
	err := rc.fillState(ctx)
	return rc.state, rc, err
}

func (rc *reconcileContext) fillState(ctx context.Context) error {
	rc.observeDeletionPolicy()
	if err := rc.observeRestore(ctx); err != nil {
		return err
	}
	if err := rc.observeCluster(ctx); err != nil {
		return err
	}
	if err := rc.observeRequests(ctx); err != nil {
		return err
	}
	if err := rc.observeControlPlanes(ctx); err != nil {
		return err
	}
	rc.observeRelease(ctx)

	// In these states the rules do not apply the spec, so there is no need to compare it.
	s := &rc.state
	beingReplaced := s.Restore != "" || s.Recreating != ""
	if s.Deleting || s.Unreadable != "" || beingReplaced {
		return nil
	}
	return rc.observeDesired(ctx)
}

// observeRestore checks the etcd's lock for a restore. A restore deletes and recreates the cluster. Meanwhile it keeps
// a fence on the lock, and the fence restricts which EtcdCluster may be created. If a failed restore has left no
// cluster, its fence stays, and only another restore may create the cluster.
func (rc *reconcileContext) observeRestore(ctx context.Context) error {
	etcdLock, err := rc.Locks.Get(ctx, rc.etcd.Namespace, rc.etcd.Name)
	if err != nil {
		return err
	}
	restoring, err := rc.Locks.Restoring(ctx, etcdLock)
	if err != nil {
		return err
	}

	if restoring {
		rc.state.Restore = fmt.Sprintf("%s is restoring this etcd", etcdLock.Holder)
		job := &backupsv1alpha1.RestoreJob{}
		jobKey := client.ObjectKey{Namespace: etcdLock.Namespace, Name: etcdLock.Holder.Name}
		if err := rc.Uncached.Get(ctx, jobKey, job); err != nil {
			return client.IgnoreNotFound(err)
		}
		rc.state.RestoreAwaitsFlux = rc.awaitsFlux(job)
		return nil
	}

	if etcdLock.Fence != nil {
		rc.state.Restore = fmt.Sprintf("RestoreJob %q left no EtcdCluster: create another RestoreJob. "+
			"To start with an empty etcd instead, delete Lease %s and this Etcd, and apply it again",
			etcdLock.Fence.Job, etcdLock.Key())
	}
	return nil
}

// awaitsFlux reports whether a restore waits for a Helm action. A restore first suspends the HelmRelease, and
// helm-controller normally observes that within a grace period. If the restore still waits after twice that period, a
// Helm action is taken to be the cause.
func (rc *reconcileContext) awaitsFlux(job *backupsv1alpha1.RestoreJob) bool {
	if status.ReadyReason(job.Status.Conditions) != backupsv1alpha1.ReasonSuspending {
		return false
	}
	suspendedAt := status.Find(job.Status.Conditions, backupsv1alpha1.ConditionSuspended).LastTransitionTime
	return !suspendedAt.IsZero() && rc.Now().Sub(suspendedAt.Time) > 2*flux.SuspendGracePeriod
}

// observeCluster reads the EtcdCluster, if there is one, and the overrides that apply to it.
func (rc *reconcileContext) observeCluster(ctx context.Context) error {
	live, err := lineage.RunningCluster(ctx, rc.Uncached, rc.etcd.Namespace, rc.etcd.Name)
	if err != nil {
		return err
	}
	if live == nil {
		return nil
	}
	rc.cluster, err = etcdv1alpha2.ClusterOf(live)
	if err != nil {
		return err
	}
	rc.live = live

	// The overrides come first, because the cluster's metadata lists them.
	if err := rc.observeOverrides(ctx); err != nil {
		return err
	}

	state := &Cluster{
		Deleting:       live.GetDeletionTimestamp() != nil,
		MetadataSynced: rc.metadataSynced(),
		Started:        rc.cluster.Status.ClusterID != "",
		Desired:        rolloutdiff.Replicas(rc.cluster.Spec),
	}
	for _, condition := range rc.cluster.Status.Conditions {
		if condition.Reason == etcdv1alpha2.ReasonBootstrapFailed {
			state.BootstrapError = cmp.Or(condition.Message, condition.Reason)
		}
	}
	rc.state.Cluster = state
	return nil
}

// observeDesired compares the spec with the EtcdCluster, and both with what the members run.
func (rc *reconcileContext) observeDesired(ctx context.Context) error {
	if err := rc.dryRunSpec(ctx); err != nil {
		return err
	}
	specRefused := rc.desired == nil
	if rc.live == nil || specRefused {
		return nil
	}

	// Members uses the writer only for dry runs, which show whether admission changes the resources of a Pod.
	checks := &preflight.Checks{Reader: rc.Uncached, Writer: rc.Client}
	var err error
	rc.members, err = checks.Members(ctx, rc.cluster)
	if err != nil {
		return err
	}
	state := rc.state.Cluster
	state.Present, state.Ready = rolloutdiff.Count(rc.members)
	state.StaleTarget = rolloutdiff.StaleTarget(rc.cluster)

	if err := rc.observeFieldRequests(ctx); err != nil {
		return err
	}
	return rc.observeStep(ctx)
}

// observeRequests lists the requests that the Etcd or this cluster owns, but not those of an earlier cluster of the
// same name. It also looks for a request that is recreating the cluster, whichever object owns that request.
func (rc *reconcileContext) observeRequests(ctx context.Context) error {
	list := &opsv1alpha1.EtcdOpsRequestList{}
	labels := client.MatchingLabels{opsv1alpha1.LabelEdited: rc.etcd.Name}
	if err := rc.Client.List(ctx, list, client.InNamespace(rc.etcd.Namespace), labels); err != nil {
		return fmt.Errorf("list EtcdOpsRequests: %w", err)
	}

	// The slice is not nil even if it stays empty, which tells updateStatus that the requests were read.
	rc.requests = []opsv1alpha1.EtcdOpsRequest{}
	for _, request := range list.Items {
		ownedByCluster := rc.cluster != nil && metav1.IsControlledBy(&request, rc.cluster)
		if ownedByCluster || metav1.IsControlledBy(&request, rc.etcd) {
			rc.requests = append(rc.requests, request)
		}

		awaitsApproval := request.AwaitsApproval()
		inProgress := !awaitsApproval && !request.Status.Phase.Terminal()
		if recreatesCluster(&request) && inProgress {
			rc.state.Recreating = request.Name
			// A cluster that is younger than the request is the cluster that the request has created.
			rc.state.Replaced = rc.cluster == nil || request.CreationTimestamp.Before(&rc.cluster.CreationTimestamp)
		}
	}

	// Requests that were created in the same second are sorted by their rank, which is the rollout order.
	slices.SortFunc(rc.requests, func(a, b opsv1alpha1.EtcdOpsRequest) int {
		return cmp.Or(
			a.CreationTimestamp.Compare(b.CreationTimestamp.Time),
			cmp.Compare(rolloutdiff.Rank(a.Spec.Type), rolloutdiff.Rank(b.Spec.Type)),
			cmp.Compare(a.Name, b.Name),
		)
	})
	return nil
}
