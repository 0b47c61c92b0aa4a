package replace

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/steps"
)

func TestTheExpectedExitsOfAJoiningMemberAreNoProblem(t *testing.T) {
	for _, c := range []struct {
		name        string
		firstMember bool
		code        int32
		restarts    int32
		age         time.Duration
		reported    bool
	}{
		{name: "the first exit", code: 1},
		{name: "the third exit", code: 1, restarts: 2},
		{name: "the fourth exit", code: 1, restarts: 3, reported: true},
		{name: "a kill", code: 137, reported: true},
		{name: "no restart follows", code: 1, age: 2 * time.Minute, reported: true},
		{name: "the first member", code: 1, firstMember: true, reported: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			exit := &corev1.ContainerStateTerminated{ExitCode: c.code, FinishedAt: metav1.Now()}
			rc := &steps.Context{}
			rc.State.Now = exit.FinishedAt.Add(c.age)

			member := &etcdv1alpha2.EtcdMember{UID: "member"}
			member.Spec.Bootstrap = c.firstMember

			var pod corev1.Pod
			pod.OwnerReferences = []metav1.OwnerReference{{UID: member.UID, Controller: new(true)}}
			pod.Status.Phase = corev1.PodRunning
			pod.Status.ContainerStatuses = []corev1.ContainerStatus{{
				Name:                 "etcd",
				RestartCount:         c.restarts,
				State:                corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{}},
				LastTerminationState: corev1.ContainerState{Terminated: exit},
			}}

			problem := memberProblem(t.Context(), rc, member, []corev1.Pod{pod})

			require.Equal(t, c.reported, problem != "", problem)
		})
	}
}
