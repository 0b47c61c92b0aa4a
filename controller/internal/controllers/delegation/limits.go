package delegation

import (
	"context"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/duration"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/lock"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/joboptions"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/enqueue"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// These limits apply to the restores of a descendant, which is a tenant that inherits the etcd of an ancestor.
const (
	// descendantTimeout is the timeout of such a restore. A descendant cannot change it.
	descendantTimeout = 10 * time.Minute
	// maxSafetySnapshots limits the safety snapshots of all applications on an etcd. The period is the same number of
	// snapshot intervals. For example, an interval of 1h allows 12 safety snapshots in 12h. Beyond that, a restore
	// starts only if it takes no safety snapshot.
	maxSafetySnapshots = 12
)

// isQueued reports whether an older job of the same namespace still waits for its delegate, which is the etcd's
// RestoreJob. The job then waits, so that only one job of each tenant competes for an etcd. A job that recreates an
// application does not count, because it waits for an etcd of its own.
func (r *restoreJobs) isQueued(ctx context.Context, job *backupsv1alpha1.RestoreJob) bool {
	isAhead := func(other *backupsv1alpha1.RestoreJob) bool {
		return isOlder(other, job) && awaitsDelegate(other) && !isRebuilding(other)
	}
	ahead := enqueue.Matching(ctx, r, &backupsv1alpha1.RestoreJobList{}, isAhead, client.InNamespace(job.Namespace))
	return len(ahead) > 0
}

// isOlder reports whether job a was created before job b. Within the same second, their names decide.
func isOlder(a, b *backupsv1alpha1.RestoreJob) bool {
	if !a.CreationTimestamp.Equal(&b.CreationTimestamp) {
		return a.CreationTimestamp.Before(&b.CreationTimestamp)
	}
	return a.Name < b.Name
}

// applyDescendantLimits checks a descendant's restore against the limits, and sets its timeout in the options. It
// reports whether the job has to wait for the etcd. A restore that the limits refuse gets a terminal error.
func (r *restoreJobs) applyDescendantLimits(
	ctx context.Context, app application, options restoreOptions,
) (mustWait bool, err error) {
	if _, set := options[joboptions.Timeout]; set {
		return false, fault.Terminalf(backupsv1alpha1.ReasonOptionsInvalid,
			"spec.options.%s cannot be set on an ancestor's etcd, where it is %.0f: leave it out",
			joboptions.Timeout, descendantTimeout.Seconds())
	}
	options[joboptions.Timeout] = descendantTimeout.Seconds()

	busy, err := r.isBusy(ctx, app.etcd)
	if err != nil {
		return false, err
	}
	if busy {
		return true, nil
	}

	period := maxSafetySnapshots * app.snapshotInterval
	limitReached := r.countSafetySnapshots(ctx, app.etcd, period) >= maxSafetySnapshots
	if limitReached && options.takesSafetySnapshot() {
		return false, fault.Terminalf(backupsv1alpha1.ReasonRateLimited,
			"the descendants of %s share %d safety snapshots in %s, and none is left: nothing was changed. "+
				"Try again later, or set spec.options.safetySnapshot to false",
			app.etcd.Namespace, maxSafetySnapshots, duration.HumanDuration(period))
	}
	return false, nil
}

// countSafetySnapshots returns how many safety snapshots of an etcd the delegates have taken in the last period.
func (r *restoreJobs) countSafetySnapshots(ctx context.Context, etcd client.ObjectKey, period time.Duration) int {
	counts := func(backup *metav1.PartialObjectMetadata) bool {
		takenByDelegate := backupsv1alpha1.IsDelegateName(backup.Labels[backupsv1alpha1.LabelRestoreJobName])
		return takenByDelegate && r.Now().Sub(backup.CreationTimestamp.Time) < period
	}
	taken := enqueue.Matching(ctx, r.Cached, apis.MetadataList(backupKind), counts,
		client.InNamespace(etcd.Namespace), client.MatchingLabels{backupsv1alpha1.LabelApplication: etcd.Name})
	return len(taken)
}

// isBusy reports whether an etcd has an unfinished restore, or whether anything else waits for its lock. Restores go
// first in the queue for that lock, so descendants could otherwise keep the ancestor's own backups and changes waiting
// forever.
func (r *restoreJobs) isBusy(ctx context.Context, etcd client.ObjectKey) (bool, error) {
	requests := &opsv1alpha1.EtcdOpsRequestList{}
	if err := r.List(ctx, requests, client.InNamespace(etcd.Namespace)); err != nil && !meta.IsNoMatchError(err) {
		return false, err
	}

	// A claim stands for an unfinished job that wants the lock.
	backups, err := lock.BackupClaims(ctx, r, etcd.Namespace, etcd.Name)
	if err != nil {
		return false, err
	}
	if len(backups) > 0 {
		return true, nil
	}

	restores, err := lock.RestoreClaims(ctx, r.Uncached, etcd.Namespace, etcd.Name)
	if err != nil {
		return false, err
	}
	if len(restores) > 0 {
		return true, nil
	}

	for i := range requests.Items {
		request := &requests.Items[i]
		waitsForLock := status.ReadyReason(request.Status.Conditions) == backupsv1alpha1.ReasonWaitingForLock
		if request.Spec.ClusterRef.Name == etcd.Name && waitsForLock {
			return true, nil
		}
	}
	return false, nil
}
