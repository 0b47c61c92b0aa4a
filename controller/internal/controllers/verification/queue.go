package verification

import (
	"context"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/api/spelling"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/offsite"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
)

// entry summarizes the metadata of a Backup. Only metadata is cached, because there may be years of Backups.
type entry struct {
	uid         types.UID
	key         client.ObjectKey
	application client.ObjectKey
	created     time.Time
	level       string
	imported    bool
	// scheduled means that a verification is due at next. requested means that a user set a value that is not a time, such as "now".
	scheduled, requested bool
	next                 time.Time
}

func entryOf(o *metav1.PartialObjectMetadata) (entry, bool) {
	k := entry{
		uid: o.UID, key: client.ObjectKeyFromObject(o),
		application: client.ObjectKey{Namespace: o.Namespace, Name: o.Labels[backupsv1alpha1.LabelApplication]},
		created:     o.CreationTimestamp.Time, level: o.Labels[backupsv1alpha1.LabelProof],
		imported: backupsv1alpha1.IsImported(o),
	}
	text, wanted := o.Annotations[backupsv1alpha1.AnnotationNextProof]
	next, err := spelling.Clock{}.Time(text)
	// Earlier releases planned no further check of a failed Backup.
	k.scheduled, k.next, k.requested = wanted || k.level == backupsv1alpha1.ProofFailed, next, wanted && err != nil
	return k, (k.level != "" || wanted) && o.DeletionTimestamp.IsZero() && !backupsv1alpha1.ToRemove(o) && !offsite.OnlyInMirror(o)
}

// entries returns the Backups of a namespace that are subject to verification.
func (r *Reconciler) entries(ctx context.Context, namespace string) ([]entry, error) {
	items, err := apis.CachedMetadata(ctx, r.Backups, backupsv1alpha1.GroupVersion.WithKind("Backup"), client.InNamespace(namespace))
	if err != nil {
		return nil, err
	}
	found := make([]entry, 0, len(items))
	for i := range items {
		if k, ok := entryOf(&items[i]); ok {
			found = append(found, k)
		}
	}
	return found, nil
}

// nextInQueue returns the Backup to verify now, or else how long to wait. Requested Backups come first, then unverified ones (newest
// first), then those that have been due the longest.
func nextInQueue(all []entry, postponed map[types.UID]time.Time, now time.Time) (*entry, time.Duration) {
	var first *entry
	wait := maxRetry
	for i := range all {
		k := &all[i]
		if !k.scheduled || k.level == backupsv1alpha1.ProofPending {
			continue
		}
		at := k.next
		if until := postponed[k.uid]; until.After(at) {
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

func (k *entry) before(other *entry) bool {
	if k.requested != other.requested {
		return k.requested
	}
	fresh, otherFresh := k.level == backupsv1alpha1.ProofStored, other.level == backupsv1alpha1.ProofStored
	switch {
	case fresh != otherFresh:
		return fresh
	case fresh:
		return k.created.After(other.created)
	}
	return k.next.Before(other.next)
}

// compareWithSiblings reports whether a Backup is the newest good one of its application, and until when the test restore of another counts
// as recent.
func compareWithSiblings(all []entry, self types.UID) (newest bool, testRestoreDue time.Time) {
	index := slices.IndexFunc(all, func(k entry) bool { return k.uid == self })
	if index < 0 {
		return false, time.Time{}
	}
	me, newest := &all[index], true
	for i := range all {
		k := &all[i]
		if k.uid == self || k.application != me.application || k.imported && !me.imported { // an import creates Backups of old snapshots
			continue
		}
		good := k.level == backupsv1alpha1.ProofStored || k.level == backupsv1alpha1.ProofVerified || k.level == backupsv1alpha1.ProofRestorable
		if good && k.created.After(me.created) {
			newest = false
		}
		if k.level == backupsv1alpha1.ProofRestorable && k.next.After(testRestoreDue) {
			testRestoreDue = k.next
		}
	}
	return newest, testRestoreDue
}
