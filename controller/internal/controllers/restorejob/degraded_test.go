package restorejob

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

func (g *rig) memberPods() []corev1.Pod {
	pods := &corev1.PodList{}
	require.NoError(g.t, g.admin.List(g.t.Context(), pods, client.InNamespace(g.ns), client.HasLabels{etcdv1alpha2.LabelCluster}))
	return pods.Items
}

// killNode puts one member's Pod on a node that does not report, and returns the Pod's name.
func (g *rig) killNode() string {
	g.t.Helper()
	ctx, pod := g.t.Context(), &g.memberPods()[0]
	node := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: g.ns}}
	require.NoError(g.t, g.admin.Create(ctx, node))
	node.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionUnknown}}
	require.NoError(g.t, g.admin.Status().Update(ctx, node))
	require.NoError(g.t, g.admin.SubResource("binding").Create(ctx, pod, &corev1.Binding{Target: corev1.ObjectReference{Kind: "Node", Name: g.ns}}))
	return pod.Name
}

// settled reports whether a job has ended, or has begun to delete the cluster.
func settled(j *backupsv1alpha1.RestoreJob) bool {
	return j.Status.Phase.Terminal() || condition(j, "Deleted") != ""
}

func TestRestoreAndDryRunAreRefusedWhileANodeIsDead(t *testing.T) {
	t.Parallel()
	for name, dryRun := range map[string]bool{"restore": false, "dry run": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			g := newRig(t)
			g.small("again")
			g.options("again", map[string]any{"dryRun": dryRun})
			pod, before := g.killNode(), g.cluster()
			if !dryRun {
				g.when("again", backupsv1alpha1.ReasonRetrying)
				g.late = 2 * time.Minute
			}
			job := g.finish("again")
			require.Equal(t, "False/MemberPodStuck", condition(job, "Ready"), job.Status.Message)
			require.Contains(t, job.Status.Message, "delete pod "+pod+" --force")
			g.untouched(before)
		})
	}
}

func TestIntactVolumesOfEndedPodsAreNotDeletedWithoutASafetySnapshot(t *testing.T) {
	t.Parallel()
	g, ctx := newRig(t), t.Context()
	g.tenant("again")
	g.ops.off = true
	before := g.cluster()
	for _, pod := range g.memberPods() {
		pod.Status.Phase = corev1.PodSucceeded
		require.NoError(t, g.admin.Status().Update(ctx, &pod))
		member := &etcdv1alpha2.EtcdMember{}
		require.NoError(t, g.admin.Get(ctx, client.ObjectKeyFromObject(&pod), member))
		meta.FindStatusCondition(member.Status.Conditions, etcdv1alpha2.ConditionReady).Status = metav1.ConditionFalse
		require.NoError(t, g.admin.Status().Update(ctx, member))
	}
	g.run("again", func(j *backupsv1alpha1.RestoreJob) bool { return j.Status.StartedAt != nil })
	g.late = 3 * time.Minute
	job := g.run("again", settled)
	require.Equal(t, "False/"+backupsv1alpha1.ReasonSafetySnapshotFailed, condition(job, "Ready"), job.Status.Message)
	require.Contains(t, job.Status.Message, "Their volumes are intact")
	g.finish("again")
	g.untouched(before)
}
