package delegation

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/api/spelling"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/enqueue"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// +kubebuilder:rbac:groups=backups.cozystack.io,resources=plans,verbs=get;list;watch;create;patch;delete
// +kubebuilder:rbac:groups=backups.cozystack.io,resources=plans/status,verbs=patch

// planSuffix ends the name of a Plan's delegate.
const planSuffix = "-etcd"

// recheckPlan bounds how long a change of a namespace's label or of a DataStore goes unnoticed.
const recheckPlan = 5 * time.Minute

var planKind = backupsv1alpha1.GroupVersion.WithKind("Plan")

// plansAffectedBy returns the Plans of Kubernetes applications in an object's namespace and its descendants, or all for a class.
func (c *Controllers) plansAffectedBy(ctx context.Context, o client.Object) (requests []reconcile.Request) {
	namespaces := []string{o.GetNamespace()}
	if p, isPlan := o.(*backupsv1alpha1.Plan); isPlan {
		namespaces = append(namespaces, c.sharedWith(ctx, p)...)
	}
	for _, namespace := range namespaces {
		requests = append(requests, enqueue.Matching(ctx, c, &backupsv1alpha1.PlanList{}, func(p *backupsv1alpha1.Plan) bool {
			return backupstrategy.IsKubernetesApplication(p.Spec.ApplicationRef) || p.IsDelegated()
		}, client.InNamespace(namespace))...)
	}
	return requests
}

// sharedWith returns the namespaces that a Plan shares its etcd with.
func (c *Controllers) sharedWith(ctx context.Context, p *backupsv1alpha1.Plan) (namespaces []string) {
	if settings, _ := c.descendantsOf(ctx, p); !settings.Enabled {
		return nil
	}
	inherit := client.MatchingLabels{cozystack.LabelNamespaceEtcd: p.Namespace}
	for _, namespace := range enqueue.All(ctx, c.Metadata, apis.MetadataList(namespaceKind), inherit) {
		if namespace.Name != p.Namespace {
			namespaces = append(namespaces, namespace.Name)
		}
	}
	return namespaces
}

// reconcilePlan keeps the delegate that gives an application's own etcd its change log and retention. The runs are scheduled elsewhere.
func (c *Controllers) reconcilePlan(ctx context.Context, req reconcile.Request) (reconcile.Result, error) {
	plan := &backupsv1alpha1.Plan{}
	if err := c.Get(ctx, req.NamespacedName, plan); err != nil || !plan.DeletionTimestamp.IsZero() {
		return reconcile.Result{}, client.IgnoreNotFound(err)
	}
	before := plan.DeepCopy()
	missing := c.class(ctx, plan.Spec.BackupClassName).Name == "" // that must not end a change log
	var err error
	switch {
	case backupstrategy.IsKubernetesApplication(plan.Spec.ApplicationRef) &&
		(c.routes(ctx, plan.Spec.BackupClassName) || missing && plan.IsDelegated()):
		err = c.delegatePlan(ctx, plan)
	case plan.IsDelegated():
		plan.Status.Conditions, err = nil, c.deleteDelegateOf(ctx, plan)
	default:
		return reconcile.Result{}, nil
	}
	if err == nil {
		_, err = status.Patch(ctx, c, before, plan)
	}
	return requeue(recheckPlan, err)
}

func (c *Controllers) delegatePlan(ctx context.Context, plan *backupsv1alpha1.Plan) error {
	conditions := status.Conditions{List: &plan.Status.Conditions, Generation: plan.Generation}
	a, err := c.resolve(ctx, plan.Namespace, plan.Spec.ApplicationRef.Name)
	delegate, owner := a.shared, "the Plan of "+a.etcd.Namespace
	switch {
	case err == nil && a.shared != nil:
		err = c.deleteDelegateOf(ctx, plan)
	case err == nil:
		delegate, err = c.applyDelegateOf(ctx, plan, a.etcdRef())
		owner = fmt.Sprintf("Plan %q", delegate.Name)
	case fault.ClassOf(err) == fault.Terminal:
		err = cmp.Or(c.updateExistingDelegate(ctx, plan), err)
	}
	switch {
	case fault.ClassOf(err) == fault.Terminal:
		conditions.Set(backupsv1alpha1.ConditionDelegated, metav1.ConditionFalse, fault.ReasonOf(err, ""), "%s", err)
		delegate = &backupsv1alpha1.Plan{}
	case err != nil:
		return err
	default:
		conditions.Set(backupsv1alpha1.ConditionDelegated, metav1.ConditionTrue, backupsv1alpha1.ReasonDelegated,
			"%s decides the change log and the retention", owner)
	}
	for _, kind := range []string{backupsv1alpha1.ConditionChangeLog, backupsv1alpha1.ConditionRetention} {
		if found := meta.FindStatusCondition(delegate.Status.Conditions, kind); found != nil {
			conditions.Set(kind, found.Status, found.Reason, "%s has the details", owner)
		} else {
			meta.RemoveStatusCondition(conditions.List, kind)
		}
	}
	return nil
}

// delegateOf returns an empty Plan with the name of a Plan's delegate if that does not exist.
func (c *Controllers) delegateOf(ctx context.Context, namespace, plan string) (*backupsv1alpha1.Plan, error) {
	delegate := &backupsv1alpha1.Plan{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: plan + planSuffix}}
	return delegate, client.IgnoreNotFound(c.Get(ctx, client.ObjectKeyFromObject(delegate), delegate))
}

// updateExistingDelegate passes on the edits of a Plan whose application is gone. Its delegate stays with the same etcd,
// so that the change log continues, and may still share that etcd with descendants.
func (c *Controllers) updateExistingDelegate(ctx context.Context, plan *backupsv1alpha1.Plan) error {
	delegate, err := c.delegateOf(ctx, plan.Namespace, plan.Name)
	if err != nil {
		return err
	}
	if !metav1.IsControlledBy(delegate, plan) {
		return nil
	}
	_, err = c.applyDelegateOf(ctx, plan, delegate.Spec.ApplicationRef)
	return err
}

func (c *Controllers) applyDelegateOf(
	ctx context.Context, plan *backupsv1alpha1.Plan, etcd corev1.TypedLocalObjectReference,
) (*backupsv1alpha1.Plan, error) {
	delegate, err := c.delegateOf(ctx, plan.Namespace, plan.Name)
	before := delegate.DeepCopy()
	delegate.Spec, delegate.Annotations = plan.Spec, maps.Clone(plan.Annotations)
	delegate.Spec.ApplicationRef = etcd
	maps.DeleteFunc(delegate.Annotations, func(name, _ string) bool { return !strings.HasPrefix(name, spelling.Prefix) })
	switch {
	case err != nil:
	case delegate.ResourceVersion == "":
		delegate.OwnerReferences = []metav1.OwnerReference{*metav1.NewControllerRef(plan, planKind)}
		err = client.IgnoreAlreadyExists(c.Create(ctx, delegate))
	case !metav1.IsControlledBy(delegate, plan):
		err = fault.Terminalf(backupsv1alpha1.ReasonFailed, "Plan %q exists, and this Plan needs that name: rename one of them", delegate.Name)
	case !equality.Semantic.DeepEqual(before, delegate):
		err = c.Patch(ctx, delegate, client.MergeFrom(before))
	}
	if apierrors.IsInvalid(err) {
		err = fault.Terminalf(backupsv1alpha1.ReasonFailed, "%w", err)
	}
	return delegate, err
}

func (c *Controllers) deleteDelegateOf(ctx context.Context, plan *backupsv1alpha1.Plan) error {
	delegate, err := c.delegateOf(ctx, plan.Namespace, plan.Name)
	if err != nil || !metav1.IsControlledBy(delegate, plan) {
		return err
	}
	return c.delete(ctx, delegate)
}
