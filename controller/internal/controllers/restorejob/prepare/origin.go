package prepare

import (
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
)

// originOf returns what the review needs to know about a Backup. Cluster is the running EtcdCluster, or nil.
func originOf(backup *backupsv1alpha1.Backup, cluster *unstructured.Unstructured) checkpoint.Origin {
	var o checkpoint.Origin
	if planes, recorded := backupstrategy.ControlPlanesOf(backup); recorded {
		o.ControlPlanes = make([]checkpoint.OriginControlPlane, 0, len(planes))
		for _, p := range planes {
			o.ControlPlanes = append(o.ControlPlanes, checkpoint.OriginControlPlane{
				Name: p.Namespace + "/" + p.Name, UID: p.UID, Schema: p.DataStoreSchema, DataStore: p.DataStore,
				Version: p.KubernetesVersion, HalfRestored: p.HalfRestored,
			})
		}
	}
	if cluster == nil {
		return o
	}
	o.SameLineage = lineage.OfBackup(backup, cluster) == lineage.OfCluster(cluster)
	if uid := backup.Spec.DriverMetadata[backupsv1alpha1.MetadataClusterUID]; uid != "" {
		o.OtherCluster = uid != string(cluster.GetUID())
	} else {
		_, restored, _ := unstructured.NestedFieldNoCopy(cluster.Object, "spec", "bootstrap", "restore")
		o.OtherCluster = restored && cluster.GetCreationTimestamp().After(backup.Spec.TakenAt.Time)
	}
	return o
}
