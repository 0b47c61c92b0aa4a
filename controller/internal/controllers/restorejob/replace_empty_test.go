package restorejob

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/runtime"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
)

func TestAWriteDuringTheRestoreOfAnEmptyEtcdPreventsItsDeletion(t *testing.T) {
	t.Parallel()
	cases := []struct {
		name     string
		revision int64
		reason   string
		deleted  bool
	}{
		{name: "still empty", revision: 1, reason: backupsv1alpha1.ReasonSucceeded, deleted: true},
		{name: "one write", revision: 2, reason: backupsv1alpha1.ReasonWrittenSince},
	}
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			f := newFixture(t)
			job := newJob("recover")
			job.Spec.Options = &runtime.RawExtension{Raw: []byte(`{"requireEmpty":true,"safetySnapshot":false}`)}
			f.create(newBackup(), job)
			require.NoError(t, f.admin.Create(t.Context(), chartCluster(f.ns, true)))
			f.ops.up()
			before := f.cluster().GetUID()

			const self, unreachable = 1, 2
			live := etcd.Status{MemberID: self, Leader: unreachable, Revision: 1}
			f.memberStatus = func(_ string, s etcd.Status) (etcd.Status, error) {
				if f.cluster().GetUID() == before {
					s.MemberID = live.MemberID
					s.Leader = live.Leader
					s.Revision = live.Revision
				}
				return s, nil
			}
			job = f.run("recover", func(j *backupsv1alpha1.RestoreJob) bool {
				return Finished(j) || strings.Contains(j.Status.Message, "waiting for a leader")
			})
			require.False(t, Finished(job), job.Status.Message)

			live.Leader = self
			live.Revision = c.revision
			job = f.finish("recover")
			require.Contains(t, condition(job, "Ready"), c.reason, job.Status.Message)
			require.Equal(t, c.deleted, f.cluster().GetUID() != before)
		})
	}
}
