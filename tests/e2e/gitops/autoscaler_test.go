package gitops

import (
	"context"
	"io"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	autoscalingv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/autoscaling/v1alpha1"
	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/env/etcdoperator/node"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

// A client would fill the quota in 128 seconds, as in the test on a real cluster, at a quarter of its sizes. It never sees NOSPACE. The
// grown values then outlast a commit, a restore and the autoscaler.
func TestAnEtcdGrowsWithItsData(t *testing.T) {
	controller := stage.Parallel(t, platform)
	require.NoError(t, platform.Env.Operator.InstallStorageClasses(t.Context()))
	v := values(3, true, map[string]any{
		"changes": "Automatic", "storageClass": node.LimitedClass, "size": "556Mi", "quotaBackendBytes": "16Mi",
		"resources": map[string]any{"memory": "200Mi"}, "gitops": map[string]any{"enabled": true, "deletionPolicy": "Delete"},
		"autoscaling": map[string]any{"enabled": true, "storage": map[string]any{"maxQuota": "64Mi"}},
	})
	tenant := install(t, "gitops-autoscaled", v)
	defer logEvents(t, tenant)
	committed := await(t, tenant, gitopsv1alpha1.Current, 1)
	etcd := stage.Login(t, tenant)
	filler := &harness.Filler{BytesPerSecond: 128 << 10}
	ctx, cancel := context.WithTimeout(t.Context(), 15*time.Minute)
	defer cancel()
	a := &autoscalingv1alpha1.EtcdAutoscaler{}
	fillUntil := func(done func() bool) {
		for !done() {
			_ = filler.Put(ctx, etcd) // a restart interrupts some writes
			require.Zero(t, filler.NoSpace, "%+v", a.Status)
			require.NoError(t, tenant.Client.Get(ctx, client.ObjectKeyFromObject(committed), a), "%+v", a.Status)
		}
	}
	// The client pauses below the threshold, so only its rate can have caused the growth, and a slow machine does not run out of space.
	fillUntil(func() bool { return filler.Bytes() >= 10<<20 || len(a.Shortages()) > 0 })
	grown := awaitReason(t, tenant, gitopsv1alpha1.ReasonCurrent, `is 64Mi instead of the committed 16Mi: EtcdAutoscaler "etcd" owns it`)
	fillUntil(func() bool { return len(a.Shortages()) > 0 })
	require.Contains(t, scrape(t, controller),
		`cozy_etcd_autoscaler_shortage{application="etcd",namespace="gitops-autoscaled",reason="AtMaximum",resource="storage"} 1`)
	filler.BytesPerSecond = 1 << 30
	fillUntil(func() bool { return filler.Bytes() >= 20<<20 })
	require.NoError(t, filler.Verify(ctx, etcd))
	require.Equal(t, committed.Generation, grown.Generation)
	assert.Equal(t, []opsv1alpha1.Type{opsv1alpha1.VolumeExpansion, opsv1alpha1.VerticalScaling, opsv1alpha1.Reconfigure}, typesOf(grown))
	requireValues(t, tenant, "1Gi", 64<<20, "256Mi")

	pods := podsOf(t, tenant)
	v["size"] = "640Mi"
	v["resources"] = map[string]any{"memory": "1Gi"}
	require.NoError(t, tenant.SetValues(ctx, v))
	awaitRelease(t, tenant, 2)
	ignored := awaitReason(t, tenant, gitopsv1alpha1.ReasonCurrent, "is 256Mi instead of the committed 1Gi")
	require.Equal(t, typesOf(grown), typesOf(ignored))
	require.Equal(t, pods, podsOf(t, tenant))

	stage.Backup(t, tenant, "b")
	_, err := tenant.Restore(ctx, "r", "b", map[string]any{"safetySnapshot": false})
	require.NoError(t, err)
	_, err = tenant.AwaitRestore(ctx, "r", 3*time.Minute)
	require.NoError(t, err)
	requireValues(t, tenant, "1Gi", 64<<20, "256Mi")

	// The commit that removes the autoscaler changes one of its fields. The others stay.
	v["autoscaling"] = map[string]any{"enabled": false}
	v["resources"] = map[string]any{"memory": "300Mi"}
	v["changes"] = "Manual"
	require.NoError(t, tenant.SetValues(ctx, v))
	awaitGone(t, tenant, a)
	awaitReason(t, tenant, gitopsv1alpha1.ReasonWaitingForRequest, "spec.resources")
	requireValues(t, tenant, "1Gi", 64<<20, "300Mi")

	requireInvalidAutoscalersRefused(t, tenant)
}

func logEvents(t *testing.T, tenant *harness.Tenant) {
	events := &corev1.EventList{}
	require.NoError(t, tenant.Client.List(t.Context(), events, client.InNamespace(tenant.Namespace)))
	for _, e := range events.Items {
		if kind := e.InvolvedObject.Kind; kind == "EtcdAutoscaler" || kind == "EtcdOpsRequest" {
			t.Logf("%s %s: %s", e.EventTime.Format(time.TimeOnly), e.InvolvedObject.Name, e.Message)
		}
	}
}

func scrape(t *testing.T, c *harness.Controller) string {
	t.Helper()
	response, err := http.Get(c.Metrics + "/metrics")
	require.NoError(t, err)
	defer func() { _ = response.Body.Close() }()
	text, err := io.ReadAll(response.Body)
	require.NoError(t, err)
	return string(text)
}

func typesOf(e *gitopsv1alpha1.Etcd) (types []opsv1alpha1.Type) {
	for _, g := range e.Status.GitOps.Generations {
		for _, r := range g.Requests {
			types = append(types, r.Type)
		}
	}
	return types
}

func requireValues(t *testing.T, tenant *harness.Tenant, size string, quota int64, memory string) {
	t.Helper()
	cluster, err := tenant.Cluster(t.Context())
	require.NoError(t, err)
	s := cluster.Spec
	require.Equal(t, []any{size, quota, memory, memory}, []any{
		s.Storage.Size.String(), *s.Options.QuotaBackendBytes, s.Resources.Limits.Memory().String(), s.Resources.Requests.Memory().String(),
	})
}

func requireInvalidAutoscalersRefused(t *testing.T, tenant *harness.Tenant) {
	t.Helper()
	objects, err := harness.Example(platform.Root, "gitops", "autoscaler.yaml")
	require.NoError(t, err)
	objects[0].SetNamespace(tenant.Namespace)
	require.NoError(t, tenant.Client.Create(t.Context(), objects[0].DeepCopy(), client.DryRunAll))
	for _, c := range []struct {
		section, field string
		value          any
		want           string
	}{
		{"storage", "maxSize", int64(20), "spec.storage.maxSize: Invalid value"},
		{"storage", "maxQuota", "8Ei", "must be from 1Mi to 1Pi"},
		{"storage", "threshold", int64(0), "greater than or equal to 10"},
		{"compute", "maxMemory", "512m", "must be from 16Mi"},
		{"compute", "cooldown", "1 month", "must be a duration such as"},
		{"etcdRef", "name", "tenant-b/etcd", "without a namespace or kind"},
	} {
		o := objects[0].DeepCopy()
		require.NoError(t, unstructured.SetNestedField(o.Object, c.value, "spec", c.section, c.field))
		assert.ErrorContains(t, tenant.Client.Create(t.Context(), o, client.DryRunAll), c.want)
	}
}
