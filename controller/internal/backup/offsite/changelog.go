package offsite

import (
	"context"
	"maps"
	"time"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/mirror"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/logstate"
)

// SigningKeys returns the keys that may have signed a change log in the mirror: those that the cluster trusts, and those in the mirror,
// unless tenants can write it.
func (m *Mirror) SigningKeys(ctx context.Context) (changelog.Keys, error) {
	trusted, err := logstate.TrustedKeys(ctx, m.opener.Reader, m.opener.Namespace)
	if err != nil {
		return nil, err
	}
	if err := m.CheckSeparate(ctx); fault.ClassOf(err) == fault.Terminal {
		return trusted, nil
	} else if err != nil {
		return nil, err
	}
	keys, err := m.Bucket.Keys(ctx)
	if err != nil {
		return nil, err
	}
	maps.Copy(keys, trusted)
	return keys, nil
}

// Protection returns the recipients and the lock of an object that is written now.
func (s Settings) Protection(now time.Time) mirror.Protection {
	p := mirror.Protection{Recipients: s.Recipients}
	if s.Retention.Lock > 0 {
		p.Lock = store.Lock{Mode: s.LockMode, Until: now.Add(s.Retention.Lock)}
	}
	return p
}
