package steps

import (
	"context"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/mirroring"
)

// SourceOf returns the S3 object of a Backup, with its copies on mirrors. A terminal error says why the object must not
// be read.
func (t *Tools) SourceOf(ctx context.Context, backup *backupsv1alpha1.Backup) (location.Source, error) {
	source, err := t.Sources.Source(ctx, backup)
	if err != nil {
		return location.Source{}, err
	}
	source.Copies = copiesOf(backup)
	return source, nil
}

// maxCopies bounds how many mirrors a restore tries, because tenants can edit the list of copies in a Backup.
const maxCopies = 8

// copiesOf returns the copies that can stand in for a Backup's primary object.
func copiesOf(backup *backupsv1alpha1.Backup) []location.Copy {
	recorded := mirroring.CopiesOf(backup)
	if len(recorded) > maxCopies {
		recorded = recorded[:maxCopies]
	}

	var copies []location.Copy
	for _, entry := range recorded {
		copies = append(copies, location.Copy{
			Mirror:          entry.Mirror,
			Name:            entry.Stored.Name,
			ManifestVersion: entry.Stored.Manifest.Version,
		})
	}
	return copies
}
