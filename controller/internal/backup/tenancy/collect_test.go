package tenancy

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/yaml"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/sealing"
	"github.com/cozy-etcd/cozy-etcd/controller/api"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

func release(namespace, name, kind, values string) string {
	return fmt.Sprintf(`{apiVersion: helm.toolkit.fluxcd.io/v2, kind: HelmRelease, spec: {values: {%s}},
		metadata: {namespace: %s, name: %s, labels: {apps.cozystack.io/application.kind: %s}}}`,
		values, namespace, name, kind)
}

func plan(kind, metadata string) string {
	return fmt.Sprintf(`{apiVersion: backups.cozystack.io/v1alpha1, kind: Plan, metadata: {namespace: tenant-a, %s},
		spec: {applicationRef: {kind: %s, name: etcd}, backupClassName: cozy-etcd, schedule: {cron: "@daily"}}}`,
		metadata, kind)
}

func objectOf(t *testing.T, manifest string) *unstructured.Unstructured {
	object := &unstructured.Unstructured{}
	require.NoError(t, yaml.Unmarshal([]byte(strings.ReplaceAll(manifest, "\t", " ")), object))
	return object
}

// clusterWith returns a fake cluster. Its objects have a finalizer, so that they stay once their deletion has begun.
func clusterWith(t *testing.T, manifests ...string) client.Client {
	cluster := fake.NewClientBuilder().WithScheme(api.NewScheme()).Build()
	for _, manifest := range manifests {
		object := objectOf(t, manifest)
		object.SetFinalizers([]string{"example.com/cleanup"})
		require.NoError(t, cluster.Create(t.Context(), object))
	}
	return cluster
}

func TestTheDocumentHasItsStoredForm(t *testing.T) {
	stored := []string{
		`{apiVersion: v1, kind: Namespace,
			metadata: {name: tenant-a, labels: {cozy-etcd.io/tenant-chart: enabled, network: trusted}}}`,
		`{apiVersion: v1, kind: Namespace,
			metadata: {name: tenant-a-dev, labels: {namespace.cozystack.io/etcd: tenant-a}}}`,
		`{apiVersion: v1, kind: Secret, type: kubernetes.io/tls, data: {tls.key: a2V5},
			metadata: {namespace: tenant-a-dev, name: kubernetes-prod-talos-ca}}`,
		release("tenant-root", "tenant-a", cozystack.KindTenant, "etcd: true"),
		release("tenant-a", "tenant-dev", cozystack.KindTenant, "host: dev.example"),
		release("tenant-a-dev", "kubernetes-nodes-prod-gpu", cozystack.KindPool, "cluster: prod"),
		plan("Etcd", "name: nightly, annotations: {cozy-etcd.io/retention.maxAge: 7d, note: dropped, "+
			"cozy-etcd.io/retention-exceptions: b092e81c8}"),
	}
	beyondItsShare := strings.Repeat("x", maxBytes*3/4)
	notStored := []string{
		`{apiVersion: v1, kind: Namespace, metadata: {name: tenant-b}}`,
		`{apiVersion: v1, kind: Secret, metadata: {namespace: tenant-a-dev, name: encryption}}`,
		release("tenant-a-dev", "tenant-dev", cozystack.KindTenant, "host: forged.example"),
		release("tenant-a-dev", "kubernetes-nodes-other-gpu", cozystack.KindPool, "cluster: other"),
		release("tenant-a-dev", "kubernetes-nodes-prod-big", cozystack.KindPool, "cluster: prod, padding: "+beyondItsShare),
		plan("Postgres", "name: database"),
		plan("Etcd", "name: delegate, ownerReferences: [{kind: Plan, name: p, uid: u, controller: true}]"),
	}
	cluster := clusterWith(t, append(stored, notStored...)...)

	sample, err := os.ReadFile("testdata/document.json")
	require.NoError(t, err)
	base, err := sealing.Decode(bytes.NewReader(sample))
	require.NoError(t, err, "the decoder of earlier releases reads it too")

	document, err := Extend(t.Context(), deps.Uncached{Reader: cluster}, client.ObjectKey{Namespace: "tenant-a", Name: "etcd"}, base)
	require.NoError(t, err)
	encoded, err := json.Marshal(document)
	require.NoError(t, err)
	require.Less(t, len(encoded), len(beyondItsShare))
	require.JSONEq(t, string(sample), string(encoded))
}

func TestATenantThatIsBeingDeletedIsDescribedWithItsControlPlane(t *testing.T) {
	const namespace = `{apiVersion: v1, kind: Namespace,
		metadata: {name: tenant-a-dev, labels: {namespace.cozystack.io/etcd: tenant-a}}}`
	tenant := release("tenant-a", "tenant-dev", cozystack.KindTenant, "")
	pool := release("tenant-a-dev", "kubernetes-nodes-prod-gpu", cozystack.KindPool, "cluster: prod")
	prod := sealing.ControlPlane{Namespace: "tenant-a-dev", Name: "kubernetes-prod"}
	withProd := sealing.Secrets{ControlPlanes: []sealing.ControlPlane{prod}}

	describeAfterDeleting := func(base sealing.Secrets, deleted ...string) []Namespace {
		cluster := clusterWith(t, namespace, tenant, pool)
		for _, manifest := range deleted {
			require.NoError(t, cluster.Delete(t.Context(), objectOf(t, manifest)))
		}
		document, err := Extend(t.Context(), deps.Uncached{Reader: cluster}, client.ObjectKey{Namespace: "tenant-a", Name: "etcd"}, base)
		require.NoError(t, err)
		return document.Namespaces
	}

	want := describeAfterDeleting(withProd)
	require.Len(t, want, 2)
	require.Len(t, want[1].Pools, 1)
	want[1].Deleting = true
	require.Equal(t, want, describeAfterDeleting(withProd, namespace, pool))
	require.Equal(t, want, describeAfterDeleting(withProd, tenant, pool))

	require.Empty(t, describeAfterDeleting(withProd, pool)[1].Pools, "only the pool is deleted")
	require.Equal(t, want[:1], describeAfterDeleting(sealing.Secrets{}, namespace), "it has no control plane left")
}
