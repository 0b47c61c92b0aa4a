package restorejob

import (
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
)

// Members of a full etcd fail their readiness probe and have all data. Only those whose data nobody can read are given up.
func TestAFullDatabaseIsNotGivenUp(t *testing.T) {
	for name, c := range map[string]struct {
		complaints []string
		restored   bool
	}{
		"full":               {[]string{"memberID:1 alarm:NOSPACE "}, false},
		"full and corrupt":   {[]string{"memberID:1 alarm:NOSPACE ", "memberID:2 alarm:CORRUPT "}, true},
		"full, and no votes": {[]string{"etcdserver: no leader", "memberID:1 alarm:NOSPACE "}, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			g := newRig(t)
			g.tenant("again")
			before := g.cluster()
			list := &etcdv1alpha2.EtcdMemberList{}
			require.NoError(t, g.admin.List(t.Context(), list, client.InNamespace(g.ns)))
			for i := range list.Items {
				meta.FindStatusCondition(list.Items[i].Status.Conditions, etcdv1alpha2.ConditionReady).Status = metav1.ConditionFalse
				require.NoError(t, g.admin.Status().Update(t.Context(), &list.Items[i]))
			}
			g.ops.off = true
			g.answers = func(_ string, s etcd.Status) (etcd.Status, error) {
				s.Errors = c.complaints
				return s, nil
			}
			g.run("again", func(j *backupsv1alpha1.RestoreJob) bool { return j.Status.StartedAt != nil })
			g.late = 2 * quorumGrace
			job := g.run("again", func(j *backupsv1alpha1.RestoreJob) bool {
				return j.Status.Phase.Terminal() || condition(j, "Deleted") != ""
			})
			if c.restored {
				require.Equal(t, "False/"+backupsv1alpha1.ReasonSafetySnapshotSkipped, condition(job, "SafetyCopied"))
				return
			}
			require.Equal(t, "True/"+backupsv1alpha1.ReasonSafetySnapshotFailed, condition(job, "Stalled"))
			require.Contains(t, job.Status.Message, "alarm NOSPACE")
			g.finish("again")
			require.Empty(t, g.left())
			g.untouched(before)
		})
	}
}
