package backupjob

import (
	"cmp"
	"context"
	"slices"

	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

// nextForSlot are the runs that may take the slot of a snapshot that has ended. There are more of them than slots, as some may have found another obstacle meanwhile,
// and not all that wait: each would look at its cluster in vain.
func (r *Reconciler) nextForSlot(ctx context.Context, _ client.Object) []reconcile.Request {
	var jobs backupsv1alpha1.BackupJobList
	if err := r.List(ctx, &jobs, client.UnsafeDisableDeepCopy); err != nil { // they are only read
		log.FromContext(ctx).Error(err, "list BackupJobs")
		return nil
	}
	snapshots, err := r.snapshots(ctx)
	if err != nil {
		log.FromContext(ctx).Error(err, "look who waits for a slot")
		return nil
	}
	running := map[string]int{}
	for i := range snapshots {
		if underWay(&snapshots[i]) {
			running[snapshots[i].Namespace]++
		}
	}
	var waiting []*backupsv1alpha1.BackupJob
	for i := range jobs.Items {
		if job := &jobs.Items[i]; !job.Status.Phase.Terminal() && readyReason(job) == backupsv1alpha1.ReasonWaitingForSlot {
			waiting = append(waiting, job)
		}
	}
	next := turns(waiting, running)
	requests := make([]reconcile.Request, 0, len(next))
	for _, job := range next[:min(len(next), r.limits().MaxRunning)] {
		requests = append(requests, reconcile.Request{NamespacedName: client.ObjectKeyFromObject(job)})
	}
	return requests
}

// turns puts runs into the order in which they are served: the oldest first, but one of each namespace before the second of any. What a namespace has under way
// counts.
func turns(waiting []*backupsv1alpha1.BackupJob, running map[string]int) []*backupsv1alpha1.BackupJob {
	slices.SortFunc(waiting, func(a, b *backupsv1alpha1.BackupJob) int {
		return cmp.Or(a.CreationTimestamp.Compare(b.CreationTimestamp.Time), cmp.Compare(a.UID, b.UID))
	})
	turn := make(map[*backupsv1alpha1.BackupJob]int, len(waiting))
	for _, job := range waiting {
		turn[job] = running[job.Namespace]
		running[job.Namespace]++
	}
	slices.SortStableFunc(waiting, func(a, b *backupsv1alpha1.BackupJob) int { return cmp.Compare(turn[a], turn[b]) })
	return waiting
}
