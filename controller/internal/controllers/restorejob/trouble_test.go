package restorejob

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

// halfRestored has a restore at the point where the operator has made the first member of the new cluster, and does no more.
func halfRestored(t *testing.T) *rig {
	t.Helper()
	g := newRig(t)
	g.uncovered("again")
	g.run("again", func(j *backupsv1alpha1.RestoreJob) bool {
		return condition(j, "Deleted") == "True/FormerClusterGone" && g.cluster() != nil
	})
	g.ops.step()
	g.ops.off = true
	return g
}

// A quota or a policy refuses the Pod to the operator, who says no more than that there is none.
func TestAMemberWithoutAPod(t *testing.T) {
	t.Parallel()
	g := halfRestored(t)
	require.NoError(t, g.admin.DeleteAllOf(t.Context(), &corev1.Pod{}, client.InNamespace(g.ns), client.GracePeriodSeconds(0)))
	g.late = 2 * time.Minute
	job := g.run("again", func(j *backupsv1alpha1.RestoreJob) bool { return strings.Contains(j.Status.Message, "it has no Pod") })
	require.Contains(t, job.Status.Message, "a ResourceQuota, a LimitRange or an admission policy")
}

// Members may run and yet refuse the operator, as over a certificate: no Pod complains then.
func TestMembersThatTheOperatorCannotReach(t *testing.T) {
	t.Parallel()
	g := halfRestored(t)
	patch := `{"status":{"conditions":[{"type":"Available","status":"False","reason":"ClusterUnreachable","message":"MemberList: bad certificate","lastTransitionTime":"2026-01-01T00:00:00Z"}]}}`
	require.NoError(t, g.admin.Status().Patch(t.Context(), g.cluster(), client.RawPatch(types.MergePatchType, []byte(patch))))
	says := func(j *backupsv1alpha1.RestoreJob) bool { return strings.Contains(j.Status.Message, "bad certificate") }
	require.False(t, says(g.run("again", func(j *backupsv1alpha1.RestoreJob) bool { return condition(j, "Whole") != "" })), "each start looks so at first")
	g.late = 2 * time.Minute
	require.Contains(t, g.run("again", says).Status.Message, "the etcd operator cannot reach it: MemberList: bad certificate")
}
