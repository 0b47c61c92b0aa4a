package gitops

import (
	"testing"

	"github.com/stretchr/testify/require"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
)

// The schedule of the Etcd is that of the cluster, and goes with it.
func TestTheScheduleFollowsGit(t *testing.T) {
	p := &reconcileContext{etcd: &gitopsv1alpha1.Etcd{}, live: etcdv1alpha2.WholeCluster()}
	p.markOn(p.live)
	require.True(t, p.marked())
	p.etcd.Annotations = map[string]string{gitopsv1alpha1.AnnotationDefragment: "@hourly"}
	require.False(t, p.marked())
	p.markOn(p.live)
	require.Equal(t, "@hourly", p.live.GetAnnotations()[gitopsv1alpha1.AnnotationDefragment])
	p.etcd.Annotations = nil
	require.False(t, p.marked())
	p.markOn(p.live)
	require.NotContains(t, p.live.GetAnnotations(), gitopsv1alpha1.AnnotationDefragment)
}
