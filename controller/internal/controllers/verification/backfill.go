package verification

import (
	"context"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/validation"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
)

// backfillInterval limits the backfill, which is not urgent and downloads each snapshot.
const backfillInterval = time.Minute

// backfill starts the verification of Backups from releases that had none. It picks only the newest of a namespace in which no Backup is
// verified: all of them could be years of downloads, and an alert for each object that the bucket has expired.
type backfill struct {
	next    time.Time
	skipped map[types.UID]bool // Backups of another strategy, and incomplete ones
}

// backfillNext labels one Backup for verification, and returns when to look for the next.
func (r *Reconciler) backfillNext(ctx context.Context) (time.Duration, error) {
	now := r.Now()
	if wait := r.backfill.next.Sub(now); wait > 0 {
		return wait, nil
	}
	all, err := apis.CachedMetadata(ctx, r.Backups, backupsv1alpha1.GroupVersion.WithKind("Backup"))
	if err != nil {
		return 0, err
	}
	newest := r.backfill.newest(all)
	if newest == nil {
		return maxRetry, nil
	}
	b := &backupsv1alpha1.Backup{}
	if err := r.Get(ctx, client.ObjectKeyFromObject(newest), b); err != nil {
		return cacheLag, client.IgnoreNotFound(err)
	}
	if !backupstrategy.HoldsSnapshot(b) || b.Status.Phase != backupsv1alpha1.BackupReady {
		r.backfill.skipped[newest.UID] = true
		return time.Second, nil
	}
	r.backfill.next = now.Add(backfillInterval)
	before := b.DeepCopy()
	metav1.SetMetaDataLabel(&b.ObjectMeta, backupsv1alpha1.LabelProof, backupsv1alpha1.ProofPending)
	if name := b.Spec.ApplicationRef.Name; len(validation.IsValidLabelValue(name)) == 0 {
		metav1.SetMetaDataLabel(&b.ObjectMeta, backupsv1alpha1.LabelApplication, name)
	}
	return backfillInterval, r.Patch(ctx, b, client.MergeFromWithOptions(before, client.MergeFromWithOptimisticLock{}))
}

// newest returns the newest candidate from the namespaces in which no Backup is verified.
func (l *backfill) newest(all []metav1.PartialObjectMetadata) *metav1.PartialObjectMetadata {
	known, passed := map[string]bool{}, map[types.UID]bool{} // rebuilt to drop deleted Backups
	for i := range all {
		_, wanted := entryOf(&all[i])
		known[all[i].Namespace] = known[all[i].Namespace] || wanted
		if l.skipped[all[i].UID] {
			passed[all[i].UID] = true
		}
	}
	l.skipped = passed
	var first *metav1.PartialObjectMetadata
	for i := range all {
		o := &all[i]
		ours := o.Labels[backupsv1alpha1.LabelBackupJobNamespace] != ""
		if !ours || known[o.Namespace] || passed[o.UID] || !o.DeletionTimestamp.IsZero() || backupsv1alpha1.ToRemove(o) {
			continue
		}
		if first == nil || first.CreationTimestamp.Before(&o.CreationTimestamp) {
			first = o
		}
	}
	return first
}
