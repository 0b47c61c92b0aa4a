package planning

import (
	"context"
	"errors"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/importer"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
)

// inCluster is what the cluster has of a control plane.
type inCluster struct {
	// live is the TenantControlPlane of its name. It is empty if there is none.
	live *unstructured.Unstructured
	data dataState
	// schemaTakenBy names another control plane of the etcd that has its schema. It is read only if its data are gone.
	schemaTakenBy string

	etcdNamespace   string
	namespaceExists bool
	// InOwnNamespace means that its namespace is one of the tenant's own.
	InOwnNamespace bool
	// LeftOut means that its namespace is not the tenant's own, and that no administrator has brought it back there.
	LeftOut bool
	// missingMounts are the objects that it mounts and that the cluster lacks, each as in "Secret encryption".
	missingMounts []string
	// hasPodSecurity means that its namespace has a Pod Security level.
	hasPodSecurity bool
	// restoredPrivileged means that the level is "privileged", and comes from a recovery document.
	restoredPrivileged bool
	// Exists means that the cluster has a TenantControlPlane of this name.
	Exists bool
	// UID is that of the TenantControlPlane that the plan has seen.
	UID types.UID
	// Survived means that the existing TenantControlPlane is the very object that the snapshot lists.
	Survived bool
	// Deleting means that the TenantControlPlane or its namespace is being deleted.
	Deleting bool
}

// UsersOf returns the control planes that use the etcd now.
func (p *Planner) UsersOf(ctx context.Context, t *Tenant) ([]kamajiv1alpha1.TenantControlPlane, error) {
	finder := &kamaji.Finder{Reader: p.Reader}
	_, users, err := finder.ControlPlanes(ctx, t.Name.Namespace, t.Name.Name)
	return users, err
}

// DataStoresOf returns the DataStores that point at the etcd.
func (p *Planner) DataStoresOf(ctx context.Context, t *Tenant) ([]kamajiv1alpha1.DataStore, error) {
	finder := &kamaji.Finder{Reader: p.Reader}
	return finder.DataStores(ctx, t.Name.Namespace, t.Name.Name)
}

// observeSettled finds the records about which the user need not be asked.
func (p *Planner) observeSettled(ctx context.Context, t *Tenant) error {
	for _, record := range t.Records {
		settled, err := p.clusterHas(ctx, t, record)
		if err != nil {
			return err
		}
		if settled {
			t.settled = append(t.settled, record)
		}
	}
	return nil
}

// clusterHas reports whether the cluster answers the question about a control plane. One that seems deleted may run on
// another etcd, and the user may have created one that only the change log has.
func (p *Planner) clusterHas(ctx context.Context, t *Tenant, record *state.Record) (bool, error) {
	if record.Verdict != state.Undecided {
		return false, nil
	}
	if record.Unnamed {
		users, err := p.UsersOf(ctx, t)
		// A child's etcd keeps its data, so a control plane that runs there has lost nothing.
		hasData := record.Deleted == nil || t.OnlyChild()
		return hasData && slices.ContainsFunc(users, func(user kamajiv1alpha1.TenantControlPlane) bool {
			return kamaji.SchemaOf(&user) == record.Listed.DataStoreSchema
		}), err
	}

	live := kamaji.WholeControlPlane()
	exists, err := p.GetIfExists(ctx, record.Name(), live)
	survived := exists && record.Listed.UID != "" && record.Listed.UID == string(live.GetUID())
	if err != nil || !survived {
		return false, err
	}
	return p.usesOtherEtcd(ctx, t, live)
}

// observeControlPlanes reads what the cluster has of each control plane that is to return.
func (p *Planner) observeControlPlanes(ctx context.Context, t *Tenant) error {
	for _, cp := range t.ControlPlanes {
		if err := p.observeControlPlane(ctx, t, cp); err != nil {
			t.forgetObservations()
			return err
		}
	}
	return nil
}

// forgetObservations keeps a control plane about which nothing is decided from looking ready to be created.
func (t *Tenant) forgetObservations() {
	for _, cp := range t.ControlPlanes {
		cp.inCluster = inCluster{}
	}
}

// observeControlPlane reads its namespace, its TenantControlPlane, its data, its keys and the objects that it mounts.
func (p *Planner) observeControlPlane(ctx context.Context, t *Tenant, cp *ControlPlane) error {
	cp.inCluster = inCluster{live: kamaji.WholeControlPlane()}
	if err := p.observeNamespace(ctx, t, cp); err != nil {
		return err
	}
	exists, err := p.GetIfExists(ctx, cp.Name, cp.live)
	if err != nil {
		return err
	}
	cp.Exists = exists
	cp.UID = cp.live.GetUID()
	if !cp.InOwnNamespace {
		dataStore, _, _ := unstructured.NestedString(cp.live.Object, "status", "storage", "dataStoreName")
		hasItsPrefix := ReportedSchemaOf(cp.live) == cp.Listed.DataStoreSchema && dataStore == cp.Listed.DataStore
		cp.Exists = exists && hasItsPrefix
	}
	cp.LeftOut = !cp.InOwnNamespace && !cp.Exists
	if cp.LeftOut {
		return nil
	}

	sameUID := cp.Listed.UID != "" && cp.Listed.UID == string(cp.UID)
	cp.Survived = exists && sameUID
	cp.Deleting = cp.Deleting || !cp.live.GetDeletionTimestamp().IsZero()
	if cp.Deleting {
		return nil
	}
	return errors.Join(p.observeDataOf(ctx, t, cp), p.observeKeys(ctx, cp), p.observeMounts(ctx, cp))
}

// observeNamespace reads a control plane's namespace. That is the tenant's own if the etcd is in it, or if Cozystack
// has labelled it as using the etcd. The label can be trusted, because tenants cannot label namespaces.
func (p *Planner) observeNamespace(ctx context.Context, t *Tenant, cp *ControlPlane) error {
	// A namespace that is missing counts as having no labels.
	namespace := &corev1.Namespace{}
	exists, err := p.GetIfExists(ctx, client.ObjectKey{Name: cp.Name.Namespace}, namespace)
	cp.namespaceExists = exists
	cp.Deleting = !namespace.DeletionTimestamp.IsZero()
	cp.etcdNamespace = t.Name.Namespace
	namespace.Labels = t.expectedLabels(cp.Name.Namespace, namespace.Labels)

	besideEtcd := cp.Name.Namespace == t.Name.Namespace
	assignedToEtcd := namespace.Labels[cozystack.LabelNamespaceEtcd] == t.Name.Namespace
	cp.InOwnNamespace = besideEtcd || assignedToEtcd
	cp.hasPodSecurity = namespace.Labels[labelPodSecurity] != ""
	privileged := namespace.Labels[labelPodSecurity] == levelPrivileged
	cp.restoredPrivileged = privileged && backupsv1alpha1.IsImported(namespace)
	return err
}

// observeKeys sets the outcome of each stored key: Found if the cluster lacks it, Present if the cluster has the same
// one, and Refused if the cluster has a different one.
func (p *Planner) observeKeys(ctx context.Context, cp *ControlPlane) error {
	if !cp.namespaceExists {
		return nil
	}
	return importer.CompareSecrets(ctx, p.Reader, cp.Keys)
}
