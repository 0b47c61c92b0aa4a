package tenancy

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/sealing"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
	"github.com/cozy-etcd/cozy-etcd/controller/api/spelling"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/recovery"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

// +kubebuilder:rbac:groups="",resources=namespaces,verbs=get;list
// +kubebuilder:rbac:groups="",resources=secrets,verbs=get
// +kubebuilder:rbac:groups=helm.toolkit.fluxcd.io,resources=helmreleases,verbs=get;list
// +kubebuilder:rbac:groups=backups.cozystack.io,resources=plans,verbs=list

// maxBytes limits the objects of all namespaces, so that a copy's manifest stays within its own limit.
const maxBytes = 2 << 20

type collector struct {
	reader        client.Reader
	etcd          client.ObjectKey
	controlPlanes []sealing.ControlPlane
	budget        *recovery.Budget
}

// Extend adds the namespaces to the document that recovery.Build has made for an etcd. An error means that the API
// server failed.
func Extend(ctx context.Context, reader deps.Uncached, etcd client.ObjectKey, base sealing.Secrets) (Document, error) {
	users, err := usersOf(ctx, reader, etcd.Namespace, base.ControlPlanes)
	if err != nil {
		return Document{}, fmt.Errorf("find the namespaces that use etcd %s: %w", etcd, err)
	}
	var names []string
	for name := range users {
		names = append(names, name)
		names = append(names, Ancestors(name)...)
	}
	slices.Sort(names)
	names = slices.Compact(names)

	c := &collector{
		reader:        reader,
		etcd:          etcd,
		controlPlanes: base.ControlPlanes,
		budget:        recovery.NewBudget(maxBytes, names),
	}
	document := Document{Secrets: base}
	for _, name := range names {
		n, usesEtcd := users[name]
		if !usesEtcd {
			n = &Namespace{Name: name}
		}
		err := c.addTenant(ctx, n)
		if usesEtcd {
			err = errors.Join(err, c.addSecrets(ctx, n), c.addPlans(ctx, n), c.addPools(ctx, n))
		}
		if err != nil {
			return Document{}, fmt.Errorf("describe namespace %s: %w", name, err)
		}
		if usesEtcd || n.Tenant != nil {
			document.Namespaces = append(document.Namespaces, *n)
		}
	}
	return document, nil
}

// usersOf returns an etcd's namespace, and each namespace that is labelled as using it, by name. A terminating
// namespace counts as long as the document has one of its control planes, which could not return without it.
func usersOf(
	ctx context.Context, reader client.Reader, etcdNamespace string, controlPlanes []sealing.ControlPlane,
) (map[string]*Namespace, error) {
	own := &corev1.Namespace{}
	if err := reader.Get(ctx, client.ObjectKey{Name: etcdNamespace}, own); client.IgnoreNotFound(err) != nil {
		return nil, err
	}
	own.Name = etcdNamespace
	others := &corev1.NamespaceList{}
	if err := reader.List(ctx, others, client.MatchingLabels{cozystack.LabelNamespaceEtcd: etcdNamespace}); err != nil {
		return nil, err
	}

	users := map[string]*Namespace{etcdNamespace: describe(own)}
	for i := range others.Items {
		n := describe(&others.Items[i])
		isInside := func(cp sealing.ControlPlane) bool { return cp.Namespace == n.Name }
		if !n.Deleting || slices.ContainsFunc(controlPlanes, isInside) {
			users[n.Name] = n
		}
	}
	return users, nil
}

func describe(live *corev1.Namespace) *Namespace {
	return &Namespace{Name: live.Name, Labels: ReturningLabels(live.Labels), Deleting: isDeleting(live)}
}

func isDeleting(object metav1.Object) bool {
	return object.GetDeletionTimestamp() != nil
}

// hasRemoved reports whether an object is being deleted on its own. An object that is deleted with its tenant must
// return with that tenant.
func (n *Namespace) hasRemoved(object metav1.Object) bool {
	return isDeleting(object) && !n.Deleting
}

// addTenant reads a Tenant's values from its parent's namespace. A tenant cannot write there, so it cannot supply its
// own quota or host.
func (c *collector) addTenant(ctx context.Context, n *Namespace) error {
	if !strings.HasPrefix(n.Name, tenantPrefix) {
		return nil
	}
	parent, name := TenantOf(n.Name)
	release := &fluxv2.HelmRelease{}
	if err := c.reader.Get(ctx, client.ObjectKey{Namespace: parent, Name: tenantPrefix + name}, release); err != nil {
		return n.tolerate(err)
	}
	if release.Labels[cozystack.LabelApplicationKind] != cozystack.KindTenant {
		return nil
	}

	// Cozystack deletes a Tenant's applications before its namespace.
	n.Deleting = n.Deleting || isDeleting(release)
	if values := cozystack.ValuesOf(release); c.fits(n, values) {
		n.Tenant = values
	}
	return nil
}

// addSecrets stores no other mounted Secrets than Talos's. Tenants choose their names, and an encryption key must not
// lie beside the data that it protects.
func (c *collector) addSecrets(ctx context.Context, n *Namespace) error {
	var names []string
	for _, cp := range c.controlPlanes {
		if cp.Namespace == n.Name && cp.HelmRelease != nil {
			names = append(names, cozystack.TalosSecrets(cp.Name)...)
		}
	}

	for _, name := range names {
		live := &corev1.Secret{}
		err := c.reader.Get(ctx, client.ObjectKey{Namespace: n.Name, Name: name}, live)
		if n.tolerate(err) != nil {
			return err
		}
		secret := cozystack.Secret{Name: name, Type: live.Type, Data: live.Data}
		if err == nil && c.fits(n, secret) {
			n.Secrets = append(n.Secrets, secret)
		}
	}
	return nil
}

func (c *collector) addPlans(ctx context.Context, n *Namespace) error {
	list := &backupsv1alpha1.PlanList{}
	if err := c.reader.List(ctx, list, client.InNamespace(n.Name)); err != nil {
		return n.tolerate(err)
	}

	for _, live := range list.Items {
		owner := metav1.GetControllerOf(&live)
		isDelegate := owner != nil && owner.Kind == "Plan"
		if isDelegate || n.hasRemoved(&live) {
			continue
		}
		maps.DeleteFunc(live.Annotations, func(name, _ string) bool { return !strings.HasPrefix(name, spelling.Prefix) })
		delete(live.Annotations, backupsv1alpha1.AnnotationRetentionExceptions)
		plan := Plan{Name: live.Name, Annotations: live.Annotations, Spec: live.Spec}

		ref := plan.Spec.ApplicationRef
		target := client.ObjectKey{Namespace: n.Name, Name: ref.Name}
		ofEtcd := backupstrategy.IsEtcdApplication(ref) && target == c.etcd
		relevant := ofEtcd || slices.ContainsFunc(c.controlPlanesIn(n), plan.Covers)
		if relevant && c.fits(n, plan) {
			n.Plans = append(n.Plans, plan)
		}
	}
	return nil
}

func (c *collector) addPools(ctx context.Context, n *Namespace) error {
	controlPlanes := c.controlPlanesIn(n)
	if len(controlPlanes) == 0 {
		return nil
	}
	releases, err := cozystack.PoolReleases(ctx, c.reader, n.Name)
	if err != nil {
		return n.tolerate(err)
	}

	for _, release := range releases {
		pool, isPool := cozystack.PoolOf(&release)
		if !isPool || n.hasRemoved(&release) {
			continue
		}
		if slices.Contains(controlPlanes, pool.ControlPlane()) && c.fits(n, pool) {
			n.Pools = append(n.Pools, pool)
		}
	}
	return nil
}

func (c *collector) controlPlanesIn(n *Namespace) []string {
	var names []string
	for _, cp := range c.controlPlanes {
		if cp.Namespace == n.Name {
			names = append(names, cp.Name)
		}
	}
	return names
}

// fits takes the space for an object, or counts the object as omitted.
func (c *collector) fits(n *Namespace, object any) bool {
	raw, err := json.Marshal(object)
	if err == nil && c.budget.Take(n.Name, len(raw)) {
		return true
	}
	n.Omitted++
	return false
}

// tolerate drops the error of a read that must not prevent the copy.
func (n *Namespace) tolerate(err error) error {
	if apierrors.IsForbidden(err) {
		n.Omitted++
		return nil
	}
	if meta.IsNoMatchError(err) {
		return nil
	}
	return client.IgnoreNotFound(err)
}
