package impact

import (
	"testing"

	"github.com/stretchr/testify/require"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/cozy-etcd/cozy-etcd/controller/api"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/report"
	"github.com/cozy-etcd/cozy-etcd/tests/builder"
)

func TestAPartialRestoreContinuesOnlyItsOwnUnfinishedWork(t *testing.T) {
	const half, stoppedFor = backupsv1alpha1.AnnotationHalfRestored, backupsv1alpha1.AnnotationAsleepFor
	shop := checkpoint.Selection{OnlyNamespaces: []string{"shop"}}
	for _, c := range []struct {
		selection   checkpoint.Selection
		annotations map[string]string
		want        string
	}{
		{shop, nil, ""},
		{shop, map[string]string{stoppedFor: "this"}, ""},
		{shop, map[string]string{stoppedFor: "other", half: `other {"onlyNamespaces":["shop"]}`}, ""},
		{shop, map[string]string{stoppedFor: "other", half: `other {"onlyNamespaces":["blog"]}`}, `were {"onlyNamespaces":["blog"]}`},
		{shop, map[string]string{half: "other"}, "Restore the whole control plane first"},
		{shop, map[string]string{stoppedFor: "other"}, "Restore the whole control plane first"},
		{checkpoint.Selection{}, map[string]string{stoppedFor: "other", half: `other {"addOnly":true}`}, ""},
	} {
		refusal := newFixture("/a_kube/", func(s *fixture) {
			s.cp.Job.UID = "this"
			s.cp.Selection = c.selection
			s.now[0].Annotations = c.annotations
			s.now[0].Spec.ControlPlane.Deployment.Replicas = new(int32)
		}).survey().Refusal()
		if c.want == "" {
			require.Nil(t, refusal, c.annotations)
			continue
		}
		require.NotNil(t, refusal, c.annotations)
		require.Equal(t, backupsv1alpha1.ReasonControlPlaneHalfRestored, refusal.Reason)
		require.Contains(t, refusal.Message, c.want)
	}
}

func TestOnlyAWholeRestoreMayFollowCozystacksUnfinishedOne(t *testing.T) {
	for name, c := range map[string]struct {
		selection checkpoint.Selection
		finished  bool
		refused   bool
	}{
		"partial":                    {selection: checkpoint.Selection{OnlyNamespaces: []string{"shop"}}, refused: true},
		"partial, after it finished": {selection: checkpoint.Selection{OnlyNamespaces: []string{"shop"}}, finished: true},
		"whole":                      {},
	} {
		s := newFixture("/a_kube/", func(s *fixture) {
			s.cp.Job.Namespace, s.cp.Application = "a", "etcd"
			s.cp.Selection = c.selection
		})
		store := &kamajiv1alpha1.DataStore{Name: "ds"}
		store.Spec.Driver = kamajiv1alpha1.DriverEtcd
		store.Spec.Endpoints = []string{"etcd.a.svc:2379"}
		owner := builder.RestoredByCozystack(&s.now[0], c.finished)
		finder := &kamaji.Finder{}
		finder.Reader.Reader = fake.NewClientBuilder().WithScheme(api.NewScheme()).WithObjects(store, &s.now[0], owner).Build()

		survey, err := ReadSurvey(t.Context(), finder, restoreJob(""), &s.cp, report.NewFindings(s.facts, report.Live{}))
		require.NoError(t, err, name)
		if refusal := survey.Refusal(); c.refused {
			require.NotNil(t, refusal, name)
			require.Equal(t, backupsv1alpha1.ReasonControlPlaneHalfRestored, refusal.Reason)
		} else {
			require.Nil(t, refusal, name)
		}
	}
}
