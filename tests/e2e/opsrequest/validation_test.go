package opsrequest

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
)

// The API server rejects a timeout that is not a positive duration, so it never falls back to the default.
func TestTimeoutMustBeADuration(t *testing.T) {
	require.NoError(t, platform.Env.Namespace(t.Context(), "ops-timeout"))
	for text, valid := range map[string]bool{"90s": true, "10m": true, "1h30m0s": true, "1.5h": true, "soon": false, "10": false, "": false,
		"0s": false, "-5m": false, "10 m": true, "1d": true, "an hour": true, "6M": false} {
		r := &unstructured.Unstructured{
			Object: map[string]any{"spec": map[string]any{"type": "Restart", "timeout": text, "clusterRef": map[string]any{"name": "etcd"}}},
		}
		r.SetGroupVersionKind(opsv1alpha1.GroupVersion.WithKind("EtcdOpsRequest"))
		r.SetNamespace("ops-timeout")
		r.SetName("r")
		err := platform.Client.Create(t.Context(), r, client.DryRunAll)
		if valid {
			require.NoError(t, err, text)
			continue
		}
		require.True(t, apierrors.IsInvalid(err), "%q: %v", text, err)
		require.ErrorContains(t, err, "spec.timeout")
		require.ErrorContains(t, err, `"`+text+`" is not a valid timeout: use a positive duration such as`)
	}
}

// The API server accepts the examples unchanged.
func TestExamples(t *testing.T) {
	require.NoError(t, platform.Env.Namespace(t.Context(), "ops-examples"))
	files, err := os.ReadDir(filepath.Join(platform.Root, "examples", "changes"))
	require.NoError(t, err)
	for _, file := range files {
		objects, err := harness.Example(platform.Root, "changes", file.Name())
		require.NoError(t, err)
		for _, o := range objects {
			o.SetNamespace("ops-examples")
			require.NoError(t, platform.Client.Create(t.Context(), o, client.DryRunAll), file.Name())
		}
	}
}
