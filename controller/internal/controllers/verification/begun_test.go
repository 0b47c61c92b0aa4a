package verification

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/deletionmark"
)

func TestOnlyAVerificationRevivesABackupWhoseDeletionHasBegun(t *testing.T) {
	for name, c := range map[string]struct {
		err   error
		level string
	}{
		"the snapshot is intact":    {level: backupsv1alpha1.VerificationVerified},
		"the snapshot is gone":      {store.Failed("GET", store.ErrNotFound, ""), backupsv1alpha1.VerificationFailed},
		"the store does not answer": {store.Failed("GET", store.ErrUnavailable, ""), backupsv1alpha1.VerificationDeletionBegun},
	} {
		t.Run(name, func(t *testing.T) {
			w := newFixture(t)
			b := w.stored("b")
			b.Labels[backupsv1alpha1.LabelVerification] = backupsv1alpha1.VerificationDeletionBegun
			require.NoError(t, w.r.Update(t.Context(), b))
			w.annotate(b, backupsv1alpha1.AnnotationNextVerification, "now")
			w.verifyErr = c.err

			w.dequeue(b)

			require.Equal(t, c.level, levelOf(b))
			require.Equal(t, c.err == nil, deletionmark.IsUsable(b))
		})
	}
}

func TestAVerificationThatADeletionOverlapsIsRepeated(t *testing.T) {
	w := newFixture(t)
	b := w.stored("b")
	b.Labels[backupsv1alpha1.LabelVerification] = backupsv1alpha1.VerificationDeletionBegun
	require.NoError(t, w.r.Update(t.Context(), b))
	w.annotate(b, backupsv1alpha1.AnnotationNextVerification, "now")
	w.reading = func() { w.annotate(b, backupsv1alpha1.AnnotationNextVerification, "now-17") }

	w.dequeue(b)
	require.Equal(t, backupsv1alpha1.VerificationDeletionBegun, levelOf(b))

	w.reading = nil
	w.now = w.now.Add(time.Minute)
	w.dequeue(b)
	require.Equal(t, backupsv1alpha1.VerificationVerified, levelOf(b))
}
