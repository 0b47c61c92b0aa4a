package kamaji

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/cozy-etcd/cozy-etcd/controller/api"
)

// released returns a fake client with the objects of a file that f25a9c6 wrote.
func released(t *testing.T, name string) client.Client {
	t.Helper()
	raw, err := os.ReadFile(filepath.Join("testdata", "f25a9c6", name+".json"))
	require.NoError(t, err)
	var objects []*unstructured.Unstructured
	require.NoError(t, json.Unmarshal(raw, &objects))
	return fake.NewClientBuilder().WithScheme(api.NewScheme()).WithObjects(objects[0], objects[1]).Build()
}

func get(t *testing.T, s Scaler) *ControlPlane {
	t.Helper()
	p, err := s.Get(t.Context(), "a/kube")
	require.NoError(t, err)
	return p
}

func TestAControlPlaneThatAnEarlierReleaseStoppedIsScaledBackUp(t *testing.T) {
	for file, want := range map[string]any{"replicas-3": int64(3), "replicas-absent": nil} {
		for name, s := range map[string]Scaler{"the same job": {Job: "job"}, "a job that restored all keys": {Job: "other", RestoredAll: true}} {
			t.Run(file+" by "+name, func(t *testing.T) {
				s.Client = released(t, file)
				s.Reader.Reader = s.Client
				p := get(t, s)
				require.True(t, p.Observed.ScaledToZero() && p.Observed.ScaledDownByJob && p.Observed.OwnerSuspendedByJob)
				require.NoError(t, s.ResumeOwner(t.Context(), p))
				require.NoError(t, s.ScaleUp(t.Context(), p))
				p = get(t, s)
				replicas, _, _ := unstructured.NestedFieldNoCopy(p.object.Object, "spec", "controlPlane", "deployment", "replicas")
				require.Equal(t, want, replicas)
				require.Empty(t, p.object.GetAnnotations())
				require.Empty(t, p.owner.GetAnnotations())
			})
		}
	}
}
