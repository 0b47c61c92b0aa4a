package clusterspec

import (
	"encoding/json"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
)

// MaxRemembered bounds the list of what was restored; the oldest goes first.
const MaxRemembered = 50

// Remembered is a restore that succeeded, as the live EtcdCluster remembers it beyond its RestoreJob. Options do not count: whoever changes one in Git does not ask for old
// data.
type Remembered struct {
	Job       string      `json:"job"`
	BackupUID types.UID   `json:"backupUID"`
	At        metav1.Time `json:"at"`
}

// Same tells that another restore was asked for in the same words.
func (m Remembered) Same(other Remembered) bool {
	return m.Job == other.Job && m.BackupUID == other.BackupUID
}

// Memories reads the list. One that somebody broke counts as none.
func Memories(cluster *unstructured.Unstructured) []Remembered {
	var list []Remembered
	if json.Unmarshal([]byte(cluster.GetAnnotations()[backupsv1alpha1.AnnotationRestored]), &list) != nil {
		return nil
	}
	return list
}

// memoryOf is what is to be remembered of a restore; nil where its Backup's UID is not known.
func memoryOf(rec *checkpoint.Checkpoint) *Remembered {
	if rec.BackupUID == "" || rec.Outcome == nil {
		return nil
	}
	return &Remembered{Job: rec.Job.Name, BackupUID: rec.BackupUID, At: rec.Outcome.At}
}

// Remembers tells that the cluster knows of this restore already, or need not.
func Remembers(cluster *unstructured.Unstructured, rec *checkpoint.Checkpoint) bool {
	m := memoryOf(rec)
	return m == nil || slices.ContainsFunc(Memories(cluster), func(old Remembered) bool { return old.Same(*m) && old.At.Equal(&m.At) })
}

// Note adds a restore that has succeeded to the cluster's list.
func Note(cluster *unstructured.Unstructured, rec *checkpoint.Checkpoint) error {
	m := memoryOf(rec)
	list := append(slices.DeleteFunc(Memories(cluster), m.Same), *m)
	raw, err := json.Marshal(list[max(0, len(list)-MaxRemembered):])
	if err != nil {
		return err
	}
	annotations := cluster.GetAnnotations()
	if annotations == nil {
		annotations = map[string]string{}
	}
	annotations[backupsv1alpha1.AnnotationRestored] = string(raw)
	cluster.SetAnnotations(annotations)
	return nil
}
