package backupmirror

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/mirror"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/storetest"
	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/mirroring"
)

// checkFixture has three copies. The first cannot be downloaded while refusal is set.
type checkFixture struct {
	*logFixture
	entries []mirror.Entry
	first   mirror.Name
	refusal error
}

func newCheckFixture(t *testing.T, refusal error) *checkFixture {
	t.Helper()
	f := &checkFixture{logFixture: newLogFixture(t), refusal: refusal}
	for _, name := range []string{"first", "second", "third"} {
		f.base(name)
		f.now = f.now.Add(time.Minute)
	}
	bucket := mirror.Bucket{Store: f.mirrorStore}
	var err error
	f.entries, err = bucket.List(t.Context(), "")
	require.NoError(t, err)
	f.first = f.entries[2].Name
	// Memory fails only listings that find something.
	require.NoError(t, f.mirrorStore.Put(t.Context(), probeNamespace+"/object", storetest.Content(nil)))
	f.mirrorStore.Fail = func(verb, key string) error {
		switch {
		case f.outage:
			return store.Failed(verb, store.ErrUnavailable, "")
		case verb == "GET" && key == bucket.DataKey(f.first) && f.refusal != nil:
			return store.Failed(verb+" "+key, f.refusal, "")
		}
		return nil
	}
	return f
}

// checkAfter continues or starts a check later, and returns the status with its Checked condition.
func (f *checkFixture) checkAfter(d time.Duration) (mirrorv1alpha1.BackupMirrorStatus, *metav1.Condition) {
	ctx := f.t.Context()
	m := &mirrorv1alpha1.BackupMirror{}
	f.now = f.now.Add(d)
	require.NoError(f.t, f.Get(ctx, client.ObjectKey{Name: "m"}, m))
	c := &checker{Reconciler: f.Reconciler, mirror: m, open: &mirroring.Mirror{Bucket: mirror.Bucket{Store: f.mirrorStore}}}
	if last := m.Status.Check; last != nil && last.CompletedAt == nil {
		c.progress = *last
	}
	blocked := c.run(ctx, targetsAfter(f.entries, c.progress.LastCopy), f.now)
	require.NoError(f.t, c.save(ctx, c.progress, blocked))
	require.NoError(f.t, f.Get(ctx, client.ObjectKey{Name: "m"}, m))
	return m.Status, meta.FindStatusCondition(m.Status.Conditions, mirrorv1alpha1.ConditionChecked)
}

func TestAnArchivedCopyIsReportedAndTheOthersAreChecked(t *testing.T) {
	for _, refusal := range []error{store.ErrRefused, store.ErrForbidden} {
		f := newCheckFixture(t, refusal)
		s, checked := f.checkAfter(0)
		require.EqualValues(t, 2, s.Check.Checked)
		require.NotNil(t, s.Check.CompletedAt)
		require.Equal(t, metav1.ConditionFalse, checked.Status)
		require.Equal(t, "CopyUnreadable", checked.Reason)
		require.Contains(t, checked.Message, f.first.String())
		require.Empty(t, s.DamagedCopies, "it is not written again")

		f.refusal = nil
		_, checked = f.checkAfter(day)
		require.Equal(t, metav1.ConditionTrue, checked.Status)
	}
}

func TestACopyThatKeepsFailingIsSkippedButAnOutageIsWaitedFor(t *testing.T) {
	f := newCheckFixture(t, store.ErrUnavailable)
	requireBlockedAfter := func(d time.Duration) {
		s, checked := f.checkAfter(d)
		require.Empty(t, s.Check.LastCopy)
		require.Equal(t, metav1.ConditionUnknown, checked.Status)
	}
	requireBlockedAfter(0)
	f.outage = true
	requireBlockedAfter(day)
	f.outage = false
	requireBlockedAfter(time.Minute)
	requireBlockedAfter(time.Minute)
	s, checked := f.checkAfter(time.Hour)
	require.EqualValues(t, 2, s.Check.Checked)
	require.Equal(t, "CopyUnreadable", checked.Reason)
}
