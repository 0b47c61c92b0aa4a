package impact

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
)

func TestControlPlanesAreJudgedAtTheRecoveryTarget(t *testing.T) {
	target := func(s *fixture) {
		s.cp.Source.Log = &location.LogPoint{Time: taken.Add(time.Hour)}
	}
	createdAfter := func(d time.Duration) func(*fixture) {
		return func(s *fixture) {
			s.now[0].UID = "2"
			s.now[0].CreationTimestamp = metav1.NewTime(taken.Add(d))
		}
	}
	notListed := func(s *fixture) { s.cp.Origin.ControlPlanes = []checkpoint.OriginControlPlane{} }
	halfInBase := func(s *fixture) { s.cp.Origin.ControlPlanes[0].HalfRestored = true }
	halfAtTarget := func(s *fixture) { s.cp.HalfRestored = []string{"a/kube"} }
	const notNamed, half = backupsv1alpha1.ReasonControlPlaneNotNamed, backupsv1alpha1.ReasonBackupHalfRestored
	for name, c := range map[string]struct {
		fixture *fixture
		reason  string
	}{
		"unchanged":                   {newFixture("", target), ""},
		"created before the target":   {newFixture("", target, notListed, createdAfter(time.Minute)), ""},
		"moved here after the Backup": {newFixture("", target, notListed), ""},
		"recreated before the target": {newFixture("", target, createdAfter(time.Minute)), ""},
		"recreated after the target":  {newFixture("", target, createdAfter(2*time.Hour)), notNamed},
		"created after the target":    {newFixture("", target, notListed, createdAfter(2*time.Hour)), notNamed},
		"older, with another's keys":  {newFixture("", target, createdAfter(-time.Hour)), notNamed},
		"half restored in the Backup": {newFixture("/a_kube/", target, halfInBase), half},
		"half restored at the target": {newFixture("/a_kube/", target, halfAtTarget), half},
	} {
		reason := ""
		if refusal := c.fixture.survey().Refusal(); refusal != nil {
			reason = refusal.Reason
		}
		require.Equal(t, c.reason, reason, name)
	}
}
