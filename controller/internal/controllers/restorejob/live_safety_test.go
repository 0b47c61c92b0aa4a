package restorejob

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/steps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/lock"
)

const withSafety = `"safetySnapshot":true`

func (in *incident) revision() int64 {
	response, err := in.keys.Get(in.t.Context(), "any")
	require.NoError(in.t, err)
	return response.Header.Revision
}

// recordSnapshots gives each safety snapshot the revision of the real etcd. The result has the replicas of the control
// plane at each snapshot.
func (in *incident) recordSnapshots() *[]int32 {
	replicas := &[]int32{}
	in.ops.snapshot = func() etcdv1alpha2.EtcdSnapshotPhase {
		*replicas = append(*replicas, in.replicas())
		require.Equal(in.t, 300, in.keys.count(in.t, "bad"), "no key is written before a safety snapshot")
		in.verified.Revision = in.revision()
		return etcdv1alpha2.SnapshotComplete
	}
	return replicas
}

// runUntilLoaded runs the job to the last moment before it stops the control plane.
func (in *incident) runUntilLoaded() {
	in.run("r", func(j *backupsv1alpha1.RestoreJob) bool {
		require.False(in.t, j.Status.Phase.Terminal(), j.Status.Message)
		if len(in.checkpoints()) == 0 || in.checkpoints()[0].Attempt.Step != string(steps.StepSyncKeys) {
			return false
		}
		in.await(func() bool { return in.keySync.Progress(j.UID).Loaded })
		return true
	})
}

// safetyBackups returns the names of the safety Backups that are kept, and of those that are marked for deletion.
func (f *fixture) safetyBackups() (kept, marked []string) {
	list := &backupsv1alpha1.BackupList{}
	require.NoError(f.t, f.admin.List(f.t.Context(), list, client.InNamespace(f.ns)))
	for i := range list.Items {
		switch backup := &list.Items[i]; {
		case !backupstrategy.KindOf(backup).IsSafety():
		case backupsv1alpha1.ToRemove(backup):
			marked = append(marked, backup.Name)
		default:
			kept = append(kept, backup.Name)
		}
	}
	return kept, marked
}

func TestALiveRestoreTakesOneSafetySnapshotWhileItVerifiesTheBackup(t *testing.T) {
	t.Parallel()
	in := newIncident(t)
	in.put("namespaces/older", `{"metadata":{"uid":"1"}}`)
	replicas := in.recordSnapshots()
	in.start(withSafety)

	in.run("r", func(*backupsv1alpha1.RestoreJob) bool { return len(in.snapshots()) == 1 })
	require.Zero(t, in.opens.Load(), "the snapshot is requested first")
	in.await(func() bool {
		_, err := in.reconcileOnce("r")
		require.NoError(t, err)
		return in.checkpoints()[0].Verified != nil
	})
	require.Empty(t, *replicas, "the verification does not wait for the snapshot")

	in.runUntilLoaded()
	in.put("configmaps/ns/late", "late")
	job := in.succeed()

	require.Equal(t, []int32{2}, *replicas)
	takenAt := in.backup("r").Spec.TakenAt.UTC().Format(time.RFC3339)
	require.Contains(t, job.Status.Message, `Backup "r", lacks the writes since `+takenAt)
	require.NotContains(t, job.Status.Message, "change log")
	require.Equal(t, "True/"+backupsv1alpha1.ReasonSafetySnapshotStored, condition(job, backupsv1alpha1.ConditionSafetyCopied))
	require.Equal(t, `Backup "r" holds the safety snapshot`, messageOf(job, backupsv1alpha1.ConditionSafetyCopied))
	require.Regexp(t, `^\S+ is as in the Backup, except for existing Nodes: what differed was written back in \d+ms`+
		`(; the API servers were back after \d+s)?\. The safety snapshot, `, job.Status.Message)
	require.Empty(t, condition(job, backupsv1alpha1.ConditionUnchanged))
}

func TestTheUndoNamesNoRevisionWhileTheChangeLogWaitsForItsBase(t *testing.T) {
	t.Parallel()
	in := newIncident(t)
	in.startFakeLog()
	in.start(withSafety)
	in.runUntilLoaded()
	in.put("configmaps/ns/late", "late")
	lastWrite := in.revision()

	job := in.succeed()

	require.NotContains(t, job.Status.Message, "revision")
	require.Regexp(t, "run: kubectl cozy-etcd restore r --control-plane="+in.ns+"-a/kube -n "+in.ns+"$", job.Status.Message)
	require.Contains(t, in.lease().Annotations[lock.AnnotationLiveWrites], fmt.Sprintf(`"after":%d`, lastWrite))
}

func TestACriticalObjectThatIsNewerThanTheSafetySnapshotGetsAnother(t *testing.T) {
	t.Parallel()
	for _, key := range []string{"persistentvolumes/new", "persistentvolumeclaims/ns/new", "namespaces/new"} {
		t.Run(key, func(t *testing.T) {
			t.Parallel()
			in := newIncident(t)
			replicas := in.recordSnapshots()
			in.start(`"allowVolumeDeletion":true`)
			in.runUntilLoaded()
			in.put(key, `{"metadata":{"uid":"1"}}`)

			job := in.succeed()

			require.Equal(t, []int32{2, 0}, *replicas)
			kept, _ := in.safetyBackups()
			require.Len(t, kept, 2)
			newest := fmt.Sprintf("Backup %q", kept[1])
			require.Contains(t, job.Status.Message, newest+", has every write")
			require.Contains(t, messageOf(job, backupsv1alpha1.ConditionSafetyCopied), newest)
		})
	}
}

func TestAFailedFinalSafetySnapshotScalesTheControlPlaneBackUp(t *testing.T) {
	t.Parallel()
	in := newIncident(t)
	in.recordSnapshots()
	in.start(withSafety)
	in.runUntilLoaded()
	in.put("namespaces/new", `{"metadata":{"uid":"1"}}`)
	in.ops.snapshot = func() etcdv1alpha2.EtcdSnapshotPhase { return etcdv1alpha2.SnapshotFailed }

	job := in.end()

	require.Equal(t, "False/"+backupsv1alpha1.ReasonSafetySnapshotFailed, condition(job, "Ready"))
	require.Contains(t, job.Status.Message, "downtime")
	require.Equal(t, 300, in.keys.count(t, "bad"))
	kept, _ := in.safetyBackups()
	require.Equal(t, []string{"r"}, kept)
}

func TestADelayedLiveRestoreRetakesItsSafetySnapshotOnce(t *testing.T) {
	t.Parallel()
	for name, runUntilDelay := range map[string]func(*incident){
		"before the snapshot is verified": func(in *incident) {
			in.run("r", func(*backupsv1alpha1.RestoreJob) bool { return len(in.snapshots()) == 1 })
		},
		"while the keys are loaded": (*incident).runUntilLoaded,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			in := newIncident(t)
			replicas := in.recordSnapshots()
			in.start(withSafety)
			runUntilDelay(in)
			in.ops.snapshots()
			// The operator's clock stays behind, so the second snapshot looks outdated too.
			in.clockOffset = 2 * steps.MaxSafetyAge

			job := in.succeed()

			require.Equal(t, []int32{2, 2}, *replicas)
			kept, _ := in.safetyBackups()
			require.Len(t, kept, 2)
			require.Contains(t, job.Status.Message, fmt.Sprintf("Backup %q, lacks the writes", kept[1]))
		})
	}
}

func TestARefusedLiveRestoreLeavesNoSafetySnapshot(t *testing.T) {
	t.Parallel()
	for _, phase := range []etcdv1alpha2.EtcdSnapshotPhase{etcdv1alpha2.SnapshotStarted, etcdv1alpha2.SnapshotComplete} {
		t.Run(string(phase), func(t *testing.T) {
			t.Parallel()
			in := newIncident(t)
			in.lowerMemberQuota()
			in.ops.snapshot = func() etcdv1alpha2.EtcdSnapshotPhase { return phase }
			in.start(withSafety)
			in.run("r", func(*backupsv1alpha1.RestoreJob) bool { return len(in.snapshots()) == 1 })
			in.ops.snapshots()
			in.stored.Store(in.checkpoints()[0].Safety.Source.Key, true)

			job := in.finish("r")

			require.Equal(t, "False/"+backupsv1alpha1.ReasonQuotaTooSmall, condition(job, "Ready"))
			require.Empty(t, condition(job, backupsv1alpha1.ConditionSafetyCopied))
			require.Empty(t, in.snapshots())
			require.Empty(t, in.storedKeys())
			require.Nil(t, in.backup("r"))
		})
	}
}

// failBeforeTheStop lets the job verify its safety snapshot, and then has its last comparison refuse it.
func (in *incident) failBeforeTheStop() *backupsv1alpha1.RestoreJob {
	in.run("r", func(*backupsv1alpha1.RestoreJob) bool { return in.backup("r") != nil })
	in.lowerMemberQuota()
	job := in.finish("r")
	require.Equal(in.t, "False/"+backupsv1alpha1.ReasonQuotaTooSmall, condition(job, "Ready"), job.Status.Message)
	return job
}

func TestALiveRestoreThatFailsEarlyMarksOnlyItsOwnSafetyBackups(t *testing.T) {
	t.Parallel()
	in := newIncident(t)
	earlier := newBackup()
	earlier.Name = "of-an-earlier-job"
	earlier.Labels = backupstrategy.OwnerLabels(newJob("r"))
	in.create(earlier)
	in.clockOffset = 2 * steps.MaxSafetyAge // The job retakes its snapshot.
	in.start(withSafety)

	job := in.failBeforeTheStop()

	kept, marked := in.safetyBackups()
	require.Equal(t, []string{earlier.Name}, kept)
	require.Len(t, marked, 2)
	require.Empty(t, condition(job, backupsv1alpha1.ConditionSafetyCopied))
	require.Equal(t, "True/"+backupsv1alpha1.ReasonQuotaTooSmall, condition(job, backupsv1alpha1.ConditionUnchanged))
}

func TestALiveRestoreEndsEvenIfItsSafetyBackupCannotBeMarked(t *testing.T) {
	t.Parallel()
	in := newIncident(t)
	in.failWrite = func(write string, _ client.Object) error {
		if write != "patch Backup" {
			return nil
		}
		return apierrors.NewForbidden(schema.GroupResource{}, "r", errors.New("a policy"))
	}
	in.start(withSafety)

	in.failBeforeTheStop()

	require.Contains(t, in.drainEvents(), "the safety snapshot is not needed, but stays")
}

func TestALiveRestoreKeepsTheSafetySnapshotOfADeletedCluster(t *testing.T) {
	t.Parallel()
	in := newIncident(t)
	in.start(withSafety)
	in.run("r", func(*backupsv1alpha1.RestoreJob) bool { return len(in.snapshots()) == 1 })
	in.ops.snapshots()
	in.ops.off = true
	require.NoError(t, in.admin.Delete(t.Context(), in.cluster()))

	require.Equal(t, phaseFailed, in.finish("r").Status.Phase)

	kept, _ := in.safetyBackups()
	require.Equal(t, []string{"r"}, kept)
}

// Kamaji deletes the keys of a control plane with it, so the safety snapshot has their last state.
func TestALiveRestoreKeepsTheSafetySnapshotOfADeletedControlPlane(t *testing.T) {
	t.Parallel()
	for name, finalizers := range map[string]string{"gone": `[]`, "being deleted": `["finalizer.kamaji.clastix.io/a"]`} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			in := newIncident(t)
			require.NoError(t, in.patchControlPlane("kamaji", `{"metadata":{"finalizers":`+finalizers+`}}`))
			in.start(withSafety)
			in.run("r", func(*backupsv1alpha1.RestoreJob) bool { return in.backup("r") != nil })
			require.NoError(t, in.admin.Delete(t.Context(), in.controlPlane(in.controlPlaneNS)))
			in.lowerMemberQuota()

			job := in.finish("r")

			require.Equal(t, phaseFailed, job.Status.Phase)
			require.Empty(t, condition(job, backupsv1alpha1.ConditionUnchanged))
			kept, _ := in.safetyBackups()
			require.Equal(t, []string{"r"}, kept)
		})
	}
}

// Wherever the controller is killed, a live restore ends with the same keys and the same safety snapshots.
func TestLiveRestoreDisturbedAtEachWrite(t *testing.T) {
	t.Parallel()
	for name, scenario := range map[string]func(*incident){
		"one snapshot": func(in *incident) {
			replicas := in.recordSnapshots()
			in.start(withSafety)
			in.succeed()
			require.Equal(in.t, []int32{2}, *replicas)
		},
		"a new namespace": func(in *incident) {
			replicas := in.recordSnapshots()
			in.start(withSafety)
			in.run("r", func(*backupsv1alpha1.RestoreJob) bool { return len(*replicas) == 1 })
			in.put("namespaces/new", `{"metadata":{"uid":"1"}}`)
			in.succeed()
			require.Equal(in.t, []int32{2, 0}, *replicas)
		},
		"an early failure": func(in *incident) {
			in.start(withSafety)
			in.failBeforeTheStop()
			kept, marked := in.safetyBackups()
			require.Empty(in.t, kept)
			require.Equal(in.t, []string{"r"}, marked)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			undisturbed := newIncident(t)
			scenario(undisturbed)
			replayKills(t, undisturbed.sampleFrom(0), func(f *fixture) {
				scenario(f.newIncident())
				require.Empty(f.t, f.checkpoints())
			})
		})
	}
}
