package delegation

import (
	"testing"

	"github.com/stretchr/testify/require"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/builder"
)

func TestCozystacksBackupsAreLeftToItsDriver(t *testing.T) {
	f := newFixture(t)
	// With these labels, only its strategy tells it from a reference.
	theirs := builder.Backup("child", "theirs").ByCozystack("prod").
		WithLabel(backupsv1alpha1.LabelSourceNamespace, "parent").WithLabel(backupsv1alpha1.LabelSourceUID, "of-neighbor").Build()
	job := &backupsv1alpha1.RestoreJob{Namespace: "child", Name: "theirs"}
	job.Spec.BackupRef.Name = theirs.Name
	require.NoError(t, f.Create(t.Context(), theirs))
	require.NoError(t, f.Create(t.Context(), job))
	before := job.ResourceVersion

	f.reconcile(job)
	require.Equal(t, before, job.ResourceVersion)
	require.Empty(t, f.delegates())
}

func TestAnAnnotationOnThePlanThatAdviceNamesReachesTheEtcd(t *testing.T) {
	f := newFixture(t)
	f.apply(`{apiVersion: kamaji.clastix.io/v1alpha1, kind: TenantControlPlane,
		metadata: {namespace: parent, name: kubernetes-own}, status: {storage: {dataStoreName: parent}}}`)
	plan := &backupsv1alpha1.Plan{Namespace: "parent", Name: "own", UID: "own"}
	plan.Spec.ApplicationRef.Name = "own"
	derive := func() *backupsv1alpha1.Plan {
		require.NoError(t, f.delegatePlan(t.Context(), plan))
		derived, err := f.delegateOfPlan(t.Context(), "parent", "own")
		require.NoError(t, err)
		return derived
	}
	require.Equal(t, plan.Name, derive().NameToEdit())

	plan.Annotations = map[string]string{backupsv1alpha1.AnnotationReleaseLineages: "0b7a1f0e"}
	require.Equal(t, plan.Annotations, derive().Annotations)
}
