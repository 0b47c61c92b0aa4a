package mirroring

import (
	"context"
	"maps"
	"time"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/mirror"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
)

// SigningKeys returns the public keys that may have signed a change log in the mirror. These are the keys that the
// cluster trusts, and the keys stored in the mirror. If tenants can write the mirror's bucket, they could add a key of
// their own, so only the cluster's keys are returned then.
func (m *Mirror) SigningKeys(ctx context.Context) (changelog.Keys, error) {
	trusted, err := changelogstate.TrustedKeys(ctx, m.opener.Reader, m.opener.Namespace)
	if err != nil {
		return nil, err
	}

	// CheckSeparate returns a terminal error if the mirror shares its bucket with a BackupClass.
	err = m.CheckSeparate(ctx)
	tenantsCanWrite := fault.ClassOf(err) == fault.Terminal
	if tenantsCanWrite {
		return trusted, nil
	}
	if err != nil {
		return nil, err
	}

	keys, err := m.Bucket.Keys(ctx)
	if err != nil {
		return nil, err
	}
	maps.Copy(keys, trusted)
	return keys, nil
}

// Protection returns the recipients and the object lock for an object that is written to the mirror now.
func (s Settings) Protection(now time.Time) mirror.Protection {
	protection := mirror.Protection{Recipients: s.Recipients}
	if s.Retention.Lock > 0 {
		protection.Lock = store.Lock{Mode: s.LockMode, Until: now.Add(s.Retention.Lock)}
	}
	return protection
}
