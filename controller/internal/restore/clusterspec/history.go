package clusterspec

import (
	"encoding/json"
	"maps"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
)

// MaxHistory bounds the restore history.
const MaxHistory = 50

// HistoryEntry is a successful restore, stored in an annotation of the EtcdCluster so that it outlives its RestoreJob. It omits most
// options: changing one in Git is not a request to restore old data again.
type HistoryEntry struct {
	Job       string      `json:"job"`
	BackupUID types.UID   `json:"backupUID"`
	At        metav1.Time `json:"at"`
	// ControlPlaneUID and FromPrefix are those options of the job.
	ControlPlaneUID string `json:"controlPlaneUID,omitempty"`
	FromPrefix      string `json:"fromPrefix,omitempty"`
}

// Same reports whether two entries have the same job name and Backup. The Backup of a Kubernetes application's job is chosen again each
// time, so its control plane counts instead.
func (entry HistoryEntry) Same(other HistoryEntry) bool {
	return entry.Job == other.Job && entry.ControlPlaneUID == other.ControlPlaneUID &&
		(entry.ControlPlaneUID != "" || entry.BackupUID == other.BackupUID)
}

// History returns the restore history of a cluster. An invalid annotation counts as empty.
func History(cluster *unstructured.Unstructured) []HistoryEntry {
	var list []HistoryEntry
	if json.Unmarshal([]byte(cluster.GetAnnotations()[backupsv1alpha1.AnnotationRestored]), &list) != nil {
		return nil
	}
	return list
}

// entryOf returns the entry for a restore, or nil if its outcome or its Backup's UID is unknown.
func entryOf(cp *checkpoint.Checkpoint) *HistoryEntry {
	if cp.BackupUID == "" || cp.Outcome == nil {
		return nil
	}
	return &HistoryEntry{
		Job: cp.Job.Name, BackupUID: cp.BackupUID, At: cp.Outcome.At, ControlPlaneUID: cp.ControlPlaneUID, FromPrefix: cp.FromPrefix,
	}
}

// InHistory reports whether the restore is already in the cluster's history, or has no entry to add.
func InHistory(cluster *unstructured.Unstructured, cp *checkpoint.Checkpoint) bool {
	entry := entryOf(cp)
	return entry == nil || slices.ContainsFunc(History(cluster), func(old HistoryEntry) bool {
		return old.Same(*entry) && old.At.Equal(&entry.At)
	})
}

// AddToHistory adds a successful restore to the cluster's history.
func AddToHistory(cluster *unstructured.Unstructured, cp *checkpoint.Checkpoint) error {
	entry := entryOf(cp)
	list := append(slices.DeleteFunc(History(cluster), entry.Same), *entry)
	raw, err := json.Marshal(trim(list))
	if err != nil {
		return err
	}
	cluster.SetAnnotations(labels.Merge(cluster.GetAnnotations(), labels.Set{backupsv1alpha1.AnnotationRestored: string(raw)}))
	return nil
}

// trim drops the oldest entries of the requester with the most, so that one application cannot displace the owner's or a neighbor's.
func trim(list []HistoryEntry) []HistoryEntry {
	for len(list) > MaxHistory {
		counts := map[string]int{}
		for _, entry := range list {
			counts[entry.ControlPlaneUID]++
		}
		most := slices.Max(slices.Collect(maps.Values(counts)))
		i := slices.IndexFunc(list, func(entry HistoryEntry) bool { return counts[entry.ControlPlaneUID] == most })
		list = slices.Delete(list, i, i+1)
	}
	return list
}
