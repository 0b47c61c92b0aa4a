package restorejob

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/pods"
)

// A node dies, and somebody restores: the other members serve, and the Pod on that node would end only by hand.
func TestNoClusterIsDeletedWhosePodsWouldNotEnd(t *testing.T) {
	t.Parallel()
	g := newRig(t)
	g.tenant("again")
	node := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: g.ns}}
	require.NoError(t, g.admin.Create(t.Context(), node))
	node.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionUnknown}}
	require.NoError(t, g.admin.Status().Update(t.Context(), node))
	pods := &corev1.PodList{}
	require.NoError(t, g.admin.List(t.Context(), pods, client.InNamespace(g.ns), client.HasLabels{etcdv1alpha2.LabelCluster}))
	pod := &pods.Items[0]
	require.NoError(t, g.admin.SubResource("binding").Create(t.Context(), pod, &corev1.Binding{Target: corev1.ObjectReference{Kind: "Node", Name: node.Name}}))

	before := g.cluster()
	job := g.when("again", backupsv1alpha1.ReasonRetrying)
	require.Contains(t, job.Status.Message, "Pod "+pod.Name+` would keep the cluster from being recreated, as node "`+node.Name+`" is not ready`)
	require.Equal(t, before.GetUID(), g.cluster().GetUID())
	require.Nil(t, g.suspended(), "and Flux works on")

	require.NoError(t, g.admin.Delete(t.Context(), pod, client.GracePeriodSeconds(0)))
	job = g.finish("again")
	require.Equal(t, okPhase, job.Status.Phase, job.Status.Message)
	require.NoError(t, g.admin.Delete(t.Context(), node))
}

// Without a safety snapshot, which the operator would have to take, nothing else shows that it is there.
func TestNoClusterIsDeletedWithoutAnOperator(t *testing.T) {
	t.Parallel()
	g := newRig(t)
	g.tenant("again")
	g.options("again", map[string]any{"safetySnapshot": false})
	g.operatorRuns = errors.New("nobody is there")
	before := g.cluster()
	require.Contains(t, g.when("again", backupsv1alpha1.ReasonRetrying).Status.Message, "nobody is there")
	require.Equal(t, before.GetUID(), g.cluster().GetUID())
	g.operatorRuns = nil
	require.Equal(t, okPhase, g.finish("again").Status.Phase)
}

func TestAPodThatIsOvertimeIsEndless(t *testing.T) {
	node := func(name string, ready corev1.ConditionStatus) *corev1.Node {
		conditions := []corev1.NodeCondition{{Type: corev1.NodeReady, Status: ready}}
		return &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: name}, Status: corev1.NodeStatus{Conditions: conditions}}
	}
	r := readerOf(node("good", corev1.ConditionTrue), node("dead", corev1.ConditionUnknown))
	for _, c := range []struct {
		node  string
		phase corev1.PodPhase
		since time.Duration // its deletion was due; 0 where it is not being deleted
		want  string
	}{
		{"good", corev1.PodRunning, 0, ""},
		{"good", corev1.PodRunning, pods.TerminationSlack, ""},
		{"good", corev1.PodRunning, pods.TerminationSlack + time.Second, `it should have ended at 2026-03-01T11:58:59Z on node "good"`},
		{"dead", corev1.PodRunning, 0, `node "dead" is not ready`},
		{"dead", corev1.PodFailed, 0, ""}, // it was evicted before the node died
		{"gone", corev1.PodRunning, 0, ""},
		{"", corev1.PodPending, 0, ""},
	} {
		noon := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
		pod := &corev1.Pod{Spec: corev1.PodSpec{NodeName: c.node}, Status: corev1.PodStatus{Phase: c.phase}}
		if c.since > 0 {
			at := metav1.NewTime(noon.Add(-c.since))
			pod.DeletionTimestamp = &at
		}
		got, err := pods.StuckTerminating(t.Context(), r.preflight().Reader, pod, noon)
		require.NoError(t, err)
		require.Equal(t, c.want, got, "%+v", c)
	}
}
