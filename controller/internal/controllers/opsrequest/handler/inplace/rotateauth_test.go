package inplace

import (
	"context"
	"crypto/tls"
	"errors"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/cozy-etcd/cozy-etcd/controller/api"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/rolloutdiff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/tests/builder"
	"github.com/cozy-etcd/cozy-etcd/tests/env/etcdserver"
	"github.com/cozy-etcd/cozy-etcd/tests/env/snapshots"
)

// etcdWithAuth starts a real etcd with authentication as the only member of a cluster. The API server is a fake.
func etcdWithAuth(t *testing.T, password string) (*handler.Context, func(string) error) {
	t.Helper()
	path := snapshots.Tool(t, "etcd-3.6.11")
	s, err := etcdserver.Start(t.Context(), path, filepath.Join(t.TempDir(), "data"), "--bcrypt-cost=4")
	require.NoError(t, err)
	t.Cleanup(s.Stop)
	_, err = s.Client.UserAdd(t.Context(), rootUser, password)
	require.NoError(t, err)
	_, err = s.Client.UserGrantRole(t.Context(), rootUser, "root")
	require.NoError(t, err)
	_, err = s.Client.AuthEnable(t.Context())
	require.NoError(t, err)

	dialer := etcd.NetDialer{}
	require.NoError(t, dialer.Resolve.Set("*="+s.Address))
	cluster := builder.Cluster("t", "etcd").Build()
	rootSecret := &corev1.LocalObjectReference{Name: "s"}
	cluster.Spec.Auth = &etcdv1alpha2.AuthSpec{Enabled: true, RootCredentialsSecretRef: rootSecret}
	m := builder.Member(cluster, "etcd-a").Voter().Ready().Build()
	plaintext := func(context.Context, *unstructured.Unstructured) (*tls.Config, error) { return nil, nil }
	h := &handler.Context{
		Dialer: dialer, MemberClient: &members.Connector{TLS: plaintext},
		Cluster: cluster,
		Members: []*handler.Member{
			{Member: rolloutdiff.MemberOf(m, &corev1.Pod{}), Answer: observed.MemberStatus{Queried: true, HasLeader: true}},
		},
	}
	return h, func(password string) error { return login(t.Context(), h, password, nil) }
}

// Whichever write a controller dies at, applied or not, the next one resumes, and the Secret ends up with the password that etcd accepts.
func TestARotationIsNeverLost(t *testing.T) {
	h, accepts := etcdWithAuth(t, "first")
	secret := &corev1.Secret{Namespace: "t", Name: "s", Data: map[string][]byte{"password": []byte("first")}}
	writes := 0
	dies := 0
	done := false
	died := errors.New("the controller is dead")
	h.Client = fake.NewClientBuilder().WithScheme(api.NewScheme()).WithObjects(secret).WithInterceptorFuncs(interceptor.Funcs{
		Patch: func(ctx context.Context, c client.WithWatch, o client.Object, p client.Patch, options ...client.PatchOption) error {
			if writes++; writes != dies {
				return c.Patch(ctx, o, p, options...)
			}
			if done {
				require.NoError(t, c.Patch(ctx, o, p, options...))
			}
			return died
		},
	}).Build()
	h.Uncached = deps.Uncached{Reader: h.Client}
	now := func() map[string][]byte {
		require.NoError(t, h.Uncached.Get(t.Context(), client.ObjectKeyFromObject(secret), secret))
		return secret.Data
	}
	for i, c := range []struct {
		dies int
		done bool
	}{{0, false}, {1, false}, {1, true}, {2, false}, {2, true}} {
		previous := string(now()["password"])
		writes = 0
		dies = c.dies
		done = c.done
		h.Now = time.Date(2026, 3, 1, 12, i, 0, 0, time.UTC)
		h.Request = &opsv1alpha1.EtcdOpsRequest{Namespace: "t", UID: types.UID(rune('a' + i))}
		h.Members[0].Done = false
		for reconciles := 0; !h.Members[0].Done; reconciles++ {
			require.Less(t, reconciles, 6)
			if err := rotate(t.Context(), h); err != nil {
				require.ErrorIs(t, err, died)
			}
		}
		data := now()
		require.NotEqual(t, previous, string(data["password"]), "%+v", c)
		require.NoError(t, accepts(string(data["password"])), "%+v", c)
		require.ErrorIs(t, accepts(previous), etcd.ErrLoginRefused, "%+v", c)
		require.Equal(t, previous, string(data[keyPrevious+h.Now.Format(keyTimeFormat)]))
		require.NotContains(t, data, keyNext)
	}

	secret.Data["password"] = []byte("wrong")
	require.NoError(t, h.Client.Update(t.Context(), secret))
	h.Request.UID = "another"
	dies = 0
	require.NoError(t, rotate(t.Context(), h))
	err := rotate(t.Context(), h)
	require.Equal(t, opsv1alpha1.ReasonPasswordUnknown, fault.ReasonOf(err, ""))
	require.NotContains(t, err.Error(), "wrong")
	require.NotContains(t, err.Error(), string(now()[keyNext]))
}

// The refusal names the controller that would restore the previous password.
func TestASecretManagedByAnotherControllerIsRefused(t *testing.T) {
	applied := metav1.ManagedFieldsEntry{
		Manager: "kustomize-controller", Operation: metav1.ManagedFieldsOperationApply,
		FieldsV1: metav1.NewFieldsV1(`{"f:data":{"f:password":{}}}`),
	}
	require.Nil(t, checkSecretOwner(&corev1.Secret{}))
	managed := metav1.ObjectMeta{ManagedFields: []metav1.ManagedFieldsEntry{applied}}
	require.Contains(t, checkSecretOwner(&corev1.Secret{ObjectMeta: managed}).Message, "kustomize-controller applies")
	for _, c := range []struct {
		key, value string
		refused    bool // Flux still applies the Secret
	}{
		{"ssa", "IfNotPresent", false}, {"ssa", "Ignore", false}, {"reconcile", "disabled", false},
		{"ssa", "Merge", true}, {"ssa", "Override", true}, {"reconcile", "enabled", true},
		{"prune", "disabled", true}, {"force", "disabled", true}, {"substitute", "disabled", true},
	} {
		managed.Annotations = map[string]string{"kustomize.toolkit.fluxcd.io/" + c.key: c.value}
		require.Equal(t, c.refused, checkSecretOwner(&corev1.Secret{ObjectMeta: managed}) != nil, "%s: %s", c.key, c.value)
	}
	owner := metav1.NewControllerRef(&corev1.Pod{Name: "x"},
		corev1.SchemeGroupVersion.WithKind("ExternalSecret"))
	owned := metav1.ObjectMeta{OwnerReferences: []metav1.OwnerReference{*owner}}
	require.Contains(t, checkSecretOwner(&corev1.Secret{ObjectMeta: owned}).Message, `ExternalSecret "x"`)
}
