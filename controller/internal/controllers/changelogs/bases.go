package changelogs

import (
	"context"
	"encoding/json"
	"fmt"
	"path"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
)

// recordTimeout bounds the upload of a base record, so that a stalled store does not hold up other etcds for long.
const recordTimeout = 20 * time.Second

// +kubebuilder:rbac:groups=backups.cozystack.io,resources=backups,verbs=patch

// MayBeBase reports whether a new Backup is a candidate for a base. Verification then has to read the revision of its
// snapshot.
func (r *Reconciler) MayBeBase(ctx context.Context, backup *backupsv1alpha1.Backup) bool {
	application := client.ObjectKey{Namespace: backup.Namespace, Name: backup.Spec.ApplicationRef.Name}
	state, _, err := r.readState(ctx, r.Client, application)
	if err != nil {
		return false // An invalid state must not stop verification. The reconciler reports it.
	}
	return state.IsCandidate(backup)
}

// recordBases decides on each candidate, which is a Backup that may become a base of a log. It skips a candidate until
// verification has read the revision of its snapshot.
func (r *Reconciler) recordBases(ctx context.Context, e *observedEtcd) error {
	for i := range e.backups {
		candidate, isCandidate := changelogstate.CandidateOf(&e.backups[i])
		if !isCandidate || candidate.Revision <= 0 {
			continue
		}
		if err := r.decideOnCandidate(ctx, e, &e.backups[i]); err != nil {
			return fmt.Errorf("record Backup %q as a base: %w", candidate.Backup, err)
		}
	}
	return nil
}

// decideOnCandidate records a candidate as a base. It removes the candidate's annotation instead if no log fits the
// snapshot, or if retention has deleted the segments after the snapshot. If the writer has not caught up with the
// snapshot yet, the candidate waits for a later reconcile.
func (r *Reconciler) decideOnCandidate(
	ctx context.Context, e *observedEtcd, metadata *metav1.PartialObjectMetadata,
) error {
	// The cache has only the metadata, and may be behind.
	backup := &backupsv1alpha1.Backup{}
	if err := r.Uncached.Get(ctx, client.ObjectKeyFromObject(metadata), backup); err != nil {
		return client.IgnoreNotFound(err)
	}
	metadata.ObjectMeta = backup.ObjectMeta
	candidate, stillCandidate := changelogstate.CandidateOf(backup)
	if !stillCandidate || candidate.Revision == 0 {
		return nil
	}

	// A terminal error means that the Backup's location cannot be trusted. source is then empty and matches no log, so
	// the annotation is removed below.
	source, err := r.Sources.Source(ctx, backup)
	if err != nil && fault.ClassOf(err) != fault.Terminal {
		return err
	}
	if mayAwaitMove(err, takenBy(backup), e.now) {
		return nil
	}

	logs := slices.Clone(e.state.All())
	for i := range logs {
		if logs[i], err = r.atCurrentAddress(ctx, backup.Namespace, logs[i]); err != nil {
			return err
		}
	}
	l, found := logOf(logs, e.state.Ledger.Swept, backup, source, candidate.Revision)
	if !found {
		return r.removeAnnotation(ctx, metadata)
	}
	segmentsTrimmed := candidate.Revision < e.state.Ledger.Trimmed[l.ID()]
	if segmentsTrimmed {
		return r.removeAnnotation(ctx, metadata)
	}
	if !headConfirms(l.Head, candidate.Revision, takenBy(backup)) {
		return nil
	}

	// The record is stored before the annotation is set. If the controller is killed in between, the next attempt
	// stores the same record again.
	record := changelog.Base{
		Identity: l.Head.Identity,
		Snapshot: path.Base(source.Key),
		Checksum: source.Checksum,
		Revision: candidate.Revision,
		TakenBy:  takenBy(backup),
	}
	keyID, err := r.storeBaseRecord(ctx, backup.Namespace, source, record)
	if err != nil {
		return err
	}

	hasRetention := e.state.Ledger.Retention.Duration > 0
	return r.annotate(ctx, metadata, &changelogstate.Base{
		LogID:      l.ID(),
		Revision:   record.Revision,
		Digest:     candidate.Digest,
		Start:      record.TakenBy,
		Controller: r.Namespace,
		Key:        keyID,
		Retained:   hasRetention && !isSharedRun(backup),
	})
}

// storeBaseRecord signs a base record, and uploads it beside the snapshot. It returns the ID of the signing key.
func (r *Reconciler) storeBaseRecord(
	ctx context.Context, namespace string, snapshot location.Source, record changelog.Base,
) (keyID string, err error) {
	signer, err := r.signer(ctx)
	if err != nil {
		return "", err
	}

	storeCtx, cancel := context.WithTimeout(ctx, recordTimeout)
	defer cancel()
	dir, err := r.Store.LogDirectory(storeCtx, namespace, snapshot)
	if err != nil {
		return "", err
	}
	// The keys come first, so that a recovery can verify every base that it finds.
	if err := r.Store.StoreSigningKeys(storeCtx, snapshot, r.trustedKeys(), r.Now()); err != nil {
		return "", fmt.Errorf("store the public signing keys: %w", err)
	}
	if err := changelog.PutBase(storeCtx, dir, signer, record); err != nil {
		return "", err
	}
	return signer.ID(), nil
}

// takenBy returns a time by which a Backup's snapshot was certainly taken. The Backup is created after the snapshot,
// but the API server rounds the creation time down to seconds.
func takenBy(backup metav1.Object) time.Time {
	return backup.GetCreationTimestamp().Add(time.Second).UTC()
}

// headConfirms reports whether the writer has seen the history that a snapshot was taken from.
//
// A revision below the head is not enough. If the head is older than the snapshot, the etcd's volumes may have been
// rolled back in between. Such an etcd keeps its cluster ID, and uses the same revisions for other writes.
func headConfirms(head changelog.Head, revision int64, taken time.Time) bool {
	if revision == head.Revision {
		return true
	}
	headIsOlder := head.Through.Before(taken)
	return revision < head.Revision && !headIsOlder
}

// logOf returns the newest log that a Backup's snapshot can be a base of. An open log may not have reached the
// snapshot's revision yet. swept has the IDs of the logs that were deleted from the store.
func logOf(
	logs []changelogstate.Log, swept []string, backup *backupsv1alpha1.Backup, source location.Source, revision int64,
) (changelogstate.Log, bool) {
	for _, l := range slices.Backward(logs) {
		if slices.Contains(swept, l.ID()) {
			continue
		}
		if !l.OfSameCluster(backup) || !inSameFolder(source, l.Source()) {
			continue
		}
		if takenAfterStart(l, backup, revision) && takenBeforeEnd(l, backup, revision) {
			return l, true
		}
	}
	return changelogstate.Log{}, false
}

func inSameFolder(a, b location.Source) bool {
	sameBucket := a.Endpoint == b.Endpoint && a.Bucket == b.Bucket
	return sameBucket && path.Dir(a.Key) == path.Dir(b.Key)
}

// takenAfterStart reports whether a snapshot at a revision was taken after a log had started.
func takenAfterStart(l changelogstate.Log, backup *backupsv1alpha1.Backup, revision int64) bool {
	switch {
	case revision > l.Head.Start:
		// The time is checked too. A snapshot with a higher revision may be older than the log, if the etcd was rolled
		// back in between.
		return takenBy(backup).After(l.Head.Started)
	case revision == l.Head.Start:
		// Users and roles change without a new revision. So at the log's first revision, only the time shows whether
		// the snapshot is from before or after the start.
		return !backup.Spec.TakenAt.Time.Before(l.Head.Started.Truncate(time.Second))
	default:
		return false
	}
}

// takenBeforeEnd reports whether a log is still open, or has ended after a snapshot at a revision was taken.
func takenBeforeEnd(l changelogstate.Log, backup *backupsv1alpha1.Backup, revision int64) bool {
	// A log that no longer matches the assignment still counts as open, because the writer flushes it before it ends.
	stillOpen := l.Cause == ""
	if stillOpen {
		return true
	}
	return revision <= l.Head.Revision && !takenBy(backup).After(l.Head.Through)
}

// removeAnnotation turns a candidate into an ordinary Backup.
func (r *Reconciler) removeAnnotation(ctx context.Context, metadata *metav1.PartialObjectMetadata) error {
	return r.annotate(ctx, metadata, nil)
}

// annotate sets the change log annotation of a Backup, or removes the annotation if base is nil. It then updates
// metadata. It returns a conflict if the Backup has changed since metadata was read.
func (r *Reconciler) annotate(ctx context.Context, metadata *metav1.PartialObjectMetadata, base *changelogstate.Base) error {
	var value any // In a merge patch, null removes the annotation.
	if base != nil {
		value = base.Annotation()
	}
	patch, err := json.Marshal(map[string]any{"metadata": map[string]any{
		"resourceVersion": metadata.ResourceVersion,
		"annotations":     map[string]any{backupsv1alpha1.AnnotationChangeLog: value},
	}})
	if err != nil {
		return err
	}

	backup := &backupsv1alpha1.Backup{Namespace: metadata.Namespace, Name: metadata.Name}
	if err := r.Patch(ctx, backup, client.RawPatch(types.MergePatchType, patch)); err != nil {
		return fmt.Errorf("annotate Backup %q: %w", metadata.Name, err)
	}
	metadata.ObjectMeta = backup.ObjectMeta
	return nil
}
