package retention

import (
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/builder"
)

func TestTheAdviceOfADerivedPlanNamesItsOwner(t *testing.T) {
	s := newFixture(t, keepOne)
	owner := &backupsv1alpha1.Plan{ObjectMeta: s.meta("prod"), Spec: s.plan.Spec}
	owner.Spec.ApplicationRef.Kind = backupsv1alpha1.KubernetesApplicationKind
	require.NoError(t, s.Create(t.Context(), owner))
	s.plan.OwnerReferences = []metav1.OwnerReference{*metav1.NewControllerRef(owner, backupsv1alpha1.GroupVersion.WithKind("Plan"))}
	require.NoError(t, s.Update(t.Context(), s.plan))
	s.backups(1)
	s.replaceCluster(nil)
	s.converge()
	require.Contains(t, s.unmanaged(), "annotate Plan prod with cozy-etcd.io/release-lineages=")
}

func TestCozystacksBackupsNeverExpire(t *testing.T) {
	s := newFixture(t, keepOne)
	s.backups(2)
	// Its names are those of an expired run of the Plan.
	theirs := builder.Backup(s.namespace, "nightly-1").ByCozystack("etcd").TakenAt(s.now.Add(-9 * day)).Build()
	theirs.Spec.PlanRef = &corev1.LocalObjectReference{Name: s.plan.Name}
	require.NoError(t, s.Create(t.Context(), theirs))
	require.Equal(t, []string{"b1"}, s.enforce())
	require.Empty(t, s.unmanaged())
}
