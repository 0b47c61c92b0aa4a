package restorecleanup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/lock"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

// LockSweepInterval is how often Locks.Sweep runs.
const LockSweepInterval = time.Hour

// Locks deletes the Leases of etcds that are gone for good. What a Lease stores matters to a restore, so it stays as long
// as the etcd has a Backup, or a DataStore whose clients remember its revisions.
type Locks struct {
	deps.Common
	Store *lock.UncachedStore
	// Leases is the cache of locks.
	Leases client.Reader
}

// Sweep checks all locks. It makes no request for the lock of an existing etcd.
func (r *Locks) Sweep(ctx context.Context) error {
	leases := &coordinationv1.LeaseList{}
	if err := r.Leases.List(ctx, leases); err != nil {
		return fmt.Errorf("list the locks: %w", err)
	}

	var errs error
	for i := range leases.Items {
		lease := &leases.Items[i]
		etcd := lease.Annotations[lock.AnnotationApplication]
		if lease.Name != lock.Name(etcd) {
			continue
		}
		cluster, err := lineage.RunningCluster(ctx, r.Cached, lease.Namespace, etcd)
		if err == nil && cluster == nil {
			err = r.deleteIfUnused(ctx, lease.Namespace, etcd)
		}
		errs = errors.Join(errs, err)
	}
	return errs
}

// deleteIfUnused reads the lock first. A job that begins during the later reads changes the Lease, and so keeps it.
func (r *Locks) deleteIfUnused(ctx context.Context, namespace, etcd string) error {
	l, err := r.Store.Get(ctx, namespace, etcd)
	if err != nil || l.Fence != nil {
		return err
	}
	if l.Holder != nil {
		if ended, err := r.Store.Ended(ctx, namespace, *l.Holder); err != nil || !ended {
			return err
		}
	}
	if remains, err := r.anythingRemains(ctx, namespace, etcd); err != nil || remains {
		return err
	}
	return r.Store.Delete(ctx, l)
}

func (r *Locks) anythingRemains(ctx context.Context, namespace, etcd string) (bool, error) {
	if cluster, err := lineage.RunningCluster(ctx, r.Uncached, namespace, etcd); err != nil || cluster != nil {
		return true, err
	}
	finder := &kamaji.Finder{Reader: r.Uncached}
	if stores, err := finder.DataStores(ctx, namespace, etcd); err != nil || len(stores) > 0 {
		return true, err
	}

	backups := &backupsv1alpha1.BackupList{}
	if err := r.Uncached.List(ctx, backups, client.InNamespace(namespace)); err != nil {
		return true, fmt.Errorf("list the Backups of namespace %s: %w", namespace, err)
	}
	return slices.ContainsFunc(backups.Items, func(backup backupsv1alpha1.Backup) bool {
		return backupstrategy.IsEtcdApplication(backup.Spec.ApplicationRef) && backup.Spec.ApplicationRef.Name == etcd
	}), nil
}
