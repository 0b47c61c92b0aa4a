package restorejob

import (
	"context"
	"fmt"
	"math"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/lock"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/report"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

func endCases() []decideCase {
	const waiting = backupsv1alpha1.ReasonWaitingForChangeLog
	restored := func(change func(*state.Observed)) state.Observed {
		return with(writeFinished(), func(s *state.Observed) {
			s.Live.ControlPlanes = nil
			s.Checkpoint.DowntimeSeconds = 9
			s.Checkpoint.StoppedMilliseconds = 9
			change(s)
		})
	}
	return []decideCase{
		{
			name:     "the log lacks the previous state",
			observed: restored(func(s *state.Observed) { s.Undo.AwaitsLog = true }),
			rule:     "FlushUndo", verb: statemachine.Do, action: "FlushUndo", reason: waiting,
		},
		{
			name:     "the flush is requested",
			observed: restored(func(s *state.Observed) { s.Undo = state.Undo{AwaitsLog: true, FlushRequested: true} }),
			rule:     "AwaitUndo", verb: statemachine.Wait, reason: waiting,
		},
		{
			name:     "before the safety snapshot gets an expiry",
			observed: restored(func(s *state.Observed) { s.Target.Lost = "it was deleted" }),
			rule:     "TargetLost", verb: statemachine.Fail, reason: backupsv1alpha1.ReasonTargetLost,
		},
	}
}

// runUntilWritten runs the job until it has written all keys, and waits for an API server.
func (in *incident) runUntilWritten() {
	in.runUntilReason("r", backupsv1alpha1.ReasonWaking)
	require.Equal(in.t, 300, in.keys.count(in.t, "good"))
}

// moveLog makes the Backup "good" a base of a fake log that has stored the revisions up to the given one.
func (in *incident) moveLog(revision int64) {
	base := in.backup("good")
	controlPlane := in.controlPlane(in.controlPlaneNS)
	inLog := changelogstate.Base{LogID: "log", Revision: 1, Start: time.Unix(1000, 0)}
	metav1.SetMetaDataAnnotation(&base.ObjectMeta, backupsv1alpha1.AnnotationChangeLog, inLog.Annotation())
	base.Spec.DriverMetadata[backupsv1alpha1.MetadataControlPlanes] = fmt.Sprintf(
		`[{"namespace":%q,"name":"kube","uid":%q,"dataStore":%q,"dataStoreSchema":"a_kube"}]`, in.controlPlaneNS, controlPlane.UID, in.ns)
	require.NoError(in.t, in.admin.Update(in.t.Context(), base))

	head := changelog.Head{LogID: inLog.LogID, Revision: revision}
	logs := changelogstate.Logs{Open: &changelogstate.Log{ClusterUID: string(in.cluster().GetUID()), Head: head}}
	_, err := changelogstate.SetLogs(in.t.Context(), in.admin, deps.Uncached{Reader: in.admin}, in.logState(), logs)
	require.NoError(in.t, err)
}

func TestTheUndoNamesARevisionOnlyOnceTheChangeLogHasStoredIt(t *testing.T) {
	t.Parallel()
	for _, stores := range []bool{true, false} {
		t.Run(fmt.Sprint("the log stores it: ", stores), func(t *testing.T) {
			t.Parallel()
			in := newIncident(t)
			in.startFakeLog()
			in.moveLog(1)
			in.start(withSafety)
			previous := in.revision()
			in.run("r", func(j *backupsv1alpha1.RestoreJob) bool {
				return condition(j, "Ready") == "False/"+backupsv1alpha1.ReasonWaking
			})
			require.NotZero(t, in.logState().FlushRequest, "the flush overlaps the start of the API servers")

			want := "restore r --control-plane="
			if stores {
				in.moveLog(previous)
				want = fmt.Sprintf("restore good --to-revision=%d --control-plane=", previous)
			} else {
				in.clockOffset = time.Minute
			}
			in.startAPIServer()
			require.Contains(t, in.finish("r").Status.Message, report.UndoTitle+" kubectl cozy-etcd "+want)
		})
	}
}

func TestARestoreDoesNotSucceedIfNothingServesItsData(t *testing.T) {
	t.Parallel()
	for want, change := range map[string]func(*incident){
		"kube was deleted during": func(in *incident) {
			require.NoError(in.t, in.admin.Delete(in.t.Context(), in.controlPlane(in.controlPlaneNS)))
		},
		"kube was deleted and created again": func(in *incident) {
			(&reviewFixture{fakeKamaji: in.fakeKamaji}).recreate(in.controlPlaneNS)
			in.clockOffset = time.Hour // no API server starts
		},
		"kube was moved": func(in *incident) {
			require.NoError(in.t, in.patchControlPlane("user", `{"spec":{"dataStore":"elsewhere"}}`))
			in.startAPIServer()
		},
		"the EtcdCluster was deleted": func(in *incident) {
			require.NoError(in.t, in.admin.Delete(in.t.Context(), in.cluster()))
			in.startAPIServer()
		},
	} {
		t.Run(want, func(t *testing.T) {
			t.Parallel()
			in := newIncident(t)
			in.start(withSafety)
			in.runUntilWritten()
			change(in)

			job := in.finish("r")

			require.Equal(t, "False/"+backupsv1alpha1.ReasonTargetLost, condition(job, "Ready"), job.Status.Message)
			require.Contains(t, job.Status.Message, want)
			require.NotContains(t, job.Status.Message, report.UndoTitle)
			require.NotContains(t, in.backup("r").Annotations, backupsv1alpha1.AnnotationRestoreSucceeded, "it may be the last copy")
		})
	}
}

func TestARestoreOfAWholeEtcdNamesAControlPlaneThatWasDeletedMeanwhile(t *testing.T) {
	t.Parallel()
	s := newSharedFixture(t)
	s.put(`{"changed":true}`, keptKey)
	name := s.start(`"method":"Live"`)
	s.run(name, func(*backupsv1alpha1.RestoreJob) bool {
		return len(s.checkpoints()) == 1 && s.checkpoints()[0].Written != nil || Finished(s.job(name))
	})
	require.NoError(t, s.admin.Delete(t.Context(), s.controlPlane(s.gone)))

	job := s.finish(name)

	require.Equal(t, phaseSucceeded, job.Status.Phase, job.Status.Message)
	require.Contains(t, job.Status.Message, "their keys may remain: "+s.gone+"/kube was deleted")
}

func TestNoKeyIsWrittenWithoutTheControlPlaneOrTheSafetyBackup(t *testing.T) {
	t.Parallel()
	for reason, remove := range map[string]func(*incident){
		backupsv1alpha1.ReasonAborted: func(in *incident) {
			require.NoError(in.t, in.patchControlPlane("kamaji", `{"metadata":{"finalizers":["finalizer.kamaji.clastix.io/a"]}}`))
			require.NoError(in.t, in.admin.Delete(in.t.Context(), in.controlPlane(in.controlPlaneNS)))
		},
		backupsv1alpha1.ReasonSafetySnapshotFailed: func(in *incident) {
			require.NoError(in.t, in.admin.Delete(in.t.Context(), in.backup("r")))
		},
	} {
		t.Run(reason, func(t *testing.T) {
			t.Parallel()
			in := newIncident(t)
			require.NoError(t, in.patchControlPlane("user", `{"spec":{"controlPlane":{"deployment":{"replicas":0}}}}`))
			in.start(withSafety)
			in.runUntilLoaded()
			remove(in)

			job := in.finish("r")

			require.Equal(t, "False/"+reason, condition(job, "Ready"), job.Status.Message)
			require.Equal(t, 300, in.keys.count(t, "bad"))
		})
	}
}

func TestALiveRestoreThatLosesItsCheckpointFailsAndTheNextOneCompletesIt(t *testing.T) {
	t.Parallel()
	in := newIncident(t)
	var refuseWrites atomic.Bool
	refuseWrites.Store(true)
	in.beforeTx = func(string) error {
		if refuseWrites.Load() {
			return context.DeadlineExceeded
		}
		return nil
	}
	in.start(noSafety)
	in.runUntilReason("r", backupsv1alpha1.ReasonWriting)
	store := &checkpoint.Store{Client: in.admin, Namespace: controllerNamespace}
	require.NoError(t, store.Delete(t.Context(), checkpoint.Name(in.job("r").UID)))

	job := in.finish("r")

	require.Equal(t, "False/"+backupsv1alpha1.ReasonWriteUnfinished, condition(job, "Ready"), job.Status.Message)
	require.Contains(t, job.Status.Message, "checkpoint was deleted")
	require.Zero(t, in.replicas())
	locks := lock.Store{Leases: in.admin}
	released, err := locks.Get(t.Context(), in.ns, "etcd")
	require.NoError(t, err)
	require.True(t, released.HalfWritten(in.controlPlaneNS+"/kube", time.Time{}, time.Now().Add(time.Hour), math.MaxInt64))

	refuseWrites.Store(false)
	require.NoError(t, in.admin.Delete(t.Context(), job))
	in.start(noSafety)
	in.succeed()
}

func TestNoUndoNamesASafetyBackupThatWasDeleted(t *testing.T) {
	t.Parallel()
	in := newIncident(t)
	in.start(withSafety)
	in.runUntilWritten()
	require.NoError(t, in.admin.Delete(t.Context(), in.backup("r")))
	require.Contains(t, in.succeed().Status.Message, "There is no undo, because the Backup of the safety snapshot was deleted")
}

func TestASafetySnapshotUndoesTheRestoreOfATypeThatHadNoObjects(t *testing.T) {
	t.Parallel()
	r := newReviewFixture(t)
	ns, _ := r.createKube("a", 0)
	r.put(`{"metadata":{"uid":"1"}}`, adminRoleOf("a_kube"), "/a_kube/namespaces/shop")
	r.backUp(nil, ns)
	const restored = "/a_kube/secrets/shop/a"
	r.put(`{"metadata":{"uid":"2"}}`, restored)
	const options = `"controlPlane":"kube","onlyNamespaces":["shop"],"onlyResources":["secrets"]`

	job, _ := r.restore(options)
	require.Equal(t, "False/"+backupsv1alpha1.ReasonSelectionNotFound, condition(job, "Ready"), job.Status.Message)

	r.setMetadata(backupsv1alpha1.MetadataSafetyFor, "earlier")
	job, _ = r.restore(options)
	require.Equal(t, phaseSucceeded, job.Status.Phase, job.Status.Message)
	require.NotContains(t, r.values(), restored)
}

func TestTheUndoOfAFirstCompleteStateIsNoCommand(t *testing.T) {
	t.Parallel()
	r := newReviewFixture(t)
	ns, _ := r.createKube("a", 0)
	r.put("{}", adminRoleOf("a_kube"), "/a_kube/configmaps/kube-system/kube-root-ca.crt")
	r.backUp(nil, ns)
	_, err := r.keys.Delete(t.Context(), adminRoleOf("a_kube"))
	require.NoError(t, err)

	job, _ := r.restore(`"controlPlane":"kube"`)

	require.Contains(t, job.Status.Message, "the control plane had no complete state before this restore")
}

func TestASafetySnapshotUndoesTheRestoreOfATypeWithItsDefinition(t *testing.T) {
	t.Parallel()
	r := newReviewFixture(t)
	ns, _ := r.createKube("a", 0)
	r.put(`{"metadata":{"uid":"1"}}`, adminRoleOf("a_kube"), "/a_kube/namespaces/shop")
	r.backUp(nil, ns)
	r.setMetadata(backupsv1alpha1.MetadataSafetyFor, "earlier")
	const (
		definition = "/a_kube/apiextensions.k8s.io/customresourcedefinitions/widgets.example.com"
		widget     = "/a_kube/example.com/widgets/shop/a"
	)
	r.put(`{"metadata":{"uid":"2"}}`, definition, widget)

	job, _ := r.restore(`"controlPlane":"kube","onlyResources":["crd","widgets.example.com"]`)

	require.Equal(t, phaseSucceeded, job.Status.Phase, job.Status.Message)
	require.NotContains(t, r.values(), definition)
	require.NotContains(t, r.values(), widget)
}

func TestTheUndoOfAWholeEtcdLeavesOutAControlPlaneThatWasNotWhole(t *testing.T) {
	t.Parallel()
	r := newReviewFixture(t)
	ns, _ := r.createKube("a", 0)
	r.put("{}", adminRoleOf("a_kube"), "/a_kube/namespaces/default", "/a_kube/configmaps/kube-system/kube-root-ca.crt")
	r.backUp(nil, ns)
	_, err := r.keys.Delete(t.Context(), adminRoleOf("a_kube"))
	require.NoError(t, err)

	job, _ := r.restore(`"method":"Live"`)

	require.Contains(t, job.Status.Message, "the control plane had no complete state before this restore")
}
