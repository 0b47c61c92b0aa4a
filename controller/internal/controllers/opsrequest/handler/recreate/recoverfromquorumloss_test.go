package recreate

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/rolloutdiff"
)

var (
	dead    = observed.MemberStatus{Queried: true, Error: "it does not answer"}
	follows = observed.MemberStatus{Queried: true, HasLeader: true}
)

func alone(applied uint64) observed.MemberStatus {
	return observed.MemberStatus{Queried: true, Applied: applied}
}

func recoveryContext(named string, answers ...observed.MemberStatus) *handler.Context {
	h := &handler.Context{Replicas: len(answers), Request: &opsv1alpha1.EtcdOpsRequest{Spec: opsv1alpha1.EtcdOpsRequestSpec{Member: named}}}
	h.Cluster = &etcdv1alpha2.EtcdCluster{}
	for i, answer := range answers {
		m := &etcdv1alpha2.EtcdMember{
			Name: fmt.Sprint("etcd-", i), Status: etcdv1alpha2.EtcdMemberStatus{IsVoter: true},
		}
		h.Members = append(h.Members, &handler.Member{Member: rolloutdiff.MemberOf(m, nil), Answer: answer})
	}
	return h
}

func TestSurvivor(t *testing.T) {
	reportedReady := func(pod *corev1.Pod) *handler.Context {
		h := recoveryContext("", alone(5), dead, dead)
		h.Members[2].Status.Conditions = []metav1.Condition{{Type: etcdv1alpha2.ConditionReady, Status: metav1.ConditionTrue}}
		h.Members[2].Pod = pod
		return h
	}
	pod := func(ready corev1.ConditionStatus) *corev1.Pod {
		return &corev1.Pod{Status: corev1.PodStatus{Conditions: []corev1.PodCondition{{Type: corev1.PodReady, Status: ready}}}}
	}
	forgotten := recoveryContext("", alone(5)) // the other EtcdMembers were force-deleted
	forgotten.Replicas = 3
	for name, c := range map[string]struct {
		h            *handler.Context
		best, reason string
	}{
		"one of three is left":                    {recoveryContext("", dead, alone(7), dead), "etcd-1", ""},
		"two of five are left":                    {recoveryContext("", dead, alone(7), dead, alone(9), dead), "etcd-3", ""},
		"the others no longer exist":              {forgotten, "etcd-0", ""},
		"two of three serve":                      {recoveryContext("", dead, follows, follows), "", opsv1alpha1.ReasonQuorumThere},
		"two of three answer, and find no leader": {recoveryContext("", dead, alone(7), alone(7)), "", opsv1alpha1.ReasonQuorumThere},
		"no member is left":                       {recoveryContext("", dead, dead, dead), "", opsv1alpha1.ReasonNobodyAnswers},
		"others are ready, but unreachable":       {reportedReady(pod(corev1.ConditionTrue)), "", opsv1alpha1.ReasonQuorumThere},
		"the operator is down":                    {reportedReady(pod(corev1.ConditionFalse)), "etcd-0", ""},
		"the operator cannot create a Pod":        {reportedReady(nil), "etcd-0", ""},
	} {
		best, refusal := survivor(c.h)
		if c.best == "" {
			require.Equal(t, c.reason, refusal.Reason, name)
			continue
		}
		require.Nil(t, refusal, name)
		require.Equal(t, c.best, best.Name, name)
	}
}

func TestRecoveryNeedsTheNamedSurvivorAndNoQuorum(t *testing.T) {
	for _, c := range []struct {
		h              *handler.Context
		due, overruled bool
	}{
		{recoveryContext("etcd-1", dead, alone(7), dead), true, false},
		{recoveryContext("", dead, alone(7), dead), false, false},
		{recoveryContext("etcd-0", dead, alone(7), dead), false, false},
		{recoveryContext("etcd-1", dead, dead, dead), false, false},
		{recoveryContext("etcd-1", follows, follows, dead), false, true},
		{recoveryContext("etcd-1", dead, alone(7), dead, alone(8), dead), false, true},
	} {
		require.Equal(t, c.due, nextRecoveryStep(c.h) != "")
		require.Equal(t, c.overruled, recoveryOverruled(c.h) != "")
	}
}

func TestNoRestoreIsAdvisedWhileVolumesExist(t *testing.T) {
	withPods := func(phase corev1.PodPhase, answers ...observed.MemberStatus) *handler.Context {
		h := recoveryContext("", answers...)
		for _, m := range h.Members {
			m.Pod = &corev1.Pod{}
			m.Claim = &corev1.PersistentVolumeClaim{}
			if m.Answer.Error != "" {
				m.Pod.Status.Phase = phase
			}
		}
		return h
	}
	for h, reason := range map[*handler.Context]string{
		withPods(corev1.PodSucceeded, dead, dead, dead):  opsv1alpha1.ReasonPodsEnded,
		withPods(corev1.PodFailed, alone(7), dead, dead): opsv1alpha1.ReasonPodsEnded,
		withPods(corev1.PodPending, dead, dead, dead):    opsv1alpha1.ReasonNobodyAnswers,
	} {
		_, refusal := survivor(h)
		require.Equal(t, reason, refusal.Reason)
		require.NotContains(t, refusal.Message, "restore")
	}
	_, refusal := survivor(recoveryContext("", dead, dead, dead))
	require.Contains(t, refusal.Message, "kubectl cozy-etcd backups")
	require.NotContains(t, refusal.Message, "cozy-etcd restore", "no Backup has been examined")
}

// Under NOSPACE no Pod is ready, so the operator reports a lost quorum. Replacing members would not help.
func TestRecoveryOfAFullDatabaseNamesTheAlarm(t *testing.T) {
	full := observed.MemberStatus{Queried: true, HasLeader: true, Alarms: []string{"memberID:1 alarm:NOSPACE "}}
	_, refusal := survivor(recoveryContext("", full, full, full))
	require.Equal(t, opsv1alpha1.ReasonQuorumThere, refusal.Reason)
	require.Contains(t, refusal.Message, "NOSPACE")
	require.NotContains(t, refusal.Message, "ReplaceMember")
}
