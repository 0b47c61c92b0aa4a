package restorejob

import (
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/rolloutdiff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/report"
)

func memoryPatch(limit string) string {
	return `{"spec":{"resources":{"limits":{"memory":"` + limit + `"}}}}`
}

// setupTooLittleMemory creates a tenant whose member runs with 512Mi, and whose spec has 128Mi. It returns the name of
// the request for that edit, which has the given phase.
func (f *fixture) setupTooLittleMemory(phase opsv1alpha1.Phase) string {
	f.t.Helper()
	ctx := f.t.Context()
	f.setupSingleMember("again")
	list := &etcdv1alpha2.EtcdMemberList{}
	require.NoError(f.t, f.admin.List(ctx, list, client.InNamespace(f.ns)))
	member := &list.Items[0]
	require.NoError(f.t, f.admin.Patch(ctx, member, client.RawPatch(types.MergePatchType, []byte(memoryPatch("512Mi")))))
	f.patchCluster(memoryPatch("128Mi"))

	cluster, err := etcdv1alpha2.ClusterOf(f.cluster())
	require.NoError(f.t, err)
	edits := rolloutdiff.Edits(cluster.Spec, []rolloutdiff.Member{rolloutdiff.MemberOf(member, nil)})
	require.Len(f.t, edits, 1)
	request := edits[0].Request(cluster)
	f.create(request)
	request.Status.Phase = phase
	require.NoError(f.t, f.admin.Status().Update(ctx, request))
	return request.Name
}

func TestAReplaceIsRefusedWhileTheSpecHasAValueWhoseRolloutHasFailed(t *testing.T) {
	t.Parallel()
	for name, dryRun := range map[string]bool{"restore": false, "dry run": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t)
			request := f.setupTooLittleMemory(opsv1alpha1.Failed)
			f.setOptions("again", map[string]any{"dryRun": dryRun})

			job := f.requireRefusedBefore("again", backupsv1alpha1.ReasonRecreateRefused, "delete EtcdCluster")

			require.Regexp(t, request+`.*Revert spec.resources to .*512Mi`, job.Status.Message)

			f.patchCluster(memoryPatch("512Mi"))
			f.create(newJob("reverted"))
			job = f.finish("reverted")
			require.Equal(t, phaseSucceeded, job.Status.Phase, job.Status.Message)
			require.NotContains(t, job.Status.Message, "Warning")
		})
	}
}

func TestAReplaceWarnsOfAnEditThatTheMembersDoNotRun(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		phase   opsv1alpha1.Phase
		prepare func(*fixture)
		memory  string
	}{
		"it awaits approval":       {opsv1alpha1.Pending, func(*fixture) {}, "128Mi"},
		"it replaces a failed one": {opsv1alpha1.Failed, func(f *fixture) { f.patchCluster(memoryPatch("1Gi")) }, "1Gi"},
		"it has failed, and etcd does not serve": {opsv1alpha1.Failed, func(f *fixture) {
			f.crashMembers(1)
			f.skipQuorumGrace("again")
		}, "128Mi"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t)
			f.setupTooLittleMemory(c.phase)
			c.prepare(f)

			f.runUntilDeleted("again")
			job := f.finish("again")

			require.Equal(t, phaseSucceeded, job.Status.Phase, job.Status.Message)
			require.Equal(t, c.memory, stringField(f.cluster(), "spec", "resources", "limits", "memory"))
			const warning = "Warning: +the new members get the edit of spec.resources"
			require.Regexp(t, warning, job.Status.Message)
			_, stored := f.report("again")
			require.Regexp(t, warning, stored.Data[report.KeyText])
		})
	}
}

func TestAReplaceIsRefusedAfterAUsersOwnRequestHasFailed(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupTooLittleMemory(opsv1alpha1.Skipped)
	request := &opsv1alpha1.EtcdOpsRequest{}
	request.Name = "less-memory"
	request.Namespace = f.ns
	request.Spec.ClusterRef.Name = f.cluster().GetName()
	request.Spec.Type = opsv1alpha1.VerticalScaling
	f.create(request)
	request.Status.Phase = opsv1alpha1.Failed
	request.Status.BlocksGeneration = f.cluster().GetGeneration()
	require.NoError(t, f.admin.Status().Update(t.Context(), request))

	message := f.requireRefused("again", backupsv1alpha1.ReasonRecreateRefused)
	require.Regexp(t, `less-memory.*Revert spec.resources to .*512Mi`, message)

	f.patchCluster(memoryPatch("1Gi"))
	f.create(newJob("corrected"))
	require.Equal(t, phaseSucceeded, f.finish("corrected").Status.Phase)
}
