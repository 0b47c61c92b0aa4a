package restorejob

import (
	"context"
	"encoding/json"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/tools/events"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	"github.com/cozy-etcd/cozy-etcd/controller/api"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/snapshotinfo"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/staging"
)

// newSweepFixture returns the checkpoint of a deleted job, with a staged snapshot at p/x.prepared-u.db. A fake client is enough, since a
// sweep only reads and writes objects.
func newSweepFixture(t *testing.T, change func(*checkpoint.Checkpoint), objects ...client.Object) *fixture {
	t.Helper()
	f := &fixture{t: t, ns: "tenant", events: events.NewFakeRecorder(100), password: "p", background: NewBackground()}
	f.admin = fake.NewClientBuilder().WithScheme(api.NewScheme()).Build()
	f.create(append(objects, storeSecret("p"))...)
	cp := &checkpoint.Checkpoint{
		Job: checkpoint.Job{Namespace: f.ns, Name: "again", UID: "u"}, Application: "etcd",
		Source:  location.Source{S3Object: backupstrategy.S3Object{Bucket: "b", Key: "p/x.db", CredentialsSecretName: "creds"}},
		Outcome: &checkpoint.Outcome{}, CleanupOnly: true, Staged: &snapshotinfo.StagedSnapshot{Key: "p/x.prepared-u.db", Revision: 5},
	}
	require.NoError(t, cp.SetCluster(map[string]any{"spec": map[string]any{}}))
	if change != nil {
		change(cp)
	}
	require.NoError(t, f.reconciler().Checkpoints.Save(t.Context(), cp))
	require.NoError(t, f.reconciler().Staging().SaveCredentials(t.Context(), cp))
	f.stored.Store(cp.Staged.Key, true)
	return f
}

func (f *fixture) rotate(password string) {
	f.t.Helper()
	secret := storeSecret(password)
	secret.Namespace = f.ns
	require.NoError(f.t, f.admin.Update(f.t.Context(), secret))
}

func (f *fixture) deleteStoreSecret() {
	f.t.Helper()
	require.NoError(f.t, f.admin.Delete(f.t.Context(), &corev1.Secret{Namespace: f.ns, Name: "creds"}))
}

func (f *fixture) savedPassword() string {
	return string(f.savedCredentials()[etcdv1alpha2.SecretAccessKeyKey])
}

func TestSweepWorksWithoutTheTenantSecret(t *testing.T) {
	f := newSweepFixture(t, nil)
	f.deleteStoreSecret()
	f.sweepStaged()
	require.Empty(t, f.stagedKeys())
	require.Empty(t, f.checkpoints())
}

func TestSweepKeepsAStagedSnapshotThatASeedMayRead(t *testing.T) {
	cluster := chartCluster("tenant", true)
	require.NoError(t, unstructured.SetNestedField(cluster.Object, "p/x.prepared-u.db", "spec", "bootstrap", "restore", "source", "s3",
		"key"))
	f := newSweepFixture(t, nil, cluster)
	f.sweepStaged()
	require.Len(t, f.stagedKeys(), 1)
	require.Equal(t, "p", f.savedPassword())
	f.patchCluster(`{"status":{"clusterID":"a1"}}`)
	f.sweepStaged()
	require.Empty(t, f.stagedKeys())
	require.Empty(t, f.checkpoints())
}

// A running RestoreJob deletes its own staged snapshots; the sweep only updates the saved credentials.
func TestSweepUpdatesSavedCredentialsAfterARotation(t *testing.T) {
	job := newJob("again")
	job.UID = "u"
	f := newSweepFixture(t, func(cp *checkpoint.Checkpoint) {
		cp.Outcome = nil
		cp.CleanupOnly = false
	}, job)
	f.rotate("of another store")
	f.sweepStaged()
	require.Equal(t, "p", f.savedPassword(), "working credentials are kept")
	f.password = "rotated"
	f.rotate("rotated")
	f.sweepStaged()
	require.Equal(t, "rotated", f.savedPassword())
	require.Len(t, f.stagedKeys(), 1)
}

func TestSweepRetriesADeletionForAWeek(t *testing.T) {
	f := newSweepFixture(t, nil)
	tries := 0
	f.storeHook = func(verb string) error {
		if verb != "discard" {
			return nil
		}
		tries++
		return store.Failed("DELETE", store.ErrForbidden, "")
	}
	f.sweepStaged()
	require.Contains(t, f.drainEvents(), backupsv1alpha1.ReasonPreparedObjectLeft)
	first := tries
	f.sweepStaged()
	require.Greater(t, tries, first)
	require.NotNil(t, f.savedCredentials())

	before := tries
	f.clockOffset = staging.RetryPeriod + time.Minute
	f.sweepStaged()
	require.Equal(t, before, tries)
	require.Nil(t, f.savedCredentials(), "credentials are not kept forever")
	require.Len(t, f.checkpoints()[0].StagedSnapshots(), 1, "the checkpoint lists what is left")
	older, err := f.reconciler().Checkpoints.FindWithSpec(t.Context(), f.ns, "etcd", "next")
	require.NoError(t, err)
	require.Nil(t, older, "the checkpoint is not used as the source of a spec")
}

// A checkpoint of the released version lacks the newer fields, and has no saved credentials.
func TestSweepHandlesCheckpointsOfTheReleasedVersion(t *testing.T) {
	f := newSweepFixture(t, func(cp *checkpoint.Checkpoint) {
		cp.CleanupOnly = false
		cp.Outcome.KeepCheckpoint = true
	})
	checkpoints := f.reconciler().Checkpoints
	cp := f.checkpoints()[0]
	raw, err := json.Marshal(cp)
	require.NoError(t, err)
	require.NotRegexp(t, "copiesOnly|failedAt|readyAt|renewed", string(raw), "the newer fields are optional")
	require.NoError(t, checkpoints.DeleteCredentials(t.Context(), cp))
	f.sweepStaged()
	require.Empty(t, f.stagedKeys())
	require.Len(t, f.checkpoints(), 1, "it has the only copy of the spec")
	require.Nil(t, f.savedCredentials())
}

// A step that continues after its job was force-deleted would store the staged snapshot again.
func TestSweepStopsBackgroundWork(t *testing.T) {
	f := newSweepFixture(t, nil)
	job := newJob("again")
	job.UID = "u"
	ended := false
	f.background.Begin(t.Context(), job, actionStage, time.Hour, func(ctx context.Context) (func(*checkpoint.Checkpoint), error) {
		<-ctx.Done()
		ended = true
		return nil, ctx.Err()
	})
	f.sweepStaged()
	require.True(t, ended)
	require.Empty(t, f.stagedKeys())
}

func TestCleanupOnlyCheckpointDoesNotBlockTheFinalizer(t *testing.T) {
	s := finishedJob(phaseSucceeded, state.Outcome{Succeeded: true, Resume: true})
	require.Equal(t, "DeleteCheckpoint", Decide(s).Rule)
	s.Checkpoint.CleanupOnly = true
	require.Equal(t, "RemoveFinalizer", Decide(s).Rule)
}

// runUntilRecreated runs a restore until the cluster is recreated, and stops the operator before it reads the staged snapshot.
func (f *fixture) runUntilRecreated(job string) {
	f.t.Helper()
	f.password = "p"
	f.create(storeSecret("p"))
	f.setupTenant(job)
	f.run(job, func(j *backupsv1alpha1.RestoreJob) bool { return condition(j, "Deleted") != "" })
	f.ops.off = true
	f.run(job, func(*backupsv1alpha1.RestoreJob) bool { return f.clusterRecreated() })
}

// Deleting the namespace while the restored cluster starts also deletes the Secret, the job and the cluster, and rejects events.
func TestStagedSnapshotsAreDeletedWithTheirNamespace(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.runUntilRecreated("again")
	require.Len(t, f.stagedKeys(), 1)
	require.NoError(t, f.admin.Delete(t.Context(), &corev1.Namespace{Name: f.ns}))
	f.run("again", func(j *backupsv1alpha1.RestoreJob) bool { return j == nil })
	f.await(func() bool { return f.cluster() == nil })
	f.await(func() bool {
		return client.IgnoreNotFound(f.admin.Get(t.Context(), client.ObjectKey{Namespace: f.ns, Name: "creds"}, &corev1.Secret{})) == nil
	})
	f.sweepStaged()
	require.Empty(t, f.stagedKeys())
	require.Empty(t, f.checkpoints())
	f.await(func() bool { return f.savedCredentials() == nil })
	f.patchRelease(`{"metadata":{"finalizers":null}}`)
}

// The tenant's Secret may be deleted while the restore is in progress.
func TestStagedSnapshotsAreDeletedWithoutTheTenantSecret(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.runUntilRecreated("again")
	require.NoError(t, f.admin.Delete(t.Context(), &corev1.Secret{Namespace: f.ns, Name: "creds"}))
	f.ops.off = false
	require.Equal(t, phaseSucceeded, f.finish("again").Status.Phase)
	require.Empty(t, f.stagedKeys())
	require.Empty(t, f.checkpoints())
	f.await(func() bool { return f.savedCredentials() == nil })
}

// A restore of a live cluster does not need the spec that an earlier one kept. After its success, that spec is outdated.
func TestSuccessDeletesWhatEarlierRestoresKept(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupWithoutSafety("first")
	f.ops.bootstrapFails = true
	require.Equal(t, phaseFailed, f.finish("first").Status.Phase)
	require.Len(t, f.checkpoints(), 1)
	require.Len(t, f.storedKeys(), 1, "a seed may still read it")

	f.ops.bootstrapFails = false
	require.NoError(t, f.admin.Delete(t.Context(), f.cluster()))
	require.NoError(t, f.admin.Delete(t.Context(), f.lease()))
	f.await(func() bool { return f.cluster() == nil && f.createEmpty() == nil })
	f.apply(chartCluster(f.ns, true))
	f.ops.up()
	f.create(newJob("then"))
	job := f.finish("then")
	require.Equal(t, phaseSucceeded, job.Status.Phase, job.Status.Message)
	require.Contains(t, messageOf(job, "Captured"), "LiveCluster")
	require.Empty(t, f.checkpoints())
	require.Empty(t, f.storedKeys())
}
