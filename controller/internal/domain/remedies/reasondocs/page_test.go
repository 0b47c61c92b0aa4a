package main

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/remedies"
)

func TestTheManualHasTheCurrentRemedies(t *testing.T) {
	page, err := os.ReadFile("../../../../../docs/reference/reasons.md")
	require.NoError(t, err)
	updated, err := withRemedies(string(page), chapters)
	require.NoError(t, err)
	require.Equal(t, updated, string(page), "run make generate")
}

var fakeChapters = []chapter{{
	headings: []string{"Job"},
	table: remedies.Table{
		"Full": {Text: "Use the Plan's --size, or the etcd's 'ops defrag --all'", Command: "get pods"},
	},
}}

func TestOnlyTheRemediesOfAPageAreRewritten(t *testing.T) {
	const page = "## Job\n" +
		"| `Full` | No space. **Remedy:** Outdated |\n" +
		"| `Slow`, `Late` | Wait. **Remedy:** Not in the table |\n" +
		"## Plan\n" +
		"| `Full` | Another meaning |\n"
	const want = "## Job\n" +
		"| `Full` | No space. **Remedy:** " +
		"Use the Plan's `--size`, or the etcd's `ops defrag --all`: `kubectl get pods` |\n" +
		"| `Slow`, `Late` | Wait |\n" +
		"## Plan\n" +
		"| `Full` | Another meaning |\n"

	updated, err := withRemedies(page, fakeChapters)
	require.NoError(t, err)
	require.Equal(t, want, updated)
}

func TestEachRemedyNeedsARowUnderItsHeading(t *testing.T) {
	_, err := withRemedies("## Plan\n| `Full` | No space |\n", fakeChapters)
	require.ErrorContains(t, err, `Full has a remedy, but no row: add one under "Job"`)
}

func TestReasonsWithDifferentRemediesCannotShareARow(t *testing.T) {
	_, err := withRemedies("## Job\n| `Slow`, `Full` | No space |\n", fakeChapters)
	require.ErrorContains(t, err, "line 2: Slow and Full have different remedies")
}
