package live

import (
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/tests/chart"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
)

const ownEtcdNamespace = "tenant-own-etcds"

// etcdSettings are the values that Cozystack fixes for a Kubernetes application's own etcd.
type etcdSettings struct {
	version, memory, size string
	quota                 int64
}

var (
	cozystackSettings = etcdSettings{version: "3.6.11", memory: "512Mi", size: "4Gi", quota: 4080218931}
	// As strings, this memory and size would be the lower ones.
	raisedSettings = etcdSettings{version: "3.6.18", memory: "2Gi", size: "16Gi", quota: 14 << 30}
)

func (s etcdSettings) spec() string {
	return fmt.Sprintf(`{"version": %q, "storage": {"size": %q}, "options": {"quotaBackendBytes": %d},
		"resources": {"limits": {"memory": %[4]q}, "requests": {"memory": %[4]q}}}`, s.version, s.size, s.quota, s.memory)
}

// fakeFlux writes objects of one release as helm-controller does: under its name, with its label, and with force.
type fakeFlux struct {
	client.Client
	release, name string
}

func (x fakeFlux) apply(t *testing.T, apiVersion, kind, spec string) (*unstructured.Unstructured, error) {
	objects, err := harness.Parse(fmt.Sprintf(`{"apiVersion": %q, "kind": %q, "spec": %s}`, apiVersion, kind, spec))
	require.NoError(t, err)
	object := objects[0]
	object.SetNamespace(ownEtcdNamespace)
	object.SetName(x.name)
	object.SetLabels(map[string]string{"helm.toolkit.fluxcd.io/name": x.release})
	return object, x.Apply(t.Context(), client.ApplyConfigurationFromUnstructured(object),
		client.FieldOwner("helm-controller"), client.ForceOwnership)
}

func (x fakeFlux) applyEtcd(t *testing.T, spec string) (*unstructured.Unstructured, error) {
	return x.apply(t, "etcd-operator.cozystack.io/v1alpha2", "EtcdCluster", spec)
}

func (x fakeFlux) applyAutoscaler(t *testing.T) (*unstructured.Unstructured, error) {
	return x.apply(t, "autoscaling.k8s.io/v1", "VerticalPodAutoscaler", `{"updatePolicy": {"updateMode": "Initial"}}`)
}

func settingsOf(cluster *unstructured.Unstructured) (s etcdSettings) {
	s.version, _, _ = unstructured.NestedString(cluster.Object, "spec", "version")
	s.size, _, _ = unstructured.NestedString(cluster.Object, "spec", "storage", "size")
	s.quota, _, _ = unstructured.NestedInt64(cluster.Object, "spec", "options", "quotaBackendBytes")
	s.memory, _, _ = unstructured.NestedString(cluster.Object, "spec", "resources", "limits", "memory")
	return s
}

// With the policies in examples/cozystack, what an administrator has raised on an own etcd outlasts Flux's upgrades.
func keepsTheRaisedSettingsOfAnOwnEtcd(t *testing.T, f *fixture) {
	require.NoError(t, f.Namespace(t.Context(), ownEtcdNamespace))
	config := rest.CopyConfig(f.Config)
	config.Impersonate.UserName = "system:serviceaccount:cozy-fluxcd:flux"
	config.Impersonate.Groups = []string{"system:masters"}
	flux, err := client.New(config, client.Options{Scheme: f.Client.Scheme()})
	require.NoError(t, err)

	patchSpec := func(t *testing.T, object *unstructured.Unstructured, spec string) {
		patch := client.RawPatch(types.MergePatchType, []byte(`{"spec": `+spec+`}`))
		require.NoError(t, f.Client.Patch(t.Context(), object, patch))
	}
	// install returns an etcd of Cozystack's, which an administrator has patched.
	install := func(t *testing.T, release, name, patch string) (fakeFlux, *unstructured.Unstructured) {
		x := fakeFlux{Client: flux, release: release, name: name}
		cluster, err := x.applyEtcd(t, cozystackSettings.spec())
		require.NoError(t, err)
		patchSpec(t, cluster, patch)
		return x, cluster
	}
	upgrade := func(t *testing.T, x fakeFlux, spec string) *unstructured.Unstructured {
		cluster, err := x.applyEtcd(t, spec)
		require.NoError(t, err)
		return cluster
	}

	prod, _ := install(t, "kubernetes-prod", "kubernetes-prod-etcd", raisedSettings.spec())
	_, err = prod.applyEtcd(t, cozystackSettings.spec())
	require.ErrorContains(t, err, "size", "without the policy, the application's upgrade fails")
	autoscaler, err := prod.applyAutoscaler(t)
	require.NoError(t, err)

	policies, err := harness.Example(chart.Root(), "cozystack", "keep-etcd-settings.yaml")
	require.NoError(t, err)
	for _, o := range policies {
		require.NoError(t, f.Client.Create(t.Context(), o))
	}
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		_, err := prod.applyEtcd(t, cozystackSettings.spec())
		require.NoError(c, err)
		patchSpec(t, autoscaler, `{"updatePolicy": {"updateMode": "Off"}}`)
		applied, err := prod.applyAutoscaler(t)
		require.NoError(c, err)
		require.Equal(c, values{"updatePolicy": values{"updateMode": "Off"}}, applied.Object["spec"])
	}, time.Minute, 100*time.Millisecond, "the API server loads the new policies")

	t.Run("repeated upgrades change nothing", func(t *testing.T) {
		first, second := upgrade(t, prod, cozystackSettings.spec()), upgrade(t, prod, cozystackSettings.spec())
		require.Equal(t, raisedSettings, settingsOf(second))
		require.Equal(t, first.GetGeneration(), second.GetGeneration())
		request, _, _ := unstructured.NestedString(second.Object, "spec", "resources", "requests", "memory")
		require.Equal(t, raisedSettings.memory, request)
	})
	t.Run("an upgrade without server-side apply", func(t *testing.T) {
		x, cluster := install(t, "computeplane-cluster", "computeplane-cluster-etcd", raisedSettings.spec())
		patch := mergePatch{"spec": json.RawMessage(cozystackSettings.spec())}
		require.NoError(t, x.Patch(t.Context(), cluster, patch))
		require.Equal(t, raisedSettings, settingsOf(cluster))
	})
	t.Run("the higher values of a later Cozystack apply", func(t *testing.T) {
		x, _ := install(t, "kubernetes-later", "kubernetes-later-etcd", raisedSettings.spec())
		later := etcdSettings{version: "3.6.100", memory: "1Gi", size: "20Gi", quota: 19 << 30}
		got := settingsOf(upgrade(t, x, later.spec()))
		later.memory = raisedSettings.memory
		require.Equal(t, later, got)
	})
	t.Run("an administrator can lower a value again", func(t *testing.T) {
		x, cluster := install(t, "kubernetes-lowered", "kubernetes-lowered-etcd", `{"version": "3.6.18"}`)
		patchSpec(t, cluster, `{"version": "3.6.14"}`)
		require.Equal(t, "3.6.14", settingsOf(upgrade(t, x, cozystackSettings.spec())).version)
	})
	t.Run("absent fields block no upgrade", func(t *testing.T) {
		x, _ := install(t, "kubernetes-bare", "kubernetes-bare-etcd", `{"options": null, "resources": null}`)
		require.Equal(t, cozystackSettings, settingsOf(upgrade(t, x, cozystackSettings.spec())))
		bare := upgrade(t, x, `{"version": "3.6.11", "storage": {"size": "4Gi"}}`)
		require.Equal(t, cozystackSettings.quota, settingsOf(bare).quota)

		x, _ = install(t, "kubernetes-limit", "kubernetes-limit-etcd",
			`{"resources": {"limits": {"memory": 1073741824}, "requests": null}}`)
		limit, _, _ := unstructured.NestedInt64(upgrade(t, x, cozystackSettings.spec()).Object,
			"spec", "resources", "limits", "memory")
		require.EqualValues(t, 1<<30, limit)
	})
	t.Run("another etcd follows its chart", func(t *testing.T) {
		x, _ := install(t, "etcd", "etcd", `{"version": "3.6.18", "resources": {"limits": {"memory": "2Gi"}}}`)
		require.Equal(t, cozystackSettings, settingsOf(upgrade(t, x, cozystackSettings.spec())))
	})
}
