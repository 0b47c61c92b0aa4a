package recovery

import (
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

func TestThePlanNamesTheLabelForEtcdArgumentsAndNeverSetsIt(t *testing.T) {
	const label = "cozy-etcd.io/allow-etcd-args"
	f := newFixture(t)
	f.installed("a")
	d := none
	for name, arg := range map[string]string{"plain": "--etcd-compaction-interval=0", "moved": "--etcd_prefix=/other"} {
		d = withControlPlane(d, "a", name,
			`{"dataStore":"a","controlPlane":{"deployment":{"extraArgs":{"apiServer":["`+arg+`"]}}}}`)
	}
	f.store("a", "last", "l1", 1, d)

	plan := f.run(0, options{Yes: true}, "").stderr.String()
	require.Contains(t, plan, `control plane a/moved has the API server argument "--etcd_prefix=/other"`)
	require.Contains(t, plan, "kubectl label namespace a "+label+"=true")
	require.NotContains(t, plan, "a/plain has the API server argument")

	namespace := &corev1.Namespace{}
	require.NoError(t, f.Get(t.Context(), client.ObjectKey{Name: "a"}, namespace))
	require.NotContains(t, namespace.Labels, label)
	namespace.Labels = map[string]string{label: "true"}
	require.NoError(t, f.Update(t.Context(), namespace))
	require.NotContains(t, f.run(0, options{Yes: true, Apply: true}, "").stderr.String(), label)
}
