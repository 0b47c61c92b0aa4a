package delegation

import (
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

// planSuffix names the delegate of an application's Plan. The delegate is a second Plan, for the application's etcd.
// For example, Plan "daily" has the delegate "daily-etcd".
const planSuffix = "-etcd"

// planRecheckInterval bounds how long a change of a namespace's label or of a DataStore goes unnoticed. The controller
// of Plans watches neither.
const planRecheckInterval = 5 * time.Minute

var planKind = backupsv1alpha1.GroupVersion.WithKind("Plan")

// plansAffectedBy returns the Plans of Kubernetes applications in an object's namespace. For a Plan that shares its
// etcd, it adds the Plans of the tenants that inherit the etcd. A BackupClass has no namespace, so it affects the Plans
// of all tenants.
func (c *Controllers) plansAffectedBy(ctx context.Context, o client.Object) []reconcile.Request {
	namespaces := []string{o.GetNamespace()}
	if plan, isPlan := o.(*backupsv1alpha1.Plan); isPlan {
		namespaces = append(namespaces, c.sharedWith(ctx, plan)...)
	}

	var requests []reconcile.Request
	for _, namespace := range namespaces {
		plans := enqueue.Matching(ctx, c, &backupsv1alpha1.PlanList{}, mayHaveDelegate, client.InNamespace(namespace))
		requests = append(requests, plans...)
	}
	return requests
}

// mayHaveDelegate reports whether a Plan is for a Kubernetes application, or was delegated before it was edited.
func mayHaveDelegate(plan *backupsv1alpha1.Plan) bool {
	return backupstrategy.IsKubernetesApplication(plan.Spec.ApplicationRef) || plan.IsDelegated()
}

// sharedWith returns the namespaces that a Plan shares its etcd with.
func (c *Controllers) sharedWith(ctx context.Context, plan *backupsv1alpha1.Plan) []string {
	if settings, _ := c.descendantSettings(ctx, plan); !settings.Enabled {
		return nil
	}
	inheritsEtcd := client.MatchingLabels{cozystack.LabelNamespaceEtcd: plan.Namespace}
	var namespaces []string
	for _, namespace := range enqueue.All(ctx, c.Cached, apis.MetadataList(namespaceKind), inheritsEtcd) {
		if namespace.Name != plan.Namespace {
			namespaces = append(namespaces, namespace.Name)
		}
	}
	return namespaces
}

// reconcilePlan maintains the delegate of a Plan. The delegate gives the application's own etcd its change log and its
// retention. reconcilePlan schedules no runs: package plan or Cozystack's controller does that.
func (c *Controllers) reconcilePlan(ctx context.Context, req reconcile.Request) (reconcile.Result, error) {
	plan := &backupsv1alpha1.Plan{}
	if err := c.Get(ctx, req.NamespacedName, plan); err != nil {
		return reconcile.Result{}, client.IgnoreNotFound(err)
	}
	if !plan.DeletionTimestamp.IsZero() {
		return reconcile.Result{}, nil
	}

	before := plan.DeepCopy()
	var err error
	switch {
	case c.shouldDelegate(ctx, plan):
		err = c.delegatePlan(ctx, plan)
	case plan.IsDelegated():
		// The Plan or its class was edited, so that the Plan no longer backs up an application through its etcd.
		err = c.deletePlanDelegate(ctx, plan)
		plan.Status.Conditions = nil
	default:
		return reconcile.Result{}, nil
	}
	if err != nil {
		return reconcile.Result{}, err
	}

	_, err = status.Patch(ctx, c, before, plan)
	return requeue(planRecheckInterval, err)
}

// shouldDelegate reports whether a Plan backs up a Kubernetes application through its etcd. A delegated Plan stays
// delegated while its class is missing, because the loss of a class must not end a change log.
func (c *Controllers) shouldDelegate(ctx context.Context, plan *backupsv1alpha1.Plan) bool {
	if !backupstrategy.IsKubernetesApplication(plan.Spec.ApplicationRef) {
		return false
	}
	classMissing := c.classOrEmpty(ctx, plan.Spec.BackupClassName).Name == ""
	if classMissing && plan.IsDelegated() {
		return true
	}
	return c.classUsesEtcdStrategy(ctx, plan.Spec.BackupClassName)
}

// delegatePlan brings the delegate of a Plan up to date, and sets the Plan's conditions in memory.
func (c *Controllers) delegatePlan(ctx context.Context, plan *backupsv1alpha1.Plan) error {
	conditions := status.Conditions{List: &plan.Status.Conditions, Generation: plan.Generation}
	etcdPlan, description, err := c.syncEtcdPlan(ctx, plan)
	switch {
	case fault.ClassOf(err) == fault.Terminal:
		conditions.Set(backupsv1alpha1.ConditionDelegated, metav1.ConditionFalse, fault.ReasonOf(err, ""), "%s", err)
		// An empty Plan has no conditions to copy, so the earlier copies are removed below.
		etcdPlan = &backupsv1alpha1.Plan{}
	case err != nil:
		return err
	default:
		conditions.Set(backupsv1alpha1.ConditionDelegated, metav1.ConditionTrue, backupsv1alpha1.ReasonDelegated,
			"%s decides the change log and the retention", description)
	}

	// These conditions are copied without their messages, which a tenant on another tenant's etcd must not see.
	for _, conditionType := range []string{backupsv1alpha1.ConditionChangeLog, backupsv1alpha1.ConditionRetention} {
		if original := meta.FindStatusCondition(etcdPlan.Status.Conditions, conditionType); original != nil {
			conditions.Set(conditionType, original.Status, original.Reason, "%s has the details", description)
		} else {
			meta.RemoveStatusCondition(conditions.List, conditionType)
		}
	}
	return nil
}

// syncEtcdPlan creates, updates or deletes the delegate of a Plan. etcdPlan is the Plan that decides the change log and
// the retention of the application's etcd, and description names it in messages. If the etcd belongs to an ancestor
// tenant, etcdPlan is the ancestor's Plan, and there is no delegate.
func (c *Controllers) syncEtcdPlan(
	ctx context.Context, plan *backupsv1alpha1.Plan,
) (etcdPlan *backupsv1alpha1.Plan, description string, err error) {
	app, err := c.resolveApplication(ctx, plan.Namespace, plan.Spec.ApplicationRef.Name)
	if fault.ClassOf(err) == fault.Terminal {
		if updateErr := c.updateExistingDelegate(ctx, plan); updateErr != nil {
			return nil, "", updateErr
		}
		return nil, "", err
	}
	if err != nil {
		return nil, "", err
	}

	if app.usesAncestorsEtcd() {
		if err := c.deletePlanDelegate(ctx, plan); err != nil {
			return nil, "", err
		}
		return app.sharingPlan, "the Plan of " + app.etcd.Namespace, nil
	}

	delegate, err := c.applyPlanDelegate(ctx, plan, app.etcdRef())
	if err != nil {
		return nil, "", err
	}
	return delegate, fmt.Sprintf("Plan %q", delegate.Name), nil
}

// delegateOfPlan reads the Plan named plan+planSuffix. It does not check who owns that Plan. If there is none, the
// result has only its name and namespace.
func (c *Controllers) delegateOfPlan(ctx context.Context, namespace, plan string) (*backupsv1alpha1.Plan, error) {
	delegate := &backupsv1alpha1.Plan{Namespace: namespace, Name: plan + planSuffix}
	err := c.Get(ctx, client.ObjectKeyFromObject(delegate), delegate)
	return delegate, client.IgnoreNotFound(err)
}

// updateExistingDelegate copies a Plan's edits to its delegate while the application is gone or cannot be served. The
// delegate stays with the same etcd, so that the change log continues. It may also still share that etcd with
// descendants.
func (c *Controllers) updateExistingDelegate(ctx context.Context, plan *backupsv1alpha1.Plan) error {
	delegate, err := c.delegateOfPlan(ctx, plan.Namespace, plan.Name)
	if err != nil {
		return err
	}
	if !metav1.IsControlledBy(delegate, plan) {
		return nil
	}
	_, err = c.applyPlanDelegate(ctx, plan, delegate.Spec.ApplicationRef)
	return err
}

// applyPlanDelegate creates or updates the delegate of a Plan. The delegate has the Plan's spec with the etcd as its
// application, and the Plan's cozy-etcd.io annotations.
func (c *Controllers) applyPlanDelegate(
	ctx context.Context, plan *backupsv1alpha1.Plan, etcd corev1.TypedLocalObjectReference,
) (*backupsv1alpha1.Plan, error) {
	delegate, err := c.delegateOfPlan(ctx, plan.Namespace, plan.Name)
	if err != nil {
		return nil, err
	}
	exists := delegate.ResourceVersion != ""
	if exists && !metav1.IsControlledBy(delegate, plan) {
		return nil, fault.Terminalf(backupsv1alpha1.ReasonFailed,
			"Plan %q exists, and this Plan needs that name: rename one of them", delegate.Name)
	}

	before := delegate.DeepCopy()
	delegate.Spec = plan.Spec
	delegate.Spec.ApplicationRef = etcd
	// Retention keeps its own state in one of the delegate's annotations.
	const ofRetention = backupsv1alpha1.AnnotationRetentionExceptions
	maps.DeleteFunc(delegate.Annotations, func(name, _ string) bool { return name != ofRetention })
	for name, value := range plan.Annotations {
		if strings.HasPrefix(name, spelling.Prefix) && name != ofRetention {
			metav1.SetMetaDataAnnotation(&delegate.ObjectMeta, name, value)
		}
	}

	if !exists {
		delegate.OwnerReferences = []metav1.OwnerReference{*metav1.NewControllerRef(plan, planKind)}
		err = client.IgnoreAlreadyExists(c.Create(ctx, delegate))
	} else if !equality.Semantic.DeepEqual(before, delegate) {
		err = c.Patch(ctx, delegate, client.MergeFrom(before))
	}
	if apierrors.IsInvalid(err) {
		return nil, fault.Terminalf(backupsv1alpha1.ReasonFailed, "%w", err)
	}
	if err != nil {
		return nil, err
	}
	return delegate, nil
}

// deletePlanDelegate deletes the delegate of a Plan, if it has one.
func (c *Controllers) deletePlanDelegate(ctx context.Context, plan *backupsv1alpha1.Plan) error {
	delegate, err := c.delegateOfPlan(ctx, plan.Namespace, plan.Name)
	if err != nil {
		return err
	}
	if !metav1.IsControlledBy(delegate, plan) {
		return nil
	}
	return c.deleteByUID(ctx, delegate)
}
