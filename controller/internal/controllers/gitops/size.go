package gitops

import (
	"context"
	"fmt"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/remedies"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/rolloutdiff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/preflight"
)

// sizeRefusal explains why the namespace would not admit volumes of a new size, or returns "". The size must be refused
// before it is written, because the EtcdCluster never accepts a smaller size again.
func (rc *reconcileContext) sizeRefusal(ctx context.Context) (string, error) {
	resized := &etcdv1alpha2.EtcdCluster{Spec: rc.spec}
	resized.Namespace = rc.etcd.Namespace
	resized.Name = rc.etcd.Name

	// A cluster that is scaled to zero keeps one volume.
	volumes := max(1, rolloutdiff.Replicas(rc.spec))
	if rc.cluster != nil {
		if rc.spec.Storage.Size.Cmp(rc.cluster.Spec.Storage.Size) <= 0 {
			return "", nil
		}
		// The volumes grow before members are removed.
		volumes = max(volumes, rolloutdiff.Replicas(rc.cluster.Spec))
	}
	resized.Spec.Replicas = new(int32(volumes))

	checks := &preflight.Checks{Reader: rc.Uncached}
	refusal, err := checks.SizeRefusal(ctx, resized)
	if err != nil || refusal == "" {
		return "", err
	}
	return fmt.Sprintf("spec.storage.size %s does not fit the namespace. %s. Or commit another size",
		&rc.spec.Storage.Size, refusal), nil
}

// describeShrinkingVolume explains that the spec asks for a smaller volume than the cluster has, or returns "".
func (rc *reconcileContext) describeShrinkingVolume() string {
	wanted := rc.spec.Storage.Size
	live := rc.cluster.Spec.Storage.Size
	if wanted.Cmp(live) >= 0 {
		return ""
	}

	remedy := remedies.LowerSize
	if !rc.state.Cluster.Started && !rc.state.HadData {
		remedy = fmt.Sprintf("If no member has ever run, it holds no data, and is recreated with the new size after: "+
			"kubectl -n %s delete etcdcluster %s", rc.etcd.Namespace, rc.etcd.Name)
	}
	return fmt.Sprintf("spec.storage.size: %s is less than the %s of the EtcdCluster, which cannot shrink: "+
		"use %s or more. %s", &wanted, &live, &live, remedy)
}
