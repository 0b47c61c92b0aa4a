package delegation

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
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

// releasePrefix is what Cozystack puts before the name of a Kubernetes application to name its TenantControlPlane.
const releasePrefix = "kubernetes-"

var namespaceKind = corev1.SchemeGroupVersion.WithKind("Namespace")

// application is a Kubernetes application whose etcd serves it.
type application struct {
	client.ObjectKey
	controlPlane *kamajiv1alpha1.TenantControlPlane
	etcd         client.ObjectKey
	// shared is the Plan with which an ancestor allows the use of its etcd. It is nil for an etcd in the application's namespace.
	shared   *backupsv1alpha1.Plan
	interval time.Duration
}

func applicationRef(kind, name string) corev1.TypedLocalObjectReference {
	return corev1.TypedLocalObjectReference{APIGroup: new(backupsv1alpha1.DefaultApplicationGroup), Kind: kind, Name: name}
}

func (a application) etcdRef() corev1.TypedLocalObjectReference {
	return applicationRef(backupsv1alpha1.EtcdApplicationKind, a.etcd.Name)
}

// ownerReferences makes the control plane own an object, so that a successor does not find it.
func (a application) ownerReferences() []metav1.OwnerReference {
	return []metav1.OwnerReference{{
		APIVersion: kamajiv1alpha1.GroupVersion.String(), Kind: "TenantControlPlane", Name: a.controlPlane.Name, UID: a.controlPlane.UID,
	}}
}

// resolve follows an application to its etcd, through objects that its tenant cannot write. A terminal error may be shown to the tenant.
func (c *Controllers) resolve(ctx context.Context, namespace, name string) (a application, err error) {
	a = application{ObjectKey: client.ObjectKey{Namespace: namespace, Name: name}, controlPlane: &kamajiv1alpha1.TenantControlPlane{}}
	store := &kamajiv1alpha1.DataStore{}
	if err = c.Get(ctx, client.ObjectKey{Namespace: namespace, Name: releasePrefix + name}, a.controlPlane); err == nil {
		err = c.Get(ctx, client.ObjectKey{Name: a.controlPlane.Status.Storage.DataStoreName}, store)
	}
	switch a.etcd = kamaji.ClusterOf(store); {
	case client.IgnoreNotFound(err) != nil:
		return a, err
	case a.etcd.Name == "" || !a.controlPlane.DeletionTimestamp.IsZero():
		return a, fault.Terminalf(backupsv1alpha1.ReasonApplicationNotFound, "this namespace has no Kubernetes application %q whose control plane "+
			"runs on an etcd. Write its name without %q, and wait until it is installed", name, releasePrefix)
	case a.etcd.Namespace == namespace:
		return a, nil
	}
	err = c.findPermission(ctx, &a)
	return a, err
}

// ancestorOf returns the namespace whose etcd a tenant inherits, or "".
func (c *Controllers) ancestorOf(ctx context.Context, namespace string) (string, error) {
	o := apis.Metadata(namespaceKind)
	err := c.Metadata.Get(ctx, client.ObjectKey{Name: namespace}, o)
	return o.Labels[cozystack.LabelNamespaceEtcd], err
}

// findPermission sets the first Plan, by name, that shares the application's etcd.
func (c *Controllers) findPermission(ctx context.Context, a *application) error {
	plans := &backupsv1alpha1.PlanList{}
	ancestor, err := c.ancestorOf(ctx, a.Namespace)
	if err := errors.Join(err, c.List(ctx, plans, client.InNamespace(a.etcd.Namespace))); err != nil {
		return err
	}
	if ancestor != a.etcd.Namespace {
		return fault.Terminalf(backupsv1alpha1.ReasonEtcdNotShared,
			"the etcd of application %q is not in the namespace that the label %s of this namespace names. Ask an administrator",
			a.Name, cozystack.LabelNamespaceEtcd)
	}
	slices.SortFunc(plans.Items, func(a, b backupsv1alpha1.Plan) int { return cmp.Compare(a.Name, b.Name) })
	problem := ""
	for i := range plans.Items {
		p := &plans.Items[i]
		switch settings, invalid := c.descendantsOf(ctx, p); {
		case p.Spec.ApplicationRef.Name != a.etcd.Name:
		case invalid != nil:
			problem = ". Its current setting is invalid: " + invalid.Error()
		case settings.Enabled:
			a.shared, a.interval = p, settings.Interval
			return nil
		}
	}
	return fault.Terminalf(backupsv1alpha1.ReasonEtcdNotShared, "application %q runs on the etcd of %s, which does not serve its descendants. "+
		"Ask its owner to annotate the etcd's Plan with cozy-etcd.io/descendants.enabled=true%s", a.Name, ancestor, problem)
}

func (c *Controllers) descendantsOf(ctx context.Context, p *backupsv1alpha1.Plan) (backupstrategy.Descendants, error) {
	if !backupstrategy.IsEtcdApplication(p.Spec.ApplicationRef) || !p.DeletionTimestamp.IsZero() {
		return backupstrategy.Descendants{}, nil
	}
	entry, _ := backupstrategy.Resolve(c.class(ctx, p.Spec.BackupClassName), p.Spec.ApplicationRef) // without one there are no parameters
	return backupstrategy.ParseDescendants(entry.Parameters, p.Annotations)
}

// class returns an empty class if there is none. The cache fails in no other way once it has synced.
func (c *Controllers) class(ctx context.Context, name string) *backupsv1alpha1.BackupClass {
	class := &backupsv1alpha1.BackupClass{}
	_ = c.Get(ctx, client.ObjectKey{Name: name}, class)
	return class
}

// routes reports whether a class makes Kubernetes applications ours, and not those of Cozystack's own strategy.
func (c *Controllers) routes(ctx context.Context, class string) bool {
	_, routed := backupstrategy.RoutesKubernetes(c.class(ctx, class))
	return routed
}

// sources returns the Backups of the etcd that record the UID and the DataStore of the application's control plane, newest first.
// No other is ever served.
func (c *Controllers) sources(ctx context.Context, a application) ([]backupsv1alpha1.Backup, error) {
	list := &backupsv1alpha1.BackupList{}
	if err := c.Reader.List(ctx, list, client.InNamespace(a.etcd.Namespace)); err != nil {
		return nil, fmt.Errorf("list Backups: %w", err)
	}
	found := slices.DeleteFunc(list.Items, func(b backupsv1alpha1.Backup) bool {
		return !assessment.IsSource(&b, a.etcd.Name, a.controlPlane)
	})
	slices.SortStableFunc(found, func(a, b backupsv1alpha1.Backup) int { return b.Spec.TakenAt.Compare(a.Spec.TakenAt.Time) })
	return found, nil
}

// canRestore reports whether a source has a complete state of the application.
func (a application) canRestore(source *backupsv1alpha1.Backup) bool {
	return assessment.CanRestore(source, a.etcd.Name, a.controlPlane)
}

// first returns the first Backup that matches, or nil.
func first(backups []backupsv1alpha1.Backup, match func(*backupsv1alpha1.Backup) bool) *backupsv1alpha1.Backup {
	for i := range backups {
		if match(&backups[i]) {
			return &backups[i]
		}
	}
	return nil
}
