// Package defrag has members defragmented by the schedule that their EtcdCluster carries, where that is worth it.
package defrag

import (
	"context"
	"errors"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/events"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/predicate"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/specdiff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/ratelimit"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// Reconciler makes a Defragment request at each turn of a cluster whose members have enough to give back.
type Reconciler struct {
	Client client.Client
	Reader client.Reader // uncached
	Ask    *members.Asker
	Events events.EventRecorder
	Now    func() time.Time

	done map[types.NamespacedName]time.Time // the tick that a cluster was looked at for
}

const (
	fieldManager = "cozy-etcd-ops"
	// labelScheduled is on the requests, with the name of the EtcdCluster.
	labelScheduled = "cozy-etcd.io/scheduled"
	// ReasonScheduleInvalid is that of an event on an EtcdCluster whose annotations cannot be read.
	ReasonScheduleInvalid = "ScheduleInvalid"
)

// SetupWithManager watches EtcdClusters for their annotations. One worker does, as a turn is a few questions.
func (r *Reconciler) SetupWithManager(mgr ctrl.Manager) error {
	b := ctrl.NewControllerManagedBy(mgr).Named("upkeep").For(etcdv1alpha2.WholeCluster(), builder.WithPredicates(predicate.AnnotationChangedPredicate{}))
	return ratelimit.Complete(b, controller.Options{MaxConcurrentReconciles: 1}, r)
}

// Reconcile waits for the next turn of a cluster, and looks at its members then.
func (r *Reconciler) Reconcile(ctx context.Context, req ctrl.Request) (ctrl.Result, error) {
	if r.done == nil {
		r.done = map[types.NamespacedName]time.Time{}
	}
	cluster := etcdv1alpha2.WholeCluster()
	if err := r.Client.Get(ctx, req.NamespacedName, cluster); err != nil {
		delete(r.done, req.NamespacedName)
		return ctrl.Result{}, client.IgnoreNotFound(err)
	}
	rule, err := ruleOf(cluster.GetAnnotations())
	if err != nil {
		r.Events.Eventf(cluster, nil, corev1.EventTypeWarning, ReasonScheduleInvalid, "Defragment", "%s", statemachine.Note(err.Error()))
	}
	if rule == nil || cluster.GetDeletionTimestamp() != nil {
		return ctrl.Result{}, nil
	}
	now := r.Now()
	tick, next := rule.due(now, cluster.GetUID())
	if tick.After(r.done[req.NamespacedName]) {
		if err := r.look(ctx, cluster, rule, tick); err != nil {
			return ctrl.Result{}, err
		}
		r.done[req.NamespacedName] = tick
	}
	return ctrl.Result{RequeueAfter: max(0, next.Sub(now))}, nil
}

// look makes the request of one tick if a member has enough to give back. It has the name of the tick: whoever looks again makes no second one.
func (r *Reconciler) look(ctx context.Context, cluster *unstructured.Unstructured, rule *rule, tick time.Time) error {
	c, err := etcdv1alpha2.ClusterOf(cluster)
	if err != nil || c.Status.ClusterID == "" || etcdv1alpha2.Parked(cluster) {
		return err
	}
	made := &opsv1alpha1.EtcdOpsRequestList{}
	if err := r.Reader.List(ctx, made, client.InNamespace(c.Namespace), client.MatchingLabels{labelScheduled: c.Name}); err != nil {
		return fmt.Errorf("list EtcdOpsRequests: %w", err)
	}
	request := &opsv1alpha1.EtcdOpsRequest{
		ObjectMeta: metav1.ObjectMeta{
			Namespace: c.Namespace, Name: fmt.Sprintf("%s-defragment-%d", c.Name, tick.Unix()/60), Labels: map[string]string{labelScheduled: c.Name},
			OwnerReferences: []metav1.OwnerReference{*metav1.NewControllerRef(c, etcdv1alpha2.GroupVersion.WithKind("EtcdCluster"))},
		},
		Spec: opsv1alpha1.EtcdOpsRequestSpec{ClusterRef: corev1.LocalObjectReference{Name: c.Name}, Type: opsv1alpha1.Defragment},
	}
	for i := range made.Items {
		if o := &made.Items[i]; o.Name == request.Name || !o.Status.Phase.Terminal() {
			return nil
		}
	}
	if worth, err := r.worth(ctx, cluster, c, rule); err != nil || !worth {
		return err
	}
	for i := range made.Items { // the last one is enough to read
		if err := client.IgnoreNotFound(r.Client.Delete(ctx, &made.Items[i])); err != nil {
			return err
		}
	}
	if err := r.Client.Create(ctx, request, client.FieldOwner(fieldManager)); err != nil && !apierrors.IsAlreadyExists(err) {
		return err
	}
	return nil
}

// worth asks the members for their files, and judges each by the quota that it runs with. Members that do not answer are ignored,
// unless none answers.
func (r *Reconciler) worth(ctx context.Context, whole *unstructured.Unstructured, cluster *etcdv1alpha2.EtcdCluster, rule *rule) (bool, error) {
	found, err := specdiff.Members(ctx, r.Reader, cluster)
	if err != nil {
		return false, err
	}
	hosts := make([]string, len(found))
	for i, m := range found {
		hosts[i] = m.Host()
	}
	var errs []error
	for i, answer := range r.Ask.AskRevisions(ctx, whole, hosts) {
		if answer.Error != "" {
			errs = append(errs, fmt.Errorf("ask member %s: %s", hosts[i], answer.Error))
		} else if rule.worth(etcd.Status{DBSize: answer.DBSize, DBInUse: answer.DBInUse}, found[i].RunningQuota()) {
			return true, nil
		}
	}
	if len(errs) < len(hosts) {
		return false, nil
	}
	return false, errors.Join(errs...)
}
