package memberhealth

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
)

func TestOnlyAnUnwantedMemberBesideAQuorumIsRemovable(t *testing.T) {
	justReady := func(m *members.Member) { m.Pod.Status.Conditions[0].LastTransitionTime = metav1.NewTime(now) }
	newest := func(m *members.Member) { m.CreationTimestamp = metav1.NewTime(now) }
	justPromoted := func(m *members.Member) { m.Status.IsVoter = false }
	learner := func(m *members.Member) { m.Status = etcdv1alpha2.EtcdMemberStatus{} }
	oomKilled := func(m *members.Member) {
		crashing(m)
		kill := &corev1.ContainerStateTerminated{Reason: "OOMKilled"}
		m.Pod.Status.ContainerStatuses[0].LastTerminationState.Terminated = kill
	}
	annotated := func(s state) state {
		return func(m *members.Member) {
			s(m)
			m.Annotations = map[string]string{annotationRemovable: "true"}
		}
	}
	first := []string{"etcd-0"}

	for name, c := range map[string]struct {
		replicas int32
		states   []state
		want     []string
	}{
		"all are ready":              {3, []state{healthy, healthy, healthy}, nil},
		"one of three crashes":       {3, []state{crashing, healthy, healthy}, first},
		"two of five crash":          {5, []state{crashing, crashing, healthy, healthy, healthy}, []string{"etcd-0", "etcd-1"}},
		"two of three crash":         {3, []state{crashing, crashing, healthy}, nil},
		"the only member crashes":    {1, []state{crashing}, nil},
		"another has no Pod":         {3, []state{crashing, withoutPod, healthy}, nil},
		"four restarts":              {3, []state{unready(4, time.Hour), healthy, healthy}, nil},
		"out of memory":              {3, []state{oomKilled, healthy, healthy}, nil},
		"an outage may have begun":   {3, []state{unready(5, time.Second), healthy, healthy}, nil},
		"an outage has just ended":   {3, []state{crashing, justReady, justReady}, nil},
		"the member has recovered":   {3, []state{annotated(healthy), healthy, healthy}, nil},
		"the quorum was lost since":  {3, []state{annotated(crashing), crashing, healthy}, nil},
		"a learner has no vote":      {5, []state{crashing, healthy, justPromoted, withoutPod, learner}, first},
		"a deleted member serves":    {3, []state{crashing, healthy, deleted(healthy)}, first},
		"a deleted member is down":   {3, []state{crashing, healthy, deleted(crashing)}, nil},
		"no ready member stays":      {3, []state{annotated(crashing), deleted(healthy), deleted(healthy)}, nil},
		"the others are deleted":     {1, []state{newest, deleted(healthy), deleted(healthy)}, nil},
		"scaling in":                 {1, []state{newest, healthy, justReady}, first},
		"scaling in a stuck member":  {3, []state{healthy, healthy, healthy, withoutPod}, []string{"etcd-3"}},
		"scaling in costs a quorum":  {1, []state{newest, healthy, withoutPod}, nil},
		"scaling to zero":            {0, []state{newest, healthy}, first},
		"scaling to zero keeps data": {0, []state{healthy}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			target := &etcdv1alpha2.ObservedSpec{Replicas: c.replicas}
			fakeAPI := newAPI(etcdv1alpha2.EtcdClusterStatus{Observed: target}, c.states...)
			_, err := newMemberGuard(fakeAPI).Reconcile(t.Context(), request)
			require.NoError(t, err)

			list := &etcdv1alpha2.EtcdMemberList{}
			require.NoError(t, fakeAPI.List(t.Context(), list))
			var removable []string
			for _, m := range list.Items {
				if metav1.HasAnnotation(m.ObjectMeta, annotationRemovable) {
					removable = append(removable, m.Name)
				}
			}
			require.Equal(t, c.want, removable)
		})
	}
}
