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

// observeLock finds the holder of the application's lock, and which operation is next. It reads from caches. That is
// safe, because acquiring the lock fails if the cached Lease was stale.
//
// A finished job never counts as the holder. That is why a job does not release the lock when it ends.
func (r *Reconciler) observeLock(ctx context.Context, job *backupsv1alpha1.BackupJob, o *observation) error {
	application := job.Spec.ApplicationRef.Name
	// No object can have such a name, so there is no lock. The job fails later, because its application is not found.
	if !backupsv1alpha1.PossibleName(application) {
		return nil
	}
	o.state.Queue.Lease = lock.Name(application)

	var err error
	o.lock, err = r.Locks.Get(ctx, job.Namespace, application)
	if err != nil {
		return err
	}
	verdict, err := r.Locks.Evaluate(ctx, o.lock, lock.BackupClaim(job), func() ([]lock.Claim, error) {
		return r.lockClaims(ctx, job.Namespace, application)
	})
	if err != nil {
		return err
	}
	o.state.Queue.HoldsLock = verdict.Held
	o.state.Queue.Ahead = verdict.BlockedBy
	return nil
}

// lockClaims returns the RestoreJobs and BackupJobs that want the lock of an application.
func (r *Reconciler) lockClaims(ctx context.Context, namespace, application string) ([]lock.Claim, error) {
	restores, err := lock.RestoreClaims(ctx, r.Client, namespace, application)
	if err != nil {
		return nil, err
	}
	backups, err := lock.BackupClaims(ctx, r.Client, namespace, application)
	if err != nil {
		return nil, err
	}
	return append(restores, backups...), nil
}

// acquireLock takes the lock, unless the job already holds it. It must be safe to repeat, because it is part of the
// action that creates the snapshot, and that action is retried.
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

// leaseSource enqueues the waiting jobs of a namespace when a lock there is released.
func (r *Reconciler) leaseSource() source.Source {
	waitingInNamespace := func(ctx context.Context, lease *coordinationv1.Lease) []reconcile.Request {
		return r.waitingJobs(ctx, client.InNamespace(lease.Namespace))
	}
	released := predicate.TypedFuncs[*coordinationv1.Lease]{
		CreateFunc: func(e event.TypedCreateEvent[*coordinationv1.Lease]) bool {
			return lock.HolderOf(e.Object) == nil
		},
		UpdateFunc: func(e event.TypedUpdateEvent[*coordinationv1.Lease]) bool {
			return lock.HolderOf(e.ObjectNew) == nil
		},
	}
	enqueueWaiting := handler.TypedEnqueueRequestsFromMapFunc(waitingInNamespace)
	return source.Kind(r.Leases, &coordinationv1.Lease{}, enqueueWaiting, released)
}
