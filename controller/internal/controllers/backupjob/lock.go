package backupjob

import (
	"context"

	coordinationv1 "k8s.io/api/coordination/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"
	"sigs.k8s.io/controller-runtime/pkg/source"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/lock"
)

// observeLock finds the holder of the application's lock, and who is next. It reads caches; if they are stale, acquiring the lock fails. A
// finished job never counts as the holder, so it does not release the lock.
func (r *Reconciler) observeLock(ctx context.Context, job *backupsv1alpha1.BackupJob, o *observation) error {
	if !backupsv1alpha1.PossibleName(job.Spec.ApplicationRef.Name) {
		return nil
	}
	application, me := job.Spec.ApplicationRef.Name, lock.BackupClaim(job)
	o.state.Queue.Lease = lock.Name(application)
	var err error
	if o.lock, err = r.Locks.Get(ctx, job.Namespace, application); err != nil {
		return err
	}
	verdict, err := r.Locks.Evaluate(ctx, o.lock, me, func() ([]lock.Claim, error) {
		restores, err := lock.RestoreClaims(ctx, r.Client, job.Namespace, application)
		if err != nil {
			return nil, err
		}
		backups, err := lock.BackupClaims(ctx, r.Client, job.Namespace, application)
		return append(restores, backups...), err
	})
	o.state.Queue.HoldsLock, o.state.Queue.Ahead = verdict.Held, verdict.BlockedBy
	return err
}

// acquireLock is idempotent, so that it and the creation of the snapshot can be one action.
func (r *Reconciler) acquireLock(ctx context.Context, job *backupsv1alpha1.BackupJob, o *observation) error {
	if o.state.Queue.HoldsLock {
		return nil
	}
	o.lock.Acquire(lock.BackupClaim(job))
	return r.Locks.Save(ctx, o.lock)
}

func (r *Reconciler) releaseLock(ctx context.Context, o *observation) error {
	o.lock.Release()
	return r.Locks.Save(ctx, o.lock)
}

// leaseSource enqueues the waiting jobs when a lock is released.
func (r *Reconciler) leaseSource() source.Source {
	return source.Kind(r.Leases, &coordinationv1.Lease{}, handler.TypedEnqueueRequestsFromMapFunc(
		func(ctx context.Context, lease *coordinationv1.Lease) []reconcile.Request {
			return r.waitingJobs(ctx, client.InNamespace(lease.Namespace))
		}), predicate.TypedFuncs[*coordinationv1.Lease]{
		CreateFunc: func(e event.TypedCreateEvent[*coordinationv1.Lease]) bool { return lock.HolderOf(e.Object) == nil },
		UpdateFunc: func(e event.TypedUpdateEvent[*coordinationv1.Lease]) bool { return lock.HolderOf(e.ObjectNew) == nil },
	})
}
