package delegation

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/assessment"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
)

// +kubebuilder:rbac:groups=kamaji.clastix.io,resources=datastores;tenantcontrolplanes,verbs=list;watch
// +kubebuilder:rbac:groups="",resources=namespaces,verbs=list;watch

var namespaceKind = corev1.SchemeGroupVersion.WithKind("Namespace")

// application is a Kubernetes application, with its control plane and the etcd that holds its data.
type application struct {
	client.ObjectKey
	controlPlane *kamajiv1alpha1.TenantControlPlane
	etcd         client.ObjectKey
	// sharingPlan is nil if the etcd is in the application's own namespace. Otherwise the etcd belongs to another
	// tenant, the ancestor, and this Plan of the ancestor allows its use. The tenants that inherit the etcd are the
	// descendants.
	sharingPlan *backupsv1alpha1.Plan
	// snapshotInterval is set by the sharingPlan. All descendants together get one snapshot in each interval.
	snapshotInterval time.Duration
}

func applicationRef(kind, name string) corev1.TypedLocalObjectReference {
	return corev1.TypedLocalObjectReference{
		APIGroup: new(backupsv1alpha1.DefaultApplicationGroup),
		Kind:     kind,
		Name:     name,
	}
}

func (app application) etcdRef() corev1.TypedLocalObjectReference {
	return applicationRef(backupsv1alpha1.EtcdApplicationKind, app.etcd.Name)
}

// usesAncestorsEtcd reports whether the application runs on an etcd that an ancestor shares with it.
func (app application) usesAncestorsEtcd() bool {
	return app.sharingPlan != nil
}

// resolveApplication finds the etcd of an application. It relies only on objects that the application's tenant cannot
// write.
//
// A terminal error means that the application cannot be served. The tenant may see its text. With ReasonEtcdNotShared,
// the result still has the control plane and the etcd. With ReasonApplicationNotFound, either may be empty.
func (c *Controllers) resolveApplication(ctx context.Context, namespace, name string) (application, error) {
	app := application{
		Namespace: namespace, Name: name,
		controlPlane: &kamajiv1alpha1.TenantControlPlane{},
	}
	store := &kamajiv1alpha1.DataStore{}
	err := c.Get(ctx, client.ObjectKey{Namespace: namespace, Name: cozystack.ReleaseName(name)}, app.controlPlane)
	if err == nil {
		err = c.Get(ctx, client.ObjectKey{Name: app.controlPlane.Status.Storage.DataStoreName}, store)
	}
	if client.IgnoreNotFound(err) != nil {
		return app, err
	}

	// If the control plane or its DataStore was not found, the store is empty and names no etcd.
	app.etcd = kamaji.ClusterOf(store)
	runsOnEtcd := app.etcd.Name != ""
	beingDeleted := !app.controlPlane.DeletionTimestamp.IsZero()
	if !runsOnEtcd || beingDeleted {
		return app, fault.Terminalf(backupsv1alpha1.ReasonApplicationNotFound,
			"this namespace has no Kubernetes application %q whose control plane runs on an etcd. "+
				"Write its name without %q, and wait until it is installed",
			name, cozystack.KubernetesReleasePrefix)
	}
	if app.etcd.Namespace == namespace {
		return app, nil
	}

	app.sharingPlan, app.snapshotInterval, err = c.findSharingPlan(ctx, app)
	return app, err
}

// ancestorOf returns the namespace whose etcd a tenant inherits, or "".
func (c *Controllers) ancestorOf(ctx context.Context, namespace string) (string, error) {
	tenant := apis.Metadata(namespaceKind)
	err := c.Cached.Get(ctx, client.ObjectKey{Name: namespace}, tenant)
	return tenant.Labels[cozystack.LabelNamespaceEtcd], err
}

// findSharingPlan returns the first Plan, by name, that shares the application's etcd with descendants, and the
// interval between their snapshots. It returns a terminal error if the application may not use the etcd.
func (c *Controllers) findSharingPlan(
	ctx context.Context, app application,
) (*backupsv1alpha1.Plan, time.Duration, error) {
	ancestor, ancestorErr := c.ancestorOf(ctx, app.Namespace)
	plans := &backupsv1alpha1.PlanList{}
	listErr := c.List(ctx, plans, client.InNamespace(app.etcd.Namespace))
	if err := errors.Join(ancestorErr, listErr); err != nil {
		return nil, 0, err
	}
	if ancestor != app.etcd.Namespace {
		return nil, 0, fault.Terminalf(backupsv1alpha1.ReasonEtcdNotShared,
			"the etcd of application %q is not in the namespace that the label %s of this namespace names. "+
				"Ask an administrator",
			app.Name, cozystack.LabelNamespaceEtcd)
	}

	slices.SortFunc(plans.Items, func(a, b backupsv1alpha1.Plan) int { return cmp.Compare(a.Name, b.Name) })
	problem := ""
	for i := range plans.Items {
		plan := &plans.Items[i]
		if plan.Spec.ApplicationRef.Name != app.etcd.Name {
			continue
		}
		settings, err := c.descendantSettings(ctx, plan)
		if err != nil {
			problem = ". Its current setting is invalid: " + err.Error()
			continue
		}
		if settings.Enabled {
			return plan, settings.Interval, nil
		}
	}
	return nil, 0, fault.Terminalf(backupsv1alpha1.ReasonEtcdNotShared,
		"application %q runs on the etcd of %s, which does not serve its descendants. "+
			"Ask its owner to give the etcd a Plan of their own, with the annotation cozy-etcd.io/descendants.enabled=true%s",
		app.Name, ancestor, problem)
}

// descendantSettings returns whether and how a Plan shares its etcd with descendants.
func (c *Controllers) descendantSettings(
	ctx context.Context, plan *backupsv1alpha1.Plan,
) (backupstrategy.Descendants, error) {
	if !backupstrategy.IsEtcdApplication(plan.Spec.ApplicationRef) || !plan.DeletionTimestamp.IsZero() {
		return backupstrategy.Descendants{}, nil
	}
	// If the class has no entry for the etcd, there are no parameters, and only the Plan's annotations count.
	entry, _ := backupstrategy.Resolve(c.classOrEmpty(ctx, plan.Spec.BackupClassName), plan.Spec.ApplicationRef)
	return backupstrategy.ParseDescendants(entry.Parameters, plan.Annotations)
}

// classOrEmpty returns a BackupClass, or an empty class if it does not exist. A synced cache fails only with NotFound,
// so the error is dropped.
func (c *Controllers) classOrEmpty(ctx context.Context, name string) *backupsv1alpha1.BackupClass {
	class := &backupsv1alpha1.BackupClass{}
	_ = c.Get(ctx, client.ObjectKey{Name: name}, class)
	return class
}

// classUsesEtcdStrategy reports whether a BackupClass backs up Kubernetes applications through their etcd. Otherwise
// their Plans and jobs are left to Cozystack's own strategy.
func (c *Controllers) classUsesEtcdStrategy(ctx context.Context, class string) bool {
	_, routed := backupstrategy.RoutesKubernetes(c.classOrEmpty(ctx, class))
	return routed
}

// listSources returns the application's sources, newest first. A source is a Backup of the etcd that records the UID
// and the DataStore of the application's control plane. The application never gets access to any other Backup.
func (c *Controllers) listSources(ctx context.Context, app application) ([]backupsv1alpha1.Backup, error) {
	list := &backupsv1alpha1.BackupList{}
	if err := c.Uncached.List(ctx, list, client.InNamespace(app.etcd.Namespace)); err != nil {
		return nil, fmt.Errorf("list Backups: %w", err)
	}
	sources := slices.DeleteFunc(list.Items, func(b backupsv1alpha1.Backup) bool {
		return !assessment.IsSource(&b, app.etcd.Name, app.controlPlane)
	})
	slices.SortStableFunc(sources, func(a, b backupsv1alpha1.Backup) int {
		return b.Spec.TakenAt.Compare(a.Spec.TakenAt.Time)
	})
	return sources, nil
}

// canRestore reports whether a source has a complete state of the application.
func (app application) canRestore(source *backupsv1alpha1.Backup) bool {
	return assessment.CanRestore(source, app.etcd.Name, app.controlPlane)
}

// findBackup returns the first Backup that matches, or nil.
func findBackup(backups []backupsv1alpha1.Backup, match func(*backupsv1alpha1.Backup) bool) *backupsv1alpha1.Backup {
	for i := range backups {
		if match(&backups[i]) {
			return &backups[i]
		}
	}
	return nil
}
