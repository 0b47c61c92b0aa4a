package chart

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
)

// The README's sizing table matches the chart, and the notes warn if the memory is lower.
func TestRecommendedMemoryMatchesQuota(t *testing.T) {
	readme, err := os.ReadFile(filepath.Join(Root(), "charts/etcd/README.md"))
	require.NoError(t, err)
	tableRow := regexp.MustCompile("(?m)^\\| `([0-9]+[GM]i)`[^|]* \\| ([0-9]+) MiB \\| `([0-9]+)Mi` \\|$")
	rows := tableRow.FindAllStringSubmatch(string(readme), -1)
	require.Len(t, rows, 4)
	for _, row := range rows {
		memory, err := strconv.Atoi(row[3])
		require.NoError(t, err)
		enough, err := Render(Request{Values: fmt.Sprintf("size: %s\nresources: {memory: %dMi}", row[1], memory)})
		require.NoError(t, err)
		quota, err := strconv.Atoi(row[2])
		require.NoError(t, err)
		require.Contains(t, enough.Info.Notes, fmt.Sprintf("quota %d bytes", quota<<20))
		require.NotContains(t, enough.Info.Notes, "resources.memory")
		less, err := Render(Request{Values: fmt.Sprintf("size: %s\nresources: {memory: %dMi}", row[1], memory-1)})
		require.NoError(t, err)
		require.Contains(t, less.Info.Notes, fmt.Sprintf("Set resources.memory: %dMi", memory))
	}

	for values, want := range map[string]string{
		"size: 20Gi": "Set resources.memory: 1024Mi",
		"size: 20Gi\nquotaBackendBytes: 16Gi\nresources: {memory: 1Gi}": "Set resources.memory: 2048Mi",
	} {
		rendered, err := Render(Request{Values: values})
		require.NoError(t, err)
		require.Contains(t, rendered.Info.Notes, want, values)
	}
	for _, values := range []string{"", "resources: {memory: null}", "resources: null", "size: 20Gi\nquotaBackendBytes: 4Gi"} {
		rendered, err := Render(Request{Values: values})
		require.NoError(t, err)
		require.NotContains(t, rendered.Info.Notes, "resources.memory", values)
	}
}
