package install

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAutoscaledSizesAreKept(t *testing.T) {
	const spec = `{"storage":{"size":"12Gi"},"options":{"quotaBackendBytes":4294967296},"resources":{"limits":{"memory":"2Gi"}}}`
	committed := map[string]any{"size": "1Gi"}
	keepAutoscaledSizes(committed, spec)
	require.Equal(t, map[string]any{"size": "1Gi"}, committed)

	autoscaling := map[string]any{"enabled": true, "compute": map[string]any{"enabled": false}}
	committed["autoscaling"] = autoscaling
	keepAutoscaledSizes(committed, spec)
	require.Equal(t, map[string]any{"size": "12Gi", "quotaBackendBytes": "4294967296", "autoscaling": autoscaling}, committed)
	delete(autoscaling, "compute")
	keepAutoscaledSizes(committed, spec)
	require.Equal(t, map[string]any{"memory": "2Gi"}, committed["resources"])
}

func TestSizesThatAnotherAutoscalerHasRaisedAreKept(t *testing.T) {
	grown := Request{
		ClusterSpec: `{"storage":{"size":"12Gi"},"resources":{"limits":{"memory":"1Gi"}}}`}
	const stored = `{"gitops":{"enabled":true},"size":"1Gi","resources":{"memory":"2Gi"}}`

	values, err := Planner{}.valuesFor(grown, []byte(stored))
	require.NoError(t, err)
	require.Equal(t, "12Gi", values["size"])
	require.Equal(t, map[string]any{"memory": "2Gi"}, values["resources"])
}
