package recovery

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/yaml"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/helm"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

const (
	dataStore = `{apiVersion: kamaji.clastix.io/v1alpha1, kind: DataStore, metadata: {name: a},
		spec: {driver: etcd, endpoints: ["etcd.a.svc:2379"]}}`
	helmCluster = `{apiVersion: etcd-operator.cozystack.io/v1alpha2, kind: EtcdCluster,
		metadata: {namespace: a, name: etcd, annotations: {meta.helm.sh/release-name: etcd}}}`
)

// build runs Build on a fake API server that has the objects, for a Backup of a/etcd that lists the control planes.
func build(t *testing.T, listed []string, manifests ...string) Result {
	t.Helper()
	scheme := runtime.NewScheme() // kinds that it lacks keep all their fields
	require.NoError(t, corev1.AddToScheme(scheme))
	scheme.AddKnownTypes(kamajiv1alpha1.GroupVersion, &kamajiv1alpha1.DataStore{}, &kamajiv1alpha1.DataStoreList{})
	var objects []client.Object
	for _, manifest := range manifests {
		u := &unstructured.Unstructured{}
		require.NoError(t, yaml.Unmarshal([]byte(strings.ReplaceAll(manifest, "\t", " ")), u))
		objects = append(objects, u)
	}
	planes := backupstrategy.ControlPlanes{}
	for _, p := range listed {
		namespace, name, _ := strings.Cut(p, "/")
		planes = append(planes, backupstrategy.ManifestControlPlane{Namespace: namespace, Name: name})
	}
	b := &backupsv1alpha1.Backup{Namespace: "a"}
	b.Spec.ApplicationRef.Name = "etcd"
	b.Spec.DriverMetadata = map[string]string{backupsv1alpha1.MetadataControlPlanes: planes.Encode()}
	c := fake.NewClientBuilder().WithScheme(scheme).WithObjects(objects...).
		WithIndex(&kamajiv1alpha1.DataStore{}, "metadata.name", func(o client.Object) []string { return []string{o.GetName()} }).Build()
	result, err := Build(t.Context(), deps.Uncached{Reader: c}, b)
	require.NoError(t, err)
	return result
}

// controlPlane returns a control plane with its keys, on the DataStore that has the name of its namespace.
func controlPlane(namespace, name, metadata, spec string) []string {
	secret := `{apiVersion: v1, kind: Secret, metadata: {namespace: %s, name: %s}, data: {key: aHVzaA==}}`
	return []string{
		fmt.Sprintf(secret, namespace, name+"-ca"), fmt.Sprintf(secret, namespace, name+"-sa"),
		fmt.Sprintf(`{apiVersion: kamaji.clastix.io/v1alpha1, kind: TenantControlPlane, metadata: {namespace: %[1]s, name: %[2]s, %[3]s},
			spec: {%[4]s}, status: {storage: {dataStoreName: %[1]s, setup: {schema: 1f0c, user: u1f0c}},
			certificates: {ca: {secretName: %[2]s-ca}, sa: {secretName: %[2]s-sa}}}}`, namespace, name, metadata, spec),
	}
}

func revision(n int, status string) string {
	release := fmt.Appendf(nil, `{"config":{"revision":%d},"chart":{"metadata":{"name":"etcd","version":"1.2.3"}}}`, n)
	stored := base64.StdEncoding.EncodeToString([]byte(base64.StdEncoding.EncodeToString(release)))
	return fmt.Sprintf(`{apiVersion: v1, kind: Secret, metadata: {namespace: a, name: %s, labels: {status: %s}}, data: {release: %q}}`,
		helm.SecretName("etcd", n), status, stored)
}

func TestSpecRunsOnTheSameDataAgain(t *testing.T) {
	scaledDown := `labels: {team: x}, annotations: {note: kept, cozy-etcd.io/asleep-for: job, cozy-etcd.io/replicas-before: "3",
		kamaji.clastix.io/paused: cozy-etcd.io, kubectl.kubernetes.io/last-applied-configuration: "{}"}`
	got := build(t, []string{"a/kube", "a/kube"},
		append(controlPlane("a", "kube", scaledDown, "addons: {coreDNS: {}}, controlPlane: {deployment: {replicas: 0}}"), dataStore)...)
	require.Empty(t, got.Missing)
	require.Len(t, got.Document.Items, 2)
	raw, err := json.Marshal(got.Document.ControlPlanes)
	require.NoError(t, err)
	require.JSONEq(t, `[{"namespace": "a", "name": "kube", "labels": {"team": "x"}, "annotations": {"note": "kept"},
		"spec": {"addons": {"coreDNS": {}}, "controlPlane": {"deployment": {"replicas": 3}},
		"dataStore": "a", "dataStoreSchema": "1f0c", "dataStoreUsername": "u1f0c"}}]`, string(raw))
}

func TestControlPlaneOfAnotherEtcdIsLeftOut(t *testing.T) {
	got := build(t, []string{"b/kube"}, append(controlPlane("b", "kube", "", ""), dataStore)...)
	require.True(t, got.Document.Empty())
	require.Empty(t, got.ControlPlanes)
	require.Equal(t, []string{"b/kube (it does not use this etcd, so it is not available)"}, got.Missing)
}

func TestControlPlaneIsFoundAfterManyOfOtherEtcds(t *testing.T) {
	manifests := append(controlPlane("a", "kube", "", ""), dataStore)
	var listed []string
	for i := range maxDataStoreReads + 1 {
		namespace := fmt.Sprintf("other-%d", i)
		listed = append(listed, namespace+"/kube")
		manifests = append(manifests, controlPlane(namespace, "kube", "", "")...)
	}
	got := build(t, append(listed, "a/kube"), manifests...)
	require.Len(t, got.ControlPlanes, 1)
	require.Equal(t, "a", got.ControlPlanes[0].Namespace)
}

func TestSpecOnAnotherTenantsDataStoreIsNotStored(t *testing.T) {
	got := build(t, []string{"b/kube"}, append(controlPlane("b", "kube", "", "dataStore: a"), dataStore)...)
	require.Len(t, got.Document.Items, 2)
	require.Empty(t, got.Document.ControlPlanes)
	require.Contains(t, got.Missing[0], `it has not moved from DataStore "b" yet`)
}

func TestAdministratorsSuspensionIsStored(t *testing.T) {
	got := build(t, nil, helmCluster,
		`{apiVersion: helm.toolkit.fluxcd.io/v2, kind: HelmRelease, metadata: {namespace: a, name: etcd}, spec: {suspend: true}}`)
	require.JSONEq(t, `{"suspend": true}`, string(got.Document.HelmRelease.Spec))
}

func TestOversizedSpecKeepsItsKeys(t *testing.T) {
	got := build(t, []string{"a/kube"}, append(controlPlane("a", "kube", "", "padding: "+strings.Repeat("x", maxPartBytes)), dataStore)...)
	require.Len(t, got.Document.Items, 2)
	require.Empty(t, got.Document.ControlPlanes)
	require.Contains(t, got.Missing[0], "its spec is not available")
}

func TestCozystackApplicationIsStored(t *testing.T) {
	owned := "ownerReferences: [{apiVersion: v1, kind: KamajiControlPlane, name: kube, uid: x, controller: true}]"
	got := build(t, []string{"a/kube"}, append(controlPlane("a", "kube", owned, ""), dataStore,
		`{apiVersion: helm.toolkit.fluxcd.io/v2, kind: HelmRelease, spec: {suspend: true, values: {version: v1.34}},
		metadata: {namespace: a, name: kube, labels: {apps.cozystack.io/application.kind: Kubernetes},
		annotations: {`+backupsv1alpha1.AnnotationSuspendedBy+`: job}}}`)...)
	require.Equal(t, "KamajiControlPlane", got.Document.ControlPlanes[0].Owner)
	require.JSONEq(t, `{"values": {"version": "v1.34"}}`, string(got.Document.ControlPlanes[0].HelmRelease.Spec))
}

func TestValuesAreThoseOfTheDeployedRevision(t *testing.T) {
	for name, c := range map[string]struct{ first, deployed, last int }{
		"new":                   {1, 1, 1},
		"after many upgrades":   {732, 741, 741},
		"short history":         {14, 16, 16},
		"after failed upgrades": {2, 2, 9},
	} {
		manifests := []string{helmCluster}
		for n := c.first; n <= c.last; n++ {
			status := map[bool]string{true: "superseded", false: "failed"}[n < c.deployed]
			if n == c.deployed {
				status = "deployed"
			}
			manifests = append(manifests, revision(n, status))
		}
		release := build(t, nil, manifests...).Document.Release
		require.NotNil(t, release, name)
		require.JSONEq(t, fmt.Sprintf(`{"revision":%d}`, c.deployed), string(release.Values), name)
		require.Equal(t, "1.2.3", release.ChartVersion)
	}
	require.True(t, build(t, nil, helmCluster).Document.Empty(), "Helm keeps its releases elsewhere")
}

// Helm prunes all old revisions except the deployed one.
func TestValuesAreFoundBehindPrunedFailures(t *testing.T) {
	for _, firstFailure := range []int{4, 200} {
		manifests := []string{helmCluster, revision(2, "deployed")}
		for n := range 9 {
			manifests = append(manifests, revision(firstFailure+n, "failed"))
		}
		release := build(t, nil, manifests...).Document.Release
		require.NotNil(t, release, firstFailure)
		require.JSONEq(t, `{"revision":2}`, string(release.Values))
	}
}

func TestAPlaceholderIsNotStoredAsAControlPlaneWithoutPods(t *testing.T) {
	placeholder := controlPlane("a", "kube", `labels: {cozy-etcd.io/imported: "true"}`, "")

	got := build(t, []string{"a/kube"}, append(placeholder, dataStore)...)
	require.Empty(t, got.Document.ControlPlanes)
	require.Equal(t, 1, got.WithKeys)
	require.Contains(t, got.Missing[0], "has not adopted it")
}
