package restorejob

import (
	"testing"

	"github.com/stretchr/testify/require"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

// Nobody changes a finished job's status when a person resumes the release: it must not say that it is suspended.
func TestAFinishedJobClaimsNothingThatCanChange(t *testing.T) {
	t.Parallel()
	g := newRig(t)
	g.uncovered("again")
	g.ops.off = true
	g.run("again", func(j *backupsv1alpha1.RestoreJob) bool { return condition(j, "Whole") != "" })
	g.ops.off, g.ops.bootstrapFails = false, true
	job := g.finish("again")
	require.Equal(t, badPhase, job.Status.Phase)
	require.Equal(t, true, g.suspended())
	for _, kind := range []string{"Suspended", "Fenced"} {
		require.Equal(t, "Unknown/"+backupsv1alpha1.ReasonLeftBehind, condition(job, kind))
	}
	for _, c := range job.Status.Conditions {
		require.NotContains(t, c.Message, "stays suspended", c.Type)
		require.NotContains(t, c.Message, "is suspended", c.Type)
	}
}
