package backupjob

import (
	"cmp"
	"context"
	"slices"

	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// nextForSlot returns the jobs that may take a freed slot. It returns several, because some may be blocked by now, but not all, because
// each one would inspect its cluster.
func (r *Reconciler) nextForSlot(ctx context.Context, _ client.Object) []reconcile.Request {
	var jobs backupsv1alpha1.BackupJobList
	if err := r.List(ctx, &jobs, client.UnsafeDisableDeepCopy); err != nil { // read-only
		log.FromContext(ctx).Error(err, "list BackupJobs")
		return nil
	}
	snapshots, err := r.snapshots(ctx)
	if err != nil {
		log.FromContext(ctx).Error(err, "find the jobs that wait for a slot")
		return nil
	}
	running := map[string]int{}
	for i := range snapshots {
		if inProgress(&snapshots[i]) {
			running[snapshots[i].Namespace]++
		}
	}
	var waiting []*backupsv1alpha1.BackupJob
	for i := range jobs.Items {
		job := &jobs.Items[i]
		if !job.Status.Phase.Terminal() && status.ReadyReason(job.Status.Conditions) == backupsv1alpha1.ReasonWaitingForSlot {
			waiting = append(waiting, job)
		}
	}
	next := fairOrder(waiting, running)
	requests := make([]reconcile.Request, 0, len(next))
	for _, job := range next[:min(len(next), r.limits().MaxRunning)] {
		requests = append(requests, reconcile.Request{NamespacedName: client.ObjectKeyFromObject(job)})
	}
	return requests
}

// fairOrder sorts jobs oldest first, round-robin over namespaces. Snapshots in progress count against their namespace.
func fairOrder(waiting []*backupsv1alpha1.BackupJob, running map[string]int) []*backupsv1alpha1.BackupJob {
	slices.SortFunc(waiting, func(a, b *backupsv1alpha1.BackupJob) int {
		return cmp.Or(a.CreationTimestamp.Compare(b.CreationTimestamp.Time), cmp.Compare(a.UID, b.UID))
	})
	round := make(map[*backupsv1alpha1.BackupJob]int, len(waiting))
	for _, job := range waiting {
		round[job] = running[job.Namespace]
		running[job.Namespace]++
	}
	slices.SortStableFunc(waiting, func(a, b *backupsv1alpha1.BackupJob) int { return cmp.Compare(round[a], round[b]) })
	return waiting
}
