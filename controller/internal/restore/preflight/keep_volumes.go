package preflight

import (
	"context"
	"time"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

// CheckKeepOldVolumes runs those checks of a recreation that depend on the option keepOldVolumes, with that option set.
// A terminal error is a refusal. Any other error means that the answer is unknown.
func (c *Checks) CheckKeepOldVolumes(ctx context.Context, cluster *etcdv1alpha2.EtcdCluster, now time.Time) error {
	r := Recreation{Cluster: cluster, ClusterExists: true, RetainsVolumes: true, Now: now}
	if err := r.checkStorage(ctx, c); err != nil {
		return err
	}
	return r.checkVolumes(ctx, c)
}
