package planning

import (
	"context"
	"errors"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/importer"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
)

// inCluster is what the cluster has of a control plane.
type inCluster struct {
	// namespace and live, the TenantControlPlane of its name, are empty if they do not exist.
	namespace       *corev1.Namespace
	namespaceExists bool
	live            *unstructured.Unstructured
	nameIsTaken     bool

	data dataState
	// schemaTakenBy names another control plane of the etcd that has its schema. It is read only if its data are gone.
	schemaTakenBy string
	// missingMounts are the objects that it mounts and that the cluster lacks, each as in "Secret encryption".
	missingMounts []string
}

// isBeingDeleted reports whether the TenantControlPlane or its namespace is being deleted.
func (c inCluster) isBeingDeleted() bool {
	return !c.namespace.DeletionTimestamp.IsZero() || !c.live.GetDeletionTimestamp().IsZero()
}

// isListed reports whether a TenantControlPlane is the very object that a snapshot lists.
func isListed(live *unstructured.Unstructured, listed backupstrategy.ManifestControlPlane) bool {
	return listed.UID != "" && listed.UID == string(live.GetUID())
}

// UsersOf returns the control planes that use the etcd now.
func (p *Planner) UsersOf(ctx context.Context, t *EtcdPlan) ([]kamajiv1alpha1.TenantControlPlane, error) {
	finder := &kamaji.Finder{Reader: p.Reader}
	_, users, err := finder.ControlPlanes(ctx, t.Name.Namespace, t.Name.Name)
	return users, err
}

// DataStoresOf returns the DataStores that point at the etcd.
func (p *Planner) DataStoresOf(ctx context.Context, t *EtcdPlan) ([]kamajiv1alpha1.DataStore, error) {
	finder := &kamaji.Finder{Reader: p.Reader}
	return finder.DataStores(ctx, t.Name.Namespace, t.Name.Name)
}

// observeMoves finds the control planes that have survived on another etcd.
func (p *Planner) observeMoves(ctx context.Context, t *EtcdPlan) error {
	for _, record := range t.Records {
		if t.VerdictOf(record) == state.LeftOut || record.Unnamed {
			continue
		}
		live := kamaji.WholeControlPlane()
		if _, err := p.GetIfExists(ctx, record.Name(), live); err != nil {
			return err
		}
		if !isListed(live, record.Listed) {
			continue
		}
		elsewhere, err := p.usesOtherEtcd(ctx, t, live)
		if err != nil {
			return err
		}
		if elsewhere {
			t.runElsewhere = append(t.runElsewhere, record)
		}
	}
	return nil
}

func (p *Planner) observeCandidates(ctx context.Context, t *EtcdPlan) error {
	return p.observeEach(ctx, t, t.candidates)
}

func (p *Planner) observeEach(ctx context.Context, t *EtcdPlan, controlPlanes []*ControlPlane) error {
	for _, cp := range controlPlanes {
		if err := p.observeControlPlane(ctx, t, cp); err != nil {
			return err
		}
	}
	return nil
}

// observeControlPlane reads its namespace, its TenantControlPlane, its data, its keys and the objects that it mounts.
func (p *Planner) observeControlPlane(ctx context.Context, t *EtcdPlan, cp *ControlPlane) error {
	cp.inCluster = inCluster{namespace: &corev1.Namespace{}, live: kamaji.WholeControlPlane()}
	var err error
	cp.namespaceExists, err = p.GetIfExists(ctx, client.ObjectKey{Name: cp.Name.Namespace}, cp.namespace)
	if err != nil {
		return err
	}
	cp.nameIsTaken, err = p.GetIfExists(ctx, cp.Name, cp.live)
	if err != nil {
		return err
	}

	// A forged manifest can name another tenant's Secrets. Only --full can still make a namespace the tenant's own.
	isForeign := !p.Full && t.ownershipOf(cp).LeftOut
	if isForeign || cp.isBeingDeleted() {
		return nil
	}
	return errors.Join(p.observeDataOf(ctx, t, cp), p.observeKeys(ctx, cp), p.observeMounts(ctx, cp))
}

// observeKeys sets the outcome of each stored key: Found if the cluster lacks it, Present if the cluster has the same
// one, and Refused if the cluster has a different one.
func (p *Planner) observeKeys(ctx context.Context, cp *ControlPlane) error {
	if !cp.namespaceExists {
		return nil
	}
	return importer.CompareSecrets(ctx, p.Reader, cp.Keys)
}
