package recovery

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"helm.sh/helm/v3/pkg/chart/loader"
	"helm.sh/helm/v3/pkg/chartutil"
	"helm.sh/helm/v3/pkg/engine"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/tenancy"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

const (
	chartNamespace = "tenant-a"
	poolValues     = `{"cluster":"prod","version":"v1.34","minReplicas":2,"roles":["ingress-nginx"],` +
		`"instanceType":"","resources":{"cpu":4,"memory":"8Gi"}}`
	clusterValues = `{"version":"v1.34","nodeGroups":{"md0":{"instanceType":"","resources":{"cpu":2,"memory":"4Gi"},` +
		`"minReplicas":0,"maxReplicas":1,"diskSize":"20Gi"}}}`
)

// Cozystack's charts must render the same objects after a recovery as before it, including the random Talos secrets.
func TestWorkerPoolsReturnWithCozystacksCharts(t *testing.T) {
	if os.Getenv("COZYSTACK_CHECKOUT") == "" {
		t.Skip("needs COZYSTACK_CHECKOUT, the absolute path of Cozystack's sources")
	}
	kubernetes := loadApplicationChart(t, "kubernetes")
	nodes := loadApplicationChart(t, "kubernetes-nodes")

	lost := newFixture(t)
	lost.apply(loadApplicationChart(t, "tenant").helmRelease(tenancy.RootNamespace, "a", `{"etcd":true}`))
	lost.apply(nodes.helmRelease(chartNamespace, "prod-gpu", poolValues))
	lost.apply(`{apiVersion: controlplane.cluster.x-k8s.io/v1alpha1, kind: KamajiControlPlane,
		metadata: {namespace: tenant-a, name: kubernetes-prod}, spec: {dataStoreName: tenant-a}}`)
	installed := kubernetes.render(lost, "prod", decodeValues(t, clusterValues))
	lost.apply(ofKind(installed, "Secret")...)
	for _, manifest := range ofKind(installed, "Certificate") {
		name, _, _ := unstructured.NestedString(decodeValues(t, manifest), "spec", "secretName")
		lost.apply(`{apiVersion: v1, kind: Secret, metadata: {namespace: tenant-a, name: ` + name + `}}`)
	}
	wantCluster := kubernetes.render(lost, "prod", decodeValues(t, clusterValues))
	wantPool := nodes.render(lost, "prod-gpu", decodeValues(t, poolValues))
	require.Len(t, ofKind(wantPool, "MachineDeployment"), 1)
	require.Empty(t, ofKind(wantCluster, "EtcdCluster"), "the cluster is on the shared etcd")

	base := withApplication(etcdApplication("{}"), chartNamespace, `{"dataStore":"tenant-a"}`)
	base.ControlPlanes[0].HelmRelease = releaseOf(kubernetes.Spec.Application.Kind, "prod", clusterValues)
	document, err := tenancy.Extend(t.Context(), deps.Uncached{Reader: lost}, client.ObjectKey{Namespace: chartNamespace, Name: "etcd"}, base)
	require.NoError(t, err)

	p := newPlatform(t)
	p.namespaces = document.Namespaces
	p.store(chartNamespace, "last", "l1", 1, base)
	p.recoverAll(command.ExitFailed, options{}) // No control plane starts here.

	require.Equal(t, wantCluster, kubernetes.renderExisting(p.fixture, "prod"))
	require.Equal(t, wantPool, nodes.renderExisting(p.fixture, "prod-gpu"))
	require.Subset(t, p.names(&corev1.SecretList{}), secretsReadBy(t, wantPool))
}

// secretsReadBy returns the Secrets that the Roles among the manifests name.
func secretsReadBy(t *testing.T, manifests []string) []string {
	var secrets []string
	for _, manifest := range ofKind(manifests, "Role") {
		var role rbacv1.Role
		require.NoError(t, yaml.Unmarshal([]byte(manifest), &role))
		for _, rule := range role.Rules {
			for _, name := range rule.ResourceNames {
				if rule.Resources[0] == "secrets" {
					secrets = append(secrets, chartNamespace+"/"+name)
				}
			}
		}
	}
	require.NotEmpty(t, secrets)
	return secrets
}

func ofKind(manifests []string, kind string) []string {
	var found []string
	for _, manifest := range manifests {
		if strings.Contains(manifest, "\nkind: "+kind+"\n") {
			found = append(found, manifest)
		}
	}
	return found
}

func decodeValues(t testing.TB, text string) map[string]any {
	values, err := chartutil.ReadValues([]byte(text))
	require.NoError(t, err)
	return values
}

// applicationChart is the directory of a chart, with the spec of its ApplicationDefinition.
type applicationChart struct {
	dir  string
	Spec struct {
		Application struct{ Kind string }
		Release     struct{ Prefix string }
	}
}

func loadApplicationChart(t *testing.T, name string) applicationChart {
	packages := filepath.Join(os.Getenv("COZYSTACK_CHECKOUT"), "packages")
	definition, err := os.ReadFile(filepath.Join(packages, "system", name+"-rd", "cozyrds", name+".yaml"))
	require.NoError(t, err)
	c := applicationChart{dir: filepath.Join(packages, "apps", name)}
	require.NoError(t, yaml.Unmarshal(definition, &c))
	return c
}

// HelmRelease returns the object in which Cozystack's API stores an application.
func (c applicationChart) helmRelease(namespace, name, values string) string {
	return `{apiVersion: helm.toolkit.fluxcd.io/v2, kind: HelmRelease, spec: {values: ` + values + `},
		metadata: {namespace: ` + namespace + `, name: ` + c.Spec.Release.Prefix + name + `,
		labels: {` + cozystack.LabelApplicationKind + `: ` + c.Spec.Application.Kind + `}}}`
}

func (c applicationChart) renderExisting(f *fixture, name string) []string {
	application := cozystack.NewApplication(c.Spec.Application.Kind, chartNamespace, name)
	require.NoError(f.t, f.Get(f.t.Context(), client.ObjectKeyFromObject(application), application))
	values, err := yaml.Marshal(application.Object["spec"])
	require.NoError(f.t, err)
	return c.render(f, name, decodeValues(f.t, string(values)))
}

// render validates the values, and returns the manifests. The templates can look up the fixture's objects.
func (c applicationChart) render(f *fixture, name string, values map[string]any) []string {
	chart, err := loader.Load(c.dir)
	require.NoError(f.t, err)
	values["_cluster"] = map[string]any{"cluster-domain": "cozy.local"}
	values["_namespace"] = map[string]any{"etcd": chartNamespace, "host": "a.example", "ingress": chartNamespace}
	release := chartutil.ReleaseOptions{Name: c.Spec.Release.Prefix + name, Namespace: chartNamespace, IsInstall: true}
	input, err := chartutil.ToRenderValues(chart, values, release, nil)
	require.NoError(f.t, err)
	files, err := engine.RenderWithClientProvider(chart, input, lookup{reader: f})
	require.NoError(f.t, err)

	var manifests []string
	for _, file := range files {
		manifests = append(manifests, strings.Split(file, "\n---")...)
	}
	slices.Sort(manifests)
	return manifests
}

// lookup serves Helm's function of that name. Lists are empty.
type lookup struct {
	dynamic.ResourceInterface
	reader    client.Reader
	kind      schema.GroupVersionKind
	namespace string
}

func (l lookup) GetClientFor(apiVersion, kind string) (dynamic.NamespaceableResourceInterface, bool, error) {
	l.kind = schema.FromAPIVersionAndKind(apiVersion, kind)
	const namespaced = true
	return l, namespaced, nil
}

func (l lookup) Namespace(name string) dynamic.ResourceInterface {
	l.namespace = name
	return l
}

func (l lookup) Get(
	ctx context.Context, name string, _ metav1.GetOptions, _ ...string,
) (*unstructured.Unstructured, error) {
	object := &unstructured.Unstructured{}
	object.SetGroupVersionKind(l.kind)
	return object, l.reader.Get(ctx, client.ObjectKey{Namespace: l.namespace, Name: name}, object)
}

func (lookup) List(context.Context, metav1.ListOptions) (*unstructured.UnstructuredList, error) {
	return &unstructured.UnstructuredList{}, nil
}
