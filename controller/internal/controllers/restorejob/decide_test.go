package restorejob

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/finish"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/prepare"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/replace"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/step"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/engine"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/seen"
)

var now = time.Unix(1_800_000_000, 0)

// sound is a job that can start, with nothing wrong anywhere.
func sound() state.Seen {
	return state.Seen{
		Now: now,
		Job: state.JobFacts{Finalizer: true, CreatedAt: now.Add(-2 * time.Minute)},
		Request: &state.RequestFacts{
			BackupName: "b", Timeout: time.Hour, SpecFrom: "LiveCluster", Replicas: 3, Version: "3.6.11", Restorable: []string{"3.6"},
			Backup: &state.BackupFacts{Phase: backupsv1alpha1.BackupReady, Application: "apps.cozystack.io/Etcd/etcd", Etcd: true},
		},
		Lock:    state.LockFacts{Namespace: "t", Name: "etcd-lock", Limit: 24 * time.Hour, Mine: true},
		Gates:   state.Gates{Proven: true, Prepared: true, SafetyCopied: true, Fenced: true},
		Release: &seen.Release{Name: "etcd"},
		Cluster: &seen.Cluster{UID: "old", ClusterID: "a1", Replicas: 3, ReadyMembers: 3, Reconciled: true, CreatedAt: now.Add(-time.Hour)},
	}
}

func started() state.Seen {
	s := sound()
	s.Job = state.JobFacts{CreatedAt: now.Add(-2 * time.Minute), StartedAt: now.Add(-time.Minute), Phase: backupsv1alpha1.RestoreJobRunning, Finalizer: true}
	return s
}

// captured is the state in which only the deletion is left to be decided.
func captured() state.Seen {
	s := started()
	s.Request = nil
	s.Record = &state.RecordFacts{Timeout: time.Hour, SHA256: "5a", OldUID: "old", OldClusterID: "a1", Revision: 10, Keys: 4, PreparedKey: "p/x.prepared-1.db", SuspendIntended: true, HasRelease: true}
	s.Job.Announced, s.Reported = "5a", true
	s.Lock.Fence, s.Lock.Fenced, s.Lock.FencedAt = true, true, now.Add(-time.Second)
	s.Cluster.Captured = true
	s.Release = &seen.Release{Name: "etcd", Suspended: true, Finalizer: true, Marked: true}
	return s
}

func deleted() state.Seen {
	s := captured()
	s.Record.DeleteIntended, s.Record.DeleteAt = true, now.Add(-time.Second)
	return s
}

func gone() state.Seen {
	s := deleted()
	s.Cluster = nil
	s.Job.Deleted = true
	return s
}

func member(name string) seen.Member {
	return seen.Member{Name: name, Ready: true, Voter: true, Etcd: seen.Answer{Asked: true, ClusterID: "b2", Revision: 12, Hash: 7, HashKnown: true, Compacted: true}}
}

func whole3() state.Seen {
	s := gone()
	s.Cluster = &seen.Cluster{
		UID: "new", Ours: true, Owned: true, Remembers: true, DeadlineRaised: true, ClusterID: "b2", Replicas: 3, ReadyMembers: 3, Reconciled: true, CreatedAt: now.Add(-time.Second), QuotaBytes: 1000,
	}
	s.Members, s.Read = []seen.Member{member("m1"), member("m2"), member("m3")}, state.ReadFacts{Asked: true}
	return s
}

func ended3(o state.OutcomeFacts) state.Seen {
	s := whole3()
	s.Record.Outcome = &o
	return s
}

func finished3(phase backupsv1alpha1.RestoreJobPhase, o state.OutcomeFacts) state.Seen {
	s := ended3(o)
	s.Job.Phase, s.Job.Verdict = phase, o.Reason
	s.Record.PreparedKey = ""
	s.Lock.Mine = false
	return s
}

// with changes a copy.
func with(s state.Seen, change func(*state.Seen)) state.Seen {
	s.Request, s.Record, s.Release, s.Cluster = clone(s.Request), clone(s.Record), clone(s.Release), clone(s.Cluster)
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
	good   = state.OutcomeFacts{Succeeded: true, Resume: true, Reason: backupsv1alpha1.ReasonSucceeded, Message: "well"}
	broken = state.OutcomeFacts{Keep: true, Reason: backupsv1alpha1.ReasonBootstrapFailed, Message: "not well"}
)

type decideCase struct {
	row    string
	name   string
	seen   state.Seen
	verb   engine.Verb
	action string
	reason string
}

func decideCases() []decideCase {
	return slices.Concat(finalCases(), strandedCases(), waitingCases(), lostCases(), untouchedCases(), lockCases(), reversibleCases(), safetyCases(), volumeCases(), deletedCases(), reconsiderCases(), refusedLateCases(), rollbackCases(), memberCases(), reportCases(), alarmCases(), consumerCases(), overruledCases(), ranCases(), rememberedCases(), liveCases())
}

func finalCases() []decideCase {
	settled := with(ended3(good), func(s *state.Seen) { s.Cluster.DeadlineRaised = false })
	settled.Consumers = state.ConsumersFacts{Listed: true, Told: true}
	fenced := with(settled, func(s *state.Seen) { s.Release = &seen.Release{Name: "etcd"} })
	resumed := with(fenced, func(s *state.Seen) { s.Lock.Fence = false })
	return []decideCase{
		{"Finished", "terminal", with(finished3(okPhase, good), func(s *state.Seen) { s.Job.Finalizer = false }), engine.Rest, "", ""},
		{"Finished", "terminal, somebody else's finalizer on a live job", with(finished3(okPhase, good), func(s *state.Seen) { s.Job.Finalizer = false; s.Job.StockFinalizer = true }), engine.Rest, "", ""},
		{"Discard", "the copy has done its work", with(finished3(okPhase, good), func(s *state.Seen) { s.Record.PreparedKey = "p/x.prepared-1.db" }), engine.Do, finish.ActionDiscard.Name, ""},
		{"Discard", "another object is what the cluster starts from", with(finished3(badPhase, broken), func(s *state.Seen) {
			s.Record.PreparedKey, s.Cluster.StartsFrom, s.Cluster.ClusterID = "p/x.prepared-1.db", "p/x.db", ""
		}), engine.Do, finish.ActionDiscard.Name, ""},
		{"LetGo", "a seed may still read the copy", with(finished3(badPhase, broken), func(s *state.Seen) {
			s.Record.PreparedKey, s.Cluster.StartsFrom, s.Cluster.ClusterID = "p/x.prepared-1.db", "p/x.prepared-1.db", ""
		}), engine.Do, finish.ActionLetGo.Name, ""},
		{"ForgetSuperseded", "succeeded from an older record", with(finished3(okPhase, good), func(s *state.Seen) { s.Record.Superseded = "restore-x" }), engine.Do, finish.ActionForgetSuperseded.Name, ""},
		{"Forget", "succeeded", finished3(okPhase, good), engine.Do, finish.ActionForget.Name, ""},
		{"Forget", "a failed restore leaves the older record", with(finished3(badPhase, state.OutcomeFacts{Resume: true}), func(s *state.Seen) { s.Record.Superseded = "restore-x" }), engine.Do, finish.ActionForget.Name, ""},
		{"LetGo", "the record is kept", finished3(badPhase, broken), engine.Do, finish.ActionLetGo.Name, ""},
		{"LetGo", "the record is gone", with(finished3(okPhase, good), func(s *state.Seen) { s.Record, s.Release = nil, nil }), engine.Do, finish.ActionLetGo.Name, ""},
		{"LetGo", "only the stock driver's finalizer is left", with(finished3(okPhase, good), func(s *state.Seen) {
			s.Record, s.Release, s.Job.Finalizer, s.Job.Deleting, s.Job.StockFinalizer = nil, nil, false, true, true
		}), engine.Do, finish.ActionLetGo.Name, ""},
		{"Gone", "deleted, and nothing holds it", with(sound(), func(s *state.Seen) { s.Job.Deleting, s.Job.Finalizer, s.Lock.Mine = true, false, false }), engine.Rest, "", ""},
		{"PutBackDeadline", "deadline first", ended3(good), engine.Do, finish.ActionPutBackDeadline.Name, ""},
		{"Disown", "then ownership", with(settled, func(s *state.Seen) { s.Cluster.Owned = false }), engine.Do, step.ActionOwn.Name, ""},
		{"Resume", "then the release", settled, engine.Do, finish.ActionResume.Name, backupsv1alpha1.ReasonResuming},
		{"Resume", "our mark alone", with(settled, func(s *state.Seen) { s.Release.Finalizer = false }), engine.Do, finish.ActionResume.Name, ""},
		{"Resume", "our finalizer alone", with(settled, func(s *state.Seen) { s.Release.Marked = false }), engine.Do, finish.ActionResume.Name, ""},
		{"LeaveSuspended", "somebody deletes the restored cluster", with(ended3(good), func(s *state.Seen) { s.Cluster.Deleting = true }), engine.Do, finish.ActionLeaveSuspended.Name, ""},
		{"LeaveSuspended", "C26 nothing is live: resuming would bring up an empty cluster", with(settled, func(s *state.Seen) { s.Cluster = nil }), engine.Do, finish.ActionLeaveSuspended.Name, ""},
		{"LeaveSuspended", "C26 the live cluster never got an ID", with(settled, func(s *state.Seen) { s.Cluster.ClusterID = "" }), engine.Do, finish.ActionLeaveSuspended.Name, ""},
		{"Resume", "nothing is live, but the release itself goes", with(settled, func(s *state.Seen) { s.Cluster, s.Release.Deleting = nil, true }), engine.Do, finish.ActionResume.Name, ""},
		{"LeaveSuspended", "no cluster with a cluster ID", with(settled, func(s *state.Seen) { s.Record.Outcome = &broken }), engine.Do, finish.ActionLeaveSuspended.Name, ""},
		{"Succeeded", "at last", resumed, engine.Succeed, "", backupsv1alpha1.ReasonSucceeded},
		{"Succeeded", "without a release", with(resumed, func(s *state.Seen) { s.Release, s.Record.HasRelease = nil, false }), engine.Succeed, "", ""},
		{"Failed", "or not", with(resumed, func(s *state.Seen) { s.Record.Outcome = &broken; s.Release.Suspended, s.Release.Marked = true, true }), engine.Fail, "", backupsv1alpha1.ReasonBootstrapFailed},
		{"Failed", "without a release", with(resumed, func(s *state.Seen) { s.Record.Outcome, s.Record.HasRelease, s.Release = &broken, false, nil }), engine.Fail, "", ""},
	}
}

func untouchedCases() []decideCase {
	refuse := func(row, name, reason string, change func(*state.Seen)) decideCase {
		return decideCase{row, name, with(sound(), change), engine.Fail, "", reason}
	}
	return []decideCase{
		{"DeletedUntouched", "deleted with our finalizer", with(started(), func(s *state.Seen) { s.Job.Deleting, s.Lock.Mine = true, false }), engine.Do, finish.ActionLetGo.Name, ""},
		refuse("RefuseOptions", "bad option", "x", func(s *state.Seen) { s.Request.Options = &seen.Problem{Reason: "x", Message: "y"} }),
		refuse("RefuseNoBackup", "no Backup", backupsv1alpha1.ReasonBackupNotFound, func(s *state.Seen) { s.Request.Backup = nil }),
		refuse("RefuseDeletingBackup", "Backup goes", backupsv1alpha1.ReasonBackupNotReady, func(s *state.Seen) { s.Request.Backup.Deleting = true }),
		refuse("RefuseUnreadyBackup", "Backup pending", backupsv1alpha1.ReasonBackupNotReady, func(s *state.Seen) { s.Request.Backup.Phase = backupsv1alpha1.BackupPending }),
		refuse("RefuseTarget", "C24 another target", backupsv1alpha1.ReasonTargetUnsupported, func(s *state.Seen) { s.Request.Target = "apps.cozystack.io/Etcd/other" }),
		refuse("RefuseKind", "C24 another kind", backupsv1alpha1.ReasonApplicationUnsupported, func(s *state.Seen) { s.Request.Backup.Etcd = false }),
		refuse("RefuseSource", "C24 another place", "m", func(s *state.Seen) { s.Request.Source = &seen.Problem{Reason: "m", Message: "y"} }),
		refuse("RefuseNamespace", "C60 namespace goes", backupsv1alpha1.ReasonAborted, func(s *state.Seen) { s.Namespace.Terminating = true }),
		refuse("RefuseDeletingCluster", "C28 cluster goes", backupsv1alpha1.ReasonClusterDeleting, func(s *state.Seen) { s.Cluster.Deleting = true }),
		refuse("RefuseDeletingRelease", "release goes", backupsv1alpha1.ReasonClusterDeleting, func(s *state.Seen) { s.Release.Deleting = true }),
		refuse("RefuseForeignRelease", "release of another namespace", backupsv1alpha1.ReasonReleaseUnsafe, func(s *state.Seen) { s.Release.Elsewhere = "flux/etcd" }),
		refuse("RefuseUnsafeRelease", "C57 forced replace", backupsv1alpha1.ReasonReleaseUnsafe, func(s *state.Seen) { s.Release.Unsafe = "force" }),
		refuse("RefuseNoSpec", "no spec anywhere", backupsv1alpha1.ReasonSpecUnavailable, func(s *state.Seen) { s.Request.SpecFrom, s.Cluster = "", nil }),
		refuse("RefuseParked", "parked", backupsv1alpha1.ReasonClusterParked, func(s *state.Seen) { s.Request.Replicas = 0 }),
		refuse("RefuseVersion", "another minor", backupsv1alpha1.ReasonVersionUnsupported, func(s *state.Seen) { s.Request.Version = "3.5.21" }),
		refuse("RefuseVersion", "a minor that begins alike", backupsv1alpha1.ReasonVersionUnsupported, func(s *state.Seen) { s.Request.Version = "3.60.1" }),
		{"Start", "sound", sound(), engine.Intend, prepare.ActionStart.Name, backupsv1alpha1.ReasonProgressing},
		{"Start", "sound without release or cluster", with(sound(), func(s *state.Seen) { s.Release, s.Cluster = nil, nil }), engine.Intend, prepare.ActionStart.Name, ""},
		{"Start", "an explicit target that is the same", with(sound(), func(s *state.Seen) { s.Request.Target = s.Request.Backup.Application }), engine.Intend, prepare.ActionStart.Name, ""},
		{"ExpiredUntouched", "too late", with(started(), func(s *state.Seen) { s.Now = now.Add(2 * time.Hour) }), engine.Fail, "", backupsv1alpha1.ReasonDeadlineExceeded},
		{"Capture", "held", started(), engine.Intend, prepare.ActionCapture.Name, backupsv1alpha1.ReasonCapturing},
	}
}

func reversibleCases() []decideCase {
	at := func(row, name string, verb engine.Verb, action string, reason string, change func(*state.Seen)) decideCase {
		return decideCase{row, name, with(captured(), change), verb, action, reason}
	}
	fresh := func(s *state.Seen) {
		s.Record.SuspendIntended, s.Record.HasRelease, s.Release = false, false, &seen.Release{Name: "etcd"}
	}
	return []decideCase{
		at("Abort", "C26 deleted before the deletion", engine.Intend, step.ActionConclude.Name, backupsv1alpha1.ReasonAborted, func(s *state.Seen) { s.Job.Deleting = true }),
		at("AbortNamespace", "C60 namespace goes", engine.Intend, step.ActionConclude.Name, backupsv1alpha1.ReasonAborted, func(s *state.Seen) { s.Namespace.Terminating = true }),
		at("AbortRelease", "release goes", engine.Intend, step.ActionConclude.Name, backupsv1alpha1.ReasonAborted, func(s *state.Seen) { s.Release.Deleting = true }),
		at("AbortRelease", "release is gone", engine.Intend, step.ActionConclude.Name, backupsv1alpha1.ReasonAborted, func(s *state.Seen) { s.Release = nil }),
		at("AbortCluster", "somebody else deletes", engine.Intend, step.ActionConclude.Name, backupsv1alpha1.ReasonClusterDeleting, func(s *state.Seen) { s.Cluster.Deleting = true }),
		at("ScratchBusy", "clients are stopped", engine.Intend, step.ActionConclude.Name, backupsv1alpha1.ReasonWaitingForSlot, func(s *state.Seen) {
			s.Record.Unwritten, s.Record.Waited = true, prepare.MaxUnwrittenWait
		}),
		at("ExpiredReversible", "too late", engine.Intend, step.ActionConclude.Name, backupsv1alpha1.ReasonDeadlineExceeded, func(s *state.Seen) { s.Now = now.Add(2 * time.Hour) }),
		at("Recapture", "C25 edited since", engine.Intend, prepare.ActionCapture.Name, backupsv1alpha1.ReasonCapturing, func(s *state.Seen) { s.Cluster.Captured = false }),
		at("Recapture", "another cluster", engine.Intend, prepare.ActionCapture.Name, "", func(s *state.Seen) { s.Cluster.UID = "other" }),
		at("Recapture", "the cluster vanished", engine.Intend, prepare.ActionCapture.Name, "", func(s *state.Seen) { s.Cluster = nil }),
		at("Announce", "digest not shown", engine.Intend, prepare.ActionAnnounce.Name, backupsv1alpha1.ReasonCapturing, func(s *state.Seen) { s.Job.Announced = "old" }),
		at("Prove", "proof", engine.Do, prepare.ActionProve.Name, "", func(s *state.Seen) { s.Gates.Proven = false }),
		at("AwaitProof", "proof under way", engine.Wait, "", backupsv1alpha1.ReasonProving, func(s *state.Seen) { s.Gates.Proven, s.Working = false, true }),
		at("Unfit", "C30 it does not fit", engine.Intend, step.ActionConclude.Name, backupsv1alpha1.ReasonQuotaTooSmall, func(s *state.Seen) {
			s.Unfit = &seen.Problem{Reason: backupsv1alpha1.ReasonQuotaTooSmall, Message: "9 bytes and 8"}
		}),
		at("IntendPrepare", "no copy is planned", engine.Intend, prepare.ActionIntendPrepare.Name, backupsv1alpha1.ReasonPreparing, func(s *state.Seen) { s.Record.PreparedKey, s.Gates.Prepared = "", false }),
		at("AwaitPrepared", "preparation under way", engine.Wait, "", backupsv1alpha1.ReasonPreparing, func(s *state.Seen) { s.Gates.Prepared, s.Working = false, true }),
		at("Prepare", "preparation", engine.Do, prepare.ActionPrepare.Name, "", func(s *state.Seen) { s.Gates.Prepared = false }),
		at("IntendSuspend", "before the suspension", engine.Intend, prepare.ActionIntendSuspend.Name, backupsv1alpha1.ReasonSuspending, fresh),
		at("Suspend", "suspension lifted", engine.Do, step.ActionSuspend.Name, "", func(s *state.Seen) { s.Release.Suspended = false }),
		at("Suspend", "finalizer lost", engine.Do, step.ActionSuspend.Name, "", func(s *state.Seen) { s.Release.Finalizer = false }),
		at("Suspend", "mark lost", engine.Do, step.ActionSuspend.Name, "", func(s *state.Seen) { s.Release.Marked = false }),
		at("WaitIdle", "an action is under way", engine.Wait, "", backupsv1alpha1.ReasonSuspending, func(s *state.Seen) { s.Release.Busy = true }),
		at("Fence", "fence", engine.Do, step.ActionFence.Name, "", func(s *state.Seen) { s.Lock.Fenced, s.Gates.Fenced = false, false }),
		at("IntendDelete", "all is ready", engine.Intend, prepare.ActionIntendDelete.Name, backupsv1alpha1.ReasonDeleting, func(*state.Seen) {}),
		at("IntendDelete", "C26 an administrator's suspension needs no mark", engine.Intend, prepare.ActionIntendDelete.Name, "", func(s *state.Seen) { s.Release.Marked = false; s.Record.WasSuspended = true }),
		at("IntendDelete", "no release at all", engine.Intend, prepare.ActionIntendDelete.Name, "", func(s *state.Seen) { s.Release = nil; s.Record.HasRelease = false }),
		at("IntendDelete", "no cluster at all", engine.Intend, prepare.ActionIntendDelete.Name, "", func(s *state.Seen) { s.Cluster = nil; s.Record.OldUID = "" }),
	}
}

func deletedCases() []decideCase {
	at := func(row, name string, verb engine.Verb, action string, reason string, from state.Seen, change func(*state.Seen)) decideCase {
		return decideCase{row, name, with(from, change), verb, action, reason}
	}
	late := now.Add(2 * time.Hour)
	return []decideCase{
		{"Unread", "neither request nor record", state.Seen{Now: now}, engine.Wait, "", ""},
		at("GiveUp", "C60 namespace goes", engine.Intend, step.ActionConclude.Name, backupsv1alpha1.ReasonAborted, gone(), func(s *state.Seen) { s.Namespace.Terminating = true }),
		at("GiveUp", "release goes", engine.Intend, step.ActionConclude.Name, backupsv1alpha1.ReasonAborted, gone(), func(s *state.Seen) { s.Release.Deleting = true }),
		at("GiveUp", "release is gone", engine.Intend, step.ActionConclude.Name, backupsv1alpha1.ReasonAborted, gone(), func(s *state.Seen) { s.Release = nil }),
		at("SuspendAgain", "somebody resumed it", engine.Do, step.ActionSuspend.Name, "", gone(), func(s *state.Seen) { s.Release.Suspended = false }),
		at("Delete", "now", engine.Do, replace.ActionDelete.Name, backupsv1alpha1.ReasonDeleting, deleted(), func(*state.Seen) {}),
		at("Delete", "C26 deleting the job changes nothing", engine.Do, replace.ActionDelete.Name, "", deleted(), func(s *state.Seen) { s.Job.Deleting = true }),
		at("Foreign", "C28 somebody else's cluster", engine.Intend, step.ActionConclude.Name, backupsv1alpha1.ReasonForeignCluster, deleted(), func(s *state.Seen) { s.Cluster.UID = "x" }),
		at("ExpiredDeleting", "C28 never gone", engine.Intend, step.ActionConclude.Name, backupsv1alpha1.ReasonDeadlineExceeded, deleted(), func(s *state.Seen) { s.Cluster.Deleting = true; s.Now = late }),
		at("ExpiredDeleting", "C28 leftovers never gone", engine.Intend, step.ActionConclude.Name, "", gone(), func(s *state.Seen) { s.Leftovers = []string{"PVC x"}; s.Now = late }),
		at("WaitGone", "C28 held", engine.Wait, "", backupsv1alpha1.ReasonWaitingForDeletion, deleted(), func(s *state.Seen) { s.Cluster.Deleting = true; s.Cluster.Finalizers = []string{"hold"} }),
		at("WaitGone", "C28 leftovers", engine.Wait, "", backupsv1alpha1.ReasonWaitingForDeletion, gone(), func(s *state.Seen) { s.Leftovers = []string{"PersistentVolumeClaim data-x"} }),
		at("WaitGone", "somebody deletes the recreated one", engine.Wait, "", "", whole3(), func(s *state.Seen) { s.Cluster.Deleting = true }),
		at("AnnounceGone", "gone, but it is not shown yet", engine.Intend, replace.ActionAnnounceGone.Name, "", gone(), func(s *state.Seen) { s.Job.Deleted = false }),
		at("Recreate", "gone", engine.Do, replace.ActionRecreate.Name, backupsv1alpha1.ReasonRecreating, gone(), func(*state.Seen) {}),
		at("Recreate", "C62 however late", engine.Do, replace.ActionRecreate.Name, "", gone(), func(s *state.Seen) { s.Now = now.Add(24 * time.Hour) }),
		at("Own", "recreated", engine.Do, step.ActionOwn.Name, "", whole3(), func(s *state.Seen) { s.Cluster.Owned = false }),
		at("BootstrapFailed", "given up", engine.Intend, step.ActionConclude.Name, backupsv1alpha1.ReasonBootstrapFailed, whole3(), func(s *state.Seen) {
			s.Cluster.BootstrapFailed, s.Cluster.ClusterID, s.Cluster.Reconciled = "late", "", false
		}),
		at("Whole", "whole", engine.Intend, step.ActionConclude.Name, backupsv1alpha1.ReasonSucceeded, whole3(), func(*state.Seen) {}),
		at("Whole", "whole at the last moment", engine.Intend, step.ActionConclude.Name, backupsv1alpha1.ReasonSucceeded, whole3(), func(s *state.Seen) { s.Now = late }),
		at("ExpiredNoQuorum", "no quorum", engine.Intend, step.ActionConclude.Name, backupsv1alpha1.ReasonDeadlineExceeded, whole3(), func(s *state.Seen) { s.Now = late; s.Cluster.ClusterID = ""; s.Members = nil }),
		at("ExpiredMismatch", "wrong data", engine.Intend, step.ActionConclude.Name, backupsv1alpha1.ReasonDataMismatch, whole3(), func(s *state.Seen) { s.Now = late; s.Members[2].Etcd.Hash = 8 }),
		at("ExpiredIncomplete", "slow", engine.Intend, step.ActionConclude.Name, backupsv1alpha1.ReasonIncomplete, whole3(), func(s *state.Seen) { s.Now = late; s.Members = s.Members[:1]; s.Cluster.Reconciled = false }),
		at("ExpiredIncomplete", "no answer is no wrong answer", engine.Intend, step.ActionConclude.Name, backupsv1alpha1.ReasonIncomplete, whole3(), func(s *state.Seen) { s.Now = late; s.Members[1].Etcd = seen.Answer{Asked: true, Error: "refused"} }),
		at("Verify", "C35 members differ", engine.Wait, "", backupsv1alpha1.ReasonVerifying, whole3(), func(s *state.Seen) { s.Members[1].Etcd.Hash = 8 }),
		at("WaitServing", "first member is up", engine.Wait, "", "", whole3(), func(s *state.Seen) { s.Members = s.Members[:1]; s.Cluster.Reconciled = false }),
		at("WaitMembers", "it serves already", engine.Wait, "", backupsv1alpha1.ReasonWaitingForMembers, whole3(), func(s *state.Seen) {
			s.Members, s.Cluster.Reconciled, s.Job.Serving = s.Members[:1], false, true
		}),
		at("WaitMembers", "nobody is up", engine.Wait, "", "", whole3(), func(s *state.Seen) { s.Members, s.Cluster.ClusterID = nil, "" }),
	}
}

// memberCases are C35: each thing that is missing keeps the restore from succeeding.
func memberCases() []decideCase {
	not := func(row, name string, change func(*state.Seen)) decideCase {
		return decideCase{row, "C35 " + name, with(whole3(), change), engine.Wait, "", ""}
	}
	each := func(change func(*seen.Member)) func(*state.Seen) {
		return func(s *state.Seen) { change(&s.Members[1]) }
	}
	return []decideCase{
		not("WaitServing", "an older generation", func(s *state.Seen) { s.Cluster.Reconciled = false }),
		not("WaitServing", "ready members short", func(s *state.Seen) { s.Cluster.ReadyMembers = 2 }),
		not("WaitServing", "one member missing", func(s *state.Seen) { s.Members = s.Members[:2] }),
		not("WaitServing", "one member too many", func(s *state.Seen) { s.Members = append(s.Members, member("m4")) }),
		not("WaitServing", "a member not ready", each(func(m *seen.Member) { m.Ready = false })),
		not("WaitServing", "a learner by its object", each(func(m *seen.Member) { m.Voter = false })),
		not("WaitServing", "parked meanwhile", func(s *state.Seen) {
			s.Cluster.Replicas, s.Cluster.ReadyMembers, s.Members = 0, 0, []seen.Member{member("m1")}
		}),
		not("Verify", "a learner by its word", each(func(m *seen.Member) { m.Etcd.Learner = true })),
		not("Verify", "an older revision", each(func(m *seen.Member) { m.Etcd.Revision = 9 })),
		not("Verify", "keys missing", each(func(m *seen.Member) { m.Etcd.Keys, m.Etcd.KeysKnown = 3, true })),
		not("Verify", "an alarm", each(filled)),
		not("Verify", "two alarms", each(func(m *seen.Member) {
			m.Etcd.Alarms, m.Etcd.DBSize = []string{"memberID:1 alarm:NOSPACE ", "memberID:1 alarm:CORRUPT "}, 5
		})),
		not("Verify", "another cluster", each(func(m *seen.Member) { m.Etcd.ClusterID = "c3" })),
		not("Verify", "the former cluster", each(func(m *seen.Member) { m.Etcd.ClusterID = "a1" })),
		not("Verify", "hash unknown", each(func(m *seen.Member) { m.Etcd.HashKnown = false })),
		not("Verify", "not asked", each(func(m *seen.Member) { m.Etcd = seen.Answer{} })),
		not("Verify", "no answer", each(func(m *seen.Member) { m.Etcd.Error = "refused" })),
	}
}

func TestDecide(t *testing.T) {
	covered := map[string]bool{}
	for _, c := range decideCases() {
		covered[c.row] = true
		t.Run(c.row+"/"+c.name, func(t *testing.T) {
			d := Decide(c.seen)
			require.Equal(t, c.row, d.Row)
			require.Equal(t, c.verb, d.Verb)
			require.Equal(t, c.action, d.Deed.Name)
			if c.reason != "" {
				require.Equal(t, c.reason, d.Reason)
			}
			if d.Verb != engine.Rest {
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
			t.Fatalf("%s: row %s from %+v, record %+v, cluster %+v, release %+v", broken, d.Row, s, s.Record, s.Cluster, s.Release)
		}
	}
}

// brokenRule names the rule that a decision breaks.
func brokenRule(s state.Seen, d step.Decision) string {
	held := s.Release == nil || (s.Release.Elsewhere != "" && s.Record != nil && s.Record.DeleteIntended) || (s.Release.Suspended && s.Release.Finalizer)
	switch d.Deed.Name {
	case step.ActionLock.Name:
		if s.Lock.Mine || s.Lock.Ahead != "" || state.Terminal(s) || state.Decided(s) {
			return "the lock is taken by who is next, and only before the end"
		}
	case finish.ActionLiftFence.Name:
		if !s.Latched() && !s.ReleaseGoing() && !s.Namespace.Terminating {
			return "the fence stays while a cluster would be empty"
		}
		if !s.Record.DeleteIntended && !s.Lock.FenceMine {
			return "the fence of another restore stays"
		}
	case step.ActionUnlock.Name:
		if !s.Lock.Mine || (!state.Terminal(s) && s.Record != nil) {
			return "the lock goes back at the end"
		}
	case replace.ActionDelete.Name:
		if !s.Lock.Fenced || (!s.RollingBack() && (s.Outdated() || s.Expired() || !s.Cluster.Captured)) {
			return "nothing is deleted without a fence, or on an intent that is out of date"
		}
		known := s.Cluster.UID == s.Record.OldUID || (s.Cluster.Failed && s.RollingBack())
		if !s.Record.DeleteIntended || !known || s.Cluster.Ours || !held {
			return "only the captured cluster, or one that failed, is deleted, after the intent, under a held release"
		}
	case replace.ActionRollBack.Name:
		if !s.Safety.Prepared || s.RollingBack() || !s.Ours() || s.Cluster.Deleting || (s.Latched() && s.WrongData() == "") {
			return "a cluster is given up only for a safety copy, and never one that has a quorum and the right data"
		}
	case prepare.ActionIntendDelete.Name:
		ready := len(s.Volumes.Loose) == 0 && (s.Volumes.Intended || !s.Volumes.Wanted) && s.Gates == state.Gates{Proven: true, Prepared: true, SafetyCopied: true, Fenced: true} && s.Lock.Mine && s.Lock.Fenced && s.Job.Announced == s.Record.SHA256 && !s.Stale()
		if !ready || !s.Reported || s.Record.DryRun || s.Record.Parked || (s.Release != nil && s.Release.Unsafe+s.Release.Elsewhere != "") || s.Unfit != nil || s.Record.PreparedKey == "" || s.Job.Deleting || s.Expired() || !held || (s.Release != nil && s.Release.Busy) {
			return "nothing is deleted before all is ready"
		}
	case replace.ActionRecreate.Name:
		if s.Cluster != nil || !s.Lock.Fenced || !s.Record.DeleteIntended || len(s.Leftovers) > 0 || s.Namespace.Terminating {
			return "nothing is recreated beside what is left"
		}
	case finish.ActionDiscard.Name:
		if s.StartsFrom(s.Record.PreparedKey) {
			return "a copy stays while a seed may read it"
		}
	case finish.ActionDiscardSafety.Name:
		if s.StartsFrom(s.Safety.Key) {
			return "a safety copy stays while a seed may read it"
		}
	case finish.ActionResume.Name:
		if !s.Release.Deleting && !s.Namespace.Terminating && ((s.Record != nil && !s.Record.Outcome.Resume) || !s.Latched()) {
			return "a release that stays resumes only by the outcome, and onto a latched cluster"
		}
	case step.ActionConclude.Name:
		if s.Record.DeleteIntended && d.Detail.Resume && d.Row != "GiveUp" && !s.Latched() {
			return "a release resumes only onto a cluster that formed a quorum"
		}
		if d.Detail.Succeeded && d.Row != "Written" && (d.Row != "DryRun" || !state.Reversible(s)) && (!s.Whole() || s.RollingBack()) {
			return "only a whole cluster, or a dry run, is a success, and a rollback is none"
		}
	}
	if broken := cmp.Or(brokenLiveRule(s, d), brokenReportRule(s, d)); broken != "" {
		return broken
	}
	if d.Row == "" || (state.Terminal(s) && d.Verb != engine.Rest && d.Verb != engine.Do) {
		return "every state has a row, and a final phase stays"
	}
	return ""
}

// shaken changes a few facts at random.
func shaken(rng *rand.Rand, s state.Seen) state.Seen {
	if s.Record != nil {
		rec := *s.Record
		s.Record = &rec
		choose(rng, &rec.PreparedKey, "", "p/x.prepared-1.db")
		flip(rng, &rec.Parked, &rec.DryRun, &rec.KeepConsumers, &rec.DeleteIntended, &rec.SuspendIntended, &rec.WasSuspended, &rec.HasRelease, &rec.FromLive)
		if rng.IntN(8) == 0 {
			rec.RollbackAt = now.Add(-time.Second)
		}
	}
	if s.Cluster != nil {
		c := *s.Cluster
		s.Cluster = &c
		flip(rng, &c.Ours, &c.Failed, &c.Owned, &c.Deleting, &c.Captured, &c.DeadlineRaised, &c.Reconciled)
		choose(rng, &c.UID, "old", "new")
		choose(rng, &c.ClusterID, "", "a1", "b2")
		c.Failed = c.Failed && !c.Ours && s.RollingBack()
		choose(rng, &c.StartsFrom, "", "p/x.prepared-1.db", "p/s.prepared-1.db")
		choose(rng, &c.BootstrapFailed, "", "late")
	}
	if s.Release != nil {
		r := *s.Release
		s.Release = &r
		refusedLate(rng, &r)
		flip(rng, &r.Suspended, &r.Finalizer, &r.Marked, &r.Deleting, &r.Busy)
	}
	shakePlane(rng, &s)
	flip(rng, &s.Job.Deleting, &s.Job.Busy, &s.Job.Finalizer, &s.Job.StockFinalizer, &s.Job.Serving, &s.Namespace.Terminating)
	choose(rng, (*string)(&s.Job.Phase), string(s.Job.Phase), string(badPhase))
	if rng.IntN(8) == 0 {
		s.Unfit = &seen.Problem{Reason: "x", Message: "y"}
	}
	flip(rng, &s.Working, &s.Reported, &s.Consumers.Listed, &s.Consumers.Changed, &s.Consumers.Told)
	choose(rng, &s.Consumers.Next, "", "a/b")
	flip(rng, &s.Lock.Mine, &s.Lock.Fence, &s.Lock.FenceMine, &s.Lock.Fenced)
	choose(rng, &s.Lock.Ahead, "", "somebody")
	flip(rng, &s.Working, &s.Safety.Off, &s.Safety.Decided, &s.Safety.Exists, &s.Safety.Complete, &s.Safety.Stored, &s.Safety.Proven, &s.Safety.Prepared)
	choose(rng, &s.Safety.Key, "", "p/s.prepared-1.db")
	choose(rng, &s.Safety.Problem, "", "it failed")
	if rng.IntN(8) == 0 {
		s.Volumes.Loose = []string{"pv-1"}
	}
	flip(rng, &s.Volumes.Wanted, &s.Volumes.Intended, &s.Job.RollbackShown, &s.Gates.Proven, &s.Gates.Prepared, &s.Gates.SafetyCopied, &s.Gates.Fenced)
	if rng.IntN(8) == 0 {
		s.Now = now.Add(3 * time.Hour)
	}
	if rng.IntN(8) == 0 {
		s.Cluster = nil
	}
	if rng.IntN(8) == 0 {
		s.Awake = s.Now
	}
	return s
}

func flip(rng *rand.Rand, facts ...*bool) {
	for _, f := range facts {
		if rng.IntN(6) == 0 {
			*f = !*f
		}
	}
}

func choose(rng *rand.Rand, fact *string, values ...string) {
	if rng.IntN(6) == 0 {
		*fact = values[rng.IntN(len(values))]
	}
}
