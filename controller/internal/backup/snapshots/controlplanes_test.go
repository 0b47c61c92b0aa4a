package snapshots

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/goodstate"
	"github.com/cozy-etcd/cozy-etcd/controller/api"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/tests/builder"
)

func TestABackupRecordsTheControlPlanesThatWereDeletedDuringItsSnapshot(t *testing.T) {
	plane := func(name string, uid types.UID) *kamajiv1alpha1.TenantControlPlane {
		return &kamajiv1alpha1.TenantControlPlane{Namespace: "a", Name: name, UID: uid, Finalizers: []string{"a/b"}}
	}
	c := fake.NewClientBuilder().WithScheme(api.NewScheme()).
		WithObjects(plane("running", "running"), plane("deleting", "deleting"), plane("recreated", "new")).Build()
	require.NoError(t, c.Delete(t.Context(), plane("deleting", "deleting")))
	var listed backupstrategy.ControlPlanes
	for _, name := range []string{"running", "deleting", "recreated", "gone"} {
		listed = append(listed, backupstrategy.ManifestControlPlane{Namespace: "a", Name: name, UID: name})
	}
	require.NoError(t, Manager{Client: c, Reader: deps.Uncached{Reader: c}}.CreateBackup(t.Context(), backupstrategy.BackupRequest{
		Namespace: "a", Name: "b", Facts: backupstrategy.Facts{ControlPlanes: listed.Encode()},
	}))
	b := &backupsv1alpha1.Backup{}
	require.NoError(t, c.Get(t.Context(), client.ObjectKey{Namespace: "a", Name: "b"}, b))
	require.Equal(t, map[string]string{"a/running": "running"}, goodstate.OfBackup(b).ControlPlanes)
}

func TestABackupRecordsWhatCozystackWasRestoringDuringItsSnapshot(t *testing.T) {
	began := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	const neverRestored, unfinished, finished = "never restored", "unfinished", "finished"
	for name, c := range map[string]struct {
		before, after string
		// The job ends this long after the snapshot began. It has been deleted if that is 0.
		jobEnds time.Duration
		options string
		want    bool
	}{
		"its restore has failed":           {before: unfinished, after: unfinished, want: true},
		"its restore ends meanwhile":       {before: unfinished, after: finished, want: true},
		"its restore begins meanwhile":     {before: neverRestored, after: unfinished, want: true},
		"a whole restore fits in":          {before: neverRestored, after: finished, jobEnds: time.Minute, want: true},
		"its restore has succeeded before": {before: finished, after: finished, jobEnds: -time.Minute},
		"only its disks are restored":      {before: finished, after: finished, jobEnds: time.Minute, options: `"etcd":false`},
	} {
		managerAt := func(state string) Manager {
			store := &kamajiv1alpha1.DataStore{Name: "a"}
			store.Spec.Driver = kamajiv1alpha1.DriverEtcd
			store.Spec.Endpoints = []string{"etcd.a.svc:2379"}
			plane := &kamajiv1alpha1.TenantControlPlane{Namespace: "a", Name: "kubernetes-prod", UID: "prod"}
			plane.Status.Storage.DataStoreName = store.Name
			objects := []client.Object{store, plane}
			if state != neverRestored {
				objects = append(objects, builder.RestoredByCozystack(plane, state == finished))
			}
			if c.jobEnds != 0 {
				backup, job := builder.CozystackRestoreJob("a", "prod", "{"+c.options+"}")
				job.Status.CompletedAt = new(metav1.NewTime(began.Add(c.jobEnds)))
				objects = append(objects, backup, job)
			}
			cluster := fake.NewClientBuilder().WithScheme(api.NewScheme()).WithObjects(objects...).Build()
			return Manager{Client: cluster, Reader: deps.Uncached{Reader: cluster}}
		}

		facts := backupstrategy.Facts{ControlPlanes: managerAt(c.before).ControlPlanes(t.Context(), "a", "etcd")}
		m := managerAt(c.after)
		require.NoError(t, m.CreateBackup(t.Context(), backupstrategy.BackupRequest{
			Namespace: "a", Name: "b", Facts: facts, TakenAt: metav1.NewTime(began),
		}))
		b := &backupsv1alpha1.Backup{}
		require.NoError(t, m.Client.Get(t.Context(), client.ObjectKey{Namespace: "a", Name: "b"}, b))
		state := goodstate.OfBackup(b)
		require.Len(t, state.ControlPlanes, 1, name)
		require.Equal(t, c.want, state.Flaw == goodstate.HalfRestored, name)
	}
}
