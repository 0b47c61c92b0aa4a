package backupmirror

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/cozy-etcd/cozy-etcd/controller/api"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/mirroring"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps/depstest"
	"github.com/cozy-etcd/cozy-etcd/tests/builder"
)

// newCopier has a Backup whose copy was interrupted once, as the annotation stores that.
func newCopier(t *testing.T) *copier {
	t.Helper()
	const copies = `[{"mirror":"m","state":"Pending","attempts":{"count":1,"generation":3}}]`
	b := builder.Backup("a", "b").WithAnnotation(mirrorv1alpha1.AnnotationCopies, copies).Ready().Build()
	m := &mirrorv1alpha1.BackupMirror{Name: "m", UID: "uid", Generation: 3}
	fakeAPI := fake.NewClientBuilder().WithScheme(api.NewScheme()).WithObjects(b, m).Build()
	r := &Reconciler{Common: depstest.New(fakeAPI, nil, func() time.Time { return now })}
	return &copier{Reconciler: r, tracker: r.trackers.of(m), name: "m", key: client.ObjectKeyFromObject(b), mirror: m, backup: b}
}

func TestACopyThatKillsTheControllerWaitsForAnEdit(t *testing.T) {
	c := newCopier(t)
	task, err := c.task()
	require.NoError(t, err)
	require.Equal(t, 1, task.Interruptions)
	require.NoError(t, task.Started(t.Context(), task.Interruptions+1))
	require.NoError(t, task.Started(t.Context(), task.Interruptions+1), "after a preemption")
	require.NoError(t, c.Get(t.Context(), c.key, c.backup))
	require.Equal(t, mirroring.Attempts{Count: 2, Generation: 3}, mirroring.RecordOf(c.backup, "m").Attempts)
	require.Contains(t, meta.FindStatusCondition(c.backup.Status.Conditions, mirrorv1alpha1.ConditionMirrored).Message, "was killed")
	_, err = c.task()
	require.ErrorContains(t, err, "killed 2 times")

	c.mirror.Generation++
	task, err = c.task()
	require.NoError(t, err)
	require.Zero(t, task.Interruptions)
}

func TestACopyDownloadsNothingIfTheMirrorFailedWhileItWaited(t *testing.T) {
	c := newCopier(t)
	task, err := c.task()
	require.NoError(t, err)
	c.tracker.finished(client.ObjectKey{Namespace: "other", Name: "b"}, storeError{errors.New("denied")}, now)
	require.ErrorContains(t, task.Started(t.Context(), task.Interruptions+1), "unavailable")
}

func TestACopyWaitsForTheLineageOfItsBackup(t *testing.T) {
	// The mirror has no destination, so each attempt that does not wait fails.
	waits := func(c *copier) bool {
		_, err := c.admitted(t.Context(), notDownloaded)
		return err == nil
	}
	c := newCopier(t)
	record := mirroring.Record{Mirror: "m", State: mirrorv1alpha1.StatePending, Since: now}
	mirroring.SetRecords(c.backup, []mirroring.Record{record}, func(string) bool { return true })
	require.NoError(t, c.Update(t.Context(), c.backup))
	require.False(t, waits(c), "no cluster can give it a lineage")

	cluster := etcdv1alpha2.WholeCluster()
	cluster.SetNamespace("a")
	cluster.SetName("etcd")
	cluster.SetUID("of-the-cluster")
	require.NoError(t, c.Create(t.Context(), cluster))
	require.True(t, waits(c))

	c.Now = func() time.Time { return now.Add(time.Hour) }
	require.False(t, waits(c), "the wait is bounded")

	c.Now = func() time.Time { return now }
	c.backup.Annotations[backupsv1alpha1.AnnotationLineage] = "of-the-cluster"
	require.NoError(t, c.Update(t.Context(), c.backup))
	require.False(t, waits(c), "its lineage is recorded")
}
