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
	summary gitopsv1alpha1.ChangeRequestStatus
	// warning makes the event a Warning although the decision is not a failure.
	warning bool
	// failedRequest is added to the status history of the current generation.
	failedRequest string
}

// Table lists the rules for an Etcd. Each decision is defined next to its action, in deletion.go, cluster.go and rollout.go.
var Table = statemachine.Table[Observed, *reconcileContext, effects]{
	{Name: "being deleted", When: func(s Observed) bool { return s.Deleting }, Rules: []rule{
		statemachine.On("KeepCluster", func(s Observed) bool { return s.HasFinalizer && !s.DeleteCluster }, removeFinalizer),
		statemachine.On("AwaitRestoreToDelete", func(s Observed) bool { return s.HasFinalizer && s.Restore != "" }, awaitRestore),
		statemachine.On("InUse", func(s Observed) bool { return s.HasFinalizer && s.InUse != "" && !s.Cluster.Deleting }, inUse),
		statemachine.On("DeleteCluster", func(s Observed) bool {
			return s.HasFinalizer && s.Cluster != nil && !s.Cluster.Deleting
		}, deleteCluster),
		statemachine.On("AwaitDeletion", func(s Observed) bool { return s.HasFinalizer && s.Cluster != nil }, awaitDeletion),
		statemachine.On("RemoveFinalizer", func(s Observed) bool { return s.HasFinalizer }, removeFinalizer),
		statemachine.On("Deleted", always, func(Observed) Decision { return decide.Idle() }),
	}},
	{Name: "preconditions", Rules: []rule{
		statemachine.On("Unreadable", func(s Observed) bool { return s.Unreadable != "" }, unreadable),
		statemachine.On("AddFinalizer", func(s Observed) bool { return s.DeleteCluster && !s.HasFinalizer }, addFinalizer),
		statemachine.On("RemoveUnusedFinalizer", func(s Observed) bool { return !s.DeleteCluster && s.HasFinalizer }, removeFinalizer),
		statemachine.On("AwaitRecreation", func(s Observed) bool { return s.Recreating != "" }, awaitRecreation),
		statemachine.On("AwaitRestore", func(s Observed) bool { return s.Restore != "" }, awaitRestore),
	}},
	{Name: "without an EtcdCluster", When: func(s Observed) bool { return s.Cluster == nil }, Rules: []rule{
		statemachine.On("ClusterDeleted", func(s Observed) bool { return s.HadData }, clusterDeleted),
		statemachine.On("NotCreated", func(s Observed) bool { return s.Refused != "" }, refused),
		statemachine.On("Create", always, create),
	}},
	{Name: "with an EtcdCluster", Rules: []rule{
		statemachine.On("AwaitPreviousCluster", func(s Observed) bool { return s.Cluster.Deleting }, awaitDeletion),
		statemachine.On("SyncMetadata", func(s Observed) bool { return !s.Cluster.MetadataSynced }, syncMetadata),
		statemachine.On("VolumeShrinks", func(s Observed) bool { return s.Shrinks != "" }, shrinks),
		statemachine.On("NotChanged", func(s Observed) bool { return s.Refused != "" }, refused),
		statemachine.On("BootstrapFailed", func(s Observed) bool { return s.Cluster.BootstrapError != "" && !s.hasQuorum() }, bootstrapFailed),
		statemachine.On("DeleteObsoleteRequest", func(s Observed) bool { return s.Cluster.Obsolete != "" }, deleteObsoleteRequest),
		statemachine.On("RecordFailure", func(s Observed) bool {
			return s.requestFailed() && s.next().Written && !s.next().Request.Recorded
		}, recordFailure),
		statemachine.On("RollBack", func(s Observed) bool { return s.requestFailed() && s.next().Written && s.next().Uniform }, rollBack),
		statemachine.On("RequestFailed", Observed.requestFailed, requestFailed),
		statemachine.On("AwaitMembers", Observed.awaitsMembers, awaitMembers),
		statemachine.On("NoBackupClass", func(s Observed) bool { return s.requestMissing() && s.next().NoBackupClass != "" }, noBackupClass),
		statemachine.On("CreateRequest", Observed.requestMissing, createRequest),
		statemachine.On("AwaitConfirmation", Observed.awaitsConfirmation, awaitConfirmation),
		statemachine.On("WritePart", func(s Observed) bool { return s.next() != nil && !s.next().Written && !s.next().NeedsRequest }, writePart),
		statemachine.On("AwaitRequest", func(s Observed) bool { return s.next() != nil }, awaitRequest),
		statemachine.On("Current", always, current),
	}},
}

func always(Observed) bool { return true }

const (
	// pollInterval is for locks and admission policies, which this controller does not watch.
	pollInterval     = 30 * time.Second
	slowPollInterval = 5 * time.Minute
)

var decide statemachine.Decider[*reconcileContext, effects]

func do(name string, run func(*reconcileContext, context.Context) error, reason, format string, args ...any) Decision {
	action := statemachine.Action[*reconcileContext]{Name: name, Do: run}
	return decide.Do(action, reason, format, args...).With(effects{summary: gitopsv1alpha1.InProgress})
}

func wait(summary gitopsv1alpha1.ChangeRequestStatus, reason, format string, args ...any) Decision {
	return decide.Wait(pollInterval, reason, format, args...).With(effects{summary: summary})
}

// fail reports what needs another commit or a user's action. It still polls, because the API server may accept later what it rejects now.
func fail(reason, format string, args ...any) Decision {
	return decide.Fail(reason, format, args...).Requeue(slowPollInterval).With(effects{summary: gitopsv1alpha1.Failed})
}
