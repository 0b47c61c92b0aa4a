package opsrequest

import (
	"fmt"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/specdiff"
)

// keptQuota records that a rollback left a member with its new quota.
type keptQuota struct {
	Quota int64 `json:"quota"`
	// DBSize is the size of the largest database, or 0 if no member responded.
	DBSize int64 `json:"dbSize,omitempty"`
}

// rollbackValues returns the values that a member is rolled back to. A raised quota stays unless the database is known to fit into the
// previous one: a member above its quota raises the NOSPACE alarm, which stops the writes of the whole cluster.
func (r restartRecord) rollbackValues(dbSize int64) (*handler.Values, *keptQuota) {
	if r.Previous == nil || r.Desired == nil {
		return r.Previous, nil
	}
	previous, raised := specdiff.Quota(r.Previous.Options), specdiff.Quota(r.Desired.Options)
	if raised <= previous || dbSize > 0 && handler.Fits(dbSize, previous) {
		return r.Previous, nil
	}
	values, options := *r.Previous, etcdv1alpha2.EtcdOptions{}
	if values.Options != nil {
		options = *values.Options
	}
	options.QuotaBackendBytes, values.Options = &raised, &options
	return &values, &keptQuota{Quota: raised, DBSize: dbSize}
}

// notice completes a message about the rollback. It is empty for nil.
func (k *keptQuota) notice() string {
	switch {
	case k == nil:
		return ""
	case k.DBSize == 0:
		return fmt.Sprintf(". It keeps the new quota of %d bytes, because no member reported the size of the database", k.Quota)
	}
	return fmt.Sprintf(". It keeps the new quota of %d bytes, because the database of %d bytes does not fit into the previous one",
		k.Quota, k.DBSize)
}
