package verification

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/verificationpolicy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

func TestCandidateForABaseIsReadOnceWhateverItsParameters(t *testing.T) {
	w := newFixture(t)
	w.r.MayBeBase = func(_ context.Context, b *backupsv1alpha1.Backup) bool { return b.Name == "base" }
	parameters := map[string]string{verificationpolicy.ParameterLevel: "Stored"}
	base := w.backup("base", parameters)
	other := w.backup("other", parameters)
	for _, b := range []*backupsv1alpha1.Backup{base, other} {
		_, err := w.reconcile(b)
		require.NoError(t, err)
	}
	for range 2 {
		w.now = w.now.Add(time.Minute)
		w.dequeue(base)
	}
	require.Equal(t, 1, w.reads)
	require.JSONEq(t, `{"revision":7,"digest":"abc"}`, base.Annotations[backupsv1alpha1.AnnotationChangeLog])
	require.NotContains(t, other.Annotations, backupsv1alpha1.AnnotationChangeLog)
}
