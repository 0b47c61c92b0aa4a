package chart

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// Every chart accepts x- keys that only hold YAML anchors, and does not render them.
func TestAnchorKeysAreIgnored(t *testing.T) {
	for dir, values := range map[string]string{
		"charts/etcd":            "{x-small: &small {cpu: 500m, memory: 1Gi}, resources: *small}",
		"charts/etcd-controller": "{x-small: &small {cpu: 500m, memory: 1Gi}, resources: {limits: *small}}",
		".":                      "{x-small: &small {cpu: 500m, memory: 1Gi}, etcd: {resources: *small}}",
	} {
		with, err := Render(Request{Chart: dir, Values: values})
		require.NoError(t, err, dir)
		require.Contains(t, with.Manifest, "cpu: 500m", dir)
		require.NotContains(t, with.Manifest, "x-small", dir)
	}
	_, err := Render(Request{Chart: "charts/etcd-controller", Values: "replica: 3"})
	require.ErrorContains(t, err, "'replica' not allowed")
}
