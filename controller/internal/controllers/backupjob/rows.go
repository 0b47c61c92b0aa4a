package backupjob

import (
	"fmt"
	"time"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// Times between two looks where a watch is only expected, and where there is none: Secrets are never watched.
const (
	recheck            = 30 * time.Second
	recheckCredentials = 15 * time.Second
)

// Stage tells which condition a decision speaks about, besides Ready. A later one implies that the earlier ones are behind.
type Stage string

// Stages.
const (
	StageNone      Stage = ""
	StageResolving Stage = "Resolving" // Resolved is False
	StageResolved  Stage = "Resolved"  // Resolved is True
	StageSnapshot  Stage = "Snapshot"  // SnapshotStored is False
	StageStored    Stage = "Stored"    // SnapshotStored is True
)

type (
	// Decision is what to do next.
	Decision = statemachine.Decision[*reconcileContext, Stage]
	// Row is one state of a run.
	Row  = statemachine.Rule[Observed, *reconcileContext, Stage]
	deed = statemachine.Action[*reconcileContext]
)

// Table is what a BackupJob goes through. A run that queues for the lock has not started.
var Table = statemachine.Table[Observed, *reconcileContext, Stage]{
	{Name: "not ours, over, or not begun", Rules: finalRows},
	{Name: "with a snapshot", When: Observed.following, Rules: followingRows},
	{Name: "what an administrator wrote", Rules: resolvingRows},
	{Name: "the cluster and the queue", Rules: clusterRows},
}

// finalRows concern runs that are not ours, over, or not begun. Success stands before the deadline: where a Ready Backup exists the run has succeeded,
// however late its status is written.
var finalRows = []Row{
	statemachine.On("OtherKind", func(s Observed) bool { return !s.Application.Supported }, skip),
	statemachine.On("Deleting", func(s Observed) bool { return s.Job.Deleting }, skip),
	statemachine.On("CleanUp", func(s Observed) bool {
		return s.Job.Phase == backupsv1alpha1.BackupJobFailed && s.unfinished() && s.Snapshot.Ours && !s.Snapshot.Deleting
	}, cleanUp),
	statemachine.On("Finished", func(s Observed) bool { return s.Job.Phase.Terminal() }, skip),
	statemachine.On("AnothersRun", func(s Observed) bool { return s.anothers() && !s.following() }, skip),
	statemachine.On("Window", func(s Observed) bool { return !s.started() && s.Now.Before(s.Job.Turn) }, window),
	statemachine.On("QueueLimit", func(s Observed) bool { return s.queued() && !s.Now.Before(s.queueEnd()) }, queueLimit),
	statemachine.On("Queue", Observed.queued, queue),
	statemachine.On("Start", func(s Observed) bool { return !s.started() }, start),
	statemachine.On("Succeeded", func(s Observed) bool { return s.Backup.Exists && s.Backup.Ours && s.Backup.Ready }, succeed),
	statemachine.On("Deadline", func(s Observed) bool { return !s.Now.Before(s.deadline()) && !s.inTime() }, expire),
}

// followingRows apply from the creation of the snapshot on. Class and strategy no longer matter: the run ends where it began.
var followingRows = []Row{
	statemachine.On("SnapshotForeign", func(s Observed) bool { return s.Snapshot.Exists && !s.Snapshot.Ours }, snapshotForeign),
	statemachine.On("SnapshotGone", func(s Observed) bool {
		return s.Snapshot.Requested && !s.Snapshot.Exists || s.Snapshot.Deleting && !s.complete()
	}, snapshotGone),
	statemachine.On("SnapshotFailed", func(s Observed) bool { return s.Snapshot.Phase == etcdv1alpha2.SnapshotFailed }, snapshotFailed),
	statemachine.On("ArtifactInvalid", func(s Observed) bool { return s.complete() && s.Snapshot.Invalid != "" }, artifactInvalid),
	statemachine.On("BackupTaken", func(s Observed) bool { return s.complete() && s.Backup.Exists && !s.Backup.Ours }, backupExists),
	statemachine.On("StoreBackup", Observed.complete, keepSnapshot),
	statemachine.On("SnapshotUnreachable", Observed.unreachable, snapshotUnreachable),
	statemachine.On("SnapshotSlow", func(s Observed) bool {
		return s.Snapshot.Exists && !s.Now.Before(s.Snapshot.CreatedAt.Add(s.Limits.Quiet))
	}, snapshotSlow),
	statemachine.On("SnapshotRunning", func(s Observed) bool { return s.Snapshot.Exists }, snapshotRunning),
}

// resolvingRows concern what an administrator wrote.
var resolvingRows = []Row{
	statemachine.On("BackupExists", func(s Observed) bool { return s.Backup.Exists && !s.Backup.Ours }, backupExists),
	statemachine.On("ClassAwaited", func(s Observed) bool { return s.Resolution.State == ClassMissing && s.bootstrapping() }, classAwaited),
	statemachine.On("ClassNotFound", func(s Observed) bool { return s.Resolution.State == ClassMissing }, classNotFound),
	statemachine.On("NoMatch", func(s Observed) bool { return s.Resolution.State == NoRow }, noMatch),
	statemachine.On("UnsupportedStrategy", func(s Observed) bool { return s.Resolution.State == UnsupportedStrategy }, unsupported),
	statemachine.On("StrategyAwaited", func(s Observed) bool { return s.Resolution.State == StrategyMissing && s.bootstrapping() }, strategyAwaited),
	statemachine.On("StrategyNotFound", func(s Observed) bool { return s.Resolution.State == StrategyMissing }, strategyNotFound),
	statemachine.On("ApplicationGone", func(s Observed) bool { return s.Application.Gone }, applicationGone),
	statemachine.On("DestinationInvalid", func(s Observed) bool { return s.Destination != nil }, destinationInvalid),
}

// clusterRows concern the application's cluster and its place in the queue. The last one acts, so each before it has to be false.
var clusterRows = []Row{
	statemachine.On("ClusterAwaited", func(s Observed) bool { return !s.Cluster.Found }, clusterAwaited),
	statemachine.On("ClusterDeleting", func(s Observed) bool { return s.Cluster.Deleting }, clusterDeleting),
	statemachine.On("ParkedPlan", func(s Observed) bool { return s.Cluster.Replicas == 0 && s.Job.Planned }, parkedPlan),
	statemachine.On("ClusterParked", func(s Observed) bool { return s.Cluster.Replicas == 0 }, clusterParked),
	statemachine.On("CorruptAlarm", func(s Observed) bool { return s.Cluster.Corrupt }, corruptAlarm),
	statemachine.On("QuorumLost", func(s Observed) bool { return !s.Cluster.Quorum.CanServe() && s.evidentlyLost() }, quorumLost),
	statemachine.On("QuorumAwaited", func(s Observed) bool { return !s.Cluster.Quorum.CanServe() }, quorumAwaited),
	statemachine.On("CredentialsAwaited", func(s Observed) bool { return s.Credentials.State == CredentialsMissing }, credentialsAwaited),
	statemachine.On("CredentialsInvalid", func(s Observed) bool { return s.Credentials.State == CredentialsInvalid }, credentialsInvalid),
	statemachine.On("LockAwaited", func(s Observed) bool { return s.Queue.Ahead != "" }, lockAwaited),
	statemachine.On("NoSlot", func(s Observed) bool { return s.Queue.Running >= s.Limits.MaxRunning }, noSlot),
	statemachine.On("StoreBusy", Observed.storeFull, storeBusy),
	statemachine.On("CreateSnapshot", func(s Observed) bool { return s.Credentials.State == CredentialsUsable }, createSnapshot),
}

func wait(stage Stage, again time.Duration, reason, format string, args ...any) Decision {
	return Decision{Verb: statemachine.Wait, Detail: stage, RequeueAfter: again, Reason: reason, Message: fmt.Sprintf(format, args...)}
}

func fail(stage Stage, reason, format string, args ...any) Decision {
	return Decision{Verb: statemachine.Fail, Detail: stage, Reason: reason, Message: fmt.Sprintf(format, args...)}
}
