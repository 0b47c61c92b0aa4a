package lineage

import (
	"context"
	"crypto/sha256"
	"fmt"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

// +kubebuilder:rbac:groups=etcd-operator.cozystack.io,resources=etcdclusters,verbs=patch

// Next returns the lineage that a cluster starts if it loses data. The ID ends with the cluster's UID, so it is invalid
// on any other cluster. It is not random, so that all who notice the same loss agree on it.
func Next(cluster *unstructured.Unstructured) string {
	previous := sha256.Sum256([]byte(OfCluster(cluster)))
	return fmt.Sprintf("%x-%s", previous[:shortLength/2], cluster.GetUID())
}

// BeganOn reports whether the cluster with this UID is the first cluster of a lineage.
func BeganOn(lineage, clusterUID string) bool {
	return lineage == clusterUID || strings.HasSuffix(lineage, "-"+clusterUID)
}

// LostData reports whether a cluster has started a new lineage, because its revision went back.
func LostData(cluster *unstructured.Unstructured) bool {
	stamped := cluster.GetAnnotations()[backupsv1alpha1.AnnotationLineage]
	return stamped != "" && BeganOn(stamped, string(cluster.GetUID()))
}

// StartNext moves a cluster whose revision went back to its Next lineage, and updates the given object. It returns a
// conflict if the cluster has changed since it was read.
func StartNext(ctx context.Context, c client.Client, cluster *unstructured.Unstructured) error {
	stamped := cluster.DeepCopy()
	annotation := labels.Set{backupsv1alpha1.AnnotationLineage: Next(cluster)}
	stamped.SetAnnotations(labels.Merge(cluster.GetAnnotations(), annotation))
	patch := client.MergeFromWithOptions(cluster, client.MergeFromWithOptimisticLock{})
	if err := c.Patch(ctx, stamped, patch); err != nil {
		return fmt.Errorf("start a new lineage for EtcdCluster %q, whose revision went back: %w", cluster.GetName(), err)
	}
	log.FromContext(ctx).Info("etcd's revision went back, so it starts a new lineage",
		"cluster", cluster.GetName(), "previous", OfCluster(cluster), "lineage", OfCluster(stamped))
	*cluster = *stamped
	return nil
}
