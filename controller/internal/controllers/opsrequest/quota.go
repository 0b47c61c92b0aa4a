package opsrequest

import (
	"fmt"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/rolloutdiff"
)

// keptQuota records that a rollback left a member with its new quota.
type keptQuota struct {
	Quota int64 `json:"quota"`
	// DBSize is the size of the largest database, or 0 if no member responded.
	DBSize int64 `json:"dbSize,omitempty"`
}

// rollbackValues returns the values that a member is rolled back to. dbSize is the size of the largest database, or 0
// if that is unknown.
//
// A raised quota is kept, unless the database is known to fit into the previous quota. A member above its quota would
// raise the NOSPACE alarm, which stops the writes of the whole cluster.
func (r restartRecord) rollbackValues(dbSize int64) (*handler.Values, *keptQuota) {
	if r.Previous == nil || r.Desired == nil {
		return r.Previous, nil
	}

	previousQuota := rolloutdiff.Quota(r.Previous.Options)
	newQuota := rolloutdiff.Quota(r.Desired.Options)
	raised := newQuota > previousQuota
	knownToFit := dbSize > 0 && handler.Fits(dbSize, previousQuota)
	if !raised || knownToFit {
		return r.Previous, nil
	}

	// The values and their options are copied, so that the record keeps the true previous values.
	var options etcdv1alpha2.EtcdOptions
	if r.Previous.Options != nil {
		options = *r.Previous.Options
	}
	options.QuotaBackendBytes = &newQuota
	values := *r.Previous
	values.Options = &options
	return &values, &keptQuota{Quota: newQuota, DBSize: dbSize}
}

// notice returns a sentence to append to a message about the rollback. It is empty if k is nil.
func (k *keptQuota) notice() string {
	if k == nil {
		return ""
	}
	if k.DBSize == 0 {
		return fmt.Sprintf(". It keeps the new quota of %d bytes, "+
			"because no member reported the size of the database", k.Quota)
	}
	return fmt.Sprintf(". It keeps the new quota of %d bytes, "+
		"because the database of %d bytes does not fit into the previous one", k.Quota, k.DBSize)
}
