package pods

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
)

func TestPodStuckTerminating(t *testing.T) {
	node := func(name string, ready corev1.ConditionStatus) *corev1.Node {
		conditions := []corev1.NodeCondition{{Type: corev1.NodeReady, Status: ready}}
		return &corev1.Node{Name: name, Status: corev1.NodeStatus{Conditions: conditions}}
	}
	reader := fake.NewClientBuilder().WithObjects(node("good", corev1.ConditionTrue), node("dead", corev1.ConditionUnknown)).Build()
	for _, c := range []struct {
		node  string
		phase corev1.PodPhase
		since time.Duration // since its deletion was due; 0 if it is not being deleted
		want  string
	}{
		{"good", corev1.PodRunning, 0, ""},
		{"good", corev1.PodRunning, TerminationSlack, ""},
		{"good", corev1.PodRunning, TerminationSlack + time.Second, `it should have terminated at 2026-03-01T11:58:59Z on node "good"`},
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
		got, err := StuckTerminating(t.Context(), reader, pod, noon)
		require.NoError(t, err)
		require.Equal(t, c.want, got, "%+v", c)
	}
}

func TestAPodThatWasDeletedWhileStartingIsNotStuck(t *testing.T) {
	noon := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	node := &corev1.Node{Name: "node"}
	node.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}}
	pod := &corev1.Pod{DeletionTimestamp: &metav1.Time{Time: noon}}
	pod.Spec.NodeName = node.Name
	whyStuckAfter := func(elapsed time.Duration) string {
		why, err := StuckTerminating(t.Context(), fake.NewClientBuilder().WithObjects(node).Build(), pod, noon.Add(elapsed))
		require.NoError(t, err)
		return why
	}

	pod.Status.Phase = corev1.PodPending
	require.Empty(t, whyStuckAfter(80*time.Second), "it pulls its images")
	require.Contains(t, whyStuckAfter(time.Hour), "should have terminated")

	started := &corev1.ContainerStateRunning{StartedAt: metav1.NewTime(noon.Add(80 * time.Second))}
	pod.Status.Phase = corev1.PodRunning
	pod.Status.ContainerStatuses = []corev1.ContainerStatus{{State: corev1.ContainerState{Running: started}}}
	require.Empty(t, whyStuckAfter(90*time.Second), "the kubelet has just begun to stop it")
	require.Contains(t, whyStuckAfter(3*time.Minute), "should have terminated")

	pod.Status.Phase = corev1.PodPending
	node.Status.Conditions[0].Status = corev1.ConditionUnknown
	require.Contains(t, whyStuckAfter(time.Second), "is not ready")
}
