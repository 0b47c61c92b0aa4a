// Package drift makes the EtcdOpsRequests that edits of EtcdClusters ask for, and lets them go where that is to happen by itself.
package drift

import (
	"context"
	"fmt"
	"slices"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/specdiff"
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
	// AtOnce is how many clusters may be under way by themselves: on the day of its installation a platform may be full of old edits.
	AtOnce int
	// RestorableMinors returns the etcd minor versions whose backups can be restored. If it is nil, all can.
	RestorableMinors func(context.Context) ([]string, error)

	line             line
	watchAutoscalers func() error // starts the watch on its first call
}

// DefaultAtOnce is the default of AtOnce.
const DefaultAtOnce = 5

const (
	fieldManager = "cozy-etcd-ops"
	// recheckCrowd is the time between two looks whether there is room for another one; an end of another request tells earlier.
	recheckCrowd = 30 * time.Second
	// recheckStart is that for those who may be the first, while others are still to be looked at.
	recheckStart = time.Second
	// deniedFor is when an edit that was denied is tried again: what spoke against it may be gone.
	deniedFor = 10 * time.Minute
	// stalledAfter is how long a request that has started may wait for its members before it gives up its slot.
	stalledAfter = time.Minute
	// liftedFor replaces deniedFor once the cause of the denial is known to be gone.
	liftedFor = 3 * time.Second
)

// Reconcile creates the missing requests, deletes obsolete ones, reports on the cluster, and approves the next request if it may.
func (r *Reconciler) Reconcile(ctx context.Context, req ctrl.Request) (ctrl.Result, error) {
	r.line.leave(req.NamespacedName)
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
	whole := etcdv1alpha2.WholeCluster()
	if err := r.Reader.Get(ctx, key, whole); err != nil {
		return 0, err
	}
	cluster, err := etcdv1alpha2.ClusterOf(whole)
	if err != nil || !cluster.DeletionTimestamp.IsZero() || cluster.Status.ClusterID == "" && specdiff.Replicas(cluster.Spec) > 0 {
		return 0, err
	}
	made := &opsv1alpha1.EtcdOpsRequestList{}
	if err := r.Reader.List(ctx, made, client.InNamespace(key.Namespace), client.MatchingLabels{opsv1alpha1.LabelEdited: key.Name}); err != nil {
		return 0, fmt.Errorf("list EtcdOpsRequests: %w", err)
	}
	wish, err := r.wishOf(ctx, cluster, made.Items)
	if err != nil {
		return 0, err
	}
	if err := r.withdraw(ctx, cluster, made.Items, wish); err != nil {
		return 0, err
	}
	if err := r.create(ctx, wish.requests); err != nil {
		return 0, err
	}
	if err := r.report(ctx, cluster, wish); err != nil {
		return 0, err
	}
	next := candidate(cluster, made.Items, wish)
	if err := r.clearDelays(ctx, made.Items, next); err != nil {
		return 0, err
	}
	if next != nil {
		if recheck, err = r.approve(ctx, whole, next, wish); err != nil || recheck > 0 {
			return recheck, err
		}
	}
	return r.recheckAfter(cluster, wish), nil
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
func (r *Reconciler) recheckAfter(cluster *etcdv1alpha2.EtcdCluster, w wish) (after time.Duration) {
	if w.autoscaler != "" { // in case it was deleted before its watch started
		after = deniedFor
	}
	for _, request := range w.requests {
		left := max(time.Second, r.deniedLeft(cluster, w.members, request))
		if request.Status.Phase == opsv1alpha1.Denied && (after == 0 || left < after) {
			after = left
		}
	}
	return after
}

// modeOf is what the annotation says. Whoever says nothing is asked.
func modeOf(o client.Object) string {
	switch mode := opsv1alpha1.ChangesPolicy(o.GetAnnotations()[opsv1alpha1.AnnotationChanges]); mode {
	case opsv1alpha1.ChangesAutomatic, opsv1alpha1.ChangesOff:
		return mode
	}
	return opsv1alpha1.ChangesManual
}

// wish is what the spec of a cluster asks for.
type wish struct {
	// compared is false if the members are not compared with the spec.
	compared bool
	version  string
	members  []specdiff.Member
	// requests are those for all edits that have not reached the members, in their order. New ones have no UID.
	requests []*opsv1alpha1.EtcdOpsRequest
	// underWay is one that still looks whether the members are well that it has changed; nil where there is none.
	underWay *opsv1alpha1.EtcdOpsRequest
	// autoscaler has given the members other resources than the spec says, and may do so.
	autoscaler string
}

func (r *Reconciler) wishOf(ctx context.Context, cluster *etcdv1alpha2.EtcdCluster, made []opsv1alpha1.EtcdOpsRequest) (w wish, err error) {
	w.version = cluster.Spec.Version
	if w.members, err = specdiff.Members(ctx, r.Reader, cluster); err != nil {
		return w, err
	}
	if w.compared = modeOf(cluster) != opsv1alpha1.ChangesOff && cluster.Spec.Storage.Medium == ""; !w.compared {
		return w, nil
	}
	for i := range made {
		if o := &made[i]; o.Status.StartedAt != nil && !o.Status.Phase.Terminal() {
			w.underWay = o
		}
	}
	for _, edit := range specdiff.Edits(cluster.Spec, specdiff.Active(cluster, w.members)) {
		if edit.Type == opsv1alpha1.VerticalScaling {
			if w.autoscaler, err = r.autoscalerOf(ctx, cluster); err != nil {
				return w, err
			}
			if w.autoscaler != "" {
				continue
			}
		}
		request, err := edit.Request(cluster, made...)
		if err != nil {
			return w, err
		}
		w.requests = append(w.requests, request)
	}
	return w, nil
}

// autoscalerOf names the autoscaler that owns the resources of a cluster, and makes sure that its removal is noticed.
func (r *Reconciler) autoscalerOf(ctx context.Context, cluster *etcdv1alpha2.EtcdCluster) (string, error) {
	name, err := specdiff.Autoscaler(ctx, r.Reader, cluster)
	if name != "" && r.watchAutoscalers != nil {
		err = r.watchAutoscalers()
	}
	return name, err
}

// ofCommits are the types that follow from an Etcd in Git, and never from an edit.
var ofCommits = []opsv1alpha1.Type{opsv1alpha1.HorizontalScaling, opsv1alpha1.RotateAuth, opsv1alpha1.StorageMigration, opsv1alpha1.ReconfigureTLS}

// withdraw deletes what nobody has said go to and no edit asks for any more, and what was denied long enough ago to be tried again.
func (r *Reconciler) withdraw(ctx context.Context, cluster *etcdv1alpha2.EtcdCluster, made []opsv1alpha1.EtcdOpsRequest, w wish) error {
	for i := range made {
		o := &made[i]
		if slices.Contains(ofCommits, o.Spec.Type) {
			continue
		}
		asked := slices.ContainsFunc(w.requests, func(wanted *opsv1alpha1.EtcdOpsRequest) bool { return wanted.UID == o.UID })
		denied := o.Status.Phase == opsv1alpha1.Denied && (!asked || r.deniedLeft(cluster, w.members, o) <= 0)
		if !denied && (asked || o.Status.Phase.Terminal() || !o.AwaitsWord()) {
			continue
		}
		err := r.Client.Delete(ctx, o, client.Preconditions(metav1.Preconditions{UID: &o.UID, ResourceVersion: &o.ResourceVersion}))
		if client.IgnoreNotFound(err) != nil {
			return err
		}
	}
	return nil
}

func (r *Reconciler) deniedLeft(cluster *etcdv1alpha2.EtcdCluster, members []specdiff.Member, o *opsv1alpha1.EtcdOpsRequest) time.Duration {
	if o.Status.CompletedAt == nil {
		return deniedFor
	}
	if specdiff.DenialLifted(cluster, members, specdiff.ReasonOf(o), o.Status.CompletedAt) {
		return o.Status.CompletedAt.Add(liftedFor).Sub(r.Now())
	}
	return o.Status.CompletedAt.Add(deniedFor).Sub(r.Now())
}
