package opsrequest

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
)

// setOperator replaces the operator's Pod by one with this status of its condition Ready. "" leaves no Pod.
func (f *fakeCluster) setOperator(ready corev1.ConditionStatus) {
	pod := &corev1.Pod{
		Namespace: "operators", Name: "operator",
		Labels: map[string]string{"app.kubernetes.io/name": "etcd-operator", "control-plane": "controller-manager"}}
	_ = f.store.Delete(f.Context(), pod)
	if ready == "" {
		return
	}
	f.must(f.store.Create(f.Context(), pod))
	pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: ready}}
	f.must(f.store.Status().Update(f.Context(), pod))
}

func TestADefragmentationRestartsNothingUnlessTheOperatorIsKnownToRun(t *testing.T) {
	for cause, ready := range map[string]corev1.ConditionStatus{
		"is not running": corev1.ConditionFalse,
		"was not found":  "",
	} {
		t.Run(cause, func(t *testing.T) {
			f := largeCluster(t, 3)
			f.setOperator(ready)

			require.Regexp(t, "No member is restarted.*etcd-operator "+cause, f.requirePhases(opsv1alpha1.Successful))

			require.Equal(t, []string{"defragment etcd-01", "defragment etcd-02", "defragment etcd-03"}, f.history)
		})
	}
}

func TestNoMemberIsTakenDownWhileTheOperatorIsDown(t *testing.T) {
	f := newFakeCluster(t, 3)
	f.setOperator(corev1.ConditionFalse)

	require.Contains(t, f.expect("OperatorUnavailable", opsv1alpha1.Restart), "Pod operators/operator is not ready")
	f.expect("OperatorUnavailable", opsv1alpha1.ReplaceMember)
	require.Zero(t, f.disrupted)

	f.setOperator("")
	f.expect(succeeded, opsv1alpha1.Restart)
}

func TestARollingUpdateContinuesWhenTheOperatorIsBack(t *testing.T) {
	f := moreMemory(t)
	f.once(func(_ string, inProgress bool) bool { return inProgress }, func(string) { f.setOperator(corev1.ConditionFalse) })
	f.reconcileTimes("r", 20)
	require.Zero(t, f.disrupted)

	f.setOperator(corev1.ConditionTrue)

	f.requirePhases(opsv1alpha1.Successful)
}

func TestADefragmentationEvictsNoMoreMembersOnceTheOperatorIsScaledToZero(t *testing.T) {
	f := largeCluster(t, 3)
	var done int
	f.once(func(string, bool) bool { return slices.ContainsFunc(f.history, isDefragmentation) }, func(string) {
		f.setOperator("")
		done = len(f.history)
	})

	require.Contains(t, f.requirePhases(opsv1alpha1.Failed), "etcd-operator was not found")

	require.Empty(t, f.history[done:])
}

func isDefragmentation(entry string) bool { return strings.HasPrefix(entry, "defragment ") }
