package kamaji

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/yaml"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

func TestARestoreStartsAStoredControlPlaneThatRecoverHasCreatedStopped(t *testing.T) {
	sample, err := os.ReadFile("../../../api/testdata/format-9/tenantcontrolplane.yaml")
	require.NoError(t, err)
	stored := &unstructured.Unstructured{}
	require.NoError(t, yaml.Unmarshal(sample, stored))
	cluster := fake.NewClientBuilder().WithObjects(stored).Build()

	scaler := Scaler{Client: cluster, Reader: deps.Uncached{Reader: cluster}, Job: "restore", RestoredAll: true}
	stopped, err := scaler.Get(t.Context(), "tenant-a-dev/prod")
	require.NoError(t, err)
	require.True(t, stopped.Observed.ScaledDownByJob)
	require.NoError(t, scaler.ScaleUp(t.Context(), stopped))

	require.NoError(t, cluster.Get(t.Context(), client.ObjectKeyFromObject(stored), stored))
	replicas, _, err := unstructured.NestedInt64(stored.Object, replicasPath...)
	require.NoError(t, err)
	require.EqualValues(t, 2, replicas)
	require.Empty(t, stored.GetAnnotations())
}
