package live

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
	"github.com/cozy-etcd/cozy-etcd/tests/chart"
	"github.com/cozy-etcd/cozy-etcd/tests/env/cozystack"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
)

// A Cozystack tenant switches to our chart and back. Members would be lost if the EtcdCluster were recreated or scaled down, and could not
// connect to each other if a CA were replaced.
func changesTheChartOfATenant(t *testing.T, f *fixture) {
	const ns = cozystack.Tenant
	ctx := t.Context()
	theirs := t.TempDir()
	manifest, err := cozystack.WriteChart(theirs)
	require.NoError(t, err)
	objects, err := harness.Parse(manifest)
	require.NoError(t, err)
	require.NoError(t, f.Namespace(ctx, ns))
	_, err = f.helm.Install(ctx, ns, "etcd", theirs, nil)
	require.NoError(t, err)
	cluster := f.cluster(t, ns)
	secrets := f.secrets(t, ns)
	uids := map[*unstructured.Unstructured]types.UID{}
	for _, o := range objects {
		require.NoError(t, f.Client.Get(ctx, client.ObjectKeyFromObject(o), o))
		uids[o] = o.GetUID()
		if o.GetKind() == "CronJob" { // as examples/cozystack says
			require.NoError(t, f.Client.Patch(ctx, o,
				client.RawPatch(types.MergePatchType, []byte(`{"metadata":{"annotations":{"helm.sh/resource-policy":"keep"}}}`))))
		}
	}
	same := func() {
		t.Helper()
		for _, o := range objects {
			require.NoError(t, f.Client.Get(ctx, client.ObjectKeyFromObject(o), o), "nothing is pruned that is still used")
			require.Equal(t, uids[o], o.GetUID(), "%s %s was recreated", o.GetKind(), o.GetName())
		}
		now := f.cluster(t, ns).Spec
		require.Equal(t, cluster.Spec.Replicas, now.Replicas)
		require.Equal(t, cluster.Spec.Options, now.Options, "the running cluster keeps its larger quota")
		for _, ca := range []string{"etcd-ca-tls", "etcd-peer-ca-tls"} {
			require.Equal(t, secrets[ca], f.secrets(t, ns)[ca])
		}
	}

	require.NoError(t, f.upgrade(t, ns, ecdsa(values{"platform": values{"verticalPodAutoscaler": true}})))
	same()
	_, err = f.helm.Upgrade(ctx, ns, "etcd", theirs, nil)
	require.NoError(t, err)
	same()
}

// With the policy in examples/cozystack, a tenant that opted in keeps our chart through platform upgrades. Other tenants keep Cozystack's.
func keepsOurChartThroughPlatformUpgrades(t *testing.T, f *fixture) {
	ctx := t.Context()
	policy, err := harness.Example(chart.Root(), "cozystack", "tenant-chart.yaml")
	require.NoError(t, err)
	for _, o := range policy {
		require.NoError(t, f.Client.Create(ctx, o))
	}
	upgrade := func(t require.TestingT, namespace string) (chart string) {
		objects, err := harness.Parse(cozystack.Release())
		require.NoError(t, err)
		release := objects[0]
		release.SetNamespace(namespace)
		require.NoError(t,
			f.Client.Apply(ctx, client.ApplyConfigurationFromUnstructured(release), client.FieldOwner("helm-controller"), client.ForceOwnership))
		require.NoError(t, f.Client.Get(ctx, client.ObjectKeyFromObject(release), release))
		chart, _, err = unstructured.NestedString(release.Object, "spec", "chartRef", "name")
		require.NoError(t, err)
		return chart
	}
	require.NoError(t, f.Client.Create(ctx, &corev1.Namespace{
		Name: "tenant-ours", Labels: map[string]string{"cozy-etcd.io/tenant-chart": "enabled"}}))
	require.NoError(t, f.Client.Create(ctx, &corev1.Namespace{Name: "tenant-theirs"}))
	// If a policy mutates a kind, the API server returns 503 for up to five seconds after its CRD is created.
	require.EventuallyWithT(t, func(t *assert.CollectT) {
		require.Equal(t, "cozy-etcd-tenant", upgrade(t, "tenant-ours"))
	}, time.Minute, 100*time.Millisecond, "the API server loads the new policy")
	require.Equal(t, "cozy-etcd-tenant", upgrade(t, "tenant-ours"), "the next upgrade")
	require.Equal(t, "cozystack-etcd-application-default-etcd", upgrade(t, "tenant-theirs"))

	require.Contains(t, string(f.helmRelease(t, "tenant-ours").Spec.Values.Raw), `"checkStorageLimits":true`)
	requireRetriesFailures(t, f, "tenant-ours")
	requireEditsKeepTheVersion(t, f, "tenant-ours")
	require.Nil(t, f.helmRelease(t, "tenant-theirs").Spec.Upgrade.Strategy)
	requireSuspensionSwitchesNoChart(t, f, "tenant-theirs")
}

// requireSuspensionSwitchesNoChart labels a namespace, and has the controller make the next update of its release.
func requireSuspensionSwitchesNoChart(t *testing.T, f *fixture, namespace string) {
	t.Helper()
	ctx := t.Context()
	optIn := mergePatch{"metadata": values{"labels": values{"cozy-etcd.io/tenant-chart": "enabled"}}}
	require.NoError(t, f.Client.Patch(ctx, &corev1.Namespace{Name: namespace}, optIn))
	stored := f.helmRelease(t, namespace)
	suspend := mergePatch{"spec": values{"suspend": true}}
	require.EventuallyWithT(t, func(t *assert.CollectT) {
		release := stored.DeepCopy()
		require.NoError(t, f.Client.Patch(ctx, release, suspend, client.DryRunAll))
		require.NotNil(t, release.Spec.Upgrade.Strategy)
	}, time.Minute, 100*time.Millisecond, "the API server sees the label")

	config := rest.CopyConfig(f.Config)
	config.Impersonate.UserName = "system:serviceaccount:" + harness.SystemNamespace + ":etcd-controller"
	config.Impersonate.Groups = []string{"system:masters"}
	controller, err := client.New(config, client.Options{Scheme: f.Client.Scheme()})
	require.NoError(t, err)
	require.NoError(t, controller.Patch(ctx, stored, suspend))
	require.Nil(t, stored.Spec.Upgrade.Strategy)
}

// requireRetriesFailures checks that Flux neither uninstalls nor rolls back a switched release, whatever the platform
// writes to its install and upgrade settings.
func requireRetriesFailures(t *testing.T, f *fixture, namespace string) {
	t.Helper()
	release := f.helmRelease(t, namespace)
	for _, patch := range []string{
		`{}`,
		`{"spec": {"install": null, "upgrade": null}}`,
		`{"spec": {"install": {"strategy": null}, "upgrade": {"strategy": {"name": "RemediateOnFailure"}}}}`,
		`{"spec": {"upgrade": {"strategy": {"retryInterval": "30s"}}}}`,
	} {
		require.NoError(t, f.Client.Patch(t.Context(), release, client.RawPatch(types.MergePatchType, []byte(patch))))
		release = f.helmRelease(t, namespace)
		require.NotNil(t, release.Spec.Install.Strategy, patch)
		require.NotNil(t, release.Spec.Upgrade.Strategy, patch)
		require.Equal(t, fluxv2.StrategyRetryOnFailure, release.Spec.Install.Strategy.Name, patch)
		require.Equal(t, fluxv2.StrategyRetryOnFailure, release.Spec.Upgrade.Strategy.Name, patch)
	}
	require.Equal(t, &metav1.Duration{Duration: 30 * time.Second}, release.Spec.Upgrade.Strategy.RetryInterval)
}

func (f *fixture) helmRelease(t *testing.T, namespace string) *fluxv2.HelmRelease {
	t.Helper()
	release := &fluxv2.HelmRelease{}
	require.NoError(t, f.Client.Get(t.Context(), client.ObjectKey{Namespace: namespace, Name: "etcd"}, release))
	return release
}

// On Cozystack, a tenant cannot take another tenant's DataStore name or set the platform's labels. A release that
// already has such values can still be upgraded.
func refusesOnlyNewReservedValues(t *testing.T, f *fixture) {
	const (
		ns    = "tenant-first"
		label = "policy.cozystack.io/allow-to-apiserver"
	)
	platform := values{"etcd": ns}
	reserved := ecdsa(values{
		"_namespace": platform,
		"dataStore":  values{"name": "tenant-second"},
		"podLabels":  values{label: "true"},
	})
	require.NoError(t, f.Namespace(t.Context(), ns))
	_, err := f.helm.Install(t.Context(), ns, "etcd", dir(), reserved)
	require.ErrorContains(t, err, `"tenant-second" is reserved`)

	// Without _namespace, the chart accepts the values, as its earlier versions did on Cozystack too.
	delete(reserved, "_namespace")
	f.install(t, ns, reserved)
	reserved["_namespace"] = platform
	release, err := f.helm.Upgrade(t.Context(), ns, "etcd", dir(), reserved)
	require.NoError(t, err)
	require.Contains(t, release.Info.Notes, "WARNING dataStore.name")
	require.Contains(t, release.Info.Notes, "WARNING podLabels: "+label)

	reserved["podLabels"] = values{label: "changed"}
	require.ErrorContains(t, f.upgrade(t, ns, reserved), "podLabels: "+label)
}
