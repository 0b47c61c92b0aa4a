// Package changes makes the EtcdOpsRequests that edits of EtcdClusters ask for, and lets them go where that is to happen by itself.
package changes

import (
	"context"
	"fmt"
	"slices"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/drift"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/members"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/retry"
)

// +kubebuilder:rbac:groups=ops.cozy-etcd.io,resources=etcdopsrequests,verbs=create;delete
// +kubebuilder:rbac:groups=etcd-operator.cozystack.io,resources=etcdclusters/status,verbs=patch
// +kubebuilder:rbac:groups=autoscaling.k8s.io,resources=verticalpodautoscalers,verbs=list

// Reconciler keeps one request for each edit that has not reached the members.
type Reconciler struct {
	Client client.Client
	Reader client.Reader // uncached
	Now    func() time.Time
	// AtOnce is how many clusters may be under way by themselves: on the day of its installation a platform may be full of old edits.
	AtOnce int

	line line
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
)

// SetupWithManager watches EtcdClusters, their members and their requests. One worker decides who goes next.
func (r *Reconciler) SetupWithManager(mgr ctrl.Manager) error {
	of := func(name func(client.Object) string) handler.EventHandler {
		return handler.EnqueueRequestsFromMapFunc(func(_ context.Context, o client.Object) []reconcile.Request {
			if name(o) == "" {
				return nil
			}
			return []reconcile.Request{{NamespacedName: client.ObjectKey{Namespace: o.GetNamespace(), Name: name(o)}}}
		})
	}
	b := ctrl.NewControllerManagedBy(mgr).Named("drift").
		For(etcdv1alpha2.WholeCluster(), builder.WithPredicates(predicate.Or(predicate.GenerationChangedPredicate{}, predicate.AnnotationChangedPredicate{}, came))).
		Watches(&etcdv1alpha2.EtcdMember{}, of(func(o client.Object) string { return o.GetLabels()[etcdv1alpha2.LabelCluster] }), builder.WithPredicates(predicate.GenerationChangedPredicate{})).
		Watches(&opsv1alpha1.EtcdOpsRequest{}, handler.EnqueueRequestsFromMapFunc(r.wakenBy), builder.WithPredicates(predicate.Funcs{UpdateFunc: func(e event.UpdateEvent) bool { // how far it is does not matter
			was, ok := e.ObjectOld.(*opsv1alpha1.EtcdOpsRequest)
			is, ok2 := e.ObjectNew.(*opsv1alpha1.EtcdOpsRequest)
			return !ok || !ok2 || was.Status.Phase != is.Status.Phase || was.AwaitsWord() != is.AwaitsWord()
		}}))
	return retry.Complete(b, controller.Options{MaxConcurrentReconciles: 1}, r)
}

// came tells that an etcd has come up.
var came = predicate.Funcs{UpdateFunc: func(e event.UpdateEvent) bool {
	was, ok := e.ObjectOld.(*unstructured.Unstructured)
	is, ok2 := e.ObjectNew.(*unstructured.Unstructured)
	return ok && ok2 && members.ClusterID(was) != members.ClusterID(is)
}}

// wakenBy are the cluster of a request, and where that has ended those whose turn is next.
func (r *Reconciler) wakenBy(_ context.Context, o client.Object) []reconcile.Request {
	request, ok := o.(*opsv1alpha1.EtcdOpsRequest)
	if !ok || request.Spec.ClusterRef.Name == "" {
		return nil
	}
	own := reconcile.Request{NamespacedName: client.ObjectKey{Namespace: request.Namespace, Name: request.Spec.ClusterRef.Name}}
	if !request.Status.Phase.Terminal() {
		return []reconcile.Request{own}
	}
	return append(r.line.first(r.AtOnce), own)
}

// Reconcile makes the requests that are missing, withdraws those that nobody wants any more, and lets the next one go where that happens by itself.
func (r *Reconciler) Reconcile(ctx context.Context, req ctrl.Request) (ctrl.Result, error) {
	r.line.leave(req.NamespacedName)
	whole := etcdv1alpha2.WholeCluster()
	if err := r.Reader.Get(ctx, req.NamespacedName, whole); err != nil {
		return ctrl.Result{}, client.IgnoreNotFound(err)
	}
	cluster, err := etcdv1alpha2.ClusterOf(whole)
	if err != nil || !cluster.DeletionTimestamp.IsZero() || cluster.Status.ClusterID == "" {
		return ctrl.Result{}, err
	}
	made := &opsv1alpha1.EtcdOpsRequestList{}
	if err := r.Reader.List(ctx, made, client.InNamespace(cluster.Namespace), client.MatchingLabels{opsv1alpha1.LabelEdited: cluster.Name}); err != nil {
		return ctrl.Result{}, fmt.Errorf("list EtcdOpsRequests: %w", err)
	}
	wish, err := r.wishOf(ctx, cluster, made.Items)
	if err != nil {
		return ctrl.Result{}, err
	}
	if err := r.withdraw(ctx, made.Items, wish.requests); err != nil {
		return ctrl.Result{}, err
	}
	for _, request := range wish.requests {
		if request.UID != "" {
			continue
		}
		if err := r.Client.Create(ctx, request, client.FieldOwner(fieldManager)); err != nil && !apierrors.IsAlreadyExists(err) {
			return ctrl.Result{}, err
		}
	}
	if err := r.report(ctx, cluster, wish); apierrors.IsConflict(err) { // the operator writes there, too
		return ctrl.Result{RequeueAfter: recheckStart}, nil
	} else if err != nil {
		return ctrl.Result{}, client.IgnoreNotFound(err)
	}
	var again ctrl.Result
	if wish.autoscaler != "" { // which nobody watches
		again.RequeueAfter = deniedFor
	}
	if modeOf(cluster) != opsv1alpha1.ChangesAutomatic {
		return again, nil
	}
	return r.letGo(ctx, whole, wish.requests, again)
}

// modeOf is what the annotation says. Whoever says nothing is asked.
func modeOf(o client.Object) string {
	switch mode := o.GetAnnotations()[opsv1alpha1.AnnotationChanges]; mode {
	case opsv1alpha1.ChangesAutomatic, opsv1alpha1.ChangesOff:
		return mode
	}
	return opsv1alpha1.ChangesManual
}

// wish is what the spec of a cluster asks for.
type wish struct {
	// compared tells that the members were looked at.
	compared bool
	members  int
	// requests are those for all edits that have not reached the members, in their order. New ones have no UID.
	requests []*opsv1alpha1.EtcdOpsRequest
	// underWay is one that still looks whether the members are well that it has changed; nil where there is none.
	underWay *opsv1alpha1.EtcdOpsRequest
	// autoscaler has given the members other resources than the spec says, and may do so.
	autoscaler string
	// misfit warns of members that would be made now; empty where they would fit those that run.
	misfit string
}

func (r *Reconciler) wishOf(ctx context.Context, cluster *etcdv1alpha2.EtcdCluster, made []opsv1alpha1.EtcdOpsRequest) (w wish, err error) {
	if modeOf(cluster) == opsv1alpha1.ChangesOff || cluster.Spec.Storage.Medium != "" {
		return w, nil
	}
	found, err := drift.Members(ctx, r.Reader, cluster)
	if err != nil {
		return w, err
	}
	w.compared, w.members, w.misfit = true, len(found), misfit(cluster.Spec.Version, found)
	for i := range made {
		if o := &made[i]; o.Status.StartedAt != nil && !o.Status.Phase.Terminal() {
			w.underWay = o
		}
	}
	for _, edit := range drift.Edits(cluster.Spec, found) {
		if edit.Type == opsv1alpha1.VerticalScaling {
			if w.autoscaler, err = drift.Autoscaler(ctx, r.Reader, cluster); err != nil {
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

// ofCommits are the types that follow from an Etcd in Git, and never from an edit.
var ofCommits = []opsv1alpha1.Type{opsv1alpha1.HorizontalScaling, opsv1alpha1.RotateAuth, opsv1alpha1.StorageMigration, opsv1alpha1.ReconfigureTLS}

// withdraw deletes what nobody has said go to and no edit asks for any more, and what was denied long enough ago to be tried again.
func (r *Reconciler) withdraw(ctx context.Context, made []opsv1alpha1.EtcdOpsRequest, wanted []*opsv1alpha1.EtcdOpsRequest) error {
	for i := range made {
		o := &made[i]
		if slices.Contains(ofCommits, o.Spec.Type) {
			continue
		}
		asked := slices.ContainsFunc(wanted, func(w *opsv1alpha1.EtcdOpsRequest) bool { return w.UID == o.UID })
		denied := o.Status.Phase == opsv1alpha1.Denied && (!asked || r.deniedLeft(o) <= 0)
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

func (r *Reconciler) deniedLeft(o *opsv1alpha1.EtcdOpsRequest) time.Duration {
	if o.Status.CompletedAt == nil {
		return deniedFor
	}
	return o.Status.CompletedAt.Add(deniedFor).Sub(r.Now())
}

// letGo says go to the first request that has not ended. One that was denied changed nothing, and holds up nobody; one that has failed does until somebody has looked at it.
func (r *Reconciler) letGo(ctx context.Context, cluster *unstructured.Unstructured, wanted []*opsv1alpha1.EtcdOpsRequest, again ctrl.Result) (ctrl.Result, error) {
	for _, next := range wanted {
		switch {
		case next.Status.Phase == opsv1alpha1.Denied:
			again.RequeueAfter = max(time.Second, r.deniedLeft(next))
		case next.Status.Phase == opsv1alpha1.Failed || !next.AwaitsWord():
			return again, nil // its end wakes us, or its deletion
		default:
			if wait, err := r.turn(ctx, cluster, next); err != nil || wait > 0 {
				return ctrl.Result{RequeueAfter: wait}, err
			}
			before := next.DeepCopy()
			metav1.SetMetaDataAnnotation(&next.ObjectMeta, opsv1alpha1.AnnotationApproved, opsv1alpha1.ChangesAutomatic)
			return again, client.IgnoreNotFound(r.Client.Patch(ctx, next, client.MergeFrom(before), client.FieldOwner(fieldManager)))
		}
	}
	return again, nil
}

// turn is how long to wait before the next look whether it is a cluster's turn; zero: it is.
func (r *Reconciler) turn(ctx context.Context, cluster *unstructured.Unstructured, next *opsv1alpha1.EtcdOpsRequest) (time.Duration, error) {
	room, err := r.room(ctx, cluster)
	if err != nil || room < 0 {
		return recheckCrowd, err
	}
	key := client.ObjectKeyFromObject(cluster)
	before := r.line.join(key, since(cluster, next))
	switch complete, err := r.line.complete(ctx, r.Client); {
	case err != nil:
		return 0, err
	case !complete && before < r.AtOnce:
		return recheckStart, nil
	case !complete || before >= room:
		return recheckCrowd, nil
	}
	r.line.leave(key)
	return 0, nil
}

// room is how many more clusters may be under way in the whole platform. It is less than none where another request of this one is. A cache that has not heard of the last word
// yet would let one more go, so the API server is asked, too.
func (r *Reconciler) room(ctx context.Context, cluster client.Object) (int, error) {
	room := r.AtOnce
	for _, reader := range []client.Reader{r.Client, r.Reader} {
		all := &opsv1alpha1.EtcdOpsRequestList{}
		if err := reader.List(ctx, all, client.UnsafeDisableDeepCopy); err != nil { // they are only read
			return 0, fmt.Errorf("list EtcdOpsRequests: %w", err)
		}
		busy := 0
		for i := range all.Items {
			o := &all.Items[i]
			switch {
			case o.Status.Phase.Terminal() || o.AwaitsWord():
			case o.Namespace == cluster.GetNamespace() && o.Spec.ClusterRef.Name == cluster.GetName():
				return -1, nil
			case o.Labels[opsv1alpha1.LabelEdited] != "":
				busy++
			}
		}
		if room = min(room, r.AtOnce-busy); room <= 0 {
			return 0, nil
		}
	}
	return room, nil
}
