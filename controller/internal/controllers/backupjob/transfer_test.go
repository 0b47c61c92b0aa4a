package backupjob

import (
	"context"
	"io"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"filippo.io/age"
	"github.com/stretchr/testify/require"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/private"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	strategyv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/strategy/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
)

// fakeTransferrer ends each transfer with the next of its results.
type fakeTransferrer struct {
	results chan error
	calls   atomic.Int32
}

func (f *fakeTransferrer) TransferInBackground(
	ctx context.Context, _ string, _ location.Source, _ func(context.Context, io.Writer) error,
) (artifact.Record, error) {
	f.calls.Add(1)
	select {
	case err := <-f.results:
		return artifact.Record{SizeBytes: 20512, Checksum: checksum}, err
	case <-ctx.Done():
		return artifact.Record{}, ctx.Err()
	}
}

// makePrivate switches the fixture's strategy to a private store. The controller's namespace is a second one.
func (s *fixture) makePrivate(withIdentity bool) *fakeTransferrer {
	secret := s.credentials()
	secret.Namespace = namespace(s.T)
	if withIdentity {
		identity, err := age.GenerateHybridIdentity()
		require.NoError(s, err)
		secret.StringData[private.IdentityKey] = identity.String()
	}
	s.create(secret)

	strategy := &strategyv1alpha1.Etcd{}
	require.NoError(s, s.Get(s.Context(), client.ObjectKey{Name: s.class}, strategy))
	strategy.Annotations = map[string]string{backupstrategy.AnnotationPrivateStore: secret.Name}
	require.NoError(s, s.Update(s.Context(), strategy))

	transferrer := &fakeTransferrer{results: make(chan error, 1)}
	s.r.Namespace = secret.Namespace
	s.r.Transferrer = transferrer
	return transferrer
}

// restart replaces the reconciler, and cancels its transfer.
func (s *fixture) restart(j *backupsv1alpha1.BackupJob) {
	previous := s.r
	previous.transfers.Stop(j.UID)
	s.r = s.reconciler(s.Client)
	s.r.Namespace = previous.Namespace
	s.r.Transferrer = previous.Transferrer
}

func (s *fixture) awaitTransfer() {
	select {
	case <-s.r.transfers.Events:
	case <-time.After(time.Minute):
		s.Fatal("the transfer has not ended")
	}
}

func TestATransferStartsAgainAfterARestart(t *testing.T) {
	s := newFixture(t)
	transferrer := s.makePrivate(true)
	j := s.job("nightly")
	s.converge(j)
	s.requireWaiting(j, backupsv1alpha1.ReasonSnapshotRunning, "transferring")

	s.restart(j)
	s.converge(j)
	s.requireWaiting(j, backupsv1alpha1.ReasonSnapshotRunning, "transferring")
	transferrer.results <- nil
	s.awaitTransfer()
	s.converge(j)
	s.requireSucceeded(j)
	require.Empty(t, s.snapshots())
	require.Regexp(t, `/etcd/~[0-9a-f-]{36}/nightly-\w{8}\.db\.zst\.age$`, s.backup(j.Name).Status.Artifact.URI)
}

func TestAJobThatWaitsForATransferHoldsNoLock(t *testing.T) {
	s := newFixture(t)
	transferrer := s.makePrivate(true)
	j := s.job("nightly")
	holdsLock := func() bool {
		o, err := s.r.observe(t.Context(), j)
		require.NoError(t, err)
		require.NoError(t, s.r.observeLock(t.Context(), j, &o))
		return o.state.Queue.HoldsLock
	}
	s.converge(j)
	require.True(t, holdsLock())

	s.restart(j)
	other := client.ObjectKey{Namespace: s.namespace, Name: "other"}
	running := reservation{madeAt: s.r.Now(), transfer: true}
	s.r.slots.reservations = map[client.ObjectKey]reservation{other: running, {Namespace: s.namespace, Name: "third"}: running}
	s.converge(j)
	s.requireWaiting(j, backupsv1alpha1.ReasonWaitingForSlot, "other transfers")
	require.False(t, holdsLock())

	s.r.slots.release(other)
	s.converge(j)
	require.True(t, holdsLock())
	transferrer.results <- nil
	s.awaitTransfer()
	s.converge(j)
	s.requireSucceeded(j)
}

func TestAStalledTransferIsRepeatedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		attempts := 0
		err := withRetries(t.Context(), func() error {
			attempts++
			time.Sleep(time.Minute)
			return io.ErrNoProgress
		})
		require.ErrorIs(t, err, io.ErrNoProgress)
		require.Equal(t, 2, attempts)
	})
}

func TestATransferNeverOverwritesTheObjectOfABackup(t *testing.T) {
	s := newFixture(t)
	transferrer := s.makePrivate(true)
	j := s.job("nightly")
	s.converge(j)
	transferrer.results <- nil
	s.awaitTransfer()
	s.restart(j)

	backup := s.backup(j.Name)
	backup.Status.Phase = backupsv1alpha1.BackupFailed
	require.NoError(t, s.Update(t.Context(), backup))
	transferrer.results <- nil
	s.reconcile(j)
	s.awaitTransfer()
	s.converge(j)
	require.EqualValues(t, 1, transferrer.calls.Load())
	s.requireFailed(j, backupsv1alpha1.ReasonArtifactInvalid, "is not Ready")
}

func TestAFailedTransferLeavesItsObjectToTheCleaner(t *testing.T) {
	s := newFixture(t)
	transferrer := s.makePrivate(true)
	j := s.job("nightly")
	s.converge(j)
	transferrer.results <- fault.Terminalf(backupsv1alpha1.ReasonObjectForbidden, "access is denied")
	s.awaitTransfer()
	s.converge(j)
	s.requireFailed(j, backupsv1alpha1.ReasonObjectForbidden, "access is denied")
	records, err := s.r.Cancelled.list(t.Context(), s.namespace)
	require.NoError(t, err)
	require.Len(t, records, 1)
	require.Equal(t, backupstrategy.SnapshotName(j), records[0].Name)
}

// The tenant's namespace has a usable Secret of the same name.
func TestAPrivateStoreWithoutAnIdentityTakesNoSnapshot(t *testing.T) {
	s := newFixture(t)
	transferrer := s.makePrivate(false)
	j := s.job("nightly")
	s.converge(j)
	s.requireFailed(j, backupsv1alpha1.ReasonCredentialsSecretInvalid, "key identity: it contains no age private key")
	require.Zero(t, transferrer.calls.Load())
	require.Empty(t, s.snapshots())
}

func TestAJobThatWasDeletedMeanwhileTransfersNothing(t *testing.T) {
	s := newFixture(t)
	transferrer := s.makePrivate(true)
	transferrer.results <- nil
	j := s.job("nightly")
	s.reconcile(j)
	o, err := s.r.observe(t.Context(), j)
	require.NoError(t, err)
	require.NoError(t, s.Delete(t.Context(), j))

	rc := &reconcileContext{Reconciler: s.r, observation: o, job: j}
	require.NoError(t, rc.createSnapshot(t.Context()))
	s.awaitTransfer()
	require.Zero(t, transferrer.calls.Load())
}
