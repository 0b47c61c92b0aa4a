package verifier

import (
	"context"
	"errors"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
)

// Remove deletes a Backup's object for good, with the versions that the bucket keeps of it, and then what belongs to it. What is not there any more is no error. Where only
// versions stay that no reader finds, it is a store.HiddenError, and all the rest is gone.
func (p *Prover) Remove(ctx context.Context, namespace string, source location.Source) error {
	if err := p.Credentials.Refresh(ctx, namespace, backupstrategy.Destination{
		Endpoint: source.Endpoint, Region: source.Region, ForcePathStyle: source.ForcePathStyle, CredentialsSecretName: source.CredentialsSecretName,
	}); err != nil {
		return err
	}
	from, err := p.store(ctx, namespace, source)
	if err != nil {
		return err
	}
	var hidden *store.HiddenError
	var left error
	for _, key := range append([]string{source.Key}, backupstrategy.Beside(source.Key)...) {
		if err := store.Purge(ctx, from, key); errors.As(err, &hidden) {
			left = errors.Join(left, err)
		} else if err != nil {
			return err
		}
	}
	return left
}
