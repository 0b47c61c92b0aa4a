package live

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
)

// requireEditsKeepTheVersion updates a switched release as Cozystack's API does for an edit of the Etcd application. It
// is a fake of that API, which stores the defaults of its own chart, and names that chart again.
func requireEditsKeepTheVersion(t *testing.T, f *fixture, namespace string) {
	t.Helper()
	const cozystackDefault = "3.6.11"
	edit := func(version string) values {
		t.Helper()
		raw, err := json.Marshal(values{"version": version, "size": "8Gi"})
		require.NoError(t, err)
		release := f.helmRelease(t, namespace)
		release.Spec.ChartRef.Kind = "ExternalArtifact"
		release.Spec.ChartRef.Name = "cozystack-etcd-application-default-etcd"
		release.Spec.Values = &apiextensionsv1.JSON{Raw: raw}
		require.NoError(t, f.Client.Update(t.Context(), release))

		var stored values
		require.NoError(t, json.Unmarshal(release.Spec.Values.Raw, &stored))
		require.Equal(t, "8Gi", stored["size"])
		return stored
	}

	// The last one stands for the default of a later Cozystack.
	for _, version := range []string{cozystackDefault, cozystackDefault, "3.6.17"} {
		require.NotContains(t, edit(version), "version", "the chart's default must still apply")
	}
	for _, version := range []string{"3.5.37", "3.6.18", "3.7.5"} {
		require.Equal(t, version, edit(version)["version"], "a user has chosen it")
		require.Equal(t, cozystackDefault, edit(cozystackDefault)["version"], "a user has changed the chosen version")
		unset := mergePatch{"spec": values{"values": values{"version": nil}}}
		require.NoError(t, f.Client.Patch(t.Context(), f.helmRelease(t, namespace), unset))
	}
}
