package gitops

import (
	"testing"

	"github.com/stretchr/testify/require"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
)

func TestDefragmentScheduleIsMirroredToTheCluster(t *testing.T) {
	p := &reconcileContext{etcd: &gitopsv1alpha1.Etcd{}, live: etcdv1alpha2.WholeCluster()}
	p.setMetadata(p.live)
	require.True(t, p.metadataSynced())
	p.etcd.Annotations = map[string]string{gitopsv1alpha1.AnnotationDefragment: "@hourly"}
	require.False(t, p.metadataSynced())
	p.setMetadata(p.live)
	require.Equal(t, "@hourly", p.live.GetAnnotations()[gitopsv1alpha1.AnnotationDefragment])
	p.etcd.Annotations = nil
	require.False(t, p.metadataSynced())
	p.setMetadata(p.live)
	require.NotContains(t, p.live.GetAnnotations(), gitopsv1alpha1.AnnotationDefragment)
}
