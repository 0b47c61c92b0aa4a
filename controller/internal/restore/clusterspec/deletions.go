package clusterspec

import (
	"encoding/json"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

// maxDeletions bounds the list of deletions. The Backups show the earlier ones.
const maxDeletions = 50

// Deletion is the deletion of a control plane that the controller has seen. It is stored in an annotation of the
// EtcdCluster, so that it outlives a loss of the etcd's data.
type Deletion struct {
	UID string      `json:"uid"`
	At  metav1.Time `json:"at"`
}

// Deletions returns the recorded deletions, oldest first. A nil cluster has none, and an invalid annotation counts as empty.
func Deletions(cluster *unstructured.Unstructured) []Deletion {
	if cluster == nil {
		return nil
	}
	var deletions []Deletion
	if json.Unmarshal([]byte(cluster.GetAnnotations()[backupsv1alpha1.AnnotationDeletedControlPlanes]), &deletions) != nil {
		return nil
	}
	return deletions
}

// AddDeletion records a deletion in a cluster, unless it has that UID already.
func AddDeletion(cluster *unstructured.Unstructured, deletion Deletion) error {
	deletions := Deletions(cluster)
	if slices.ContainsFunc(deletions, func(known Deletion) bool { return known.UID == deletion.UID }) {
		return nil
	}
	deletions = append(deletions, deletion)
	raw, err := json.Marshal(deletions[max(0, len(deletions)-maxDeletions):])
	if err != nil {
		return err
	}
	annotation := labels.Set{backupsv1alpha1.AnnotationDeletedControlPlanes: string(raw)}
	cluster.SetAnnotations(labels.Merge(cluster.GetAnnotations(), annotation))
	return nil
}
