package restorejob

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func (g *rig) copies() []any {
	var keys []any
	g.stored.Range(func(key, _ any) bool { keys = append(keys, key); return true })
	return keys
}

// A restore of a live cluster does not need the spec that an earlier one kept; once it has succeeded, nobody may take that spec for the newest.
func TestASuccessForgetsWhatEarlierRestoresKept(t *testing.T) {
	t.Parallel()
	g := newRig(t)
	g.uncovered("first")
	g.ops.bootstrapFails = true
	require.Equal(t, badPhase, g.finish("first").Status.Phase)
	require.Len(t, g.records(), 1)
	require.Len(t, g.copies(), 1, "a seed may still read it")

	g.ops.bootstrapFails = false
	require.NoError(t, g.admin.Delete(t.Context(), g.cluster()))
	require.NoError(t, g.admin.Delete(t.Context(), g.lease()))
	g.await(func() bool { return g.cluster() == nil && g.createEmpty() == nil })
	g.apply(chartCluster(g.ns, true))
	g.ops.up()
	g.create(newJob("then"))
	job := g.finish("then")
	require.Equal(t, okPhase, job.Status.Phase, job.Status.Message)
	require.Contains(t, messageOf(job, "Captured"), "LiveCluster")
	require.Empty(t, g.records())
	require.Empty(t, g.copies())
}
