package assessment

import (
	"testing"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
)

func TestABaseThatHoldsTheLogLeavesTheEtcdReady(t *testing.T) {
	attention := []problem{
		{Reason: protectionv1alpha1.ProblemChangeLogHeld, Warning: true},
		{Reason: protectionv1alpha1.ProblemStoreUnreadable},
	}
	require.Equal(t, metav1.ConditionTrue, ReadyCondition(protectionv1alpha1.Protected, attention[:1]).Status)
	require.Equal(t, metav1.ConditionFalse, ReadyCondition(protectionv1alpha1.Protected, attention).Status)
}
