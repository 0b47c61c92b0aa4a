package steps

import (
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/cozy-etcd/cozy-etcd/controller/api"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/tests/builder"
)

func TestAMemberWithoutPodAndClaimIsNotCountedAsReady(t *testing.T) {
	cluster := &unstructured.Unstructured{}
	cluster.SetName("etcd")
	cluster.SetUID("cluster")
	claim := &corev1.PersistentVolumeClaim{Name: "data-only"}
	owner, err := etcdv1alpha2.ClusterOf(cluster)
	require.NoError(t, err)
	member := builder.Member(owner, "only").Voter().Ready().Build()
	member.Annotations = map[string]string{opsv1alpha1.AnnotationPodMissing: "it is refused"}
	member.Status.PVCName = claim.Name
	server := fake.NewClientBuilder().WithScheme(api.NewScheme()).WithObjects(member, claim).Build()
	tools := &Tools{Uncached: deps.Uncached{Reader: server}}
	rc := &Context{Tools: tools, Job: &backupsv1alpha1.RestoreJob{}, Cluster: cluster}

	votes, err := rc.CountVoters(t.Context())
	require.NoError(t, err)
	require.True(t, votes.CanServe(), "an intact volume still needs a safety snapshot")

	require.NoError(t, server.Delete(t.Context(), claim))
	votes, err = rc.CountVoters(t.Context())
	require.NoError(t, err)
	require.False(t, votes.CanServe())
}
