package gitops

import (
	"context"
	"time"

	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

type (
	// Decision is what to do next.
	Decision = statemachine.Decision[*reconcileContext, effects]
	rule     = statemachine.Rule[Observed, *reconcileContext, effects]
)

// effects is what a decision adds to the status and the events.
type effects struct {
	// summary becomes status.gitops.changeRequestStatus, unless it is empty.
	summary gitopsv1alpha1.ChangeRequestStatus
	// warning makes the event a Warning although the decision is not a failure.
	warning bool
	// failedRequest is the name of a request to add to the status history of the current generation.
	failedRequest string
}

// Table lists the rules for an Etcd. Each decision is defined next to its action, in deletion.go, cluster.go and
// rollout.go. The named conditions are in state.go.
var Table = statemachine.Table[Observed, *reconcileContext, effects]{
	{Name: "being deleted", When: func(s Observed) bool { return s.Deleting }, Rules: []rule{
		statemachine.On("KeepCluster", Observed.hasUnusedFinalizer, removeFinalizer),
		statemachine.On("AwaitRestoreToDelete", Observed.restoreBlocksDeletion, awaitRestore),
		statemachine.On("LeaveToRelease", func(s Observed) bool { return s.ClusterInRelease }, removeFinalizer),
		statemachine.On("ReleaseUnreadable", func(s Observed) bool { return s.ReleaseError != "" }, awaitRelease),
		statemachine.On("InUse", Observed.controlPlanesBlockDeletion, waitWhileInUse),
		statemachine.On("DeleteCluster", Observed.mustDeleteCluster, deleteCluster),
		statemachine.On("AwaitDeletion", Observed.finalizerAwaitsCluster, awaitDeletion),
		statemachine.On("RemoveFinalizer", func(s Observed) bool { return s.HasFinalizer }, removeFinalizer),
		statemachine.On("Deleted", always, func(Observed) Decision { return decide.Idle() }),
	}},
	{Name: "preconditions", Rules: []rule{
		statemachine.On("Unreadable", func(s Observed) bool { return s.Unreadable != "" }, failUnreadable),
		statemachine.On("AddFinalizer", Observed.lacksFinalizer, addFinalizer),
		statemachine.On("RemoveUnusedFinalizer", Observed.hasUnusedFinalizer, removeFinalizer),
		statemachine.On("AwaitRecreation", func(s Observed) bool { return s.Recreating != "" }, awaitRecreation),
		statemachine.On("AwaitRestore", func(s Observed) bool { return s.Restore != "" }, awaitRestore),
	}},
	{Name: "without an EtcdCluster", When: func(s Observed) bool { return s.Cluster == nil }, Rules: []rule{
		statemachine.On("ClusterDeleted", func(s Observed) bool { return s.HadData }, failClusterDeleted),
		statemachine.On("NotCreated", func(s Observed) bool { return s.Refused != "" }, failSpecRefused),
		statemachine.On("Create", always, createCluster),
	}},
	{Name: "with an EtcdCluster", Rules: []rule{
		statemachine.On("AwaitPreviousCluster", func(s Observed) bool { return s.Cluster.Deleting }, awaitDeletion),
		statemachine.On("SyncMetadata", func(s Observed) bool { return !s.Cluster.MetadataSynced }, syncMetadata),
		statemachine.On("VolumeShrinks", func(s Observed) bool { return s.Shrinks != "" }, failVolumeShrinks),
		statemachine.On("NotChanged", func(s Observed) bool { return s.Refused != "" }, failSpecRefused),
		statemachine.On("BootstrapFailed", Observed.bootstrapFailed, failBootstrap),
		statemachine.On("DeleteObsoleteRequest", Observed.hasObsoleteRequest, deleteObsoleteRequest),
		statemachine.On("RecordFailure", Observed.mustRecordFailure, recordFailure),
		statemachine.On("RollBack", Observed.canRollBack, rollBack),
		statemachine.On("RequestFailed", Observed.requestFailed, failRollout),
		statemachine.On("AwaitMembers", Observed.awaitsMembers, awaitMembers),
		statemachine.On("NoBackupClass", Observed.lacksBackupClass, failNoBackupClass),
		statemachine.On("CreateRequest", Observed.mustCreateRequest, createRequest),
		statemachine.On("AwaitConfirmation", Observed.awaitsConfirmation, awaitConfirmation),
		statemachine.On("WritePart", Observed.mustWritePart, writePart),
		statemachine.On("AwaitRequest", func(s Observed) bool { return s.nextStep() != nil }, awaitRequest),
		statemachine.On("Current", always, reportCurrent),
	}},
}

func always(Observed) bool { return true }

const (
	// pollInterval paces every wait, because this controller does not watch locks and admission policies.
	pollInterval = 30 * time.Second
	// slowPollInterval paces the reconciles after a failure, and the checks for a new root password.
	slowPollInterval = 5 * time.Minute
)

var decide statemachine.Decider[*reconcileContext, effects]

// do decides to run an action, and reports the rollout as in progress.
func do(name string, run func(*reconcileContext, context.Context) error, reason, format string, args ...any) Decision {
	action := statemachine.Action[*reconcileContext]{Name: name, Do: run}
	return decide.Do(action, reason, format, args...).With(effects{summary: gitopsv1alpha1.InProgress})
}

func wait(summary gitopsv1alpha1.ChangeRequestStatus, reason, format string, args ...any) Decision {
	return decide.Wait(pollInterval, reason, format, args...).With(effects{summary: summary})
}

// fail reports a problem that needs another commit or a user's action. The controller still polls, because the API
// server may accept later what it rejects now.
func fail(reason, format string, args ...any) Decision {
	return decide.Fail(reason, format, args...).Requeue(slowPollInterval).With(effects{summary: gitopsv1alpha1.Failed})
}
