package restorejob

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/replace"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/steps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

func TestSafetySnapshotIsARestorableBackup(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupTenant("again")
	before := f.cluster()
	job := f.finish("again")
	require.Equal(t, phaseSucceeded, job.Status.Phase, job.Status.Message)
	suspended := slices.Index(f.writes, "patch HelmRelease")
	for _, first := range []string{"create EtcdSnapshot", "create Backup"} {
		require.Equal(t, 1, count(f.writes, first))
		require.Less(t, slices.Index(f.writes, first), suspended, "%q", f.writes)
	}
	snapshot := f.snapshots()[0]
	require.True(t, metav1.IsControlledBy(&snapshot, job))
	require.Equal(t, "p/", snapshot.Spec.Destination.S3.Key, "next to the restored Backup")

	b := f.backup("again")
	require.Empty(t, b.OwnerReferences)
	require.Equal(t, backupsv1alpha1.BackupReady, b.Status.Phase)
	require.Equal(t, "s3", b.Spec.StrategyRef.Name)
	require.Equal(t, etcdRef(), b.Spec.ApplicationRef)
	require.Equal(t, "s3://b/p/"+snapshot.Name+".db", b.Status.Artifact.URI)
	require.Equal(t, string(before.GetUID()), b.Spec.DriverMetadata[backupsv1alpha1.MetadataClusterUID])
	require.Contains(t, b.Spec.DriverMetadata[backupsv1alpha1.MetadataClusterSpec], `"quotaBackendBytes"`)
	require.Empty(t, f.stagedKeys(), "the staged snapshot is deleted")

	next := newJob("back")
	next.Spec.BackupRef.Name = "again"
	f.create(next)
	require.Equal(t, phaseSucceeded, f.finish("back").Status.Phase)
	require.NotNil(t, f.backup("back"))
}

// A job may have the name of the Backup that it restores.
func TestSafetyBackupDoesNotOverwriteAnother(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupSingleMember("good")
	job := f.finish("good")
	require.Equal(t, phaseSucceeded, job.Status.Phase, job.Status.Message)
	require.Equal(t, newBackup().Spec.DriverMetadata, f.backup("good").Spec.DriverMetadata)
	require.NotNil(t, f.backup(f.snapshots()[0].Name))
	require.Contains(t, messageOf(job, "SafetyCopied"), f.snapshots()[0].Name)
}

// The staged safety snapshot's revision is above any that the restored cluster can have served.
func TestStagedSafetySnapshotIsFarAheadOfTheStagedSnapshot(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupSingleMember("again")
	f.patchCluster(`{"metadata":{"finalizers":["tests/hold"]}}`)
	f.runUntilReason("again", backupsv1alpha1.ReasonWaitingForDeletion)
	cp := f.checkpoints()[0]
	require.EqualValues(t, 1_000+1_000_000, cp.Staged.Revision)
	require.Equal(t, cp.Staged.Revision, cp.HighestRevision(), "no cluster was meant to start from the safety snapshot yet")
	f.patchCluster(`{"metadata":{"finalizers":null}}`)
	f.failSeed(false)
	require.Equal(t, "True/RolledBack", condition(f.finish("again"), "RolledBack"))
	revision, _ := f.revisions.Load(sourceKey(f.cluster()))
	require.Equal(t, cp.Staged.Revision+replace.RollbackDistance, revision)
}

func TestRestoreWithoutASafetySnapshot(t *testing.T) {
	loseQuorum := func(f *fixture) {
		list := &etcdv1alpha2.EtcdMemberList{}
		require.NoError(f.t, f.admin.List(f.t.Context(), list, client.InNamespace(f.ns)))
		for i := range list.Items[:2] {
			list.Items[i].Status.Conditions[0].Status = metav1.ConditionFalse
			require.NoError(f.t, f.admin.Status().Update(f.t.Context(), &list.Items[i]))
		}
		f.ops.off = true
		f.clockOffset = steps.QuorumGrace
		f.run("again", func(j *backupsv1alpha1.RestoreJob) bool { return condition(j, "Deleted") != "" })
		f.ops.off = false
		f.clockOffset = 0
	}
	for name, c := range map[string]struct {
		start  func(f *fixture)
		reason string
		event  bool
	}{
		"no quorum": {func(f *fixture) {
			f.setupTenant("again")
			job := f.job("again")
			job.Status.StartedAt = &metav1.Time{Time: time.Now().Add(-steps.QuorumGrace)}
			job.Status.Phase = backupsv1alpha1.RestoreJobRunning
			require.NoError(f.t, f.admin.Status().Update(f.t.Context(), job))
			loseQuorum(f)
		}, backupsv1alpha1.ReasonSafetySnapshotSkipped, true},
		"off": {func(f *fixture) { f.setupWithoutSafety("again") }, backupsv1alpha1.ReasonSafetySnapshotOff, false},
		"no cluster": {func(f *fixture) {
			f.create(newBackup(), newJob("again"))
			f.createDeployedRelease()
		}, backupsv1alpha1.ReasonSafetySnapshotSkipped, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t)
			c.start(f)
			job := f.finish("again")
			require.Equal(t, phaseSucceeded, job.Status.Phase, job.Status.Message)
			require.Equal(t, "False/"+c.reason, condition(job, "SafetyCopied"))
			require.Equal(t, c.event, strings.Contains(f.drainEvents(), c.reason))
			require.Empty(t, f.snapshots())
			require.Nil(t, f.backup("again"))
		})
	}
}

// A brief loss of quorum does not skip the safety snapshot.
func TestSafetySnapshotAwaitsTheQuorum(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupTenant("again")
	list := &etcdv1alpha2.EtcdMemberList{}
	require.NoError(t, f.admin.List(t.Context(), list, client.InNamespace(f.ns)))
	for i := range list.Items[:2] {
		meta.FindStatusCondition(list.Items[i].Status.Conditions, "Ready").Status = metav1.ConditionFalse
		require.NoError(t, f.admin.Status().Update(t.Context(), &list.Items[i]))
	}
	f.ops.off = true
	f.run("again", func(j *backupsv1alpha1.RestoreJob) bool { return j.Status.StartedAt != nil })
	f.clockOffset = -time.Hour // extends the grace period for slow machines
	job := f.runUntilReason("again", backupsv1alpha1.ReasonWaitingForQuorum)
	require.Contains(t, job.Status.Message, "1 of 3 voters are ready, 2 are needed")
	f.ops.off = false
	require.Equal(t, "True/SafetySnapshotStored", condition(f.finish("again"), "SafetyCopied"))
}

func TestSafetySnapshotFailureTouchesNothing(t *testing.T) {
	refuse := func(verb string) func(f *fixture) {
		return func(f *fixture) {
			f.failWrite = func(name string, o client.Object) error {
				if name != verb {
					return nil
				}
				return apierrors.NewInvalid(schema.GroupKind{Kind: "x"}, o.GetName(), nil)
			}
		}
	}
	for name, c := range map[string]struct {
		inject   func(f *fixture)
		mentions string
		backup   bool
	}{
		"the operator reports failure": {func(f *fixture) {
			f.ops.snapshot = func() etcdv1alpha2.EtcdSnapshotPhase { return etcdv1alpha2.SnapshotFailed }
			f.storeHook = func(verb string) error {
				if verb == "exists" && len(f.snapshots()) > 0 {
					return store.Failed("HEAD", store.ErrUnauthorized, "")
				}
				return nil
			}
		}, "has failed: SnapshotStored: operator message; the controller's own request to the object store failed: " +
			"HEAD: the credentials are not accepted", false},
		"the snapshot is refused": {refuse("create EtcdSnapshot"), "rejected the EtcdSnapshot", false},
		"the Backup is refused":   {refuse("create Backup"), "rejected the Backup", false},
		"verification fails": {func(f *fixture) {
			f.storeHook = func(verb string) error {
				if verb == "verify" && f.backup("again") != nil {
					return errDamagedSnapshot()
				}
				return nil
			}
		}, "is damaged", true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t)
			f.setupSingleMember("again")
			before := f.cluster()
			c.inject(f)
			job := f.finish("again")
			require.Equal(t, "True/"+backupsv1alpha1.ReasonSafetySnapshotFailed, condition(job, "Stalled"))
			require.Contains(t, job.Status.Message, c.mentions)
			require.Contains(t, job.Status.Message, "spec.options.safetySnapshot")
			require.Equal(t, c.backup, f.backup("again") != nil)
			require.Empty(t, f.stagedKeys())
			f.requireUntouched(before)
		})
	}
}

func TestSafetySnapshotThatHangsEndsAtTheDeadline(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupSingleMember("again")
	before := f.cluster()
	f.ops.snapshot = func() etcdv1alpha2.EtcdSnapshotPhase { return etcdv1alpha2.SnapshotStarted }
	f.runUntilReason("again", backupsv1alpha1.ReasonSnapshotRunning)
	f.run("again", func(*backupsv1alpha1.RestoreJob) bool { return len(f.snapshots()) == 1 })
	f.clockOffset = time.Hour
	job := f.finish("again")
	require.Equal(t, "True/"+backupsv1alpha1.ReasonDeadlineExceeded, condition(job, "Stalled"))
	require.Regexp(t, "last state: .*napshot", job.Status.Message, "the slow step is named")
	f.await(func() bool { return len(f.snapshots()) == 0 })
	f.requireUntouched(before)
}

func TestSafetySnapshotEndsWhenTheQuorumIsLost(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupTenant("again")
	before := f.cluster()
	f.ops.snapshot = func() etcdv1alpha2.EtcdSnapshotPhase { return etcdv1alpha2.SnapshotStarted }
	f.run("again", func(*backupsv1alpha1.RestoreJob) bool {
		snapshots := f.snapshots()
		return len(snapshots) == 1 && snapshots[0].Status.Phase == etcdv1alpha2.SnapshotStarted
	})
	list := &etcdv1alpha2.EtcdMemberList{}
	require.NoError(t, f.admin.List(t.Context(), list, client.InNamespace(f.ns)))
	for i := range list.Items {
		meta.FindStatusCondition(list.Items[i].Status.Conditions, "Ready").Status = metav1.ConditionFalse
		require.NoError(t, f.admin.Status().Update(t.Context(), &list.Items[i]))
	}
	f.ops.off = true
	f.clockOffset = 3 * time.Minute
	job := f.finish("again")
	require.Equal(t, "True/"+backupsv1alpha1.ReasonSafetySnapshotFailed, condition(job, "Stalled"), job.Status.Message)
	require.Contains(t, job.Status.Message, "lost its quorum meanwhile, with 0 of 3 voters ready")
	require.Empty(t, f.snapshots(), "the operator must not upload it later")
	f.requireUntouched(before)
}

// Deleting a job while its safety snapshot runs deletes that snapshot, and nothing else.
func TestJobDeletedDuringTheSafetySnapshot(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupSingleMember("again")
	before := f.cluster()
	f.ops.snapshot = func() etcdv1alpha2.EtcdSnapshotPhase { return etcdv1alpha2.SnapshotStarted }
	f.run("again", func(*backupsv1alpha1.RestoreJob) bool { return len(f.snapshots()) == 1 })
	require.NoError(t, f.admin.Delete(t.Context(), f.job("again")))
	f.run("again", func(j *backupsv1alpha1.RestoreJob) bool { return j == nil })
	f.await(func() bool { return len(f.snapshots()) == 0 })
	f.requireUntouched(before)
	require.Nil(t, f.backup("again"))
}

func TestForeignSnapshotIsNotAdopted(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupSingleMember("again")
	before := f.cluster()
	f.ops.snapshot = func() etcdv1alpha2.EtcdSnapshotPhase { return etcdv1alpha2.SnapshotStarted }
	made := false
	f.failWrite = func(name string, o client.Object) error {
		if name == "create EtcdSnapshot" && !made {
			made = true
			foreign := o.DeepCopyObject().(*etcdv1alpha2.EtcdSnapshot)
			foreign.OwnerReferences = nil
			return f.admin.Create(t.Context(), foreign)
		}
		return nil
	}
	job := f.finish("again")
	require.Equal(t, "True/"+backupsv1alpha1.ReasonSafetySnapshotFailed, condition(job, "Stalled"))
	require.Len(t, f.snapshots(), 1, "the foreign snapshot is not deleted")
	f.requireUntouched(before)
}

func errDamagedSnapshot() error {
	return fault.Terminalf(backupsv1alpha1.ReasonArtifactBroken, "the database is damaged at byte 9")
}

func TestClusterDeletedDuringSafetySnapshotIsNotReportedAsReplaced(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupSingleMember("again")
	f.ops.snapshot = func() etcdv1alpha2.EtcdSnapshotPhase { return "" }
	f.runUntilReason("again", backupsv1alpha1.ReasonSnapshotRunning)
	require.NoError(t, f.admin.Delete(t.Context(), f.cluster()))
	f.await(func() bool { return f.cluster() == nil })
	job := f.finish("again")
	require.Equal(t, "True/"+backupsv1alpha1.ReasonSafetySnapshotFailed, condition(job, "Stalled"), job.Status.Message)
	require.Contains(t, job.Status.Message, "the EtcdCluster was deleted")
	require.Contains(t, job.Status.Message, "There is no EtcdCluster")
	require.NotContains(t, job.Status.Message, "was replaced")
	require.NotContains(t, job.Status.Message, "was not changed")
}

// Members of a full etcd fail their readiness probe but have all data. The safety snapshot is skipped only if the data cannot be read.
func TestFullDatabaseIsNotDeletedWithoutASafetySnapshot(t *testing.T) {
	for name, c := range map[string]struct {
		statusErrors []string
		restored     bool
	}{
		"full":                  {[]string{"memberID:1 alarm:NOSPACE "}, false},
		"full and corrupt":      {[]string{"memberID:1 alarm:NOSPACE ", "memberID:2 alarm:CORRUPT "}, true},
		"full without a leader": {[]string{"etcdserver: no leader", "memberID:1 alarm:NOSPACE "}, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t)
			f.setupTenant("again")
			before := f.cluster()
			list := &etcdv1alpha2.EtcdMemberList{}
			require.NoError(t, f.admin.List(t.Context(), list, client.InNamespace(f.ns)))
			for i := range list.Items {
				meta.FindStatusCondition(list.Items[i].Status.Conditions, etcdv1alpha2.ConditionReady).Status = metav1.ConditionFalse
				require.NoError(t, f.admin.Status().Update(t.Context(), &list.Items[i]))
			}
			f.ops.off = true
			f.memberStatus = func(_ string, s etcd.Status) (etcd.Status, error) {
				s.Errors = c.statusErrors
				return s, nil
			}
			f.run("again", func(j *backupsv1alpha1.RestoreJob) bool { return j.Status.StartedAt != nil })
			f.clockOffset = 2 * steps.QuorumGrace
			job := f.run("again", func(j *backupsv1alpha1.RestoreJob) bool {
				return j.Status.Phase.Terminal() || condition(j, "Deleted") != ""
			})
			if c.restored {
				require.Equal(t, "False/"+backupsv1alpha1.ReasonSafetySnapshotSkipped, condition(job, "SafetyCopied"))
				return
			}
			require.Equal(t, "True/"+backupsv1alpha1.ReasonSafetySnapshotFailed, condition(job, "Stalled"))
			require.Contains(t, job.Status.Message, "alarm NOSPACE")
			f.finish("again")
			require.Empty(t, f.stagedKeys())
			f.requireUntouched(before)
		})
	}
}

// setReleaseReconciling sets whether helm-controller is running an action.
func (f *fixture) setReleaseReconciling(on bool) {
	f.t.Helper()
	hr := &fluxv2.HelmRelease{}
	require.NoError(f.t, f.admin.Get(f.t.Context(), client.ObjectKey{Namespace: f.ns, Name: "etcd"}, hr))
	hr.Status.Conditions = nil
	if on {
		hr.Status.Conditions = []metav1.Condition{
			{Type: fluxv2.ConditionReconciling, Status: metav1.ConditionTrue, Reason: "Progressing", LastTransitionTime: metav1.Now()},
		}
	}
	require.NoError(f.t, f.admin.Status().Update(f.t.Context(), hr))
}

// Writes made while the restore waits for Flux must survive a rollback.
func TestSafetySnapshotIsRetakenAfterWaitingForFlux(t *testing.T) {
	for _, c := range []struct {
		name    string
		written int64 // the live revision after the wait; the snapshots have 900
		copies  int
	}{
		{"modified", 1000, 2},
		{"unmodified", 900, 1},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t)
			f.memberStatus = func(_ string, s etcd.Status) (etcd.Status, error) {
				if s.Revision == 1000 {
					s.Revision = c.written
				}
				return s, nil
			}
			f.setupTenant("again")
			f.failSeed(false)
			f.setReleaseReconciling(true)
			f.runUntilReason("again", backupsv1alpha1.ReasonSuspending)
			require.Len(t, f.snapshots(), 1)
			first := f.snapshots()[0].Name
			f.clockOffset = 2 * steps.MaxSafetyAge
			f.setReleaseReconciling(false)
			job := f.finish("again")
			require.Equal(t, "True/RolledBack", condition(job, "RolledBack"), job.Status.Message)
			require.Len(t, f.snapshots(), c.copies)
			require.NotNil(t, f.backup("again"), "the first Backup is kept")
			require.Empty(t, f.stagedKeys())
			if c.copies == 1 {
				require.Contains(t, job.Status.Message, ` the data of Backup "again"`)
				return
			}
			second := f.snapshots()[slices.IndexFunc(f.snapshots(), func(s etcdv1alpha2.EtcdSnapshot) bool { return s.Name != first })].Name
			require.NotNil(t, f.backup(second))
			require.Contains(t, job.Status.Message, ` the data of Backup "`+second+`"`)
			asked := slices.Index(f.writes[slices.Index(f.writes, "patch HelmRelease"):], "create EtcdSnapshot")
			require.Positive(t, asked, "after the release was suspended: %q", f.writes)
		})
	}
}

// Deleting the checkpoint makes the restore start over while the safety snapshot of the first attempt still exists.
func TestSafetySnapshotOfAnEarlierAttemptIsRefused(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupTenant("again")
	before := f.cluster().GetUID()
	f.run("again", func(*backupsv1alpha1.RestoreJob) bool { return len(f.snapshots()) == 1 })
	store := &checkpoint.Store{Client: f.admin, Reader: deps.Uncached{Reader: f.admin}, Namespace: controllerNamespace}
	require.NoError(t, store.Delete(t.Context(), checkpoint.Name(f.job("again").UID)))
	job := f.finish("again")
	require.Equal(t, "False/"+backupsv1alpha1.ReasonSafetySnapshotFailed, condition(job, "Ready"), job.Status.Message)
	require.Contains(t, job.Status.Message, "existed before this restore requested one")
	require.Equal(t, before, f.cluster().GetUID())
}

// A small Backup replaces a database that fills more than half of its volume. A rollback would fail for lack of space.
func TestSafetySnapshotThatDoesNotFitTheVolumeFails(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupTenant("again")
	f.ops.snapshot = func() etcdv1alpha2.EtcdSnapshotPhase {
		f.verified.DatabaseBytes = 600 << 20
		f.verified.InUseBytes = 600 << 20 // of 1Gi; the Backup was already verified with 20480
		return etcdv1alpha2.SnapshotComplete
	}
	before := f.cluster()
	job := f.finish("again")
	require.Equal(t, "True/"+backupsv1alpha1.ReasonSafetySnapshotFailed, condition(job, "Stalled"), job.Status.Message)
	require.Contains(t, job.Status.Message, "(VolumeTooSmall)")
	require.Contains(t, job.Status.Message, "set spec.options.safetySnapshot to false")
	f.requireUntouched(before)
	require.NotNil(t, f.backup("again"), "the Backup of the live data stays")
}

func TestDryRunRefusesAFullDatabaseUnlessTheSafetySnapshotIsOff(t *testing.T) {
	for name, c := range map[string]struct {
		safetySnapshot bool
		alarm, reason  string
	}{
		"full":                      {true, "NOSPACE", backupsv1alpha1.ReasonSafetySnapshotFailed},
		"without a safety snapshot": {false, "NOSPACE", backupsv1alpha1.ReasonDryRun},
		"corrupt":                   {true, "CORRUPT", backupsv1alpha1.ReasonDryRun},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t)
			f.setupSingleMember("what-if")
			f.setOptions("what-if", map[string]any{"dryRun": true, "safetySnapshot": c.safetySnapshot})
			f.stopTheOnlyMember()
			f.memberStatus = func(_ string, s etcd.Status) (etcd.Status, error) {
				s.Errors = []string{"memberID:1 alarm:" + c.alarm + " "}
				return s, nil
			}

			job := f.finish("what-if")

			require.Equal(t, c.reason, meta.FindStatusCondition(job.Status.Conditions, "Ready").Reason, job.Status.Message)
			findings, _ := f.report("what-if")
			require.Equal(t, c.reason == backupsv1alpha1.ReasonDryRun, findings.Compatibility.Compatible)
		})
	}
}
