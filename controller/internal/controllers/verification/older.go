package verification

import (
	"context"
	"fmt"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/validation"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

// olderEvery is how often a Backup gets its first proof that was made when there were none. Each is read whole, and nobody waits for it.
const olderEvery = time.Minute

// older finds the Backups that this controller made when there were no proofs: in each namespace the newest, until one there is wanted proven. All of them would be years of objects to read, and an alarm
// for each that the bucket has let expire.
type older struct {
	next   time.Time
	passed map[types.UID]bool // those that are not what they look like, or have no complete record
}

// takeOlder looks at one, and tells when to look at the next.
func (r *Reconciler) takeOlder(ctx context.Context) (time.Duration, error) {
	now := r.Now()
	if wait := r.older.next.Sub(now); wait > 0 {
		return wait, nil
	}
	list := &metav1.PartialObjectMetadataList{}
	list.SetGroupVersionKind(backupsv1alpha1.GroupVersion.WithKind("BackupList"))
	if err := r.Backups.List(ctx, list, client.UnsafeDisableDeepCopy); err != nil { // they are only read
		return 0, fmt.Errorf("list Backups: %w", err)
	}
	newest := r.older.newest(list.Items)
	if newest == nil {
		return longest, nil
	}
	b := &backupsv1alpha1.Backup{}
	if err := r.Get(ctx, client.ObjectKeyFromObject(newest), b); err != nil {
		return lag, client.IgnoreNotFound(err)
	}
	if !backupstrategy.IsEtcdStrategy(b.Spec.StrategyRef) || b.Status.Phase != backupsv1alpha1.BackupReady {
		r.older.passed[newest.UID] = true
		return time.Second, nil
	}
	r.older.next = now.Add(olderEvery)
	before := b.DeepCopy()
	metav1.SetMetaDataLabel(&b.ObjectMeta, backupsv1alpha1.LabelProof, backupsv1alpha1.ProofPending)
	if name := b.Spec.ApplicationRef.Name; len(validation.IsValidLabelValue(name)) == 0 {
		metav1.SetMetaDataLabel(&b.ObjectMeta, backupsv1alpha1.LabelApplication, name)
	}
	return olderEvery, r.Patch(ctx, b, client.MergeFromWithOptions(before, client.MergeFromWithOptimisticLock{}))
}

// newest finds the newest Backup that is left in any of the namespaces where none was ever wanted proven.
func (l *older) newest(all []metav1.PartialObjectMetadata) *metav1.PartialObjectMetadata {
	known, passed := map[string]bool{}, map[types.UID]bool{} // the latter without those that are gone
	for i := range all {
		_, wanted := keptOf(&all[i])
		known[all[i].Namespace] = known[all[i].Namespace] || wanted
		if l.passed[all[i].UID] {
			passed[all[i].UID] = true
		}
	}
	l.passed = passed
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
