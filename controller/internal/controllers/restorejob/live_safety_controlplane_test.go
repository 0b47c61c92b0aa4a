package restorejob

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/snapshotinfo"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/report"
)

// fakeControlPlaneStore writes real snapshots of one control plane, but keeps them in local files.
type fakeControlPlaneStore struct {
	in *incident
	// afterUpload may fail or delay a snapshot.
	afterUpload func(context.Context) error
	files       sync.Map // by key
}

// newNarrowIncident is an incident whose safety snapshots have only the control plane.
func (f *fixture) newNarrowIncident() (*incident, *fakeControlPlaneStore) {
	in := f.newIncident()
	_, err := in.keys.Put(f.t.Context(), "/a_kube-neighbor/secrets/ns/a", "the neighbor's password")
	require.NoError(f.t, err)
	fakeStore := &fakeControlPlaneStore{in: in, afterUpload: func(context.Context) error { return nil }}
	f.controlPlaneStore = fakeStore
	return in, fakeStore
}

func (s *fakeControlPlaneStore) StoreControlPlane(
	ctx context.Context, _, _ string, target location.Source, read verifier.ReadControlPlane,
) (verified snapshotinfo.Verified, err error) {
	path := filepath.Join(s.in.t.TempDir(), "snapshot")
	err = read(ctx, func(state artifact.ControlPlaneState) error {
		out, err := os.Create(path)
		if err != nil {
			return err
		}
		sums, err := artifact.WriteControlPlane(ctx, out, state, func(int64) error { return nil })
		verified = snapshotinfo.Verified{SizeBytes: sums.Size, Checksum: sums.Checksum(), Revision: state.Revision}
		return errors.Join(err, out.Close())
	})
	if err != nil {
		return verified, err
	}
	s.files.Store(target.Key, path)
	s.in.stored.Store(target.Key, true)
	s.in.verified.Revision = verified.Revision // for a verification after a restart
	return verified, s.afterUpload(ctx)
}

// fileOf returns the snapshot of a Backup, which must have the recorded checksum.
func (s *fakeControlPlaneStore) fileOf(backup string) string {
	t := s.in.t
	object, err := backupstrategy.ClaimedObject(s.in.backup(backup))
	require.NoError(t, err)
	path, stored := s.files.Load(object.Key)
	require.True(t, stored, object.Key)
	sums, err := artifact.HashFile(t.Context(), path.(string))
	require.NoError(t, err)
	require.Equal(t, object.Checksum, sums.Checksum())
	return path.(string)
}

func (s *fakeControlPlaneStore) factsOf(backup string) database.Facts {
	facts, err := database.Inspect(s.in.t.Context(), s.fileOf(backup), database.Options{})
	require.NoError(s.in.t, err)
	return facts
}

func TestALiveRestoreOfOneControlPlaneSavesOnlyThatOne(t *testing.T) {
	t.Parallel()
	in, fakeStore := newFixture(t).newNarrowIncident()
	uploaded := make(chan struct{})
	fakeStore.afterUpload = func(context.Context) error { <-uploaded; return nil }
	before := in.revision()
	in.start(withSafety)

	in.run("r", func(j *backupsv1alpha1.RestoreJob) bool {
		return strings.Contains(j.Status.Message, "storing and verifying the safety snapshot")
	})
	require.NotNil(t, in.checkpoints()[0].Verified, "the Backup is verified meanwhile")
	require.EqualValues(t, 2, in.replicas(), "nothing stops before the snapshot is read back")
	close(uploaded)
	job := in.succeed()

	require.Empty(t, in.snapshots())
	require.Contains(t, job.Status.Message, "restore r --control-plane="+in.controlPlaneNS+"/kube")
	facts := fakeStore.factsOf("r")
	require.Equal(t, before, facts.Revision)
	require.Equal(t, map[string]int64{"a_kube": 301}, facts.Roots)
	require.EqualValues(t, in.controlPlane(in.controlPlaneNS).UID, facts.ControlPlane.UID)
	content, err := os.ReadFile(fakeStore.fileOf("r"))
	require.NoError(t, err)
	require.NotContains(t, string(content), "neighbor")

	backup := in.backup("r")
	listed := backupstrategy.ControlPlanesIn(backup)
	require.Len(t, listed, 1)
	require.Equal(t, "/a_kube/", backupstrategy.OnlyPrefix(backup))
	require.Equal(t, fmt.Sprint(before), backup.Spec.DriverMetadata[backupsv1alpha1.MetadataRevision])
}

func TestAFailedSnapshotOfOneControlPlaneIsReplacedWithAWholeOne(t *testing.T) {
	t.Parallel()
	in, fakeStore := newFixture(t).newNarrowIncident()
	fakeStore.afterUpload = func(context.Context) error { return errors.New("it reads back differently") }
	replicas := in.recordSnapshots()
	in.start(withSafety)

	in.succeed()

	require.Equal(t, []int32{2}, *replicas)
	require.False(t, backupstrategy.KindOf(in.backup("r")).OfOneControlPlane())
	require.Empty(t, in.storedKeys(), "the failed upload is deleted")
	require.Contains(t, in.drainEvents(), "is of the whole etcd, not only of "+in.controlPlaneNS+"/kube: it reads back")
}

func TestASnapshotOfOneControlPlaneThatKeepsKillingTheControllerIsGivenUp(t *testing.T) {
	t.Parallel()
	in, fakeStore := newFixture(t).newNarrowIncident()
	fakeStore.afterUpload = func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() }
	in.start(withSafety)
	for starts := 1; starts <= 2; starts++ {
		in.run("r", func(*backupsv1alpha1.RestoreJob) bool {
			all := in.checkpoints()
			return len(all) == 1 && all[0].Safety != nil && all[0].Safety.Starts == starts
		})
		in.kill("r")
	}

	in.succeed()

	require.False(t, backupstrategy.KindOf(in.backup("r")).OfOneControlPlane())
	require.Empty(t, in.storedKeys())
}

func TestASnapshotOfOneControlPlaneNeverOverwritesThatOfAnEarlierAttempt(t *testing.T) {
	t.Parallel()
	in, _ := newFixture(t).newNarrowIncident()
	in.start(withSafety)
	in.stored.Store(in.source.Folder().Snapshot(backupstrategy.SnapshotName(in.job("r")), "/a_kube/").Key, true)

	job := in.finish("r")

	require.Equal(t, "False/"+backupsv1alpha1.ReasonSafetySnapshotFailed, condition(job, "Ready"), job.Status.Message)
	require.Len(t, in.storedKeys(), 1)
}

func TestTheReportOfABackupOfOneControlPlaneDoesNotGuessItsAuthentication(t *testing.T) {
	t.Parallel()
	in := newIncident(t)
	in.source.OnlyPrefix = "/a_kube/"
	in.start(`"dryRun":true`)
	in.finish("r")

	_, stored := in.report("r")

	require.Contains(t, stored.Data[report.KeyText], "authentication: unknown in the snapshot")
}

func TestABackupOfOneControlPlaneRestoresNothingElse(t *testing.T) {
	t.Parallel()
	in := newIncident(t)
	in.source.OnlyPrefix = "/other/"
	for name, options := range map[string]string{
		"replace":  `{}`,
		"all":      `{"method":"Live"}`,
		"neighbor": `{"controlPlane":"kube"}`,
		"undelete": `{"controlPlane":"kube","undelete":"ns/shop"}`,
	} {
		job := newJob(name)
		job.Spec.Options = &runtime.RawExtension{Raw: []byte(options)}
		in.create(job)

		job = in.finish(name)

		require.Equal(t, "False/"+backupsv1alpha1.ReasonOptionsInvalid, condition(job, "Ready"), name)
		require.Contains(t, job.Status.Message, "has only the keys below /other/", name)
	}
	require.Equal(t, 300, in.keys.count(t, "bad"))
}

// Wherever the controller is killed, each Backup has the snapshot that it records, and no other object is left.
func TestSnapshotsOfOneControlPlaneDisturbedAtEachWrite(t *testing.T) {
	t.Parallel()
	for name, scenario := range map[string]func(*fixture){
		"a final snapshot": func(f *fixture) {
			in, fakeStore := f.newNarrowIncident()
			in.start(withSafety)
			in.run("r", func(*backupsv1alpha1.RestoreJob) bool { return in.backup("r") != nil })
			in.put("namespaces/new", `{"metadata":{"uid":"1"}}`)
			job := in.succeed()

			kept, _ := in.safetyBackups()
			require.Len(f.t, kept, 2)
			require.Len(f.t, in.storedKeys(), 2)
			require.Empty(f.t, in.snapshots())
			require.EqualValues(f.t, 301, fakeStore.factsOf(kept[0]).Keys.Keys)
			require.EqualValues(f.t, 302, fakeStore.factsOf(kept[1]).Keys.Keys)
			require.Contains(f.t, job.Status.Message, fmt.Sprintf("Backup %q, has every write", kept[1]))
		},
		"a refusal": func(f *fixture) {
			in, _ := f.newNarrowIncident()
			in.lowerMemberQuota()
			in.start(withSafety)
			job := in.finish("r")

			require.Equal(f.t, "False/"+backupsv1alpha1.ReasonQuotaTooSmall, condition(job, "Ready"))
			require.Empty(f.t, in.storedKeys())
			require.Nil(f.t, in.backup("r"))
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			undisturbed := newFixture(t)
			scenario(undisturbed)
			replayKills(t, undisturbed.sampleFrom(0), func(f *fixture) {
				scenario(f)
				require.Empty(f.t, f.checkpoints())
			})
		})
	}
}
