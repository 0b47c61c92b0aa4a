package restorejob

import (
	"testing"

	"github.com/stretchr/testify/require"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

// A backup of the whole namespace holds its old RestoreJobs too, and brings them back without status and under new UIDs.
func TestAJobThatComesBackRestoresNothing(t *testing.T) {
	t.Parallel()
	g := newRig(t)
	g.uncovered("again")
	ran := g.finish("again")
	require.Equal(t, okPhase, ran.Status.Phase, ran.Status.Message)
	require.NoError(t, g.admin.Delete(t.Context(), ran))
	g.await(func() bool { return g.job("again") == nil })
	before := g.cluster().GetUID()

	back := newJob("again")
	back.Annotations = ran.Annotations
	g.create(back)
	job := g.finish("again")
	require.Equal(t, "True/"+backupsv1alpha1.ReasonJobCopied, condition(job, "Stalled"), job.Status.Message)
	require.Contains(t, job.Status.Message, string(ran.UID))
	require.Equal(t, before, g.cluster().GetUID())
}

func TestADryRunMayBecomeARestore(t *testing.T) {
	t.Parallel()
	g := newRig(t)
	g.dryTenant("look")
	looked := g.finish("look")
	require.Equal(t, okPhase, looked.Status.Phase, looked.Status.Message)
	require.Empty(t, looked.Annotations)
}
