package stage

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
)

// ControlPlane creates a control plane with the prefix /schema/ in the tenant's etcd, and deletes it when the test
// ends. Its one Pod runs no API server.
func ControlPlane(t testing.TB, tenant *harness.Tenant, name, schema string) *kamajiv1alpha1.TenantControlPlane {
	t.Helper()
	tcp, err := tenant.CreateControlPlane(t.Context(), name, schema)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, tenant.Client.Delete(context.Background(), tcp)) })
	return tcp
}

// Certificate creates a copy of one of the chart's certificates, signed by another CA.
func Certificate(t *testing.T, tenant *harness.Tenant, name, like, issuer string) {
	t.Helper()
	certificate := &unstructured.Unstructured{}
	certificate.SetAPIVersion("cert-manager.io/v1")
	certificate.SetKind("Certificate")
	key := client.ObjectKey{Namespace: tenant.Namespace, Name: like}
	require.NoError(t, tenant.Client.Get(t.Context(), key, certificate))
	other := &unstructured.Unstructured{Object: map[string]any{"spec": certificate.Object["spec"]}}
	other.SetGroupVersionKind(certificate.GroupVersionKind())
	other.SetNamespace(tenant.Namespace)
	other.SetName(name)
	require.NoError(t, unstructured.SetNestedField(other.Object, name, "spec", "secretName"))
	require.NoError(t, unstructured.SetNestedField(other.Object, issuer, "spec", "issuerRef", "name"))
	require.NoError(t, tenant.Client.Create(t.Context(), other))
	require.Eventually(t, func() bool {
		secret := &corev1.Secret{}
		err := tenant.Client.Get(t.Context(), client.ObjectKeyFromObject(other), secret)
		return err == nil && len(secret.Data[corev1.TLSCertKey]) > 0
	}, time.Minute, harness.Poll)
}
