package backupdeletion

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/private"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/deletionmark"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
)

// fakePrivateSuccessor reports that the successor of a marked Backup is in a private store.
type fakePrivateSuccessor struct{ Sources }

func (f fakePrivateSuccessor) Source(ctx context.Context, backup *backupsv1alpha1.Backup) (location.Source, error) {
	source, err := f.Sources.Source(ctx, backup)
	source.Private = true
	return source, err
}

// fakeIdentity answers each check of an identity with err.
type fakeIdentity struct {
	Objects
	err error
}

func (f fakeIdentity) CheckRemovable(context.Context, string, location.Source) error { return f.err }

func TestABackupStaysWhileNoIdentityDecryptsItsSuccessor(t *testing.T) {
	s := newFixture(t)
	b := s.stored("old")
	s.stored("newer")
	s.mark(b, deletionmark.Marked("nightly", "newer"))
	reconcile := func(identityErr error) {
		r := s.reconciler(s, fakeIdentity{Objects: &verifier.Objects{Reader: s}, err: identityErr})
		r.Sources = fakePrivateSuccessor{r.Sources}
		_, err := r.Reconcile(t.Context(), ctrl.Request{NamespacedName: client.ObjectKeyFromObject(b)})
		require.NoError(t, err)
	}

	reconcile(fault.Terminalf(backupsv1alpha1.ReasonCredentialsSecretInvalid, "%w", private.ErrWrongIdentity))
	require.False(t, s.gone(b))
	require.False(t, deletionmark.DeletionBegun(b))

	reconcile(nil)
	require.True(t, s.gone(b))
}
