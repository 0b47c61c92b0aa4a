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

// nextForSlot returns the jobs to reconcile when a slot is freed. A slot is the right to run one snapshot. It returns
// up to MaxRunning jobs: one is not enough, because something else may block that job by now. All waiting jobs would be
// too many, because each would inspect its cluster.
func (r *Reconciler) nextForSlot(ctx context.Context, _ client.Object) []reconcile.Request {
	// These are the cache's own objects, which must not be modified.
	var jobs backupsv1alpha1.BackupJobList
	if err := r.List(ctx, &jobs, client.UnsafeDisableDeepCopy); err != nil {
		log.FromContext(ctx).Error(err, "list BackupJobs")
		return nil
	}
	snapshots, err := r.cachedSnapshots(ctx)
	if err != nil {
		log.FromContext(ctx).Error(err, "find the jobs that wait for a slot")
		return nil
	}

	runningPerNamespace := r.slots.transfersPerNamespace()
	for i := range snapshots {
		if inProgress(&snapshots[i]) {
			runningPerNamespace[snapshots[i].Namespace]++
		}
	}
	var waiting []*backupsv1alpha1.BackupJob
	for i := range jobs.Items {
		if job := &jobs.Items[i]; waitsForSlot(job) {
			waiting = append(waiting, job)
		}
	}

	ordered := fairOrder(waiting, runningPerNamespace)
	count := min(len(ordered), r.limits().MaxRunning)
	requests := make([]reconcile.Request, 0, count)
	for _, job := range ordered[:count] {
		requests = append(requests, reconcile.Request{NamespacedName: client.ObjectKeyFromObject(job)})
	}
	return requests
}

func waitsForSlot(job *backupsv1alpha1.BackupJob) bool {
	reason := status.ReadyReason(job.Status.Conditions)
	return !job.Status.Phase.Terminal() && reason == backupsv1alpha1.ReasonWaitingForSlot
}

// fairOrder sorts jobs round-robin over namespaces, and oldest first within each round. A namespace sits out one round
// for each snapshot that it has in progress. The function modifies both of its arguments.
func fairOrder(waiting []*backupsv1alpha1.BackupJob, runningPerNamespace map[string]int) []*backupsv1alpha1.BackupJob {
	slices.SortFunc(waiting, func(a, b *backupsv1alpha1.BackupJob) int {
		return cmp.Or(a.CreationTimestamp.Compare(b.CreationTimestamp.Time), cmp.Compare(a.UID, b.UID))
	})

	// The round of a job is how many snapshots of its namespace come before its own.
	round := make(map[*backupsv1alpha1.BackupJob]int, len(waiting))
	for _, job := range waiting {
		round[job] = runningPerNamespace[job.Namespace]
		runningPerNamespace[job.Namespace]++
	}
	slices.SortStableFunc(waiting, func(a, b *backupsv1alpha1.BackupJob) int { return cmp.Compare(round[a], round[b]) })
	return waiting
}
