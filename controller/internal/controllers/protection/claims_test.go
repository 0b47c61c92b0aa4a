package protection

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
)

func TestATerminatingClaimIsAProblemUntilItsMemberIsGone(t *testing.T) {
	for name, c := range map[string]struct {
		replicas        int32
		alarms          []string
		advice, command string
	}{
		"three members": {3, nil, "Replace one such member", "ops replace-member etcd-1"},
		"one member":    {1, nil, "replicas to 3", ""},
		"members join":  {5, nil, "All members must be ready", "why etcdcluster/etcd"},
		"NOSPACE":       {3, []string{"memberID:11 alarm:NOSPACE "}, "delete keys, compact and defragment", ""},
	} {
		t.Run(name, func(t *testing.T) {
			f := newCheckedFixture(t)
			cluster := &etcdv1alpha2.EtcdCluster{}
			require.NoError(t, f.Get(t.Context(), etcdKey, cluster))
			cluster.Spec.Replicas = &c.replicas
			require.NoError(t, f.Update(t.Context(), cluster))
			f.answer.Status = &etcd.Status{Leader: 1, Errors: c.alarms}
			pod := f.pods[1]
			claim := &corev1.PersistentVolumeClaim{
				Namespace: "a", Name: "data-etcd-1", Labels: pod.Labels,
				OwnerReferences: pod.OwnerReferences, Finalizers: []string{"kubernetes.io/pvc-protection"}}
			require.NoError(t, f.Create(t.Context(), claim))
			require.NotContains(t, f.after(0), "ClaimTerminating")

			require.NoError(t, f.Delete(t.Context(), claim))
			require.Contains(t, f.after(time.Second), "False ClaimTerminating")
			p, _ := f.reconcile()
			require.Contains(t, p.Status.Attention[0].Message, c.advice)
			require.Equal(t, c.command, strings.Join(p.Status.Attention[0].Command, " "))

			require.NoError(t, f.Delete(t.Context(), &etcdv1alpha2.EtcdMember{ObjectMeta: pod.ObjectMeta}))
			require.NotContains(t, f.after(time.Second), "ClaimTerminating")
		})
	}
}
