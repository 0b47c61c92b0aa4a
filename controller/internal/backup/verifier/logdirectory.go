package verifier

import (
	"context"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
)

// LogArchive opens the change logs beside a snapshot in the primary store, for reading.
func (v *Verifier) LogArchive(ctx context.Context, namespace string, source location.Source) (changelog.Archive, error) {
	from, err := v.store(ctx, namespace, source)
	if err != nil {
		return nil, err
	}
	return changelog.Beside(from, source.Key), nil
}
