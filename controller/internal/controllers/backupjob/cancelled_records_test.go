package backupjob

import (
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/yaml"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

// Later releases must read the sample, which no test generates.
func TestStoredCancelledSnapshotsKeepAllFields(t *testing.T) {
	sample, err := os.ReadFile("testdata/cancelled-snapshots.yaml")
	require.NoError(t, err)
	stored := &corev1.ConfigMap{}
	require.NoError(t, yaml.UnmarshalStrict(sample, stored))

	reader := fake.NewClientBuilder().WithObjects(stored).Build()
	records, err := CancelledRecords{Reader: deps.Uncached{Reader: reader}, Namespace: stored.Namespace}.list(t.Context(), "tenant-a")
	require.NoError(t, err)
	want := cancelledSnapshot{
		Namespace:     "tenant-a",
		Name:          "nightly-0a1b2c3d",
		Application:   "etcd",
		Class:         "daily",
		RequestedAt:   time.Date(2026, time.December, 30, 2, 0, 0, 0, time.UTC),
		CancelledAt:   time.Date(2026, time.December, 30, 2, 45, 0, 123456789, time.UTC),
		ControlPlanes: map[string]string{"tenant-a/prod": "5d1f0c52-7a4e-4c0b-9a57-0e2f6b1d3c88"},
		Reported:      true,
	}
	require.Equal(t, []cancelledSnapshot{want}, records)

	// The controller watches only the ConfigMaps with the labels that it writes.
	empty := fake.NewClientBuilder().Build()
	rewritten := CancelledRecords{Client: empty, Reader: deps.Uncached{Reader: empty}, Namespace: stored.Namespace}
	require.NoError(t, rewritten.add(t.Context(), want))
	written, err := rewritten.read(t.Context(), "tenant-a")
	require.NoError(t, err)
	require.Equal(t, stored.Labels, written.Labels)
	require.JSONEq(t, stored.Data[want.Name], written.Data[want.Name])
}
