package main

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/remedies"
)

func TestTheGuideToFailedRestoresHasTheCurrentRemedies(t *testing.T) {
	guide, err := os.ReadFile("../../../../../docs/guides/troubleshooting.md")
	require.NoError(t, err)
	updated, err := guideWithRemedies(string(guide), remedies.Restore)
	require.NoError(t, err)
	require.Equal(t, updated, string(guide), "run make generate")
}

func TestOnlyTheMarkedCellsOfAGuideAreRewritten(t *testing.T) {
	table := remedies.Table{"Full": {Text: "Add space"}, "Slow": {Text: "Wait"}}
	const unmarked = "| `Slow` | Running | Wait an hour |\n"

	updated, err := guideWithRemedies("| `Full` | Stopped | <!-- remedy --> Outdated |\n"+unmarked, table)
	require.NoError(t, err)
	require.Equal(t, "| `Full` | Stopped | <!-- remedy --> Add space |\n"+unmarked, updated)

	_, err = guideWithRemedies("| `Late` | Running | <!-- remedy --> |\n", table)
	require.ErrorContains(t, err, "line 1: the reason Late has no remedy")
}
