package steps

import (
	"context"
	"strconv"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/proving"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/offsite"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
)

// SourceOf returns the object of a Backup, with its copies. A terminal error says why it must not be read.
func (t *Tools) SourceOf(ctx context.Context, backup *backupsv1alpha1.Backup) (location.Source, error) {
	source, err := t.Sources.Source(ctx, backup)
	source.Copies = copiesOf(backup)
	return source, err
}

// maxCopies bounds how many mirrors a Backup, which tenants can edit, makes a restore try.
const maxCopies = 8

// copiesOf returns the copies that can stand in for a Backup's primary object.
func copiesOf(b *backupsv1alpha1.Backup) []location.Copy {
	var copies []location.Copy
	records := offsite.CopiesOf(b)
	for _, r := range records[:min(len(records), maxCopies)] {
		copies = append(copies, location.Copy{Mirror: r.Mirror, Name: r.Stored.Name, ManifestVersion: r.Stored.Manifest.Version})
	}
	return copies
}

// setBackup describes the restored Backup in a checkpoint. Cluster is the running EtcdCluster, or nil.
func setBackup(cp *checkpoint.Checkpoint, b *backupsv1alpha1.Backup, source location.Source, cluster *unstructured.Unstructured) {
	cp.Source, cp.TakenAt, cp.EtcdVersion = source, b.Spec.TakenAt, b.Spec.DriverMetadata[backupsv1alpha1.MetadataEtcdVersion]
	cp.Revision = 0
	if revision, err := strconv.ParseInt(b.Spec.DriverMetadata[backupsv1alpha1.MetadataRevision], 10, 64); err == nil && revision > 0 {
		cp.Revision = revision
	}
	cp.Strategy, cp.Parameters = b.Spec.StrategyRef.Name, proving.ParametersOf(b)
	cp.Lineage, cp.Origin = lineage.OfBackup(b, cluster), originOf(b, cluster)
	controlPlanes, _ := backupstrategy.ControlPlanesOf(b)
	cp.HalfRestored = backupstrategy.HalfRestored(controlPlanes)
}

// originOf returns what the review needs to know about a Backup. Cluster is the running EtcdCluster, or nil.
func originOf(backup *backupsv1alpha1.Backup, cluster *unstructured.Unstructured) checkpoint.Origin {
	o := checkpoint.Origin{SafetySnapshot: backup.Spec.DriverMetadata[backupsv1alpha1.MetadataSafetyFor] != ""}
	if controlPlanes, recorded := backupstrategy.ControlPlanesOf(backup); recorded {
		o.ControlPlanes = make([]checkpoint.OriginControlPlane, 0, len(controlPlanes))
		for _, p := range controlPlanes {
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
