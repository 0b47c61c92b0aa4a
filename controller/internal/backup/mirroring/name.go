package mirroring

import (
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/mirror"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
)

// NameOfCopy returns the name that a Backup's copy has in every mirror. checksum is that of its snapshot.
func NameOfCopy(backup *backupsv1alpha1.Backup, checksum string) (mirror.Name, error) {
	return mirror.NewName(mirror.Origin{
		Namespace:   backup.Namespace,
		Application: backup.Spec.ApplicationRef.Name,
		Lineage:     lineage.OfBackup(backup, nil), // without regard to a running cluster
		UID:         string(backup.UID),
		Checksum:    checksum,
		TakenAt:     backup.Spec.TakenAt.Time,
		Created:     backup.CreationTimestamp.Time,
	})
}
