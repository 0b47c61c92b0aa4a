package retention

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

// fakeClusterReads answers every read of EtcdClusters with the same one, and counts the reads.
type fakeClusterReads struct {
	client.Client
	cluster *unstructured.Unstructured
	count   int
}

func (f *fakeClusterReads) Get(_ context.Context, _ client.ObjectKey, o client.Object, _ ...client.GetOption) error {
	f.count++
	f.cluster.DeepCopyInto(o.(*unstructured.Unstructured))
	return nil
}

func (f *fakeClusterReads) List(ctx context.Context, list client.ObjectList, opts ...client.ListOption) error {
	clusters, ok := list.(*unstructured.UnstructuredList)
	if !ok {
		return f.Client.List(ctx, list, opts...)
	}
	f.count++
	clusters.Items = []unstructured.Unstructured{*f.cluster}
	return nil
}

func (s *fixture) freezeCluster() *fakeClusterReads {
	s.Helper()
	cluster, err := lineage.RunningCluster(s.Context(), s.r.Uncached, s.namespace, s.plan.Spec.ApplicationRef.Name)
	require.NoError(s, err)
	return &fakeClusterReads{Client: s.r.Client, cluster: cluster}
}

func TestTheCensusReadsClustersFromTheCache(t *testing.T) {
	s := newFixture(t, keepOne)
	s.backups(2)
	uncached := s.freezeCluster()
	s.r.Uncached = deps.Uncached{Reader: uncached}
	require.NoError(t, s.r.census(t.Context(), s.namespace))
	require.Zero(t, uncached.count)
}

func TestTheCensusRecordsNoLineageFromAStaleCache(t *testing.T) {
	s := newFixture(t, keepOne)
	s.replaceCluster(restored(""))
	s.r.Client = s.freezeCluster()
	s.replaceCluster(restored("another"))
	s.load("scheduled")
	require.NoError(t, s.r.census(t.Context(), s.namespace))
	require.NotContains(t, s.get("scheduled").Annotations, backupsv1alpha1.AnnotationLineage)
}
