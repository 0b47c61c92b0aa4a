package backupdeletion

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/deletionmark"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
)

// removeThen deletes an object, and then calls a function that decides the result.
type removeThen struct {
	Objects
	then func() error
}

func (r removeThen) Remove(ctx context.Context, namespace string, source location.Source) error {
	if err := r.Objects.Remove(ctx, namespace, source); err != nil {
		return err
	}
	return r.then()
}

func (s *fixture) reconcileThen(b *backupsv1alpha1.Backup, then func() error) error {
	objects := removeThen{Objects: &verifier.Objects{Reader: s}, then: then}
	_, err := s.reconciler(s, objects).Reconcile(s.Context(), ctrl.Request{NamespacedName: client.ObjectKeyFromObject(b)})
	return err
}

func TestABackupIsNotUsableOnceItsDeletionHasBegun(t *testing.T) {
	s := newFixture(t)
	b := s.stored("old")
	s.stored("newer")
	s.mark(b, deletionmark.Marked("nightly", "newer"))

	err := s.reconcileThen(b, func() error { return store.Failed("DELETE", store.ErrUnavailable, "status 503") })
	require.ErrorIs(t, err, store.ErrUnavailable)
	s.mark(b, deletionmark.Unmarked())

	current := &backupsv1alpha1.Backup{}
	require.NoError(t, s.Get(t.Context(), client.ObjectKeyFromObject(b), current))
	require.False(t, backupsv1alpha1.ToRemove(current))
	require.False(t, deletionmark.IsUsable(current))
	require.False(t, changelogstate.Intact(current), "it offers no restore window")
	require.Equal(t, "now", current.Annotations[backupsv1alpha1.AnnotationNextVerification], "a verification is requested")
}

func TestAPinStopsADeletionThatHasBegun(t *testing.T) {
	s := newFixture(t)
	b := s.stored("old")
	s.mark(b, manualMark)

	err := s.reconcileThen(b, func() error {
		s.mark(b, map[string]any{backupsv1alpha1.AnnotationRemove: "false"})
		return nil
	})
	require.NoError(t, err)
	_, err = s.reconcile(b)

	require.NoError(t, err)
	require.False(t, s.gone(b))
	require.False(t, s.gone(&backupsv1alpha1.BackupJob{ObjectMeta: s.meta(b.Name)}))
	require.Empty(t, s.events.Events, "no deletion is reported")
}

// Only a Backup that is labelled Failed is checked again while its phase is Failed.
func TestAFailedBackupStaysFailedWhenItsDeletionBegins(t *testing.T) {
	s := newFixture(t)
	b := s.stored("old")
	b.Labels[backupsv1alpha1.LabelVerification] = backupsv1alpha1.VerificationFailed
	require.NoError(t, s.Update(t.Context(), b))
	s.mark(b, manualMark)

	require.ErrorIs(t, s.reconcileThen(b, func() error { return errKilled }), errKilled)

	require.False(t, s.gone(b))
	require.Equal(t, backupsv1alpha1.VerificationFailed, b.Labels[backupsv1alpha1.LabelVerification])
}

// removeFunc is a store whose deletion is a function.
type removeFunc func(context.Context) error

func (f removeFunc) Remove(ctx context.Context, _ string, _ location.Source) error { return f(ctx) }

func (removeFunc) CheckRemovable(context.Context, string, location.Source) error { return nil }

func TestAPinEndsTheRetriesOfADeletion(t *testing.T) {
	s := newFixture(t)
	b := s.stored("old")
	s.mark(b, manualMark)

	var ended error
	retrying := removeFunc(func(ctx context.Context) error {
		s.mark(b, map[string]any{backupsv1alpha1.AnnotationRemove: "false"})
		ctx, cancel := context.WithTimeout(ctx, 20*time.Second) // ends a test that fails
		defer cancel()
		<-ctx.Done()
		ended = ctx.Err()
		return ended
	})
	_, err := s.reconciler(s, retrying).Reconcile(t.Context(), ctrl.Request{NamespacedName: client.ObjectKeyFromObject(b)})

	require.ErrorIs(t, ended, context.Canceled)
	require.NoError(t, err)
	require.False(t, s.gone(b))
}

func TestAVerificationDuringADeletionDoesNotCount(t *testing.T) {
	for name, c := range map[string]struct {
		level  string
		result error
	}{
		"it has passed":                    {level: backupsv1alpha1.VerificationRestorable},
		"it has passed, and DELETE failed": {backupsv1alpha1.VerificationRestorable, errKilled},
		"it still runs":                    {level: backupsv1alpha1.VerificationDeletionBegun},
	} {
		t.Run(name, func(t *testing.T) {
			s := newFixture(t)
			b := s.stored("old")
			s.mark(b, manualMark)

			_ = s.reconcileThen(b, func() error {
				s.mark(b, map[string]any{backupsv1alpha1.AnnotationRemove: "false"})
				require.False(t, s.gone(b))
				b.Labels[backupsv1alpha1.LabelVerification] = c.level
				require.NoError(t, s.Update(t.Context(), b))
				return c.result
			})
			earlierRequest := b.Annotations[backupsv1alpha1.AnnotationNextVerification]

			require.False(t, s.gone(b))
			require.True(t, deletionmark.DeletionBegun(b))
			require.NotContains(t, []string{"", earlierRequest}, b.Annotations[backupsv1alpha1.AnnotationNextVerification])
		})
	}
}
