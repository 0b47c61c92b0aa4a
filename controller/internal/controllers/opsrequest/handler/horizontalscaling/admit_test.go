package horizontalscaling

import (
	"testing"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/cozy-etcd/cozy-etcd/controller/api"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
)

// What Git says would be written again at once. An etcd whose Etcd is gone may be scaled here.
func TestAnEtcdInGitIsScaledThere(t *testing.T) {
	name := metav1.ObjectMeta{Namespace: "tenant", Name: "etcd"}
	wish := &gitopsv1alpha1.Etcd{ObjectMeta: name}
	wish.Spec.Replicas = ptr.To[int32](5)
	w := world(5, 3, true, true, true, true, true)
	w.Cluster = &etcdv1alpha2.EtcdCluster{ObjectMeta: name}
	w.Cluster.Annotations = map[string]string{gitopsv1alpha1.AnnotationWrapper: ""}

	w.Reader = fake.NewClientBuilder().WithScheme(api.NewScheme()).WithObjects(wish).Build()
	refusal, err := admit(t.Context(), w)
	require.NoError(t, err)
	require.Equal(t, opsv1alpha1.ReasonFollowsGit, refusal.Reason)
	require.Contains(t, refusal.Message, "says 5: commit spec.replicas there")

	w.Reader = fake.NewClientBuilder().WithScheme(api.NewScheme()).Build()
	refusal, err = admit(t.Context(), w)
	require.NoError(t, err)
	require.Nil(t, refusal)
}
