package restorecleanup

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/yaml"

	"github.com/cozy-etcd/cozy-etcd/controller/api"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps/depstest"
)

func TestAStoredMemberReleasesItsSecretOnceItsPodIsGone(t *testing.T) {
	sample, err := os.ReadFile("../../../api/testdata/format-9/etcdmember.yaml")
	require.NoError(t, err)
	member := &etcdv1alpha2.EtcdMember{}
	require.NoError(t, yaml.UnmarshalStrict(sample, member))
	require.NotEmpty(t, member.Annotations)
	cluster := fake.NewClientBuilder().WithScheme(api.NewScheme()).Build()
	require.NoError(t, cluster.Create(t.Context(), member))

	r := &Seeds{Common: depstest.New(cluster, nil, nil)}
	require.NoError(t, r.detach(t.Context(), member))

	detached := &etcdv1alpha2.EtcdMember{}
	require.NoError(t, cluster.Get(t.Context(), client.ObjectKeyFromObject(member), detached))
	require.Empty(t, detached.Annotations)
}

func TestASecretThatThePodCanDoWithoutIsNotProtected(t *testing.T) {
	reference := &corev1.SecretKeySelector{Name: "credentials", Key: etcdv1alpha2.AccessKeyIDKey}
	pod := &corev1.Pod{}
	pod.Spec.InitContainers = []corev1.Container{{
		Name: "restore",
		Env:  []corev1.EnvVar{{Name: reference.Key, ValueFrom: &corev1.EnvVarSource{SecretKeyRef: reference}}},
	}}
	require.Equal(t, "credentials", restoreSecretOf(pod))

	reference.Optional = new(true)
	require.Empty(t, restoreSecretOf(pod))
}
