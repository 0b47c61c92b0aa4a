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
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/logstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/offsite"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// +kubebuilder:rbac:groups=backups.cozystack.io,resources=backups,verbs=get;list;watch;patch
// +kubebuilder:rbac:groups=backups.cozystack.io,resources=backups/status,verbs=patch
// +kubebuilder:rbac:groups=backups.cozystack.io,resources=backupclasses,verbs=get;list;watch
// +kubebuilder:rbac:groups="",resources=namespaces,verbs=get;list;watch

// Select records on a Backup which mirrors it waits for. It reads only the cache for one whose copies are settled.
func (r *Reconciler) Select(ctx context.Context, key client.ObjectKey) error {
	b := apis.Metadata(backupKind)
	err := r.Metadata.Get(ctx, key, b)
	if err != nil || backupsv1alpha1.IsImported(b) {
		return client.IgnoreNotFound(err)
	}
	mirrors, err := r.mirrors(ctx)
	if err != nil {
		return err
	}
	if settled, err := r.settled(ctx, b, mirrors); settled || err != nil {
		return err
	}
	return r.updateRecords(ctx, b, func(records []offsite.Record) []offsite.Record { return records })
}

// settled reports whether the metadata of a Backup shows that its records need no change.
func (r *Reconciler) settled(ctx context.Context, b metav1.Object, mirrors []mirrorv1alpha1.BackupMirror) (bool, error) {
	records := offsite.RecordsOf(b)
	if slices.ContainsFunc(records, func(record offsite.Record) bool {
		return !isFinal(record, find(mirrors, record.Mirror)) || logMayFollow(b, record)
	}) {
		return false, nil
	}
	for i := range mirrors {
		if slices.ContainsFunc(records, func(record offsite.Record) bool { return record.Mirror == mirrors[i].Name }) {
			continue
		}
		if _, covered, err := r.covers(ctx, &mirrors[i], b.GetNamespace()); covered || err != nil {
			return false, err
		}
	}
	shown := slices.DeleteFunc(records, func(record offsite.Record) bool { return find(mirrors, record.Mirror) == nil })
	return b.GetLabels()[mirrorv1alpha1.LabelMirror] == offsite.StateOf(shown), nil
}

// isFinal reports whether a record stays, whatever its mirror selects. That of a copy even outlives the BackupMirror, which may return.
func isFinal(record offsite.Record, m *mirrorv1alpha1.BackupMirror) bool {
	return record.State == mirrorv1alpha1.StateCopied ||
		record.State == mirrorv1alpha1.StateExpired && m != nil && record.MaxAge == maxAgeOf(m)
}

func find(mirrors []mirrorv1alpha1.BackupMirror, name string) *mirrorv1alpha1.BackupMirror {
	if i := slices.IndexFunc(mirrors, func(m mirrorv1alpha1.BackupMirror) bool { return m.Name == name }); i >= 0 {
		return &mirrors[i]
	}
	return nil
}

// setRecord replaces the record of one mirror.
func (r *Reconciler) setRecord(ctx context.Context, backup metav1.Object, record offsite.Record) error {
	return r.updateRecords(ctx, backup, func(records []offsite.Record) []offsite.Record {
		i := slices.IndexFunc(records, func(old offsite.Record) bool { return old.Mirror == record.Mirror })
		if i < 0 {
			return append(records, record)
		}
		records[i] = successor(records[i], record)
		return records
	})
}

// successor carries over what a new record must not lose. A Backup that waits keeps the time since when it does, and its earlier copy:
// the primary object may turn out to be gone, and that copy to be merely hidden or at the previous destination.
func successor(old, record offsite.Record) offsite.Record {
	if offsite.Waiting(record.State) {
		record.Since, record.Stored = old.Since, old.Stored
	}
	if record.Stored == old.Stored {
		record.MissingKeys = old.MissingKeys
	}
	return record
}

// updateRecords edits the current records of a Backup, applies the mirrors' selection to them, and saves them with the label and the
// condition. It does nothing if the Backup was deleted or replaced.
func (r *Reconciler) updateRecords(ctx context.Context, backup metav1.Object, edit func([]offsite.Record) []offsite.Record) error {
	return client.IgnoreNotFound(retry.RetryOnConflict(retry.DefaultBackoff, func() error {
		before := &backupsv1alpha1.Backup{}
		err := r.Reader.Get(ctx, client.ObjectKey{Namespace: backup.GetNamespace(), Name: backup.GetName()}, before)
		if err != nil || before.UID != backup.GetUID() || backupsv1alpha1.IsImported(before) {
			return err
		}
		mirrors, err := r.mirrors(ctx)
		if err != nil {
			return err
		}
		records, err := r.reselect(ctx, before, edit(offsite.RecordsOf(before)), mirrors)
		if err != nil {
			return err
		}
		for i := range records {
			if records[i].Log, err = r.reselectLog(ctx, before, records[i], find(mirrors, records[i].Mirror)); err != nil {
				return err
			}
		}
		after := before.DeepCopy()
		offsite.SetRecords(after, records, func(name string) bool { return find(mirrors, name) != nil })
		_, err = status.Patch(ctx, status.WithoutSubresource(r.Client), before, after)
		return err
	}))
}

// reselect keeps the final records, and has a waiting one for exactly the other mirrors that select the Backup.
func (r *Reconciler) reselect(
	ctx context.Context, b *backupsv1alpha1.Backup, records []offsite.Record, mirrors []mirrorv1alpha1.BackupMirror,
) ([]offsite.Record, error) {
	var result []offsite.Record
	old := map[string]offsite.Record{}
	for _, record := range records {
		if b.Status.Phase == backupsv1alpha1.BackupFailed && record.Stored != (mirror.Stored{}) {
			// Nothing can replace the copy any more, so a restore should still try it.
			record.State, record.Since, record.HoldUntil = mirrorv1alpha1.StateCopied, time.Time{}, time.Time{}
		}
		if old[record.Mirror] = record; isFinal(record, find(mirrors, record.Mirror)) {
			result = append(result, record)
		}
	}
	for i := range mirrors {
		m := &mirrors[i]
		record := old[m.Name]
		if isFinal(record, m) {
			continue
		}
		selection, selected, err := r.selects(ctx, m, b)
		if err != nil {
			return nil, err
		}
		if !selected {
			continue
		}
		if !offsite.Waiting(record.State) {
			record = offsite.Record{Mirror: m.Name, State: mirrorv1alpha1.StatePending}
		}
		if now := r.Now(); record.Since.IsZero() || record.Since.After(now.Add(time.Minute)) {
			record.Since = now.UTC().Truncate(time.Second)
		}
		record.HoldUntil = record.Since.Add(selection.PrimaryRetentionWait)
		result = append(result, record)
	}
	return result, nil
}

// logMayFollow reports whether a copy may still need segments of a change log.
func logMayFollow(b metav1.Object, record offsite.Record) bool {
	if record.State != mirrorv1alpha1.StateCopied || record.Log.State != "" {
		return offsite.Waiting(record.Log.State)
	}
	_, isBase := logstate.BaseOf(b)
	return isBase
}

// reselectLog returns the state of the change log after a copy. The hold for the segments starts in the write that ends the hold for the
// snapshot. The mirror is nil if it does not exist.
func (r *Reconciler) reselectLog(
	ctx context.Context, b *backupsv1alpha1.Backup, record offsite.Record, m *mirrorv1alpha1.BackupMirror,
) (offsite.LogRecord, error) {
	if !logMayFollow(b, record) {
		return record.Log, nil
	}
	if _, isBase := logstate.BaseOf(b); !isBase || m == nil || record.State != mirrorv1alpha1.StateCopied {
		return offsite.LogRecord{}, nil
	}
	selection, selected, err := r.selects(ctx, m, b)
	if !selected {
		return offsite.LogRecord{}, err
	}
	if record.Log.State != "" {
		return record.Log, nil
	}
	return onSchedule(selection.PrimaryRetentionWait), nil
}

// selects reports whether a mirror is to copy a Backup. One that is damaged, imported or on its way out is not copied.
func (r *Reconciler) selects(
	ctx context.Context, m *mirrorv1alpha1.BackupMirror, b *backupsv1alpha1.Backup,
) (selection offsite.Selection, selected bool, err error) {
	if !backupstrategy.HoldsSnapshot(b) || b.Status.Phase != backupsv1alpha1.BackupReady ||
		backupsv1alpha1.IsImported(b) || backupsv1alpha1.ToRemove(b) || !b.DeletionTimestamp.IsZero() {
		return selection, false, nil
	}
	if selection, selected, err = r.covers(ctx, m, b.Namespace); !selected || len(selection.Classes) == 0 {
		return selection, selected, err
	}
	if class := b.Annotations[backupsv1alpha1.AnnotationBackupClass]; class != "" {
		return selection, slices.Contains(selection.Classes, class), nil
	}
	classes := &backupsv1alpha1.BackupClassList{}
	if err := r.List(ctx, classes); err != nil {
		return selection, false, fmt.Errorf("list BackupClasses: %w", err)
	}
	return selection, slices.ContainsFunc(classes.Items, func(class backupsv1alpha1.BackupClass) bool {
		entry, err := backupstrategy.Resolve(&class, b.Spec.ApplicationRef)
		return err == nil && slices.Contains(selection.Classes, class.Name) && backupstrategy.IsEtcdStrategy(entry.StrategyRef) &&
			entry.StrategyRef.Name == b.Spec.StrategyRef.Name
	}), nil
}

// covers reports whether a mirror selects a namespace.
func (r *Reconciler) covers(ctx context.Context, m *mirrorv1alpha1.BackupMirror, name string) (offsite.Selection, bool, error) {
	selection, err := offsite.SelectionOf(m)
	if err != nil {
		return selection, false, nil //nolint:nilerr // the mirror's Ready condition reports it
	}
	if selection.Namespaces.Empty() {
		return selection, true, nil
	}
	namespace := apis.Metadata(namespaceKind)
	if err := r.Metadata.Get(ctx, client.ObjectKey{Name: name}, namespace); err != nil {
		return selection, false, client.IgnoreNotFound(err) // the watch of namespaces catches up
	}
	return selection, selection.Namespaces.Matches(labels.Set(namespace.Labels)), nil
}
