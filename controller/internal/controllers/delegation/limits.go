package delegation

import (
	"cmp"
	"context"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/duration"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/lock"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/enqueue"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// The limits for restores on an ancestor's etcd.
const (
	descendantTimeout = 10 * time.Minute
	// No restore with safety snapshots starts if applications have taken this many within as many intervals.
	maxSafetySnapshots = 12
)

// isQueued reports whether an older job of the namespace has no delegate yet. Only one job of each tenant competes for an etcd.
func (r *restoreJobs) isQueued(ctx context.Context, job *backupsv1alpha1.RestoreJob) bool {
	return len(enqueue.Matching(ctx, r, &backupsv1alpha1.RestoreJobList{}, func(j *backupsv1alpha1.RestoreJob) bool {
		return cmp.Or(j.CreationTimestamp.Compare(job.CreationTimestamp.Time), cmp.Compare(j.Name, job.Name)) < 0 && awaitsDelegate(j)
	}, client.InNamespace(job.Namespace))) > 0
}

// admit applies the limits to a descendant's restore. It returns what the job waits for, or nothing if it may start.
func (r *restoreJobs) admit(ctx context.Context, a application, o options) (progress, error) {
	if _, set := o[timeoutOption]; set {
		return progress{}, fault.Terminalf(backupsv1alpha1.ReasonOptionsInvalid,
			"spec.options.%s cannot be set on an ancestor's etcd, where it is %.0f: leave it out", timeoutOption, descendantTimeout.Seconds())
	}
	o[timeoutOption] = descendantTimeout.Seconds()
	if busy, err := r.isBusy(ctx, a.etcd); busy || err != nil {
		return progress{pending, backupsv1alpha1.ReasonWaitingForLock, "waiting for another operation on the etcd", poll}, err
	}
	period := maxSafetySnapshots * a.interval
	taken := enqueue.Matching(ctx, r.Metadata, apis.MetadataList(backupKind), func(b *metav1.PartialObjectMetadata) bool {
		return backupsv1alpha1.IsDelegateName(b.Labels[backupsv1alpha1.LabelRestoreJobName]) && r.Now().Sub(b.CreationTimestamp.Time) < period
	}, client.InNamespace(a.etcd.Namespace), client.MatchingLabels{backupsv1alpha1.LabelApplication: a.etcd.Name})
	if len(taken) >= maxSafetySnapshots && o.takesSnapshot() {
		return progress{}, fault.Terminalf(backupsv1alpha1.ReasonRateLimited, "the descendants of %s share %d safety snapshots in %s, and none "+
			"is left: nothing was changed. Try again later, or set spec.options.safetySnapshot to false",
			a.etcd.Namespace, maxSafetySnapshots, duration.HumanDuration(period))
	}
	return progress{}, nil
}

// isBusy reports whether an etcd has an unfinished restore, or anything else waits for its lock. Restores go first in that queue, so
// descendants could otherwise keep the owner's backups and changes waiting forever.
func (r *restoreJobs) isBusy(ctx context.Context, etcd client.ObjectKey) (bool, error) {
	requests := &opsv1alpha1.EtcdOpsRequestList{}
	if err := r.List(ctx, requests, client.InNamespace(etcd.Namespace)); err != nil && !meta.IsNoMatchError(err) {
		return false, err
	}
	claims, err := lock.BackupClaims(ctx, r, etcd.Namespace, etcd.Name)
	if err == nil && len(claims) == 0 {
		claims, err = lock.RestoreClaims(ctx, r.Reader, etcd.Namespace, etcd.Name)
	}
	return len(claims) > 0 || slices.ContainsFunc(requests.Items, func(o opsv1alpha1.EtcdOpsRequest) bool {
		return o.Spec.ClusterRef.Name == etcd.Name && status.ReadyReason(o.Status.Conditions) == backupsv1alpha1.ReasonWaitingForLock
	}), err
}
