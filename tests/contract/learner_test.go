package contract

import (
	"context"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/tests/env/etcdoperator"
)

// This is no fact of the contract, because nothing can delay a promotion by the real operator.
func TestAReadyLearnerIsCountedButNotReconciled(t *testing.T) {
	t.Parallel()
	operator, err := sharedOperator()
	require.NoError(t, err)
	require.NoError(t, withFixture(t.Context(), targetOf(t), func(ctx context.Context, l *fixture) error {
		promote := operator.Faults.Inject(l.ns, etcdoperator.Plan{ReadyBeforePromotion: true, HoldPromotion: true})
		defer promote()
		c := l.cluster(2)
		require.NoError(t, errors.Join(l.writeCertificates(ctx), l.Client.Create(ctx, c)))
		require.NoError(t, l.until(ctx, "QuorumHealthy", func() error {
			return l.condition(ctx, c, etcdv1alpha2.ConditionAvailable, etcdv1alpha2.ReasonQuorumHealthy)
		}))
		require.EqualValues(t, 2, c.Status.ReadyMembers)
		require.Error(t, checkReconciled(c))

		promote()
		return l.waitHealthy(ctx, c)
	}))
}
