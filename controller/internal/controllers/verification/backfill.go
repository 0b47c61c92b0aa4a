package verification

import (
	"context"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/validation"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

const (
	// backfillInterval is the pause after each Backup. The backfill is not urgent, and downloads each snapshot.
	backfillInterval = time.Minute
	// backfillSkipPause is the pause after a Backup that turned out not to be verifiable.
	backfillSkipPause = time.Second
)

// backfill starts the verification of Backups from releases that did not verify Backups. It picks only the newest
// Backup of a namespace, and only if no Backup there is subject to verification yet. Verifying all of them could
// download years of snapshots, and raise an alert for each object that the bucket has expired.
type backfill struct {
	// nextAt is the earliest time for the next Backup.
	nextAt time.Time
	// skipped has the Backups that turned out to be incomplete, or to belong to another strategy.
	skipped map[types.UID]bool
}

// backfillNext labels one Backup for verification, and returns how long to wait before looking for the next Backup.
func (r *Reconciler) backfillNext(ctx context.Context) (time.Duration, error) {
	now := r.Now()
	if wait := r.backfill.nextAt.Sub(now); wait > 0 {
		return wait, nil
	}
	all, err := r.listMetadata(ctx)
	if err != nil {
		return 0, err
	}
	candidate := r.backfill.newestCandidate(all)
	if candidate == nil {
		return maxRetry, nil
	}

	// The metadata does not show the strategy and the phase.
	b := &backupsv1alpha1.Backup{}
	if err := r.Get(ctx, client.ObjectKeyFromObject(candidate), b); err != nil {
		return cacheLag, client.IgnoreNotFound(err)
	}
	if !isReadySnapshot(b) {
		r.backfill.skipped[candidate.UID] = true
		return backfillSkipPause, nil
	}

	r.backfill.nextAt = now.Add(backfillInterval)
	return backfillInterval, r.labelAsNew(ctx, b)
}

// labelAsNew gives a Backup the labels of a new Backup, which starts its first check.
func (r *Reconciler) labelAsNew(ctx context.Context, b *backupsv1alpha1.Backup) error {
	before := b.DeepCopy()
	metav1.SetMetaDataLabel(&b.ObjectMeta, backupsv1alpha1.LabelVerification, backupsv1alpha1.VerificationPending)
	if application := b.Spec.ApplicationRef.Name; len(validation.IsValidLabelValue(application)) == 0 {
		metav1.SetMetaDataLabel(&b.ObjectMeta, backupsv1alpha1.LabelApplication, application)
	}
	return r.Patch(ctx, b, client.MergeFromWithOptions(before, client.MergeFromWithOptimisticLock{}))
}

// newestCandidate returns the newest Backup from the namespaces in which no Backup is subject to verification, or nil.
// It also removes the Backups that no longer exist from f.skipped.
func (f *backfill) newestCandidate(all []metav1.PartialObjectMetadata) *metav1.PartialObjectMetadata {
	coveredNamespaces := map[string]bool{}
	stillSkipped := map[types.UID]bool{}
	for i := range all {
		backup := &all[i]
		if _, tracked := summarize(backup); tracked {
			coveredNamespaces[backup.Namespace] = true
		}
		if f.skipped[backup.UID] {
			stillSkipped[backup.UID] = true
		}
	}
	f.skipped = stillSkipped

	var newest *metav1.PartialObjectMetadata
	for i := range all {
		backup := &all[i]
		if coveredNamespaces[backup.Namespace] || f.skipped[backup.UID] {
			continue
		}
		if !fromBackupJob(backup) || deleting(backup) {
			continue
		}
		if newest == nil || newest.CreationTimestamp.Before(&backup.CreationTimestamp) {
			newest = backup
		}
	}
	return newest
}
