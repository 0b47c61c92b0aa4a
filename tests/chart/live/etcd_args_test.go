package live

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/tests/chart"
)

const labelAllowEtcdArgs = "cozy-etcd.io/allow-etcd-args"

func apiServerArgs(args ...string) values {
	return values{"deployment": values{"extraArgs": values{"apiServer": args}}}
}

func controlPlaneWithArgs(namespace string, args ...string) *unstructured.Unstructured {
	controlPlane := apiServerArgs(args...)
	controlPlane["service"] = values{"serviceType": "ClusterIP"}
	return &unstructured.Unstructured{Object: values{
		"apiVersion": "kamaji.clastix.io/v1alpha1",
		"kind":       "TenantControlPlane",
		"metadata":   values{"namespace": namespace, "name": "b"},
		"spec": values{
			"controlPlane":   controlPlane,
			"kubernetes":     values{"version": "v1.34.0", "kubelet": values{}},
			"networkProfile": values{},
		},
	}}
}

func deniesNewEtcdArguments(t *testing.T, f *fixture) {
	const ns = "etcd-args"
	ctx := t.Context()
	require.NoError(t, f.Namespace(ctx, ns))
	objects, err := chart.Objects(chart.Request{Chart: "charts/etcd-controller", Release: "etcd-args"})
	require.NoError(t, err)
	for _, o := range objects {
		if o.GetName() == "etcd-args.cozy-etcd.io" {
			require.NoError(t, f.Client.Create(ctx, o))
			t.Cleanup(func() { require.NoError(t, f.Client.Delete(context.Background(), o)) })
		}
	}
	create := func(args ...string) error {
		return f.Client.Create(ctx, controlPlaneWithArgs(ns, args...), client.DryRunAll)
	}
	const remedy = "kubectl label namespace " + ns + " " + labelAllowEtcdArgs + "=true"
	awaitDenial := func() {
		require.EventuallyWithT(t, func(t *assert.CollectT) {
			require.ErrorContains(t, create("--etcd-prefix=/t_a"), remedy)
		}, time.Minute, 50*time.Millisecond)
	}
	awaitDenial()

	for _, args := range [][]string{
		{"--etcd_prefix=/t_a"},
		{"--etcd-prefix", "/t_a"},
		{"--etcd-prefix"},
		{"--etcd-servers=https://other"},
		{"--etcd-servers-overrides=/secrets#https://other"},
		{"--etcd_servers_overrides", "/secrets#https://other"},
		{"--etcd-$(NAME)=/t_a"},
		{"$(FLAG)"},
	} {
		err := create(append([]string{"--v=2"}, args...)...)
		assert.ErrorContains(t, err, `"`+strings.Join(args, " ")+`" could give`)
	}
	assert.ErrorContains(t, create("--etcd-prefix=/"+strings.Repeat("a", 6000)), labelAllowEtcdArgs)
	assert.NoError(t, create())
	assert.NoError(t, create("--etcd-compaction-interval=0", "--oidc-username-prefix=--etcd-prefix", "--v=$(LEVEL)"))

	label := func(value any) {
		namespace := &corev1.Namespace{Name: ns}
		require.NoError(t, f.Client.Patch(ctx, namespace, mergePatch{"metadata": values{"labels": values{labelAllowEtcdArgs: value}}}))
	}
	label("true")
	existing := controlPlaneWithArgs(ns, "--etcd-prefix", "/own", "--etcd-servers=first", "--etcd-servers=second")
	require.Eventually(t, func() bool { return f.Client.Create(ctx, existing) == nil }, time.Minute, 50*time.Millisecond)
	label(nil)
	awaitDenial()
	keepsExistingEtcdArguments(t, f, existing)
}

func keepsExistingEtcdArguments(t *testing.T, f *fixture, existing *unstructured.Unstructured) {
	patch := func(p mergePatch) error { return f.Client.Patch(t.Context(), existing.DeepCopy(), p, client.DryRunAll) }
	for args, admitted := range map[string]bool{
		"--v=2 --etcd-servers=first --etcd-servers=second --etcd-prefix /own": true,
		"--etcd-prefix /own":                         true,
		"--v=2":                                      true,
		"--etcd-prefix /t_a":                         false,
		"--etcd-prefix /own --etcd-prefix=/t_a":      false,
		"--etcd-servers=second --etcd-servers=first": false,
	} {
		err := patch(mergePatch{"spec": values{"controlPlane": apiServerArgs(strings.Fields(args)...)}})
		if admitted {
			assert.NoError(t, err, args)
		} else {
			assert.ErrorContains(t, err, labelAllowEtcdArgs, args)
		}
	}
	assert.NoError(t, patch(mergePatch{"metadata": values{"annotations": values{"kamaji.clastix.io/paused": "true"}}}))
	assert.NoError(t, patch(mergePatch{"spec": values{"controlPlane": values{"deployment": values{"replicas": 0}}}}))
	assert.NoError(t, patch(mergePatch{"spec": values{"controlPlane": values{"deployment": values{"extraArgs": nil}}}}))
	assert.NoError(t, f.Client.Delete(t.Context(), existing))
}
