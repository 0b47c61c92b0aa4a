package delegation

import (
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/api/meta"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

func TestADescendantCannotSetTheRetentionOfTheOwnersLog(t *testing.T) {
	f, ctx := newFixture(t), t.Context()
	var before, after backupsv1alpha1.PlanList
	require.NoError(t, f.List(ctx, &before))
	plan := &backupsv1alpha1.Plan{}
	plan.Namespace, plan.Name, plan.Spec.ApplicationRef.Name = "child", "p", "prod"
	plan.Annotations = map[string]string{"cozy-etcd.io/changeLog.enabled": "true", "cozy-etcd.io/changeLog.retention": "1d"}
	require.NoError(t, f.delegatePlan(ctx, plan))
	require.True(t, meta.IsStatusConditionTrue(plan.Status.Conditions, backupsv1alpha1.ConditionDelegated), plan.Status.Conditions)
	require.NoError(t, f.List(ctx, &after))
	require.Equal(t, before.Items, after.Items, "no Plan of the etcd gets the annotations")
}
