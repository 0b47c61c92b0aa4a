package live

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/tests/chart"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
)

func keepsARecreatedApplicationStopped(t *testing.T, f *fixture) {
	const ns, rebuilding = "rebuild", "apps.cozystack.io-cozy-etcd.io/rebuilding"
	ctx := t.Context()
	require.NoError(t, f.Namespace(ctx, ns))
	objects, err := chart.Objects(chart.Request{Chart: "charts/etcd-controller", Release: "rebuild"})
	require.NoError(t, err)
	for _, o := range objects {
		if o.GetName() == "etcd-rebuild.cozy-etcd.io" {
			require.NoError(t, f.Client.Create(ctx, o))
			t.Cleanup(func() { require.NoError(t, f.Client.Delete(context.Background(), o)) })
		}
	}
	parsed, err := harness.Parse(`{"apiVersion": "helm.toolkit.fluxcd.io/v2", "kind": "HelmRelease",
		"metadata": {"namespace": "rebuild", "name": "kubernetes-prod", "labels": {"apps.cozystack.io/application.kind": "Kubernetes"},
			"annotations": {"` + rebuilding + `": "true"}},
		"spec": {"interval": "1h", "chartRef": {"kind": "HelmChart", "name": "kubernetes"}, "values": {"controlPlane": {"replicas": 0}}}}`)
	require.NoError(t, err)
	release := parsed[0]
	require.NoError(t, f.Client.Create(ctx, release))
	try := func(annotation, newValues any) error {
		patch := mergePatch{"metadata": values{"annotations": values{rebuilding: annotation}}, "spec": values{"values": newValues}}
		return f.Client.Patch(ctx, release.DeepCopy(), patch, client.DryRunAll)
	}

	const remedy = "kubectl -n rebuild annotate kuberneteses.apps.cozystack.io prod cozy-etcd.io/rebuilding-"
	started := values{"controlPlane": values{"replicas": 3}}
	require.EventuallyWithT(t, func(t *assert.CollectT) {
		require.ErrorContains(t, try("true", started), remedy)
	}, time.Minute, 50*time.Millisecond)
	assert.ErrorContains(t, try("true", values{"controlPlane": nil}), remedy, "the default is not zero")
	assert.ErrorContains(t, try("true", nil), remedy, "without values")

	assert.NoError(t, try("true", values{"version": "v1.35"}), "another edit")
	assert.NoError(t, try(nil, started), "the job's own write")
	assert.NoError(t, try(nil, values{}), "the remedy")
}
