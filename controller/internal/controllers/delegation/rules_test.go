package delegation

import (
	"os"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine/tabletest"
)

// bothTables presents the package's two tables as one.
type bothTables struct{}

func (bothTables) Names() []string {
	return slices.Concat(backupTable.Names(), restoreTable.Names())
}

func (bothTables) Disable(name string) bool {
	return backupTable.Disable(name) || restoreTable.Disable(name)
}

func TestMain(m *testing.M) {
	tabletest.Flip(bothTables{})
	os.Exit(m.Run())
}

func TestStatesPageListsEveryRule(t *testing.T) {
	tabletest.Page(t, bothTables{})
}

func TestRulesHaveDistinctNames(t *testing.T) {
	names := slices.Sorted(slices.Values(bothTables{}.Names()))
	require.Equal(t, names, slices.Compact(slices.Clone(names)))
}

// outcome is what a test expects of a decision.
type outcome struct {
	verb   statemachine.Verb
	reason string
	action string
	starts bool
}

// example changes a base state so that one rule applies.
type example[S any] struct {
	rule   string
	change func(*S)
	want   outcome
	// queues reports that the job fails instead once it is past the queue limit.
	queues bool
}

var (
	idle         = outcome{verb: statemachine.Idle}
	errNotShared = fault.Terminalf(backupsv1alpha1.ReasonEtcdNotShared, "not shared")
)

func waits(reason string) outcome {
	return outcome{verb: statemachine.Wait, reason: reason}
}

func runs(reason string) outcome {
	return outcome{verb: statemachine.Wait, reason: reason, starts: true}
}

func does(action, reason string) outcome {
	return outcome{verb: statemachine.Do, reason: reason, action: action}
}

func succeeds(action string) outcome {
	return outcome{verb: statemachine.Succeed, reason: backupsv1alpha1.ReasonSucceeded, action: action}
}

func fails(action, reason string) outcome {
	return outcome{verb: statemachine.Fail, reason: reason, action: action}
}

func outcomeOf[P, X any](d statemachine.Decision[P, X]) outcome {
	return outcome{verb: d.Verb, reason: d.Reason, action: d.Action.Name, starts: d.Starts}
}

// checkExamples decides each example before and after the queue limit. job returns the common part of a state, and
// expired is the outcome of a job that fails at that limit.
func checkExamples[S, P, X any](
	t *testing.T, table statemachine.Table[S, P, X], base S, job func(*S) *jobState, expired outcome,
	examples []example[S],
) {
	for _, e := range examples {
		t.Run(e.rule, func(t *testing.T) {
			s := base
			e.change(&s)
			young := table.Decide(s)
			require.Equal(t, e.rule, young.Rule)
			require.Equal(t, e.want, outcomeOf(young))

			job(&s).pastQueueLimit = true
			old := table.Decide(s)
			if !e.queues {
				require.Equal(t, e.want, outcomeOf(old))
				return
			}
			require.Equal(t, expired, outcomeOf(old))
			require.Equal(t, "not finished within a day: "+young.Message, old.Message)
		})
	}
}

func TestDecideBackup(t *testing.T) {
	const prune = "PruneFailures"
	const progressing = backupsv1alpha1.ReasonProgressing
	stored := backupState{
		now:              time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC),
		owner:            cozystack.ThisController,
		responsible:      true,
		delegate:         backupDelegateState{exists: true, started: true, ended: true, hasBackup: true},
		sourceFound:      true,
		sourceRestorable: true,
	}
	job := func(s *backupState) *jobState { return &s.jobState }
	expired := fails(prune, backupsv1alpha1.ReasonQueueLimitExceeded)

	checkExamples(t, backupTable, stored, job, expired, []example[backupState]{
		{rule: "UnrelatedBackup", change: func(s *backupState) { s.responsible = false }, want: idle},
		{rule: "BackupFinished", change: func(s *backupState) { s.owner = cozystack.Finished }, want: idle},
		{rule: "OtherDriver", change: func(s *backupState) { s.owner = cozystack.OtherDriver }, want: idle},
		{
			rule: "ReferenceExists",
			change: func(s *backupState) {
				s.backupExists = true
				s.backupOwned = true
			},
			want: succeeds(""),
		},
		{
			rule:   "NameTaken",
			change: func(s *backupState) { s.backupExists = true },
			want:   fails(prune, backupsv1alpha1.ReasonBackupExists),
		},
		{
			rule:   "BackupRefused",
			change: func(s *backupState) { s.refusal = errNotShared },
			want:   fails(prune, backupsv1alpha1.ReasonEtcdNotShared),
		},
		{
			rule:   "RateLimited",
			change: func(s *backupState) { s.notBefore = s.now.Add(time.Second) },
			want:   waits(backupsv1alpha1.ReasonRateLimited),
			queues: true,
		},
		{
			rule: "RequestBackup",
			change: func(s *backupState) {
				s.notBefore = s.now
				s.delegate = backupDelegateState{reason: progressing}
			},
			want:   does("CreateDelegate", progressing),
			queues: true,
		},
		{
			rule: "BackupPending",
			change: func(s *backupState) {
				s.delegate = backupDelegateState{exists: true, reason: backupsv1alpha1.ReasonWaitingForLock}
			},
			want:   waits(backupsv1alpha1.ReasonWaitingForLock),
			queues: true,
		},
		{
			rule: "BackupRunning",
			change: func(s *backupState) {
				s.delegate = backupDelegateState{exists: true, started: true, reason: progressing}
			},
			want: runs(progressing),
		},
		{
			rule: "BackupFailed",
			change: func(s *backupState) {
				s.delegate = backupDelegateState{exists: true, ended: true, reason: backupsv1alpha1.ReasonQuorumLost}
			},
			want: fails(prune, backupsv1alpha1.ReasonQuorumLost),
		},
		{
			rule:   "NotInSnapshot",
			change: func(s *backupState) { s.sourceFound = false },
			want:   fails(prune, backupsv1alpha1.ReasonControlPlaneNotInBackup),
		},
		{
			rule:   "NotRestorable",
			change: func(s *backupState) { s.sourceRestorable = false },
			want:   fails(prune, backupsv1alpha1.ReasonBackupNotReady),
		},
		{rule: "CreateReference", change: func(*backupState) {}, want: succeeds("CreateReference")},
	})
}

func checkRestoreExamples(t *testing.T, base restoreState, examples []example[restoreState]) {
	job := func(s *restoreState) *jobState { return &s.jobState }
	checkExamples(t, restoreTable, base, job, fails("", backupsv1alpha1.ReasonQueueLimitExceeded), examples)
}

func TestDecideRestoreWithoutDelegate(t *testing.T) {
	claimed := restoreState{isRequester: true, claimed: true, hasNoDelegate: true}
	checkRestoreExamples(t, claimed, []example[restoreState]{
		{rule: "RestoreFinished", change: func(s *restoreState) { s.ended = true }, want: idle},
		{rule: "RestoreDeleted", change: func(s *restoreState) { s.deleted = true }, want: idle},
		{rule: "UnrelatedRestore", change: func(s *restoreState) { *s = restoreState{} }, want: idle},
		{rule: "Claim", change: func(s *restoreState) { s.claimed = false }, want: does("Claim", "")},
		{
			rule:   "DelegateGone",
			change: func(s *restoreState) { s.hadDelegate = true },
			want:   fails("", backupsv1alpha1.ReasonAborted),
		},
		{
			rule: "DeletedEarly",
			change: func(s *restoreState) {
				s.deleted = true
				s.awaitsResult = true
			},
			want: fails("", backupsv1alpha1.ReasonAborted),
		},
		{
			rule:   "Queued",
			change: func(s *restoreState) { s.queued = true },
			want:   waits(backupsv1alpha1.ReasonWaitingForLock),
			queues: true,
		},
		{
			rule:   "RestoreRefused",
			change: func(s *restoreState) { s.refusal = errNotShared },
			want:   fails("", backupsv1alpha1.ReasonEtcdNotShared),
		},
		{
			rule:   "EtcdBusy",
			change: func(s *restoreState) { s.etcdBusy = true },
			want:   waits(backupsv1alpha1.ReasonWaitingForLock),
			queues: true,
		},
		{
			rule:   "CozystackRestores",
			change: func(s *restoreState) { s.otherRestore = "Cozystack's RestoreJob is restoring the control plane" },
			want:   waits(backupsv1alpha1.ReasonWaitingForCozystackRestore),
			queues: true,
		},
		{
			rule:   "RequestRestore",
			change: func(*restoreState) {},
			want:   does("CreateDelegate", backupsv1alpha1.ReasonProgressing),
			queues: true,
		},
	})
}

func TestDecideRestoreWithDelegate(t *testing.T) {
	const writing = backupsv1alpha1.ReasonWriting
	running := restoreState{
		isRequester:  true,
		claimed:      true,
		awaitsResult: true,
		delegate:     restoreDelegateState{exists: true, started: true, reason: writing},
	}
	checkRestoreExamples(t, running, []example[restoreState]{
		{rule: "RestoreRunning", change: func(*restoreState) {}, want: runs(writing)},
		{rule: "RestoreRunning", change: func(s *restoreState) { s.deleted = true }, want: runs(writing)},
		{
			rule: "RestoreRunning",
			change: func(s *restoreState) {
				s.awaitsResult = false
				s.delegate.started = false
			},
			want: runs(writing),
		},
		{
			rule:   "AddFinalizer",
			change: func(s *restoreState) { s.awaitsResult = false },
			want:   does("AddFinalizer", ""),
		},
		{
			rule: "RestoreSucceeded",
			change: func(s *restoreState) {
				s.delegate.ended = true
				s.delegate.succeeded = true
				s.delegate.reason = backupsv1alpha1.ReasonSucceeded
			},
			want: succeeds("CopyResult"),
		},
		{
			rule: "RestoreFailed",
			change: func(s *restoreState) {
				s.delegate.ended = true
				s.delegate.reason = backupsv1alpha1.ReasonWriteUnfinished
			},
			want: fails("CopyResult", backupsv1alpha1.ReasonWriteUnfinished),
		},
		{
			rule:   "RestoreAbandoned",
			change: func(s *restoreState) { s.delegate.abandoned = true },
			want:   fails("CopyResult", backupsv1alpha1.ReasonAborted),
		},
		{
			rule:   "ReleaseRequester",
			change: func(s *restoreState) { s.ended = true },
			want:   does("ReleaseRequester", ""),
		},
	})
}

func TestAnAbandonedRestoreSaysWhetherDataMayHaveChanged(t *testing.T) {
	s := restoreState{isRequester: true, claimed: true, delegate: restoreDelegateState{exists: true, abandoned: true}}
	require.Equal(t, neverStartedMessage, restoreTable.Decide(s).Message)
	s.delegate.mayHaveWritten = true
	require.Equal(t, resultUnknownMessage, restoreTable.Decide(s).Message)
}

func TestDecideCleanup(t *testing.T) {
	expired := restoreState{isDelegate: true, cleanup: cleanupState{restoreIsOver: true, expires: true}}
	checkRestoreExamples(t, expired, []example[restoreState]{
		{
			rule:   "AbortDelegate",
			change: func(s *restoreState) { s.cleanup = cleanupState{requesterDeleted: true} },
			want:   does("DeleteDelegate", ""),
		},
		{rule: "DelegateRunning", change: func(s *restoreState) { s.cleanup.restoreIsOver = false }, want: idle},
		{rule: "ResultNotCopied", change: func(s *restoreState) { s.cleanup.requesterWillCopy = true }, want: idle},
		{
			rule: "LeaveSafetyBackup",
			change: func(s *restoreState) {
				s.deleted = true
				s.awaitsResult = true
				s.cleanup.requesterDeleted = true
			},
			want: does("LeaveSafetyBackup", ""),
		},
		{
			rule:   "ReleaseDelegate",
			change: func(s *restoreState) { s.awaitsResult = true },
			want:   does("RemoveFinalizer", ""),
		},
		{rule: "NoExpiry", change: func(s *restoreState) { s.deleted = true }, want: idle},
		{rule: "NoExpiry", change: func(s *restoreState) { s.cleanup.expires = false }, want: idle},
		{rule: "KeepDelegate", change: func(s *restoreState) { s.cleanup.keepFor = time.Second }, want: waits("")},
		{rule: "DelegateExpired", change: func(*restoreState) {}, want: does("DeleteDelegate", "")},
	})
}

func TestDecideRebuild(t *testing.T) {
	const recreating = backupsv1alpha1.ReasonRecreatingApplication
	base := restoreState{isRequester: true, claimed: true, hasNoDelegate: true, rebuild: rebuildState{applies: true}}
	checkRestoreExamples(t, base, []example[restoreState]{
		{rule: "AwaitDeletion", change: func(s *restoreState) { s.rebuild.leftover = "a Secret" }, want: waits(recreating), queues: true},
		{
			rule:   "RebuildDryRun",
			change: func(s *restoreState) { s.rebuild.absent, s.rebuild.dryRun = true, true },
			want:   outcome{verb: statemachine.Succeed, reason: backupsv1alpha1.ReasonDryRun},
		},
		{
			rule:   "CreateApplication",
			change: func(s *restoreState) { s.rebuild.absent = true },
			want:   does("CreateApplication", recreating),
			queues: true,
		},
		{
			rule:   "HoldControlPlane",
			change: func(s *restoreState) { s.rebuild.needsHold, s.rebuild.needsReplicas = true, true },
			want:   does("HoldControlPlane", recreating),
		},
		{rule: "SetReplicas", change: func(s *restoreState) { s.rebuild.needsReplicas = true }, want: does("SetReplicas", recreating)},
		{
			rule:   "SuccessorOverdue",
			change: func(s *restoreState) { s.rebuild.awaited, s.rebuild.overdue = "its etcd", true },
			want:   fails("", backupsv1alpha1.ReasonDeadlineExceeded),
		},
		{rule: "AwaitSuccessor", change: func(s *restoreState) { s.rebuild.awaited = "its etcd" }, want: waits(recreating)},
		{
			rule: "FinishRebuild",
			change: func(s *restoreState) {
				s.delegate = restoreDelegateState{exists: true, ended: true, succeeded: true, reason: backupsv1alpha1.ReasonSucceeded}
			},
			want: succeeds("FinishRebuild"),
		},
	})
}
