package clusterspec

import (
	"encoding/json"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
)

// MaxHistory bounds the restore history. The oldest entry is dropped first.
const MaxRemembered = 50

// HistoryEntry is a successful restore, stored in an annotation of the EtcdCluster so that it outlives its RestoreJob. It omits the
// options: changing one in Git is not a request to restore old data again.
type Remembered struct {
	Job       string      `json:"job"`
	BackupUID types.UID   `json:"backupUID"`
	At        metav1.Time `json:"at"`
}

// Same reports whether two entries have the same job name and Backup.
func (entry Remembered) Same(other Remembered) bool {
	return entry.Job == other.Job && entry.BackupUID == other.BackupUID
}

// History returns the restore history of a cluster. An invalid annotation counts as empty.
func Memories(cluster *unstructured.Unstructured) []Remembered {
	var list []Remembered
	if json.Unmarshal([]byte(cluster.GetAnnotations()[backupsv1alpha1.AnnotationRestored]), &list) != nil {
		return nil
	}
	return list
}

// entryOf returns the entry for a restore, or nil if its outcome or its Backup's UID is unknown.
func entryOf(cp *checkpoint.Checkpoint) *Remembered {
	if cp.BackupUID == "" || cp.Outcome == nil {
		return nil
	}
	return &Remembered{Job: cp.Job.Name, BackupUID: cp.BackupUID, At: cp.Outcome.At}
}

// InHistory reports whether the restore is already in the cluster's history, or has no entry to add.
func Remembers(cluster *unstructured.Unstructured, cp *checkpoint.Checkpoint) bool {
	entry := entryOf(cp)
	return entry == nil || slices.ContainsFunc(Memories(cluster), func(old Remembered) bool {
		return old.Same(*entry) && old.At.Equal(&entry.At)
	})
}

// AddToHistory adds a successful restore to the cluster's history.
func Note(cluster *unstructured.Unstructured, cp *checkpoint.Checkpoint) error {
	entry := entryOf(cp)
	list := append(slices.DeleteFunc(Memories(cluster), entry.Same), *entry)
	raw, err := json.Marshal(list[max(0, len(list)-MaxRemembered):])
	if err != nil {
		return err
	}
	cluster.SetAnnotations(labels.Merge(cluster.GetAnnotations(), labels.Set{backupsv1alpha1.AnnotationRestored: string(raw)}))
	return nil
}
