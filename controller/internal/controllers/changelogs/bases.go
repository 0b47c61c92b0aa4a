package changelogs

import (
	"context"
	"encoding/json"
	"errors"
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
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/logstate"
)

// recordTimeout bounds the upload of a base record, so that a stalled store does not hold a worker for long.
const recordTimeout = 20 * time.Second

// +kubebuilder:rbac:groups=backups.cozystack.io,resources=backups,verbs=patch

// MayBeBase reports whether a new Backup is a candidate, whose revision verification has to read.
func (r *Reconciler) MayBeBase(ctx context.Context, b *backupsv1alpha1.Backup) bool {
	s, _, err := logstate.Get(ctx, r.Client, r.Namespace, b.Namespace, b.Spec.ApplicationRef.Name)
	return err == nil && s.IsCandidate(b) // the reconciler reports an invalid state, which must not stop verification
}

// recordBases decides on each candidate whose revision verification has read.
func (r *Reconciler) recordBases(ctx context.Context, e *etcd) error {
	for i := range e.backups {
		if c, ok := logstate.CandidateOf(&e.backups[i]); ok && c.Revision > 0 {
			if err := r.recordBase(ctx, e, &e.backups[i]); err != nil {
				return fmt.Errorf("record Backup %q as a base: %w", c.Backup, err)
			}
		}
	}
	return nil
}

// recordBase stores the base record, and then sets the annotation. A repeated attempt stores the same record.
func (r *Reconciler) recordBase(ctx context.Context, e *etcd, o *metav1.PartialObjectMetadata) error {
	b := &backupsv1alpha1.Backup{}
	if err := r.Reader.Get(ctx, client.ObjectKeyFromObject(o), b); err != nil {
		return client.IgnoreNotFound(err)
	}
	o.ObjectMeta = b.ObjectMeta
	c, still := logstate.CandidateOf(b)
	if !still || c.Revision == 0 {
		return nil
	}
	source, err := r.Sources.Source(ctx, b)
	if err != nil && fault.ClassOf(err) != fault.Terminal {
		return err
	}
	l, found := logOf(e.state, b, source, c.Revision)
	switch {
	case !found, c.Revision < e.state.Ledger.Trimmed[l.ID()]:
		return r.annotate(ctx, o, nil)
	case !confirms(l.Head, c.Revision, takenBy(b)):
		return nil
	}
	signer, err := r.signer(ctx)
	if err != nil {
		return err
	}
	storeCtx, cancel := context.WithTimeout(ctx, recordTimeout)
	defer cancel()
	dir, err := r.Store.LogDirectory(storeCtx, b.Namespace, source)
	if err != nil {
		return err
	}
	record := changelog.Base{
		Identity: l.Head.Identity, Snapshot: path.Base(source.Key), Checksum: source.Checksum, Revision: c.Revision, TakenBy: takenBy(b),
	}
	if err := changelog.PutBase(storeCtx, dir, signer, record); err != nil {
		return err
	}
	return r.annotate(ctx, o, &logstate.Base{
		LogID: l.ID(), Revision: c.Revision, Start: record.TakenBy, Controller: r.Namespace, Key: signer.ID(),
		Retained: e.state.Ledger.Retention.Duration > 0 && !isSharedRun(b),
	})
}

// takenBy returns a time by which a snapshot was certainly taken. A Backup is created afterwards, and the API server rounds that time down.
func takenBy(b metav1.Object) time.Time { return b.GetCreationTimestamp().Add(time.Second).UTC() }

// confirms reports whether the writer has seen the history that a snapshot is of. A revision below an older head may also be that of an
// etcd whose volumes were rolled back, which keeps its cluster ID.
func confirms(h changelog.Head, revision int64, taken time.Time) bool {
	return revision == h.Revision || revision < h.Revision && !taken.After(h.Through)
}

// logOf returns the newest log that a snapshot can be the base of. An open log may not have reached the revision yet.
func logOf(s logstate.State, b *backupsv1alpha1.Backup, source location.Source, revision int64) (logstate.Log, bool) {
	for _, l := range slices.Backward(s.All()) {
		stored := l.Source()
		beside := source.Endpoint == stored.Endpoint && source.Bucket == stored.Bucket && path.Dir(source.Key) == path.Dir(stored.Key)
		// Users and roles change without a revision, so at the log's first revision only the time shows which side the snapshot is on.
		// A higher revision from before the log's start is of a history that was rolled back.
		started := revision > l.Head.Start && takenBy(b).After(l.Head.Started) ||
			revision == l.Head.Start && !b.Spec.TakenAt.Time.Before(l.Head.Started.Truncate(time.Second))
		open := l.Cause == "" // even if it is outdated, because the writer flushes before it ends it
		covered := revision <= l.Head.Revision && !takenBy(b).After(l.Head.Through)
		if l.OfSameCluster(b) && beside && started && (open || covered) && !slices.Contains(s.Ledger.Swept, l.ID()) {
			return l, true
		}
	}
	return logstate.Log{}, false
}

// updateWindows writes the end of each base's window into its annotation, and whether its key is still trusted, for readers who cannot
// see the state.
func (r *Reconciler) updateWindows(ctx context.Context, e *etcd) error {
	usable := bases(e.backups, logstate.UsableBase)
	var errs []error
	var keysErr error
	for i := range e.backups {
		b, ok := logstate.BaseOf(&e.backups[i])
		if !ok {
			continue
		}
		// Only the newest base shows the lag, so that an outage of the writer costs one write per etcd.
		newest := len(usable) > 0 && usable[len(usable)-1].Backup == b.Backup
		updated := withEnd(b, e.state, newest && e.lagging())
		if b.Key != "" && keysErr == nil {
			var trusted bool
			if trusted, keysErr = r.trusts(ctx, b.Key); keysErr == nil {
				updated.Untrusted = !trusted
			}
		}
		if updated.Annotation() != b.Annotation() {
			errs = append(errs, r.annotate(ctx, &e.backups[i], &updated))
		}
	}
	return errors.Join(append(errs, keysErr)...)
}

// withEnd returns a base with the end of its window, as the state has it.
func withEnd(b logstate.Base, s logstate.State, lagging bool) logstate.Base {
	ends := func(at time.Time, revision int64, cause string) logstate.Base {
		b.End, b.EndRevision, b.Cause = at.UTC(), revision, cause
		return b
	}
	hole, holed := holeAfter(b, s)
	for _, m := range s.Ledger.Mismatches {
		switch {
		case m.LogID != b.LogID || m.To <= b.Revision, holed && hole.After < m.From && b.Revision < m.From:
		case m.From <= b.Revision:
			b.Audit, b.AuditAttempts = logstate.AuditMismatch, 0
			return ends(b.Start, b.Revision, logstate.CauseAuditMismatch)
		default:
			return ends(m.Since, m.From, logstate.CauseAuditMismatch)
		}
	}
	l, known := s.Log(b.LogID)
	switch {
	case b.Cause == logstate.CauseAuditMismatch: // the ledger is bounded
		return b
	case holed && (hole.After <= b.Revision || hole.Since.Before(b.Start)):
		return ends(b.Start, b.Revision, logstate.CauseSegmentsMissing)
	case holed:
		return ends(hole.Since, hole.After, logstate.CauseSegmentsMissing)
	case !known && b.Cause == "":
		return ends(b.Start, b.Revision, logstate.CauseHeadLost)
	case !known && b.Cause == logstate.CauseLagging:
		return ends(b.End, b.EndRevision, logstate.CauseHeadLost)
	case !known:
		return b
	case l.Cause != "":
		return ends(l.Head.Through, l.Head.Revision, l.Cause)
	case s.Outdated() != "":
		return ends(l.Head.Through, l.Head.Revision, s.Outdated())
	case lagging:
		return ends(l.Head.Through, l.Head.Revision, logstate.CauseLagging)
	}
	return ends(time.Time{}, 0, "")
}

// annotate sets or, for nil, removes the annotation of a Backup, and updates o. It conflicts if the Backup has changed.
func (r *Reconciler) annotate(ctx context.Context, o *metav1.PartialObjectMetadata, base *logstate.Base) error {
	var value any
	if base != nil {
		value = base.Annotation()
	}
	patch, err := json.Marshal(map[string]any{"metadata": map[string]any{
		"resourceVersion": o.ResourceVersion, "annotations": map[string]any{backupsv1alpha1.AnnotationChangeLog: value},
	}})
	if err != nil {
		return err
	}
	b := &backupsv1alpha1.Backup{ObjectMeta: metav1.ObjectMeta{Namespace: o.Namespace, Name: o.Name}}
	if err := r.Patch(ctx, b, client.RawPatch(types.MergePatchType, patch)); err != nil {
		return fmt.Errorf("annotate Backup %q: %w", o.Name, err)
	}
	o.ObjectMeta = b.ObjectMeta
	return nil
}
