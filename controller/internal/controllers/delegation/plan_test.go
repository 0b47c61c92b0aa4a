package delegation

import (
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
)

func TestADescendantCannotSetTheRetentionOfTheOwnersLog(t *testing.T) {
	f := newFixture(t)
	ctx := t.Context()
	var before, after backupsv1alpha1.PlanList
	require.NoError(t, f.List(ctx, &before))
	plan := &backupsv1alpha1.Plan{}
	plan.Namespace = "child"
	plan.Name = "p"
	plan.Spec.ApplicationRef.Name = "prod"
	plan.Annotations = map[string]string{"cozy-etcd.io/changeLog.enabled": "true", "cozy-etcd.io/changeLog.retention": "1d"}
	require.NoError(t, f.delegatePlan(ctx, plan))
	require.True(t, meta.IsStatusConditionTrue(plan.Status.Conditions, backupsv1alpha1.ConditionDelegated), plan.Status.Conditions)
	require.NoError(t, f.List(ctx, &after))
	require.Equal(t, before.Items, after.Items, "no Plan of the etcd gets the annotations")
}

func TestEditsReachTheDelegateAfterTheApplicationIsDeleted(t *testing.T) {
	const sharing = "cozy-etcd.io/descendants.enabled"
	f := newFixture(t)
	ctx := t.Context()
	f.apply(`{apiVersion: kamaji.clastix.io/v1alpha1, kind: TenantControlPlane,
		metadata: {namespace: parent, name: kubernetes-own}, status: {storage: {dataStoreName: parent}}}`)
	plan := &backupsv1alpha1.Plan{}
	plan.Namespace = "parent"
	plan.Name = "own"
	plan.UID = "own"
	plan.Spec.ApplicationRef.Name = "own"
	plan.Spec.BackupClassName = "shared"
	plan.Annotations = map[string]string{sharing: "true"}
	require.NoError(t, f.delegatePlan(ctx, plan))

	const ofRetention = backupsv1alpha1.AnnotationRetentionExceptions
	delegate, err := f.delegateOfPlan(ctx, "parent", "own")
	require.NoError(t, err)
	delegate.Annotations[ofRetention] = "b092e81c8"
	require.NoError(t, f.Update(ctx, delegate))
	plan.Annotations[ofRetention] = "copied"

	require.NoError(t, f.DeleteAllOf(ctx, &kamajiv1alpha1.TenantControlPlane{}, client.InNamespace("parent")))
	plan.Spec.BackupClassName = "unshared"
	plan.Spec.ConcurrencyPolicy = backupsv1alpha1.ConcurrencyForbid
	plan.Annotations[sharing] = "false"
	require.NoError(t, f.delegatePlan(ctx, plan))

	delegate, err = f.delegateOfPlan(ctx, "parent", "own")
	require.NoError(t, err)
	require.Equal(t, "b092e81c8", delegate.Annotations[ofRetention])
	require.Equal(t, "unshared", delegate.Spec.BackupClassName)
	require.Equal(t, backupsv1alpha1.ConcurrencyForbid, delegate.Spec.ConcurrencyPolicy)
	require.Equal(t, "false", delegate.Annotations[sharing])
	require.Equal(t, applicationRef("Etcd", "etcd"), delegate.Spec.ApplicationRef)
	delegated := meta.FindStatusCondition(plan.Status.Conditions, backupsv1alpha1.ConditionDelegated)
	require.Equal(t, backupsv1alpha1.ReasonApplicationNotFound, delegated.Reason)
}
