package why

import (
	"context"

	coordinationv1 "k8s.io/api/coordination/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/follow"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/hint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/kinds"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/lock"
)

// lockHolder explains the operation that another one waits for. The Lease comes first. Tenants cannot read it, so the operation that is
// running comes next. If none runs, the cause is a request in the queue that waits for something other than the lock.
func (w *walker) lockHolder(ctx context.Context, waiter operation) *Finding {
	holder, foreign := w.leaseHolder(ctx, waiter.etcd)
	if foreign != nil {
		return foreign
	}
	if holder == nil || holder.GetUID() == waiter.GetUID() {
		holder = w.running(ctx, waiter.etcd, waiter.Object)
	}
	if holder == nil {
		return w.requestOn(ctx, waiter.etcd, func(r *opsv1alpha1.EtcdOpsRequest) bool {
			s := kinds.StateOf(r)
			return !s.Ended && !r.AwaitsWord() && s.Reason != backupsv1alpha1.ReasonWaitingForLock
		})
	}
	f := w.explain(ctx, holder)
	if f == nil {
		return nil
	}
	f.lastSteps = []hint.Step{{Text: kinds.RefOf(waiter.Object).String() + " continues when " + kinds.RefOf(holder).String() + " has ended."}}
	if f.needsAttention() {
		f.lastSteps = append(f.lastSteps, follow.HowToAbort(holder, w.Hints))
	}
	return f
}

// leaseHolder returns the unfinished operation that the Lease names, or a finding if the holder is of an unknown kind.
func (w *walker) leaseHolder(ctx context.Context, etcd string) (client.Object, *Finding) {
	lease := &coordinationv1.Lease{}
	if etcd == "" || w.get(ctx, lock.Name(etcd), lease) != nil {
		return nil, nil
	}
	claim := lock.HolderOf(lease)
	if claim == nil {
		return nil, nil
	}
	kind := kinds.Lookup(claim.Kind, kinds.Operations)
	if kind == nil {
		f := &Finding{Kind: "Lease", Name: lease.Name, State: "held by " + claim.String()}
		// Deleting the Lease would also drop the fence and the highest revision.
		f.advise("The controller ignores an unknown holder after 24 hours. If you know that it has ended, release the lock now:",
			w.Hints.Kubectl("patch", "lease", lease.Name, "--type=merge", "-p", `{"spec":{"holderIdentity":null}}`))
		return nil, f
	}
	holder := kind.New()
	if w.get(ctx, claim.Name, holder) != nil || holder.GetUID() != claim.UID || kinds.StateOf(holder).Ended {
		return nil, nil
	}
	return holder, nil
}

// running returns an operation that is working on the etcd, other than except, or nil.
func (w *walker) running(ctx context.Context, etcd string, except client.Object) client.Object {
	for _, kind := range kinds.Operations {
		found, _ := list(ctx, w, kind.NewList(), func(o client.Object) bool {
			s := kinds.StateOf(o)
			return s.Started && !s.Ended && s.Reason != backupsv1alpha1.ReasonWaitingForLock &&
				(except == nil || o.GetUID() != except.GetUID()) && w.worksOn(ctx, o, etcd)
		})
		if len(found) > 0 {
			return found[0]
		}
	}
	return nil
}

// worksOn reports whether an operation that has started holds the lock of the etcd.
func (w *walker) worksOn(ctx context.Context, o client.Object, etcd string) bool {
	switch o := o.(type) {
	case *opsv1alpha1.EtcdOpsRequest:
		return o.Spec.ClusterRef.Name == etcd && kinds.StateOf(o).Reason != opsv1alpha1.ReasonCarried
	case *backupsv1alpha1.BackupJob: // it takes the lock only for its snapshot
		return command.RefersTo(o.Spec.ApplicationRef, etcd) &&
			kinds.Condition(o.Status.Conditions, backupsv1alpha1.ConditionSnapshotStored).Type != ""
	case *backupsv1alpha1.RestoreJob:
		backup := &backupsv1alpha1.Backup{}
		return w.get(ctx, o.Spec.BackupRef.Name, backup) != nil || command.RefersTo(backup.Spec.ApplicationRef, etcd)
	}
	return false
}
