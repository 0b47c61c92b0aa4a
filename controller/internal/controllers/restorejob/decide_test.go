package restorejob

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

var now = time.Unix(1_800_000_000, 0)

// sound is a job that can start, with nothing wrong anywhere.
func sound() state.Observed {
	return state.Observed{
		Now: now,
		Job: state.Job{Finalizer: true, CreatedAt: now.Add(-2 * time.Minute)},
		Request: &state.Request{
			BackupName: "b", Timeout: time.Hour, SpecFrom: "LiveCluster", Replicas: 3, Version: "3.6.11", Restorable: []string{"3.6"},
			Backup: &state.Backup{Phase: backupsv1alpha1.BackupReady, Application: "apps.cozystack.io/Etcd/etcd", Etcd: true},
		},
		Lock:    state.Lock{Namespace: "t", Name: "etcd-lock", Limit: 24 * time.Hour, Mine: true},
		Gates:   state.Gates{Verified: true, Staged: true, SafetyCopied: true, Fenced: true},
		Release: &observed.Release{Name: "etcd"},
		Cluster: &observed.Cluster{UID: "old", ClusterID: "a1", Replicas: 3, ReadyMembers: 3, Reconciled: true, CreatedAt: now.Add(-time.Hour)},
	}
}

func started() state.Observed {
	s := sound()
	s.Job = state.Job{CreatedAt: now.Add(-2 * time.Minute), StartedAt: now.Add(-time.Minute), Phase: backupsv1alpha1.RestoreJobRunning, Finalizer: true}
	return s
}

// captured is the state in which only the deletion is left to be decided.
func captured() state.Observed {
	s := started()
	s.Request = nil
	s.Checkpoint = &state.Checkpoint{Timeout: time.Hour, SHA256: "5a", OldUID: "old", OldClusterID: "a1", Revision: 10, Keys: 4, StagedKey: "p/x.prepared-1.db", SuspendIntended: true, HasRelease: true}
	s.Job.CapturedDigest, s.Reported = "5a", true
	s.Lock.Fence, s.Lock.Fenced, s.Lock.FencedAt = true, true, now.Add(-time.Second)
	s.Cluster.Captured = true
	s.Release = &observed.Release{Name: "etcd", Suspended: true, Finalizer: true, SuspendedByJob: true}
	return s
}

func deleted() state.Observed {
	s := captured()
	s.Checkpoint.DeleteIntended, s.Checkpoint.DeleteAt = true, now.Add(-time.Second)
	return s
}

func gone() state.Observed {
	s := deleted()
	s.Cluster = nil
	s.Job.Deleted = true
	return s
}

func member(name string) observed.Member {
	return observed.Member{Name: name, Ready: true, Voter: true, Etcd: observed.MemberStatus{Queried: true, ClusterID: "b2", Revision: 12, Hash: 7, HashKnown: true, Compacted: true}}
}

func whole3() state.Observed {
	s := gone()
	s.Cluster = &observed.Cluster{
		UID: "new", CreatedByJob: true, FieldsOwned: true, RestoreListed: true, DeadlineRaised: true, ClusterID: "b2", Replicas: 3, ReadyMembers: 3, Reconciled: true, CreatedAt: now.Add(-time.Second), QuotaBytes: 1000,
	}
	s.Members, s.Read = []observed.Member{member("m1"), member("m2"), member("m3")}, state.ReadCheck{Asked: true}
	return s
}

func ended3(o state.Outcome) state.Observed {
	s := whole3()
	s.Checkpoint.Outcome = &o
	return s
}

func finished3(phase backupsv1alpha1.RestoreJobPhase, o state.Outcome) state.Observed {
	s := ended3(o)
	s.Job.Phase, s.Job.EndReason = phase, o.Reason
	s.Checkpoint.StagedKey = ""
	s.Lock.Mine = false
	return s
}

// with changes a copy.
func with(s state.Observed, change func(*state.Observed)) state.Observed {
	s.Request, s.Checkpoint, s.Release, s.Cluster = clone(s.Request), clone(s.Checkpoint), clone(s.Release), clone(s.Cluster)
	if s.Request != nil {
		s.Request.Backup = clone(s.Request.Backup)
	}
	s.Members = slices.Clone(s.Members)
	change(&s)
	return s
}

func clone[T any](p *T) *T {
	if p == nil {
		return nil
	}
	c := *p
	return &c
}

const (
	okPhase  = backupsv1alpha1.RestoreJobSucceeded
	badPhase = backupsv1alpha1.RestoreJobFailed
)

var (
	good   = state.Outcome{Succeeded: true, Resume: true, Reason: backupsv1alpha1.ReasonSucceeded, Message: "well"}
	broken = state.Outcome{Keep: true, Reason: backupsv1alpha1.ReasonBootstrapFailed, Message: "not well"}
)

type decideCase struct {
	row    string
	name   string
	seen   state.Observed
	verb   statemachine.Verb
	action string
	reason string
}

func decideCases() []decideCase {
	return slices.Concat(finalCases(), strandedCases(), waitingCases(), lostCases(), untouchedCases(), lockCases(), reversibleCases(), safetyCases(), volumeCases(), deletedCases(), reconsiderCases(), refusedLateCases(), rollbackCases(), memberCases(), reportCases(), alarmCases(), consumerCases(), overruledCases(), ranCases(), rememberedCases(), liveCases())
}

func finalCases() []decideCase {
	settled := with(ended3(good), func(s *state.Observed) { s.Cluster.DeadlineRaised = false })
	settled.APIServers = state.APIServers{Listed: true, Reported: true}
	fenced := with(settled, func(s *state.Observed) { s.Release = &observed.Release{Name: "etcd"} })
	resumed := with(fenced, func(s *state.Observed) { s.Lock.Fence = false })
	return []decideCase{
		{"Finished", "terminal", with(finished3(okPhase, good), func(s *state.Observed) { s.Job.Finalizer = false }), statemachine.Idle, "", ""},
		{"Finished", "terminal, somebody else's finalizer on a live job", with(finished3(okPhase, good), func(s *state.Observed) { s.Job.Finalizer = false; s.Job.CozystackFinalizer = true }), statemachine.Idle, "", ""},
		{"DeleteStaged", "the copy has done its work", with(finished3(okPhase, good), func(s *state.Observed) { s.Checkpoint.StagedKey = "p/x.prepared-1.db" }), statemachine.Do, actionDeleteStaged.Name, ""},
		{"DeleteStaged", "another object is what the cluster starts from", with(finished3(badPhase, broken), func(s *state.Observed) {
			s.Checkpoint.StagedKey, s.Cluster.SourceKey, s.Cluster.ClusterID = "p/x.prepared-1.db", "p/x.db", ""
		}), statemachine.Do, actionDeleteStaged.Name, ""},
		{"RemoveFinalizer", "a seed may still read the copy", with(finished3(badPhase, broken), func(s *state.Observed) {
			s.Checkpoint.StagedKey, s.Cluster.SourceKey, s.Cluster.ClusterID = "p/x.prepared-1.db", "p/x.prepared-1.db", ""
		}), statemachine.Do, actionRemoveFinalizer.Name, ""},
		{"DeleteSuperseded", "succeeded from an older record", with(finished3(okPhase, good), func(s *state.Observed) { s.Checkpoint.Superseded = "restore-x" }), statemachine.Do, actionDeleteSuperseded.Name, ""},
		{"DeleteCheckpoint", "succeeded", finished3(okPhase, good), statemachine.Do, actionDeleteCheckpoint.Name, ""},
		{"DeleteCheckpoint", "a failed restore leaves the older record", with(finished3(badPhase, state.Outcome{Resume: true}), func(s *state.Observed) { s.Checkpoint.Superseded = "restore-x" }), statemachine.Do, actionDeleteCheckpoint.Name, ""},
		{"RemoveFinalizer", "the record is kept", finished3(badPhase, broken), statemachine.Do, actionRemoveFinalizer.Name, ""},
		{"RemoveFinalizer", "the record is gone", with(finished3(okPhase, good), func(s *state.Observed) { s.Checkpoint, s.Release = nil, nil }), statemachine.Do, actionRemoveFinalizer.Name, ""},
		{"RemoveFinalizer", "only the stock driver's finalizer is left", with(finished3(okPhase, good), func(s *state.Observed) {
			s.Checkpoint, s.Release, s.Job.Finalizer, s.Job.Deleting, s.Job.CozystackFinalizer = nil, nil, false, true, true
		}), statemachine.Do, actionRemoveFinalizer.Name, ""},
		{"Gone", "deleted, and nothing holds it", with(sound(), func(s *state.Observed) { s.Job.Deleting, s.Job.Finalizer, s.Lock.Mine = true, false, false }), statemachine.Idle, "", ""},
		{"ResetProgressDeadline", "deadline first", ended3(good), statemachine.Do, actionResetProgressDeadline.Name, ""},
		{"ResetFieldOwnersAgain", "then ownership", with(settled, func(s *state.Observed) { s.Cluster.FieldsOwned = false }), statemachine.Do, actionResetFieldOwners.Name, ""},
		{"Resume", "then the release", settled, statemachine.Do, actionResume.Name, backupsv1alpha1.ReasonResuming},
		{"Resume", "our mark alone", with(settled, func(s *state.Observed) { s.Release.Finalizer = false }), statemachine.Do, actionResume.Name, ""},
		{"Resume", "our finalizer alone", with(settled, func(s *state.Observed) { s.Release.SuspendedByJob = false }), statemachine.Do, actionResume.Name, ""},
		{"LeaveSuspended", "somebody deletes the restored cluster", with(ended3(good), func(s *state.Observed) { s.Cluster.Deleting = true }), statemachine.Do, actionLeaveSuspended.Name, ""},
		{"LeaveSuspended", "C26 nothing is live: resuming would bring up an empty cluster", with(settled, func(s *state.Observed) { s.Cluster = nil }), statemachine.Do, actionLeaveSuspended.Name, ""},
		{"LeaveSuspended", "C26 the live cluster never got an ID", with(settled, func(s *state.Observed) { s.Cluster.ClusterID = "" }), statemachine.Do, actionLeaveSuspended.Name, ""},
		{"Resume", "nothing is live, but the release itself goes", with(settled, func(s *state.Observed) { s.Cluster, s.Release.Deleting = nil, true }), statemachine.Do, actionResume.Name, ""},
		{"LeaveSuspended", "no cluster with a cluster ID", with(settled, func(s *state.Observed) { s.Checkpoint.Outcome = &broken }), statemachine.Do, actionLeaveSuspended.Name, ""},
		{"Succeeded", "at last", resumed, statemachine.Succeed, "", backupsv1alpha1.ReasonSucceeded},
		{"Succeeded", "without a release", with(resumed, func(s *state.Observed) { s.Release, s.Checkpoint.HasRelease = nil, false }), statemachine.Succeed, "", ""},
		{"Failed", "or not", with(resumed, func(s *state.Observed) {
			s.Checkpoint.Outcome = &broken
			s.Release.Suspended, s.Release.SuspendedByJob = true, true
		}), statemachine.Fail, "", backupsv1alpha1.ReasonBootstrapFailed},
		{"Failed", "without a release", with(resumed, func(s *state.Observed) {
			s.Checkpoint.Outcome, s.Checkpoint.HasRelease, s.Release = &broken, false, nil
		}), statemachine.Fail, "", ""},
	}
}

func untouchedCases() []decideCase {
	refuse := func(row, name, reason string, change func(*state.Observed)) decideCase {
		return decideCase{row, name, with(sound(), change), statemachine.Fail, "", reason}
	}
	return []decideCase{
		{"DeletedUntouched", "deleted with our finalizer", with(started(), func(s *state.Observed) { s.Job.Deleting, s.Lock.Mine = true, false }), statemachine.Do, actionRemoveFinalizer.Name, ""},
		refuse("RefuseOptions", "bad option", "x", func(s *state.Observed) { s.Request.Options = &observed.Problem{Reason: "x", Message: "y"} }),
		refuse("RefuseNoBackup", "no Backup", backupsv1alpha1.ReasonBackupNotFound, func(s *state.Observed) { s.Request.Backup = nil }),
		refuse("RefuseDeletingBackup", "Backup goes", backupsv1alpha1.ReasonBackupNotReady, func(s *state.Observed) { s.Request.Backup.Deleting = true }),
		refuse("RefuseUnreadyBackup", "Backup pending", backupsv1alpha1.ReasonBackupNotReady, func(s *state.Observed) { s.Request.Backup.Phase = backupsv1alpha1.BackupPending }),
		refuse("RefuseTarget", "C24 another target", backupsv1alpha1.ReasonTargetUnsupported, func(s *state.Observed) { s.Request.Target = "apps.cozystack.io/Etcd/other" }),
		refuse("RefuseKind", "C24 another kind", backupsv1alpha1.ReasonApplicationUnsupported, func(s *state.Observed) { s.Request.Backup.Etcd = false }),
		refuse("RefuseSource", "C24 another place", "m", func(s *state.Observed) { s.Request.Source = &observed.Problem{Reason: "m", Message: "y"} }),
		refuse("RefuseNamespace", "C60 namespace goes", backupsv1alpha1.ReasonAborted, func(s *state.Observed) { s.Namespace.Terminating = true }),
		refuse("RefuseDeletingCluster", "C28 cluster goes", backupsv1alpha1.ReasonClusterDeleting, func(s *state.Observed) { s.Cluster.Deleting = true }),
		refuse("RefuseDeletingRelease", "release goes", backupsv1alpha1.ReasonClusterDeleting, func(s *state.Observed) { s.Release.Deleting = true }),
		refuse("RefuseForeignRelease", "release of another namespace", backupsv1alpha1.ReasonReleaseUnsafe, func(s *state.Observed) { s.Release.ForeignRelease = "flux/etcd" }),
		refuse("RefuseUnsafeRelease", "C57 forced replace", backupsv1alpha1.ReasonReleaseUnsafe, func(s *state.Observed) { s.Release.Unsafe = "force" }),
		refuse("RefuseNoSpec", "no spec anywhere", backupsv1alpha1.ReasonSpecUnavailable, func(s *state.Observed) { s.Request.SpecFrom, s.Cluster = "", nil }),
		refuse("RefuseZeroReplicas", "parked", backupsv1alpha1.ReasonClusterParked, func(s *state.Observed) { s.Request.Replicas = 0 }),
		refuse("RefuseVersion", "another minor", backupsv1alpha1.ReasonVersionUnsupported, func(s *state.Observed) { s.Request.Version = "3.5.21" }),
		refuse("RefuseVersion", "a minor that begins alike", backupsv1alpha1.ReasonVersionUnsupported, func(s *state.Observed) { s.Request.Version = "3.60.1" }),
		{"Start", "sound", sound(), statemachine.Persist, actionStart.Name, backupsv1alpha1.ReasonProgressing},
		{"Start", "sound without release or cluster", with(sound(), func(s *state.Observed) { s.Release, s.Cluster = nil, nil }), statemachine.Persist, actionStart.Name, ""},
		{"Start", "an explicit target that is the same", with(sound(), func(s *state.Observed) { s.Request.Target = s.Request.Backup.Application }), statemachine.Persist, actionStart.Name, ""},
		{"ExpiredUntouched", "too late", with(started(), func(s *state.Observed) { s.Now = now.Add(2 * time.Hour) }), statemachine.Fail, "", backupsv1alpha1.ReasonDeadlineExceeded},
		{"Capture", "held", started(), statemachine.Persist, actionCapture.Name, backupsv1alpha1.ReasonCapturing},
	}
}

func reversibleCases() []decideCase {
	at := func(row, name string, verb statemachine.Verb, action string, reason string, change func(*state.Observed)) decideCase {
		return decideCase{row, name, with(captured(), change), verb, action, reason}
	}
	fresh := func(s *state.Observed) {
		s.Checkpoint.SuspendIntended, s.Checkpoint.HasRelease, s.Release = false, false, &observed.Release{Name: "etcd"}
	}
	return []decideCase{
		at("Abort", "C26 deleted before the deletion", statemachine.Persist, actionRecordOutcome.Name, backupsv1alpha1.ReasonAborted, func(s *state.Observed) { s.Job.Deleting = true }),
		at("AbortNamespace", "C60 namespace goes", statemachine.Persist, actionRecordOutcome.Name, backupsv1alpha1.ReasonAborted, func(s *state.Observed) { s.Namespace.Terminating = true }),
		at("AbortRelease", "release goes", statemachine.Persist, actionRecordOutcome.Name, backupsv1alpha1.ReasonAborted, func(s *state.Observed) { s.Release.Deleting = true }),
		at("AbortRelease", "release is gone", statemachine.Persist, actionRecordOutcome.Name, backupsv1alpha1.ReasonAborted, func(s *state.Observed) { s.Release = nil }),
		at("AbortCluster", "somebody else deletes", statemachine.Persist, actionRecordOutcome.Name, backupsv1alpha1.ReasonClusterDeleting, func(s *state.Observed) { s.Cluster.Deleting = true }),
		at("ScratchBusy", "clients are stopped", statemachine.Persist, actionRecordOutcome.Name, backupsv1alpha1.ReasonWaitingForSlot, func(s *state.Observed) {
			s.Checkpoint.RequireUnmodified, s.Checkpoint.Waited = true, maxUnwrittenWait
		}),
		at("ExpiredReversible", "too late", statemachine.Persist, actionRecordOutcome.Name, backupsv1alpha1.ReasonDeadlineExceeded, func(s *state.Observed) { s.Now = now.Add(2 * time.Hour) }),
		at("Recapture", "C25 edited since", statemachine.Persist, actionCapture.Name, backupsv1alpha1.ReasonCapturing, func(s *state.Observed) { s.Cluster.Captured = false }),
		at("Recapture", "another cluster", statemachine.Persist, actionCapture.Name, "", func(s *state.Observed) { s.Cluster.UID = "other" }),
		at("Recapture", "the cluster vanished", statemachine.Persist, actionCapture.Name, "", func(s *state.Observed) { s.Cluster = nil }),
		at("ShowCaptured", "digest not shown", statemachine.Persist, actionShowCaptured.Name, backupsv1alpha1.ReasonCapturing, func(s *state.Observed) { s.Job.CapturedDigest = "old" }),
		at("VerifySnapshot", "proof", statemachine.Do, actionVerifySnapshot.Name, "", func(s *state.Observed) { s.Gates.Verified = false }),
		at("AwaitVerification", "proof under way", statemachine.Wait, "", backupsv1alpha1.ReasonProving, func(s *state.Observed) { s.Gates.Verified, s.Working = false, true }),
		at("ChecksFailed", "C30 it does not fit", statemachine.Persist, actionRecordOutcome.Name, backupsv1alpha1.ReasonQuotaTooSmall, func(s *state.Observed) {
			s.Refusal = &observed.Problem{Reason: backupsv1alpha1.ReasonQuotaTooSmall, Message: "9 bytes and 8"}
		}),
		at("PlanStaging", "no copy is planned", statemachine.Persist, actionPlanStaging.Name, backupsv1alpha1.ReasonPreparing, func(s *state.Observed) { s.Checkpoint.StagedKey, s.Gates.Staged = "", false }),
		at("AwaitStaging", "preparation under way", statemachine.Wait, "", backupsv1alpha1.ReasonPreparing, func(s *state.Observed) { s.Gates.Staged, s.Working = false, true }),
		at("Stage", "preparation", statemachine.Do, actionStage.Name, "", func(s *state.Observed) { s.Gates.Staged = false }),
		at("BeginSuspend", "before the suspension", statemachine.Persist, actionBeginSuspend.Name, backupsv1alpha1.ReasonSuspending, fresh),
		at("Suspend", "suspension lifted", statemachine.Do, actionSuspend.Name, "", func(s *state.Observed) { s.Release.Suspended = false }),
		at("Suspend", "finalizer lost", statemachine.Do, actionSuspend.Name, "", func(s *state.Observed) { s.Release.Finalizer = false }),
		at("Suspend", "mark lost", statemachine.Do, actionSuspend.Name, "", func(s *state.Observed) { s.Release.SuspendedByJob = false }),
		at("WaitIdle", "an action is under way", statemachine.Wait, "", backupsv1alpha1.ReasonSuspending, func(s *state.Observed) { s.Release.Busy = true }),
		at("Fence", "fence", statemachine.Do, actionFence.Name, "", func(s *state.Observed) { s.Lock.Fenced, s.Gates.Fenced = false, false }),
		at("BeginDelete", "all is ready", statemachine.Persist, actionBeginDelete.Name, backupsv1alpha1.ReasonDeleting, func(*state.Observed) {}),
		at("BeginDelete", "C26 an administrator's suspension needs no mark", statemachine.Persist, actionBeginDelete.Name, "", func(s *state.Observed) { s.Release.SuspendedByJob = false; s.Checkpoint.WasSuspended = true }),
		at("BeginDelete", "no release at all", statemachine.Persist, actionBeginDelete.Name, "", func(s *state.Observed) { s.Release = nil; s.Checkpoint.HasRelease = false }),
		at("BeginDelete", "no cluster at all", statemachine.Persist, actionBeginDelete.Name, "", func(s *state.Observed) { s.Cluster = nil; s.Checkpoint.OldUID = "" }),
	}
}

func deletedCases() []decideCase {
	at := func(row, name string, verb statemachine.Verb, action string, reason string, from state.Observed, change func(*state.Observed)) decideCase {
		return decideCase{row, name, with(from, change), verb, action, reason}
	}
	late := now.Add(2 * time.Hour)
	return []decideCase{
		{"NoCheckpoint", "neither request nor record", state.Observed{Now: now}, statemachine.Wait, "", ""},
		at("GiveUp", "C60 namespace goes", statemachine.Persist, actionRecordOutcome.Name, backupsv1alpha1.ReasonAborted, gone(), func(s *state.Observed) { s.Namespace.Terminating = true }),
		at("GiveUp", "release goes", statemachine.Persist, actionRecordOutcome.Name, backupsv1alpha1.ReasonAborted, gone(), func(s *state.Observed) { s.Release.Deleting = true }),
		at("GiveUp", "release is gone", statemachine.Persist, actionRecordOutcome.Name, backupsv1alpha1.ReasonAborted, gone(), func(s *state.Observed) { s.Release = nil }),
		at("SuspendAgain", "somebody resumed it", statemachine.Do, actionSuspend.Name, "", gone(), func(s *state.Observed) { s.Release.Suspended = false }),
		at("Delete", "now", statemachine.Do, actionDelete.Name, backupsv1alpha1.ReasonDeleting, deleted(), func(*state.Observed) {}),
		at("Delete", "C26 deleting the job changes nothing", statemachine.Do, actionDelete.Name, "", deleted(), func(s *state.Observed) { s.Job.Deleting = true }),
		at("Foreign", "C28 somebody else's cluster", statemachine.Persist, actionRecordOutcome.Name, backupsv1alpha1.ReasonForeignCluster, deleted(), func(s *state.Observed) { s.Cluster.UID = "x" }),
		at("ExpiredDeleting", "C28 never gone", statemachine.Persist, actionRecordOutcome.Name, backupsv1alpha1.ReasonDeadlineExceeded, deleted(), func(s *state.Observed) { s.Cluster.Deleting = true; s.Now = late }),
		at("ExpiredDeleting", "C28 leftovers never gone", statemachine.Persist, actionRecordOutcome.Name, "", gone(), func(s *state.Observed) { s.Leftovers = []string{"PVC x"}; s.Now = late }),
		at("WaitGone", "C28 held", statemachine.Wait, "", backupsv1alpha1.ReasonWaitingForDeletion, deleted(), func(s *state.Observed) { s.Cluster.Deleting = true; s.Cluster.Finalizers = []string{"hold"} }),
		at("WaitGone", "C28 leftovers", statemachine.Wait, "", backupsv1alpha1.ReasonWaitingForDeletion, gone(), func(s *state.Observed) { s.Leftovers = []string{"PersistentVolumeClaim data-x"} }),
		at("WaitGone", "somebody deletes the recreated one", statemachine.Wait, "", "", whole3(), func(s *state.Observed) { s.Cluster.Deleting = true }),
		at("ShowDeleted", "gone, but it is not shown yet", statemachine.Persist, actionShowDeleted.Name, "", gone(), func(s *state.Observed) { s.Job.Deleted = false }),
		at("Recreate", "gone", statemachine.Do, actionRecreate.Name, backupsv1alpha1.ReasonRecreating, gone(), func(*state.Observed) {}),
		at("Recreate", "C62 however late", statemachine.Do, actionRecreate.Name, "", gone(), func(s *state.Observed) { s.Now = now.Add(24 * time.Hour) }),
		at("ResetFieldOwners", "recreated", statemachine.Do, actionResetFieldOwners.Name, "", whole3(), func(s *state.Observed) { s.Cluster.FieldsOwned = false }),
		at("BootstrapFailed", "given up", statemachine.Persist, actionRecordOutcome.Name, backupsv1alpha1.ReasonBootstrapFailed, whole3(), func(s *state.Observed) {
			s.Cluster.BootstrapFailed, s.Cluster.ClusterID, s.Cluster.Reconciled = "late", "", false
		}),
		at("Healthy", "whole", statemachine.Persist, actionRecordOutcome.Name, backupsv1alpha1.ReasonSucceeded, whole3(), func(*state.Observed) {}),
		at("Healthy", "whole at the last moment", statemachine.Persist, actionRecordOutcome.Name, backupsv1alpha1.ReasonSucceeded, whole3(), func(s *state.Observed) { s.Now = late }),
		at("ExpiredNoQuorum", "no quorum", statemachine.Persist, actionRecordOutcome.Name, backupsv1alpha1.ReasonDeadlineExceeded, whole3(), func(s *state.Observed) { s.Now = late; s.Cluster.ClusterID = ""; s.Members = nil }),
		at("ExpiredMismatch", "wrong data", statemachine.Persist, actionRecordOutcome.Name, backupsv1alpha1.ReasonDataMismatch, whole3(), func(s *state.Observed) { s.Now = late; s.Members[2].Etcd.Hash = 8 }),
		at("ExpiredIncomplete", "slow", statemachine.Persist, actionRecordOutcome.Name, backupsv1alpha1.ReasonIncomplete, whole3(), func(s *state.Observed) { s.Now = late; s.Members = s.Members[:1]; s.Cluster.Reconciled = false }),
		at("ExpiredIncomplete", "no answer is no wrong answer", statemachine.Persist, actionRecordOutcome.Name, backupsv1alpha1.ReasonIncomplete, whole3(), func(s *state.Observed) {
			s.Now = late
			s.Members[1].Etcd = observed.MemberStatus{Queried: true, Error: "refused"}
		}),
		at("CheckMembers", "C35 members differ", statemachine.Wait, "", backupsv1alpha1.ReasonVerifying, whole3(), func(s *state.Observed) { s.Members[1].Etcd.Hash = 8 }),
		at("WaitServing", "first member is up", statemachine.Wait, "", "", whole3(), func(s *state.Observed) { s.Members = s.Members[:1]; s.Cluster.Reconciled = false }),
		at("WaitMembers", "it serves already", statemachine.Wait, "", backupsv1alpha1.ReasonWaitingForMembers, whole3(), func(s *state.Observed) {
			s.Members, s.Cluster.Reconciled, s.Job.Serving = s.Members[:1], false, true
		}),
		at("WaitMembers", "nobody is up", statemachine.Wait, "", "", whole3(), func(s *state.Observed) { s.Members, s.Cluster.ClusterID = nil, "" }),
	}
}

// memberCases are C35: each thing that is missing keeps the restore from succeeding.
func memberCases() []decideCase {
	not := func(row, name string, change func(*state.Observed)) decideCase {
		return decideCase{row, "C35 " + name, with(whole3(), change), statemachine.Wait, "", ""}
	}
	each := func(change func(*observed.Member)) func(*state.Observed) {
		return func(s *state.Observed) { change(&s.Members[1]) }
	}
	return []decideCase{
		not("WaitServing", "an older generation", func(s *state.Observed) { s.Cluster.Reconciled = false }),
		not("WaitServing", "ready members short", func(s *state.Observed) { s.Cluster.ReadyMembers = 2 }),
		not("WaitServing", "one member missing", func(s *state.Observed) { s.Members = s.Members[:2] }),
		not("WaitServing", "one member too many", func(s *state.Observed) { s.Members = append(s.Members, member("m4")) }),
		not("WaitServing", "a member not ready", each(func(m *observed.Member) { m.Ready = false })),
		not("WaitServing", "a learner by its object", each(func(m *observed.Member) { m.Voter = false })),
		not("WaitServing", "parked meanwhile", func(s *state.Observed) {
			s.Cluster.Replicas, s.Cluster.ReadyMembers, s.Members = 0, 0, []observed.Member{member("m1")}
		}),
		not("CheckMembers", "a learner by its word", each(func(m *observed.Member) { m.Etcd.Learner = true })),
		not("CheckMembers", "an older revision", each(func(m *observed.Member) { m.Etcd.Revision = 9 })),
		not("CheckMembers", "keys missing", each(func(m *observed.Member) { m.Etcd.Keys, m.Etcd.KeysKnown = 3, true })),
		not("CheckMembers", "an alarm", each(filled)),
		not("CheckMembers", "two alarms", each(func(m *observed.Member) {
			m.Etcd.Alarms, m.Etcd.DBSize = []string{"memberID:1 alarm:NOSPACE ", "memberID:1 alarm:CORRUPT "}, 5
		})),
		not("CheckMembers", "another cluster", each(func(m *observed.Member) { m.Etcd.ClusterID = "c3" })),
		not("CheckMembers", "the former cluster", each(func(m *observed.Member) { m.Etcd.ClusterID = "a1" })),
		not("CheckMembers", "hash unknown", each(func(m *observed.Member) { m.Etcd.HashKnown = false })),
		not("CheckMembers", "not asked", each(func(m *observed.Member) { m.Etcd = observed.MemberStatus{} })),
		not("CheckMembers", "no answer", each(func(m *observed.Member) { m.Etcd.Error = "refused" })),
	}
}

func TestDecide(t *testing.T) {
	covered := map[string]bool{}
	for _, c := range decideCases() {
		covered[c.row] = true
		t.Run(c.row+"/"+c.name, func(t *testing.T) {
			d := Decide(c.seen)
			require.Equal(t, c.row, d.Rule)
			require.Equal(t, c.verb, d.Verb)
			require.Equal(t, c.action, d.Action.Name)
			if c.reason != "" {
				require.Equal(t, c.reason, d.Reason)
			}
			if d.Verb != statemachine.Idle {
				require.NotEmpty(t, d.Message)
				require.Regexp(t, `^[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?$`, d.Reason)
			}
		})
	}
	for _, row := range Table.Names() {
		require.True(t, covered[row], "row %s has no case", row)
	}
}

// The rules below hold in every state, reachable or not: a restore cannot be talked into losing data.
func TestDecideKeepsItsRulesInEveryState(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	cases := decideCases()
	for i := range 200_000 {
		s := shaken(rng, cases[i%len(cases)].seen)
		d := Decide(s)
		if broken := brokenRule(s, d); broken != "" {
			t.Fatalf("%s: row %s from %+v, record %+v, cluster %+v, release %+v", broken, d.Rule, s, s.Checkpoint, s.Cluster, s.Release)
		}
	}
}

// brokenRule names the rule that a decision breaks.
func brokenRule(s state.Observed, d decision) string {
	held := s.Release == nil || (s.Release.ForeignRelease != "" && s.Checkpoint != nil && s.Checkpoint.DeleteIntended) || (s.Release.Suspended && s.Release.Finalizer)
	switch d.Action.Name {
	case actionLock.Name:
		if s.Lock.Mine || s.Lock.Ahead != "" || state.Terminal(s) || state.Decided(s) {
			return "the lock is taken by who is next, and only before the end"
		}
	case actionRemoveFence.Name:
		if !s.Bootstrapped() && !s.ReleaseDeleted() && !s.Namespace.Terminating {
			return "the fence stays while a cluster would be empty"
		}
		if !s.Checkpoint.DeleteIntended && !s.Lock.FenceMine {
			return "the fence of another restore stays"
		}
	case actionUnlock.Name:
		if !s.Lock.Mine || (!state.Terminal(s) && s.Checkpoint != nil) {
			return "the lock goes back at the end"
		}
	case actionDelete.Name:
		if !s.Lock.Fenced || (!s.RollingBack() && (deleteIntentExpired(s) || s.Expired() || !s.Cluster.Captured)) {
			return "nothing is deleted without a fence, or on an intent that is out of date"
		}
		known := s.Cluster.UID == s.Checkpoint.OldUID || (s.Cluster.Failed && s.RollingBack())
		if !s.Checkpoint.DeleteIntended || !known || s.Cluster.CreatedByJob || !held {
			return "only the captured cluster, or one that failed, is deleted, after the intent, under a held release"
		}
	case actionRollBack.Name:
		if !s.Safety.Staged || s.RollingBack() || !s.Ours() || s.Cluster.Deleting || (s.Bootstrapped() && dataMismatch(s) == "") {
			return "a cluster is given up only for a safety copy, and never one that has a quorum and the right data"
		}
	case actionBeginDelete.Name:
		ready := len(s.Volumes.Pending) == 0 && (s.Volumes.Intended || !s.Volumes.Wanted) && s.Gates == state.Gates{Verified: true, Staged: true, SafetyCopied: true, Fenced: true} && s.Lock.Mine && s.Lock.Fenced && s.Job.CapturedDigest == s.Checkpoint.SHA256 && !captureIsStale(s)
		if !ready || !s.Reported || s.Checkpoint.DryRun || s.Checkpoint.ZeroReplicas || (s.Release != nil && s.Release.Unsafe+s.Release.ForeignRelease != "") || s.Refusal != nil || s.Checkpoint.StagedKey == "" || s.Job.Deleting || s.Expired() || !held || (s.Release != nil && s.Release.Busy) {
			return "nothing is deleted before all is ready"
		}
	case actionRecreate.Name:
		if s.Cluster != nil || !s.Lock.Fenced || !s.Checkpoint.DeleteIntended || len(s.Leftovers) > 0 || s.Namespace.Terminating {
			return "nothing is recreated beside what is left"
		}
	case actionDeleteStaged.Name:
		if bootstrapsFrom(s, s.Checkpoint.StagedKey) {
			return "a copy stays while a seed may read it"
		}
	case actionDeleteStagedSafety.Name:
		if bootstrapsFrom(s, s.Safety.Key) {
			return "a safety copy stays while a seed may read it"
		}
	case actionResume.Name:
		if !s.Release.Deleting && !s.Namespace.Terminating && ((s.Checkpoint != nil && !s.Checkpoint.Outcome.Resume) || !s.Bootstrapped()) {
			return "a release that stays resumes only by the outcome, and onto a latched cluster"
		}
	case actionRecordOutcome.Name:
		if s.Checkpoint.DeleteIntended && d.Detail.Resume && d.Rule != "GiveUp" && !s.Bootstrapped() {
			return "a release resumes only onto a cluster that formed a quorum"
		}
		if d.Detail.Succeeded && d.Rule != "Written" && (d.Rule != "DryRun" || !state.Reversible(s)) && (!s.Healthy() || s.RollingBack()) {
			return "only a whole cluster, or a dry run, is a success, and a rollback is none"
		}
	}
	if broken := cmp.Or(brokenLiveRule(s, d), brokenReportRule(s, d)); broken != "" {
		return broken
	}
	if d.Rule == "" || (state.Terminal(s) && d.Verb != statemachine.Idle && d.Verb != statemachine.Do) {
		return "every state has a row, and a final phase stays"
	}
	return ""
}
