package backupmirror

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/cozy-etcd/cozy-etcd/controller/api"
	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/offsite"
	"github.com/cozy-etcd/cozy-etcd/tests/builder"
)

// newCopier has a Backup whose copy was interrupted once, as the annotation stores that.
func newCopier(t *testing.T) *copier {
	t.Helper()
	const copies = `[{"mirror":"m","state":"Pending","attempts":{"count":1,"generation":3}}]`
	b := builder.Backup("a", "b").WithAnnotation(mirrorv1alpha1.AnnotationCopies, copies).Ready().Build()
	m := &mirrorv1alpha1.BackupMirror{ObjectMeta: metav1.ObjectMeta{Name: "m", UID: "uid", Generation: 3}}
	fakeAPI := fake.NewClientBuilder().WithScheme(api.NewScheme()).WithObjects(b, m).Build()
	r := &Reconciler{Client: fakeAPI, Reader: fakeAPI, Metadata: fakeAPI, Now: func() time.Time { return now }}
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
	require.Equal(t, offsite.Attempts{Count: 2, Generation: 3}, offsite.RecordOf(c.backup, "m").Attempts)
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
