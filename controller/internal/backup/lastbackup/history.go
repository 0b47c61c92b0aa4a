package lastbackup

import (
	"context"
	"fmt"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/metrics"
)

// pageSize bounds the memory for listing Backups.
const pageSize = 500

// history summarizes the usable Backups of one application.
type history struct {
	completed time.Time
	// The two may belong to different lineages: an empty cluster in place of a full one is what their comparison is meant to find.
	newest, previous size
}

type size struct {
	backup  string
	takenAt time.Time
	bytes   int64
}

func (h *history) completedAt(at time.Time) {
	if at.After(h.completed) {
		h.completed = at
	}
}

// addSize keeps the two newest sizes. It ignores an unknown size, and a Backup that it already has.
func (h *history) addSize(s size) {
	same := func(known size) bool { return known.backup == s.backup && known.takenAt.Equal(s.takenAt) }
	switch {
	case s.bytes <= 0 || same(h.newest) || same(h.previous):
	case !s.takenAt.Before(h.newest.takenAt):
		h.newest, h.previous = s, h.newest
	case !s.takenAt.Before(h.previous.takenAt):
		h.previous = s
	}
}

// add records a Backup, if it is usable.
func (h *history) add(backup *backupsv1alpha1.Backup) {
	if backup.Status.Phase != backupsv1alpha1.BackupReady || !backup.DeletionTimestamp.IsZero() ||
		!backupstrategy.HoldsSnapshot(backup) {
		return
	}
	at := backup.Spec.TakenAt.Time
	if c := meta.FindStatusCondition(backup.Status.Conditions, backupsv1alpha1.ConditionReady); c != nil {
		at = c.LastTransitionTime.Time
	}
	h.completedAt(at)
	if artifact := backup.Status.Artifact; artifact != nil {
		h.addSize(size{backup: backup.Name, takenAt: backup.Spec.TakenAt.Time, bytes: artifact.SizeBytes})
	}
}

// export sets the metrics of an application, and deletes those that the history has no value for.
func (h history) export(key client.ObjectKey) {
	for gauge, value := range map[*prometheus.GaugeVec]int64{
		metrics.LastBackup: h.completed.Unix(), metrics.LastBackupSize: h.newest.bytes, metrics.PreviousBackupSize: h.previous.bytes,
	} {
		if value > 0 {
			gauge.WithLabelValues(key.Namespace, key.Name).Set(float64(value))
		} else {
			gauge.DeleteLabelValues(key.Namespace, key.Name)
		}
	}
}

// readHistories returns an entry for each etcd application that has a Backup, even if none is usable.
func readHistories(ctx context.Context, r client.Reader, namespace string) (map[client.ObjectKey]history, error) {
	found := map[client.ObjectKey]history{}
	for next := ""; ; {
		page := &backupsv1alpha1.BackupList{}
		if err := r.List(ctx, page, client.InNamespace(namespace), client.Limit(pageSize), client.Continue(next)); err != nil {
			return nil, fmt.Errorf("list Backups: %w", err)
		}
		for i := range page.Items {
			if b := &page.Items[i]; backupstrategy.IsEtcdApplication(b.Spec.ApplicationRef) {
				key := client.ObjectKey{Namespace: b.Namespace, Name: b.Spec.ApplicationRef.Name}
				h := found[key]
				h.add(b)
				found[key] = h
			}
		}
		if next = page.Continue; next == "" {
			return found, nil
		}
	}
}
