package verification

import (
	"context"
	"fmt"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

// kept is what the metadata of a Backup say. There may be years of them, so nothing else of them is in the cache.
type kept struct {
	uid         types.UID
	key         client.ObjectKey
	application client.ObjectKey
	created     time.Time
	proof       string
	imported    bool
	// wanted tells that it is to be proven, and next when; asked that a person wrote something that is no time, such as "now".
	wanted, asked bool
	next          time.Time
}

func keptOf(o *metav1.PartialObjectMetadata) (kept, bool) {
	k := kept{
		uid: o.UID, key: client.ObjectKeyFromObject(o), application: client.ObjectKey{Namespace: o.Namespace, Name: o.Labels[backupsv1alpha1.LabelApplication]},
		created: o.CreationTimestamp.Time, proof: o.Labels[backupsv1alpha1.LabelProof],
		imported: backupsv1alpha1.IsImported(o),
	}
	text, wanted := o.Annotations[backupsv1alpha1.AnnotationNextProof]
	next, err := time.Parse(time.RFC3339, text)
	// Earlier releases planned no further check of a failed Backup.
	k.wanted, k.next, k.asked = wanted || k.proof == backupsv1alpha1.ProofFailed, next, wanted && err != nil
	return k, (k.proof != "" || wanted) && o.DeletionTimestamp.IsZero() && !backupsv1alpha1.ToRemove(o)
}

// all are the Backups that anybody ever wanted proven.
func (r *Reconciler) all(ctx context.Context) ([]kept, error) {
	list := &metav1.PartialObjectMetadataList{}
	list.SetGroupVersionKind(backupsv1alpha1.GroupVersion.WithKind("BackupList"))
	if err := r.Backups.List(ctx, list, client.UnsafeDisableDeepCopy); err != nil { // they are only read
		return nil, fmt.Errorf("list Backups: %w", err)
	}
	found := make([]kept, 0, len(list.Items))
	for i := range list.Items {
		if k, ok := keptOf(&list.Items[i]); ok {
			found = append(found, k)
		}
	}
	return found, nil
}

// next is the Backup whose turn it is, or else how long there is none. What a person asks for goes first, then what was never verified, the newest first, then what has waited longest.
func next(all []kept, held map[types.UID]time.Time, now time.Time) (*kept, time.Duration) {
	var first *kept
	wait := longest
	for i := range all {
		k := &all[i]
		if !k.wanted || k.proof == backupsv1alpha1.ProofPending {
			continue
		}
		at := k.next
		if until := held[k.uid]; until.After(at) {
			at = until
		}
		if left := at.Sub(now); left > 0 {
			wait = min(wait, left)
		} else if first == nil || k.before(first) {
			first = k
		}
	}
	return first, wait
}

func (k *kept) before(other *kept) bool {
	if k.asked != other.asked {
		return k.asked
	}
	fresh, otherFresh := k.proof == backupsv1alpha1.ProofStored, other.proof == backupsv1alpha1.ProofStored
	switch {
	case fresh != otherFresh:
		return fresh
	case fresh:
		return k.created.After(other.created)
	}
	return k.next.Before(other.next)
}

// among compares a Backup with the others of its application: whether it is the newest good one, and until when one of the others counts as started lately.
func among(all []kept, self types.UID) (newest bool, drilled time.Time) {
	var me *kept
	for i := range all {
		if all[i].uid == self {
			me = &all[i]
		}
	}
	if me == nil {
		return false, time.Time{}
	}
	newest = true
	for i := range all {
		k := &all[i]
		if k.uid == self || k.application != me.application || k.imported && !me.imported { // an import creates Backups of old snapshots
			continue
		}
		good := k.proof == backupsv1alpha1.ProofStored || k.proof == backupsv1alpha1.ProofVerified || k.proof == backupsv1alpha1.ProofRestorable
		if good && k.created.After(me.created) {
			newest = false
		}
		if k.proof == backupsv1alpha1.ProofRestorable && k.next.After(drilled) {
			drilled = k.next
		}
	}
	return newest, drilled
}
