package targets

import (
	"strconv"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/verificationpolicy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
)

// SetBackup describes the restored Backup in a checkpoint. cluster is the running EtcdCluster, or nil.
func SetBackup(
	cp *checkpoint.Checkpoint, backup *backupsv1alpha1.Backup, source location.Source,
	cluster *unstructured.Unstructured,
) {
	cp.Source = source
	cp.TakenAt = backup.Spec.TakenAt
	cp.EtcdVersion = backup.Spec.DriverMetadata[backupsv1alpha1.MetadataEtcdVersion]
	cp.Revision = recordedRevision(backup)
	cp.Strategy = backup.Spec.StrategyRef.Name
	cp.Parameters = verificationpolicy.ParametersOf(backup)
	cp.Lineage = lineage.OfBackup(backup, cluster)
	cp.Origin = originOf(backup, cluster)

	cp.HalfRestored = backupstrategy.ControlPlanesIn(backup).HalfRestored()
}

// recordedRevision returns the revision in a Backup's metadata, or 0 if it is missing or invalid.
func recordedRevision(backup *backupsv1alpha1.Backup) int64 {
	revision, err := strconv.ParseInt(backup.Spec.DriverMetadata[backupsv1alpha1.MetadataRevision], 10, 64)
	if err != nil {
		return 0
	}
	return max(revision, 0)
}

// originOf returns what a restore needs to know about a Backup. cluster is the running EtcdCluster, or nil.
func originOf(backup *backupsv1alpha1.Backup, cluster *unstructured.Unstructured) checkpoint.Origin {
	origin := checkpoint.Origin{SafetySnapshot: backup.Spec.DriverMetadata[backupsv1alpha1.MetadataSafetyFor] != ""}

	if controlPlanes := backupstrategy.ControlPlanesIn(backup); controlPlanes.Recorded() {
		origin.ControlPlanes = make([]checkpoint.OriginControlPlane, 0, len(controlPlanes))
		for _, controlPlane := range controlPlanes {
			origin.ControlPlanes = append(origin.ControlPlanes, checkpoint.OriginControlPlane{
				Name:         controlPlane.QualifiedName(),
				UID:          controlPlane.UID,
				Schema:       controlPlane.DataStoreSchema,
				DataStore:    controlPlane.DataStore,
				Overrides:    controlPlane.Overrides,
				Version:      controlPlane.KubernetesVersion,
				HalfRestored: controlPlane.HalfRestored,
				NotWhole:     controlPlane.NotWhole,
			})
		}
	}

	if cluster != nil {
		origin.SameLineage = continuesHistory(cluster, backup)
		origin.OtherCluster = isOfOtherCluster(backup, cluster)
	}
	return origin
}

// continuesHistory reports whether the running cluster serves the same control planes and disks as the etcd of a Backup.
// A loss of data starts a new lineage, but does not change that.
func continuesHistory(cluster *unstructured.Unstructured, backup *backupsv1alpha1.Backup) bool {
	running := lineage.OfCluster(cluster)
	if running == lineage.OfBackup(backup, cluster) || lineage.LostData(cluster) {
		return true
	}
	return lineage.BeganOn(running, backup.Spec.DriverMetadata[backupsv1alpha1.MetadataClusterUID])
}

// isOfOtherCluster reports whether a Backup may be of another EtcdCluster than the running cluster.
func isOfOtherCluster(backup *backupsv1alpha1.Backup, cluster *unstructured.Unstructured) bool {
	if backupstrategy.KindOf(backup) == backupstrategy.FromFile {
		return true // The file does not say which etcd its revisions are of.
	}
	if uid := backup.Spec.DriverMetadata[backupsv1alpha1.MetadataClusterUID]; uid != "" {
		return uid != string(cluster.GetUID())
	}

	// The Backup does not record its cluster. If a restore created the running cluster after the Backup was taken, the
	// Backup must be of another cluster.
	_, restored, _ := unstructured.NestedFieldNoCopy(cluster.Object, "spec", "bootstrap", "restore")
	return restored && cluster.GetCreationTimestamp().After(backup.Spec.TakenAt.Time)
}
