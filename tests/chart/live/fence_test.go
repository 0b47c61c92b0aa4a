package live

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	admissionregistrationv1 "k8s.io/api/admissionregistration/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/tests/chart"
)

// The controller is installed, uninstalled and reinstalled under the same and another name. Each installation enforces the fence,
// and leaves no policy behind.
func fencesAfterEachInstall(t *testing.T, f *fixture) {
	ctx := t.Context()
	// The policy that a quick-start release leaves would block the installation.
	for _, left := range []client.Object{
		&admissionregistrationv1.ValidatingAdmissionPolicy{}, &admissionregistrationv1.ValidatingAdmissionPolicyBinding{},
	} {
		left.SetName("etcd-in-use.cozy-etcd.io")
		require.NoError(t, client.IgnoreNotFound(f.Client.Delete(ctx, left)))
	}
	dir := chart.Root() + "/charts/etcd-controller"
	v := values{"crds": values{"install": false, "ops": false}}
	for i, at := range []struct{ namespace, release string }{
		{"system-a", "etcd-controller"}, {"system-a", "etcd-controller"}, {"system-b", "backups"},
	} {
		require.NoError(t, f.Namespace(ctx, at.namespace))
		_, err := f.helm.Install(ctx, at.namespace, at.release, dir, v)
		require.NoError(t, err)
		_, err = f.helm.Upgrade(ctx, at.namespace, at.release, dir, v)
		require.NoError(t, err)
		empty := f.fencedOff(t, fmt.Sprintf("fenced-%d", i))
		refused := func() bool { return apierrors.IsForbidden(f.Client.Create(ctx, empty.DeepCopy(), client.DryRunAll)) }
		require.Eventually(t, refused, time.Minute, 50*time.Millisecond, "install %d, as %s in %s", i+1, at.release, at.namespace)
		require.NoError(t, f.helm.Uninstall(at.namespace, at.release))
		require.Eventually(t, func() bool { return !refused() }, time.Minute, 50*time.Millisecond, "the API server unloads the policy")

		left := &admissionregistrationv1.ValidatingAdmissionPolicyList{}
		require.NoError(t, f.Client.List(ctx, left, client.MatchingLabels{"app.kubernetes.io/instance": at.release}))
		require.Empty(t, left.Items)
	}
}

// fencedOff creates a namespace with an active restore fence, and returns an EtcdCluster that the fence blocks.
func (f *fixture) fencedOff(t *testing.T, namespace string) *unstructured.Unstructured {
	t.Helper()
	fenced := metav1.ObjectMeta{Name: namespace, Annotations: map[string]string{"fence.cozy-etcd.io/etcd": "job http://s3/b/k"}}
	require.NoError(t, f.Client.Create(t.Context(), &corev1.Namespace{ObjectMeta: fenced}))
	objects, err := chart.Objects(chart.Request{Namespace: namespace})
	require.NoError(t, err)
	for _, o := range objects {
		if o.GetKind() == "EtcdCluster" {
			return o
		}
	}
	t.Fatal("the tenant's chart renders no EtcdCluster")
	return nil
}
