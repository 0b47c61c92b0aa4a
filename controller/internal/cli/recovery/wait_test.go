package recovery

import (
	"testing"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

func TestAnEtcdHasNotStartedWhileItsLastMemberIsALearner(t *testing.T) {
	missing := func(ready int32, progressing metav1.ConditionStatus) string {
		cluster := &etcdv1alpha2.EtcdCluster{}
		cluster.Spec.Replicas = new(int32(3))
		cluster.Status.ReadyMembers = ready
		cluster.Status.Conditions = []metav1.Condition{{Type: etcdv1alpha2.ConditionProgressing, Status: progressing}}
		return missingMembers(cluster)
	}
	require.Equal(t, "2 of 3 members are ready", missing(2, metav1.ConditionTrue))
	require.Contains(t, missing(3, metav1.ConditionTrue), "promote")
	require.Empty(t, missing(3, metav1.ConditionFalse))
}
