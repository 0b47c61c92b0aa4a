package backupmirror

import (
	"context"
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/mirror"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/mirroring"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/retentionpolicy"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
)

// sparedCopies returns the copies that a mirror's retention must not delete, because a Backup depends on them.
func (r *Reconciler) sparedCopies(ctx context.Context, mirrorName string) (sets.Set[mirror.Name], error) {
	backups, err := apis.CachedMetadata(ctx, r.Cached, backupKind)
	if err != nil {
		return nil, err
	}

	spared := sets.New[mirror.Name]()
	for i := range backups {
		name := mirroring.RecordOf(&backups[i], mirrorName).Stored.Name
		if name == (mirror.Name{}) {
			continue
		}
		needed, err := r.keepsItsCopy(ctx, &backups[i])
		if err != nil {
			return nil, err
		}
		if needed {
			spared.Insert(name)
		}
	}
	return spared, nil
}

// keepsItsCopy reports whether a Backup with a copy is imported, or is pinned and not known to be intact in the primary
// store.
func (r *Reconciler) keepsItsCopy(ctx context.Context, cached *metav1.PartialObjectMetadata) (bool, error) {
	if backupsv1alpha1.IsImported(cached) {
		return true, nil
	}
	if !retentionpolicy.IsPinned(cached) {
		return false, nil
	}

	backup := &backupsv1alpha1.Backup{}
	key := client.ObjectKeyFromObject(cached)
	if err := r.Uncached.Get(ctx, key, backup); err != nil {
		return false, fmt.Errorf("read Backup %s: %w", key, err)
	}
	stored := meta.IsStatusConditionTrue(backup.Status.Conditions, backupsv1alpha1.ConditionStored)
	return !stored || backup.Status.Phase == backupsv1alpha1.BackupFailed, nil
}

// withoutSpared returns the entries that retention may delete.
func (l *listing) withoutSpared(entries []mirror.Entry) []mirror.Entry {
	return slices.DeleteFunc(slices.Clone(entries), func(e mirror.Entry) bool { return l.spared.Has(e.Name) })
}

// describeSpared returns a sentence for the condition Pruned, or "" if no copy is spared.
func (l *listing) describeSpared() string {
	count := len(l.entries) - len(l.withoutSpared(l.entries))
	if count == 0 {
		return ""
	}
	return fmt.Sprintf(". Copies that stay for pinned or imported Backups: %d", count)
}
