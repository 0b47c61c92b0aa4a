package lastbackup

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/deletionmark"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/metrics"
)

// history summarizes the usable Backups of one application.
type history struct {
	// lastCompleted is when the latest backup completed.
	lastCompleted time.Time
	// newest and previous are the sizes of the two newest Backups. The two may come from different clusters with the
	// same name. That is intended: a drop in size reveals that an empty cluster has replaced a full cluster.
	newest   backupSize
	previous backupSize
}

// backupSize is the size of a Backup's snapshot.
type backupSize struct {
	backup  string
	takenAt time.Time
	bytes   int64
}

func (s backupSize) isOfSameBackup(other backupSize) bool {
	return s.backup == other.backup && s.takenAt.Equal(other.takenAt)
}

// addCompletion records when a backup completed, unless a later one is known.
func (h *history) addCompletion(at time.Time) {
	if at.After(h.lastCompleted) {
		h.lastCompleted = at
	}
}

// addSize records a size if it is of one of the two newest Backups. It ignores an unknown size, and a Backup that the
// history already has.
func (h *history) addSize(size backupSize) {
	alreadyKnown := size.isOfSameBackup(h.newest) || size.isOfSameBackup(h.previous)
	if size.bytes <= 0 || alreadyKnown {
		return
	}
	switch {
	case !size.takenAt.Before(h.newest.takenAt):
		h.previous = h.newest
		h.newest = size
	case !size.takenAt.Before(h.previous.takenAt):
		h.previous = size
	}
}

// addBackup records a Backup of a whole etcd, if it is usable.
func (h *history) addBackup(backup *backupsv1alpha1.Backup) {
	if !backupstrategy.KindOf(backup).OfWholeEtcd() || !deletionmark.IsUsable(backup) {
		return
	}
	// A later application of the same name is another cluster, whose first Backup may well be smaller.
	if deleted, _ := backupsv1alpha1.DeletedOf(backup); !deleted.At.IsZero() {
		return
	}

	completed := backup.Spec.TakenAt.Time
	if ready := meta.FindStatusCondition(backup.Status.Conditions, backupsv1alpha1.ConditionReady); ready != nil {
		completed = ready.LastTransitionTime.Time
	}
	h.addCompletion(completed)
	if artifact := backup.Status.Artifact; artifact != nil {
		h.addSize(backupSize{backup: backup.Name, takenAt: backup.Spec.TakenAt.Time, bytes: artifact.SizeBytes})
	}
}

// export sets the metrics of an application. It deletes each metric for which the history has no value.
func (h history) export(key client.ObjectKey) {
	setOrDelete(metrics.LastBackup, key, h.lastCompleted.Unix())
	setOrDelete(metrics.LastBackupSize, key, h.newest.bytes)
	setOrDelete(metrics.PreviousBackupSize, key, h.previous.bytes)
}

// deleteMetrics deletes all metrics of an application.
func deleteMetrics(key client.ObjectKey) {
	// An empty history has no values, so exporting it deletes every metric.
	history{}.export(key)
}

// setOrDelete sets an application's series of a gauge to a positive value. For any other value, it deletes the series.
func setOrDelete(gauge *prometheus.GaugeVec, key client.ObjectKey, value int64) {
	if value <= 0 {
		gauge.DeleteLabelValues(key.Namespace, key.Name)
		return
	}
	gauge.WithLabelValues(key.Namespace, key.Name).Set(float64(value))
}

// listing is what a load has read from the Backups of one namespace.
type listing struct {
	loadNumber int
	// histories has each etcd application that has a Backup, even if none of its Backups is usable.
	histories map[client.ObjectKey]history
}

func (l listing) add(backup *backupsv1alpha1.Backup) {
	if !backupstrategy.IsEtcdApplication(backup.Spec.ApplicationRef) {
		return
	}
	key := client.ObjectKey{Namespace: backup.Namespace, Name: backup.Spec.ApplicationRef.Name}
	h := l.histories[key]
	h.addBackup(backup)
	l.histories[key] = h
}
