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

// MaxHistory bounds the restore history.
const MaxHistory = 50

// maxUnowned bounds HistoryEntry.Unowned.
const maxUnowned = 100

// HistoryEntry is a successful restore. It is stored in an annotation of the EtcdCluster, so that it outlives its
// RestoreJob. It omits most options, because changing an option in Git is not a request to restore old data again.
type HistoryEntry struct {
	Job       string      `json:"job"`
	BackupUID types.UID   `json:"backupUID"`
	At        metav1.Time `json:"at"`
	// ControlPlaneUID and FromPrefix are the job's options of the same names.
	ControlPlaneUID string `json:"controlPlaneUID,omitempty"`
	FromPrefix      string `json:"fromPrefix,omitempty"`
	// CreatedCluster is the UID of the EtcdCluster that the restore has created. It is empty for the method Live, and
	// if an API server did not become ready. A stored entry may lack it.
	CreatedCluster types.UID `json:"createdCluster,omitempty"`
	// Unowned are prefixes that a Replace has brought back without their control planes.
	Unowned []checkpoint.DeletedControlPlane `json:"unowned,omitempty"`
}

// Same reports whether two entries have the same job name and Backup. For the job of a Kubernetes application, it
// compares the control plane instead of the Backup. Each run of such a job may choose another Backup of the etcd.
func (entry HistoryEntry) Same(other HistoryEntry) bool {
	if entry.Job != other.Job || entry.ControlPlaneUID != other.ControlPlaneUID {
		return false
	}
	ofKubernetesApplication := entry.ControlPlaneUID != ""
	return ofKubernetesApplication || entry.BackupUID == other.BackupUID
}

// History returns the restore history of a cluster. A nil cluster has none, and an invalid annotation counts as empty.
func History(cluster *unstructured.Unstructured) []HistoryEntry {
	if cluster == nil {
		return nil
	}
	annotation := cluster.GetAnnotations()[backupsv1alpha1.AnnotationRestored]
	var history []HistoryEntry
	if json.Unmarshal([]byte(annotation), &history) != nil {
		return nil
	}
	return history
}

// CreatedBy returns the name of the RestoreJob that has created the cluster and has not failed, or "". The cluster of a
// rollback has none. The job may still be waiting for the API servers.
func CreatedBy(cluster *unstructured.Unstructured) string {
	for _, entry := range History(cluster) {
		if entry.CreatedCluster == cluster.GetUID() {
			return entry.Job
		}
	}
	return ""
}

// historyEntryOf returns the entry for a restore, or nil if it has no outcome yet.
func historyEntryOf(cp *checkpoint.Checkpoint) *HistoryEntry {
	if cp.Outcome == nil {
		return nil
	}
	return &HistoryEntry{
		Job:             cp.Job.Name,
		BackupUID:       cp.BackupUID,
		At:              cp.Outcome.At,
		ControlPlaneUID: cp.ControlPlaneUID,
		FromPrefix:      cp.FromPrefix,
	}
}

// InHistory reports whether the restore is already in the cluster's history, or has no entry to add.
func InHistory(cluster *unstructured.Unstructured, cp *checkpoint.Checkpoint) bool {
	entry := historyEntryOf(cp)
	if entry == nil {
		return true
	}
	for _, old := range History(cluster) {
		if old.Same(*entry) && old.At.Equal(&entry.At) {
			return true
		}
	}
	return false
}

// AddToHistory adds a successful restore to the cluster's history, in place of earlier entries of the same job and
// Backup. The checkpoint must have an outcome. failed means that the restore has written its data, but that
// an API server does not start on them.
func AddToHistory(cluster *unstructured.Unstructured, cp *checkpoint.Checkpoint, failed bool) error {
	entry := historyEntryOf(cp)
	if !cp.Live() && !failed {
		entry.CreatedCluster = cluster.GetUID()
	}
	history := slices.DeleteFunc(History(cluster), entry.Same)
	if cp.Findings != nil && len(cp.Findings.Unowned) > 0 {
		// The earlier entries describe data that this restore has replaced.
		for i := range history {
			history[i].Unowned = nil
		}
		entry.Unowned = cp.Findings.Unowned[:min(len(cp.Findings.Unowned), maxUnowned)]
	}
	history = append(history, *entry)

	raw, err := json.Marshal(trimHistory(history))
	if err != nil {
		return err
	}
	annotation := labels.Set{backupsv1alpha1.AnnotationRestored: string(raw)}
	cluster.SetAnnotations(labels.Merge(cluster.GetAnnotations(), annotation))
	return nil
}

// trimHistory shortens a history to MaxHistory. It always drops the oldest entry of the requester with the most
// entries, so that one Kubernetes application cannot displace the entries of the etcd's owner or of a neighbor.
// ControlPlaneUID identifies the requester, and is empty for the owner.
func trimHistory(history []HistoryEntry) []HistoryEntry {
	for len(history) > MaxHistory {
		entriesByRequester := map[string]int{}
		mostEntries := 0
		for _, entry := range history {
			entriesByRequester[entry.ControlPlaneUID]++
			mostEntries = max(mostEntries, entriesByRequester[entry.ControlPlaneUID])
		}

		oldest := slices.IndexFunc(history, func(entry HistoryEntry) bool {
			return entriesByRequester[entry.ControlPlaneUID] == mostEntries
		})
		history = slices.Delete(history, oldest, oldest+1)
	}
	return history
}
