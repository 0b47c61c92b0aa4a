// Package drift creates an EtcdOpsRequest for each edit of an EtcdCluster that has not reached the members, and approves it if the
// cluster's policy is Automatic.
package drift

import (
	"context"
	"fmt"
	"slices"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/specdiff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/preflight"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/actionlog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// +kubebuilder:rbac:groups=ops.cozy-etcd.io,resources=etcdopsrequests,verbs=create;delete
// +kubebuilder:rbac:groups=ops.cozy-etcd.io,resources=etcdopsrequests/status,verbs=patch
// +kubebuilder:rbac:groups=etcd-operator.cozystack.io,resources=etcdclusters/status,verbs=patch
// +kubebuilder:rbac:groups=autoscaling.k8s.io,resources=verticalpodautoscalers,verbs=list;watch

// Reconciler keeps one request for each edit that has not reached the members.
type Reconciler struct {
	Client client.Client
	Reader client.Reader // uncached
	Now    func() time.Time
	// MaxChanging limits the clusters that are changed automatically at a time. At installation, many clusters may have old edits.
	MaxChanging int
	// RestorableMinors returns the etcd minor versions whose backups can be restored. If it is nil, all can.
	RestorableMinors func(context.Context) ([]string, error)

	queue            queue
	watchAutoscalers func() error // starts the watch on its first call
}

// DefaultMaxChanging is the default of MaxChanging.
const DefaultMaxChanging = 5

const (
	fieldManager = "cozy-etcd-ops"
	// recheckSlot is the polling interval for a free slot. The end of another request triggers a reconcile earlier.
	recheckSlot = 30 * time.Second
	// recheckStart replaces recheckSlot until every cluster has been reconciled once.
	recheckStart = time.Second
	// deniedRetry is the delay before a denied edit is retried, because the cause may be gone by then.
	deniedRetry = 10 * time.Minute
	// stalledAfter is how long a request that has started may wait for its members before it gives up its slot.
	stalledAfter = time.Minute
	// liftedRetry replaces deniedRetry once the cause of the denial is known to be gone.
	liftedRetry = 3 * time.Second
)

// Reconcile creates the missing requests, deletes obsolete ones, reports on the cluster, and approves the next request if it may.
func (r *Reconciler) Reconcile(ctx context.Context, req ctrl.Request) (ctrl.Result, error) {
	r.queue.leave(req.NamespacedName)
	recheck, err := r.reconcile(ctx, req.NamespacedName)
	if apierrors.IsConflict(err) { // the statuses of clusters and requests have other writers
		return ctrl.Result{RequeueAfter: recheckStart}, nil
	}
	if err != nil {
		return ctrl.Result{}, client.IgnoreNotFound(err)
	}
	return ctrl.Result{RequeueAfter: recheck}, nil
}

func (r *Reconciler) reconcile(ctx context.Context, key client.ObjectKey) (recheck time.Duration, err error) {
	raw := etcdv1alpha2.WholeCluster()
	if err := r.Reader.Get(ctx, key, raw); err != nil {
		return 0, err
	}
	cluster, err := etcdv1alpha2.ClusterOf(raw)
	if err != nil || !cluster.DeletionTimestamp.IsZero() || cluster.Status.ClusterID == "" && specdiff.Replicas(cluster.Spec) > 0 {
		return 0, err
	}
	existing := &opsv1alpha1.EtcdOpsRequestList{}
	err = r.Reader.List(ctx, existing, client.InNamespace(key.Namespace), client.MatchingLabels{opsv1alpha1.LabelEdited: key.Name})
	if err != nil {
		return 0, fmt.Errorf("list EtcdOpsRequests: %w", err)
	}
	want, err := r.desiredStateOf(ctx, cluster, existing.Items)
	if err != nil {
		return 0, err
	}
	if err := r.deleteObsolete(ctx, cluster, existing.Items, want); err != nil {
		return 0, err
	}
	if err := r.trimHistory(ctx, cluster, existing.Items, want); err != nil {
		return 0, err
	}
	if err := r.create(ctx, want.requests); err != nil {
		return 0, err
	}
	if err := r.report(ctx, cluster, want); err != nil {
		return 0, err
	}
	next := candidate(cluster, existing.Items, want)
	blocked, err := r.reportBlocked(ctx, want)
	if err != nil {
		return 0, err
	}
	if err := r.clearApprovals(ctx, existing.Items, append(slices.Concat(want.sharingSlot(), blocked), next)); err != nil {
		return 0, err
	}
	if next == nil {
		err = r.shareSlot(ctx, want) // with edits made since the approval
	} else {
		recheck, err = r.approve(ctx, raw, next, want)
	}
	if err != nil || recheck > 0 {
		return recheck, err
	}
	return r.recheckAfter(cluster, want), nil
}

func (r *Reconciler) create(ctx context.Context, requests []*opsv1alpha1.EtcdOpsRequest) error {
	for _, request := range requests {
		if request.UID != "" {
			continue
		}
		if err := r.Client.Create(ctx, request, client.FieldOwner(fieldManager)); client.IgnoreAlreadyExists(err) != nil {
			return fmt.Errorf("create EtcdOpsRequest %q: %w", request.Name, err)
		}
	}
	return nil
}

// recheckAfter returns when a denied request is due for a retry, or zero if only an event can change anything.
func (r *Reconciler) recheckAfter(cluster *etcdv1alpha2.EtcdCluster, want desiredState) (after time.Duration) {
	if want.autoscaler != "" { // in case it was deleted before its watch started
		after = deniedRetry
	}
	for _, request := range want.requests {
		left := max(time.Second, r.untilRetry(cluster, want.members, request))
		if request.Status.Phase == opsv1alpha1.Denied && (after == 0 || left < after) {
			after = left
		}
	}
	return after
}

// policyOf returns the cluster's changes policy. The default is Manual.
func policyOf(o client.Object) string {
	switch mode := opsv1alpha1.ChangesPolicy(o.GetAnnotations()[opsv1alpha1.AnnotationChanges]); mode {
	case opsv1alpha1.ChangesAutomatic, opsv1alpha1.ChangesOff:
		return mode
	}
	return opsv1alpha1.ChangesManual
}

// desiredState is the result of comparing a cluster's spec with its members.
type desiredState struct {
	// compared is false if the members are not compared with the spec.
	compared bool
	// automatic is true if the controller approves the requests.
	automatic bool
	version   string
	members   []specdiff.Member
	// requests has one entry for each edit that has not reached the members, in order. New ones have no UID.
	requests []*opsv1alpha1.EtcdOpsRequest
	// inProgress is a request that has started and not ended. It may only be waiting for the changed members to become healthy.
	inProgress *opsv1alpha1.EtcdOpsRequest
	// autoscaler names the autoscaler that owns the members' resources, if they differ from the spec.
	autoscaler string
}

func (r *Reconciler) desiredStateOf(
	ctx context.Context, cluster *etcdv1alpha2.EtcdCluster, existing []opsv1alpha1.EtcdOpsRequest,
) (want desiredState, err error) {
	want.version, want.automatic = cluster.Spec.Version, policyOf(cluster) == opsv1alpha1.ChangesAutomatic
	if want.members, err = (&preflight.Checks{Reader: r.Reader, Writer: r.Client}).Members(ctx, cluster); err != nil {
		return want, err
	}
	if want.compared = policyOf(cluster) != opsv1alpha1.ChangesOff && cluster.Spec.Storage.Medium == ""; !want.compared {
		return want, nil
	}
	for i := range existing {
		if o := &existing[i]; o.Status.StartedAt != nil && !o.Status.Phase.Terminal() && (want.inProgress == nil || o.Status.CarriedBy == "") {
			want.inProgress = o
		}
	}
	for _, edit := range specdiff.Edits(cluster.Spec, specdiff.Active(cluster, want.members)) {
		if edit.Type == opsv1alpha1.VerticalScaling {
			if want.autoscaler, err = r.autoscalerOf(ctx, cluster, want.members); err != nil {
				return want, err
			}
			if want.autoscaler != "" {
				continue
			}
		}
		want.requests = append(want.requests, edit.Request(cluster, existing...))
	}
	return want, nil
}

// autoscalerOf names the autoscaler that owns the resources of a cluster, and makes sure that its removal is noticed.
func (r *Reconciler) autoscalerOf(ctx context.Context, cluster *etcdv1alpha2.EtcdCluster, members []specdiff.Member) (string, error) {
	name, err := specdiff.ActiveAutoscaler(ctx, r.Reader, cluster, members)
	if name != "" && r.watchAutoscalers != nil {
		err = r.watchAutoscalers()
	}
	return name, err
}

// gitOnlyTypes are created for an Etcd in Git or its autoscaler, never for an edit of the EtcdCluster.
var gitOnlyTypes = []opsv1alpha1.Type{
	opsv1alpha1.HorizontalScaling, opsv1alpha1.RotateAuth, opsv1alpha1.StorageMigration, opsv1alpha1.ReconfigureTLS, opsv1alpha1.Defragment,
}

// deleteObsolete deletes unapproved requests that no edit needs any more, and denied requests that are due for a retry.
func (r *Reconciler) deleteObsolete(
	ctx context.Context, cluster *etcdv1alpha2.EtcdCluster, existing []opsv1alpha1.EtcdOpsRequest, want desiredState,
) error {
	for i := range existing {
		o := &existing[i]
		if slices.Contains(gitOnlyTypes, o.Spec.Type) {
			continue
		}
		needed := slices.ContainsFunc(want.requests, func(wanted *opsv1alpha1.EtcdOpsRequest) bool { return wanted.UID == o.UID })
		denied := o.Status.Phase == opsv1alpha1.Denied && (!needed || r.untilRetry(cluster, want.members, o) <= 0)
		if !denied && (needed || o.Status.Phase.Terminal() || !o.AwaitsWord()) {
			continue
		}
		err := r.Client.Delete(ctx, o, client.Preconditions{UID: &o.UID, ResourceVersion: &o.ResourceVersion}, actionlog.Quiet)
		if client.IgnoreNotFound(err) != nil {
			return err
		}
	}
	return nil
}

func (r *Reconciler) untilRetry(cluster *etcdv1alpha2.EtcdCluster, members []specdiff.Member, o *opsv1alpha1.EtcdOpsRequest) time.Duration {
	if o.Status.CompletedAt == nil {
		return deniedRetry
	}
	if specdiff.DenialLifted(cluster, members, status.ReadyReason(o.Status.Conditions), o.Status.CompletedAt) {
		return o.Status.CompletedAt.Add(liftedRetry).Sub(r.Now())
	}
	return o.Status.CompletedAt.Add(deniedRetry).Sub(r.Now())
}
