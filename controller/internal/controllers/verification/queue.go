package verification

import (
	"context"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/mirroring"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
)

// backupSummary is what the metadata of a Backup says about its verification. Only the metadata is cached, because
// there may be years of Backups.
type backupSummary struct {
	uid         types.UID
	key         client.ObjectKey
	application client.ObjectKey
	created     time.Time
	level       string // how far the Backup is verified; the value of LabelVerification
	imported    bool
	safety      bool // taken by a RestoreJob
	fromFile    bool // says nothing about its application
	// scheduled means that a verification is due at dueAt.
	scheduled bool
	dueAt     time.Time
	// requested means that a user has set the annotation next-proof to a value that is not a time, such as "now".
	requested bool
}

// summarize returns the summary of a Backup, and whether that Backup is subject to verification.
func summarize(backup *metav1.PartialObjectMetadata) (summary backupSummary, tracked bool) {
	verification := backupsv1alpha1.VerificationOf(backup)
	application := client.ObjectKey{Namespace: backup.Namespace, Name: backup.Labels[backupsv1alpha1.LabelApplication]}

	summary = backupSummary{
		uid:         backup.UID,
		key:         client.ObjectKeyFromObject(backup),
		application: application,
		created:     backup.CreationTimestamp.Time,
		level:       verification.Level,
		imported:    backupsv1alpha1.IsImported(backup),
		safety:      backup.Labels[backupsv1alpha1.LabelRestoreJobName] != "",
		fromFile:    backup.Labels[backupsv1alpha1.LabelFromFile] != "",
		scheduled:   verification.Scheduled(),
		dueAt:       verification.DueAt(),
		requested:   verification.Requested(),
	}

	markedForVerification := summary.level != "" || summary.scheduled
	if !markedForVerification || deleting(backup) {
		return summary, false
	}
	// A Backup that was imported from a mirror need not have an object in the primary store.
	return summary, !mirroring.OnlyInMirror(backup)
}

// unverified reports whether the object of the Backup was found, but its snapshot has not been read.
func (b *backupSummary) unverified() bool { return b.level == backupsv1alpha1.VerificationStored }

// verified reports whether the snapshot was read and found intact.
func (b *backupSummary) verified() bool {
	return b.level == backupsv1alpha1.VerificationVerified || b.level == backupsv1alpha1.VerificationRestorable
}

// good reports whether the Backup has passed its first check, and has not failed since.
func (b *backupSummary) good() bool { return b.unverified() || b.verified() }

// listMetadata returns the metadata of Backups from the cache.
func (r *Reconciler) listMetadata(
	ctx context.Context, options ...client.ListOption,
) ([]metav1.PartialObjectMetadata, error) {
	return apis.CachedMetadata(ctx, r.Cached, backupsv1alpha1.GroupVersion.WithKind("Backup"), options...)
}

// listSummaries returns the Backups of a namespace that are subject to verification.
func (r *Reconciler) listSummaries(ctx context.Context, namespace string) ([]backupSummary, error) {
	items, err := r.listMetadata(ctx, client.InNamespace(namespace))
	if err != nil {
		return nil, err
	}
	summaries := make([]backupSummary, 0, len(items))
	for i := range items {
		if summary, tracked := summarize(&items[i]); tracked {
			summaries = append(summaries, summary)
		}
	}
	return summaries, nil
}

// nextInQueue returns the Backup to verify now. If no Backup is due, it returns nil and how long to wait.
func nextInQueue(
	all []backupSummary, postponedUntil map[types.UID]time.Time, now time.Time,
) (*backupSummary, time.Duration) {
	var first *backupSummary
	wait := maxRetry
	for i := range all {
		backup := &all[i]
		// A pending Backup joins the queue only after its first check.
		if !backup.scheduled || backup.level == backupsv1alpha1.VerificationPending {
			continue
		}

		dueAt := backup.dueAt
		if until := postponedUntil[backup.uid]; until.After(dueAt) {
			dueAt = until
		}
		if dueIn := dueAt.Sub(now); dueIn > 0 {
			wait = min(wait, dueIn)
			continue
		}
		if first == nil || backup.comesBefore(first) {
			first = backup
		}
	}
	return first, wait
}

// comesBefore defines the order of the queue. Requested Backups come first, then unverified Backups with the newest
// first, and then the Backups that have been due the longest.
func (b *backupSummary) comesBefore(other *backupSummary) bool {
	if b.requested != other.requested {
		return b.requested
	}
	if b.unverified() != other.unverified() {
		return b.unverified()
	}
	if b.unverified() {
		return b.created.After(other.created)
	}
	return b.dueAt.Before(other.dueAt)
}

// compareWithSiblings compares a Backup with the other Backups of its application. newest means that no later sibling
// is good. testRestoreDue is the time until which the test restore of a sibling counts as recent.
func compareWithSiblings(all []backupSummary, uid types.UID) (newest bool, testRestoreDue time.Time) {
	index := slices.IndexFunc(all, func(b backupSummary) bool { return b.uid == uid })
	if index < 0 || all[index].fromFile {
		return false, time.Time{}
	}
	self := &all[index]

	newest = true
	for i := range all {
		sibling := &all[i]
		if sibling.uid == uid || sibling.application != self.application || sibling.fromFile {
			continue
		}
		// An import creates new Backups for old snapshots, so they do not count against a Backup that was taken here.
		if sibling.imported && !self.imported {
			continue
		}

		// A safety snapshot may have only one control plane, so its test restore does not stand for the etcd.
		if sibling.safety && !self.safety {
			continue
		}

		if sibling.good() && sibling.created.After(self.created) {
			newest = false
		}
		if sibling.level == backupsv1alpha1.VerificationRestorable && sibling.dueAt.After(testRestoreDue) {
			testRestoreDue = sibling.dueAt
		}
	}
	return newest, testRestoreDue
}
