package assessment

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

func TestAMemberThatWasReadyAfterItsExitHasNotCrashed(t *testing.T) {
	start := time.Date(2027, 1, 4, 0, 0, 0, 0, time.UTC)
	for name, c := range map[string]struct {
		reason       string
		unreadySince time.Time
		crashes      int
	}{
		"ready in between":       {"Error", start.Add(30 * time.Second), 0},
		"unready since the exit": {"Error", start, 1},
		"an OOM kill":            {"OOMKilled", start.Add(30 * time.Second), 1},
	} {
		pod := corev1.Pod{}
		pod.Status.Conditions = []corev1.PodCondition{{
			Type: corev1.ContainersReady, Status: corev1.ConditionFalse, LastTransitionTime: metav1.NewTime(c.unreadySince),
		}}
		pod.Status.ContainerStatuses = []corev1.ContainerStatus{{
			Name:                 "etcd",
			State:                corev1.ContainerState{Running: &corev1.ContainerStateRunning{StartedAt: metav1.NewTime(start)}},
			LastTerminationState: corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{ExitCode: 1, Reason: c.reason}},
		}}
		assert.Len(t, CrashesOf([]corev1.Pod{pod}, start.Add(50*time.Second)), c.crashes, name)
	}
}
