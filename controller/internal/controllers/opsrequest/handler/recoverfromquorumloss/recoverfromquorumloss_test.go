package recoverfromquorumloss

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/specdiff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/observed"
)

var (
	dead    = observed.Answer{Asked: true, Error: "it does not answer"}
	follows = observed.Answer{Asked: true, HasLeader: true}
)

func alone(applied uint64) observed.Answer { return observed.Answer{Asked: true, Applied: applied} }

func world(named string, answers ...observed.Answer) *handler.Context {
	w := &handler.Context{Size: len(answers), Request: &opsv1alpha1.EtcdOpsRequest{Spec: opsv1alpha1.EtcdOpsRequestSpec{Member: named}}}
	for i, answer := range answers {
		m := &etcdv1alpha2.EtcdMember{ObjectMeta: metav1.ObjectMeta{Name: fmt.Sprint("etcd-", i)}, Status: etcdv1alpha2.EtcdMemberStatus{IsVoter: true}}
		w.Members = append(w.Members, &handler.Member{Member: specdiff.Member{EtcdMember: m}, Answer: answer})
	}
	return w
}

func TestSurvivor(t *testing.T) {
	ready := world("", alone(5), dead, dead)
	ready.Members[2].Status.Conditions = []metav1.Condition{{Type: etcdv1alpha2.ConditionReady, Status: metav1.ConditionTrue}}
	forgotten := world("", alone(5)) // somebody has removed the other EtcdMembers by force
	forgotten.Size = 3
	for name, c := range map[string]struct {
		w            *handler.Context
		most, reason string
	}{
		"one of three is left":                      {world("", dead, alone(7), dead), "etcd-1", ""},
		"two of five are left":                      {world("", dead, alone(7), dead, alone(9), dead), "etcd-3", ""},
		"the others are not even there":             {forgotten, "etcd-0", ""},
		"two of three serve":                        {world("", dead, follows, follows), "", opsv1alpha1.ReasonQuorumThere},
		"two of three answer, and find no leader":   {world("", dead, alone(7), alone(7)), "", opsv1alpha1.ReasonQuorumThere},
		"nobody is left":                            {world("", dead, dead, dead), "", opsv1alpha1.ReasonNobodyAnswers},
		"others are ready, and do not answer to us": {ready, "", opsv1alpha1.ReasonQuorumThere},
	} {
		most, refusal := survivor(c.w)
		if c.most == "" {
			require.Equal(t, c.reason, refusal.Reason, name)
			continue
		}
		require.Nil(t, refusal, name)
		require.Equal(t, c.most, most.Name, name)
	}
}

// Nothing is done without the name, nor once others are back.
func TestNothingWithoutTheName(t *testing.T) {
	for _, c := range []struct {
		w         *handler.Context
		due, over bool
	}{
		{world("etcd-1", dead, alone(7), dead), true, false},
		{world("", dead, alone(7), dead), false, false},
		{world("etcd-0", dead, alone(7), dead), false, false},
		{world("etcd-1", dead, dead, dead), false, false},
		{world("etcd-1", follows, follows, dead), false, true},
		{world("etcd-1", dead, alone(7), dead, alone(8), dead), false, true},
	} {
		require.Equal(t, c.due, due(c.w) != "")
		require.Equal(t, c.over, overruled(c.w) != "")
	}
}

func TestNoRestoreIsAdvisedWhileVolumesExist(t *testing.T) {
	withPods := func(phase corev1.PodPhase, answers ...observed.Answer) *handler.Context {
		w := world("", answers...)
		for _, m := range w.Members {
			m.Pod, m.Claim = &corev1.Pod{}, &corev1.PersistentVolumeClaim{}
			if m.Answer.Error != "" {
				m.Pod.Status.Phase = phase
			}
		}
		return w
	}
	for w, reason := range map[*handler.Context]string{
		withPods(corev1.PodSucceeded, dead, dead, dead):  opsv1alpha1.ReasonPodsEnded,
		withPods(corev1.PodFailed, alone(7), dead, dead): opsv1alpha1.ReasonPodsEnded,
		withPods(corev1.PodPending, dead, dead, dead):    opsv1alpha1.ReasonNobodyAnswers,
	} {
		_, refusal := survivor(w)
		require.Equal(t, reason, refusal.Reason)
		require.NotContains(t, refusal.Message, "restore")
	}
	_, refusal := survivor(world("", dead, dead, dead))
	require.Contains(t, refusal.Message, "restore the last Backup")
}
