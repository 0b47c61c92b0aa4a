package backupmirror

import (
	"context"
	"fmt"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/util/retry"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/mirror"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/mirroring"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// +kubebuilder:rbac:groups=backups.cozystack.io,resources=backups,verbs=get;list;watch;patch
// +kubebuilder:rbac:groups=backups.cozystack.io,resources=backups/status,verbs=patch
// +kubebuilder:rbac:groups=backups.cozystack.io,resources=backupclasses,verbs=get;list;watch
// +kubebuilder:rbac:groups="",resources=namespaces,verbs=get;list;watch

// Select gives a Backup a record for each mirror that selects it. A record holds the state of the copy in that mirror.
// If the records need no change, Select reads only the cache.
func (r *Reconciler) Select(ctx context.Context, key client.ObjectKey) error {
	b := apis.Metadata(backupKind)
	if err := r.Cached.Get(ctx, key, b); err != nil {
		return client.IgnoreNotFound(err)
	}
	settled, err := r.settled(ctx, b)
	if err != nil {
		return err
	}
	if settled {
		return nil
	}

	// updateRecords itself applies the selection, so no edit is needed.
	noEdit := func(records []mirroring.Record) []mirroring.Record { return records }
	return r.updateRecords(ctx, b, noEdit)
}

// settled reports whether the metadata of a Backup shows that its records need no change.
func (r *Reconciler) settled(ctx context.Context, b client.Object) (bool, error) {
	if backupsv1alpha1.IsImported(b) {
		return true, nil
	}
	mirrors, err := r.mirrors(ctx)
	if err != nil {
		return false, err
	}

	records := mirroring.RecordsOf(b)
	for _, record := range records {
		if !isFinal(record, findMirror(mirrors, record.Mirror)) || logMayFollow(b, record) {
			return false, nil
		}
	}

	// A mirror without a record may have begun to select the Backup.
	for i := range mirrors {
		if indexOfRecord(records, mirrors[i].Name) >= 0 {
			continue
		}
		_, covered, err := r.covers(ctx, &mirrors[i], b.GetNamespace())
		if err != nil {
			return false, err
		}
		if covered {
			return false, nil
		}
	}

	// The label shows only the records of mirrors that exist.
	shown := slices.DeleteFunc(records, func(record mirroring.Record) bool {
		return findMirror(mirrors, record.Mirror) == nil
	})
	return b.GetLabels()[mirrorv1alpha1.LabelMirror] == mirroring.StateOf(shown), nil
}

// isFinal reports whether a record stays, whatever its mirror selects. The record of a finished copy even outlives the
// BackupMirror, which may be recreated. The record of an expired copy stays until the mirror's maxAge changes.
func isFinal(record mirroring.Record, m *mirrorv1alpha1.BackupMirror) bool {
	if record.State == mirrorv1alpha1.StateExpired {
		return m != nil && record.MaxAge == maxAgeOf(m)
	}
	return record.State == mirrorv1alpha1.StateCopied
}

// findMirror returns the mirror with the given name, or nil.
func findMirror(mirrors []mirrorv1alpha1.BackupMirror, name string) *mirrorv1alpha1.BackupMirror {
	for i := range mirrors {
		if mirrors[i].Name == name {
			return &mirrors[i]
		}
	}
	return nil
}

// indexOfRecord returns the index of a mirror's record, or -1.
func indexOfRecord(records []mirroring.Record, mirrorName string) int {
	return slices.IndexFunc(records, func(record mirroring.Record) bool { return record.Mirror == mirrorName })
}

// setRecord replaces the record of one mirror.
func (r *Reconciler) setRecord(ctx context.Context, backup metav1.Object, record mirroring.Record) error {
	return r.updateRecords(ctx, backup, func(records []mirroring.Record) []mirroring.Record {
		i := indexOfRecord(records, record.Mirror)
		if i < 0 {
			return append(records, record)
		}
		records[i] = successor(records[i], record)
		return records
	})
}

// successor returns the new record, with what it must keep of the old record. A waiting Backup keeps the time at which
// it began to wait. It also keeps the location of its earlier copy. That copy may merely be hidden, or be at the
// previous destination. A restore needs it if the snapshot in the primary store turns out to be gone.
func successor(old, record mirroring.Record) mirroring.Record {
	if mirroring.Waiting(record.State) {
		record.Since = old.Since
		record.Stored = old.Stored
	}
	if record.Stored == old.Stored {
		record.MissingKeys = old.MissingKeys
	}
	return record
}

// updateRecords edits the current records of a Backup, applies the mirrors' selection to them, and saves them with the
// label and the condition. It does nothing if the Backup was deleted or replaced.
func (r *Reconciler) updateRecords(
	ctx context.Context, backup metav1.Object, edit func([]mirroring.Record) []mirroring.Record,
) error {
	return client.IgnoreNotFound(retry.RetryOnConflict(retry.DefaultBackoff, func() error {
		before := &backupsv1alpha1.Backup{}
		err := r.Uncached.Get(ctx, client.ObjectKey{Namespace: backup.GetNamespace(), Name: backup.GetName()}, before)
		if err != nil {
			return err
		}
		replaced := before.UID != backup.GetUID()
		if replaced || backupsv1alpha1.IsImported(before) {
			return nil
		}

		mirrors, err := r.mirrors(ctx)
		if err != nil {
			return err
		}
		records, err := r.reselect(ctx, before, edit(mirroring.RecordsOf(before)), mirrors)
		if err != nil {
			return err
		}
		for i := range records {
			records[i].Log, err = r.reselectLog(ctx, before, records[i], findMirror(mirrors, records[i].Mirror))
			if err != nil {
				return err
			}
		}

		after := before.DeepCopy()
		mirroring.SetRecords(after, records, func(name string) bool { return findMirror(mirrors, name) != nil })
		_, err = status.Patch(ctx, status.WithoutSubresource(r.Client), before, after)
		return err
	}))
}

// reselect returns the records that a Backup should have. The final records stay. Every other mirror gets a waiting
// record if it selects the Backup, and no record if it does not.
func (r *Reconciler) reselect(
	ctx context.Context, b *backupsv1alpha1.Backup, records []mirroring.Record, mirrors []mirrorv1alpha1.BackupMirror,
) ([]mirroring.Record, error) {
	var result []mirroring.Record
	old := map[string]mirroring.Record{}
	for _, record := range records {
		hasCopy := record.Stored != (mirror.Stored{})
		if b.Status.Phase == backupsv1alpha1.BackupFailed && hasCopy {
			// Nothing can replace the copy any more, so a restore should still try it.
			record.State = mirrorv1alpha1.StateCopied
			record.Since = time.Time{}
			record.HoldUntil = time.Time{}
		}
		old[record.Mirror] = record
		if isFinal(record, findMirror(mirrors, record.Mirror)) {
			result = append(result, record)
		}
	}

	for i := range mirrors {
		m := &mirrors[i]
		record := old[m.Name]
		if isFinal(record, m) {
			continue
		}
		if mirroring.Waiting(record.State) && hasInvalidSelection(m) {
			result = append(result, record)
			continue
		}
		selection, selected, err := r.selects(ctx, m, b)
		if err != nil {
			return nil, err
		}
		if !selected {
			continue
		}
		if !mirroring.Waiting(record.State) {
			record = mirroring.Record{Mirror: m.Name, State: mirrorv1alpha1.StatePending}
		}
		record.Since = waitingSince(record.Since, r.Now())
		record.HoldUntil = record.Since.Add(selection.PrimaryRetentionWait)
		result = append(result, record)
	}
	return result, nil
}

// waitingSince returns when a wait began. That is the recorded time, unless it is missing or lies in the future.
func waitingSince(recorded, now time.Time) time.Time {
	if recorded.IsZero() || recorded.After(now.Add(time.Minute)) {
		return now.UTC().Truncate(time.Second)
	}
	return recorded
}

// hasInvalidSelection reports whether it is unknown which Backups a mirror selects, or for how long they wait. Backups
// that already wait then keep their records. Otherwise a mistake in the spec would let the Plans' retention delete
// them.
func hasInvalidSelection(m *mirrorv1alpha1.BackupMirror) bool {
	_, err := mirroring.SelectionOf(m)
	return err != nil
}

// logMayFollow reports whether a copy may still need segments of a change log.
func logMayFollow(b metav1.Object, record mirroring.Record) bool {
	copiedWithoutLogState := record.State == mirrorv1alpha1.StateCopied && record.Log.State == ""
	if copiedWithoutLogState {
		// A log follows if the Backup is a base.
		_, isBase := changelogstate.BaseOf(b)
		return isBase
	}
	return mirroring.Waiting(record.Log.State)
}

// reselectLog returns the state of the change log that follows a copy. A hold keeps retention from deleting data in the
// primary store. The hold for the segments starts in the same write that ends the hold for the snapshot. m is nil if
// the mirror does not exist.
func (r *Reconciler) reselectLog(
	ctx context.Context, b *backupsv1alpha1.Backup, record mirroring.Record, m *mirrorv1alpha1.BackupMirror,
) (mirroring.LogRecord, error) {
	if !logMayFollow(b, record) {
		return record.Log, nil
	}
	_, isBase := changelogstate.BaseOf(b)
	isCopiedBase := isBase && record.State == mirrorv1alpha1.StateCopied
	if !isCopiedBase || m == nil {
		return mirroring.LogRecord{}, nil
	}
	if hasInvalidSelection(m) {
		return record.Log, nil
	}

	selection, selected, err := r.selects(ctx, m, b)
	if err != nil {
		return mirroring.LogRecord{}, err
	}
	if !selected {
		return mirroring.LogRecord{}, nil
	}
	if record.Log.State != "" {
		return record.Log, nil
	}
	return onSchedule(selection.PrimaryRetentionWait), nil
}

// isCopyable reports whether a Backup may be copied at all. A damaged or imported Backup may not, and neither may a
// Backup that is about to be deleted. A Backup of one control plane would pass for a whole one in a mirror.
func isCopyable(b *backupsv1alpha1.Backup) bool {
	usable := backupstrategy.KindOf(b).OfWholeEtcd() && b.Status.Phase == backupsv1alpha1.BackupReady
	deleting := backupsv1alpha1.ToRemove(b) || !b.DeletionTimestamp.IsZero()
	return usable && !deleting && !backupsv1alpha1.IsImported(b)
}

// selects reports whether a mirror is to copy a Backup.
func (r *Reconciler) selects(
	ctx context.Context, m *mirrorv1alpha1.BackupMirror, b *backupsv1alpha1.Backup,
) (selection mirroring.Selection, selected bool, err error) {
	if !isCopyable(b) {
		return selection, false, nil
	}
	selection, covered, err := r.covers(ctx, m, b.Namespace)
	if err != nil {
		return selection, false, err
	}
	if !covered {
		return selection, false, nil
	}

	if len(selection.Classes) == 0 {
		return selection, true, nil
	}
	if class := b.Annotations[backupsv1alpha1.AnnotationBackupClass]; class != "" {
		return selection, slices.Contains(selection.Classes, class), nil
	}

	// The Backup does not record its class, so any selected class that leads to its strategy counts.
	classes := &backupsv1alpha1.BackupClassList{}
	if err := r.List(ctx, classes); err != nil {
		return selection, false, fmt.Errorf("list BackupClasses: %w", err)
	}
	for i := range classes.Items {
		class := &classes.Items[i]
		if slices.Contains(selection.Classes, class.Name) && leadsToStrategyOf(class, b) {
			return selection, true, nil
		}
	}
	return selection, false, nil
}

// leadsToStrategyOf reports whether a class gives the Backup's application the strategy that the Backup names.
func leadsToStrategyOf(class *backupsv1alpha1.BackupClass, b *backupsv1alpha1.Backup) bool {
	entry, err := backupstrategy.Resolve(class, b.Spec.ApplicationRef)
	if err != nil {
		return false
	}
	return backupstrategy.IsEtcdStrategy(entry.StrategyRef) && entry.StrategyRef.Name == b.Spec.StrategyRef.Name
}

// covers reports whether a mirror selects a namespace.
func (r *Reconciler) covers(
	ctx context.Context, m *mirrorv1alpha1.BackupMirror, name string,
) (mirroring.Selection, bool, error) {
	selection, err := mirroring.SelectionOf(m)
	if err != nil {
		return selection, false, nil //nolint:nilerr // the mirror's Ready condition reports it
	}
	if selection.Namespaces.Empty() {
		return selection, true, nil
	}
	namespace := apis.Metadata(namespaceKind)
	if err := r.Cached.Get(ctx, client.ObjectKey{Name: name}, namespace); err != nil {
		return selection, false, client.IgnoreNotFound(err) // the watch of namespaces catches up
	}
	return selection, selection.Namespaces.Matches(labels.Set(namespace.Labels)), nil
}
