package backupjob

import (
	"fmt"
	"time"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/engine"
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
	Decision = engine.Decision[*pass, Stage]
	// Row is one state of a run.
	Row  = engine.Row[Seen, *pass, Stage]
	deed = engine.Deed[*pass]
)

// Table is what a BackupJob goes through. A run that queues for the lock has not started.
var Table = engine.Table[Seen, *pass, Stage]{
	{Name: "not ours, over, or not begun", Rows: finalRows},
	{Name: "with a snapshot", When: Seen.following, Rows: followingRows},
	{Name: "what an administrator wrote", Rows: resolvingRows},
	{Name: "the cluster and the queue", Rows: clusterRows},
}

// finalRows concern runs that are not ours, over, or not begun. Success stands before the deadline: where a Ready Backup exists the run has succeeded,
// however late its status is written.
var finalRows = []Row{
	engine.On("OtherKind", func(s Seen) bool { return !s.Application.Supported }, skip),
	engine.On("Deleting", func(s Seen) bool { return s.Job.Deleting }, skip),
	engine.On("CleanUp", func(s Seen) bool {
		return s.Job.Phase == backupsv1alpha1.BackupJobFailed && s.unfinished() && s.Snapshot.Ours && !s.Snapshot.Deleting
	}, cleanUp),
	engine.On("Finished", func(s Seen) bool { return s.Job.Phase.Terminal() }, skip),
	engine.On("AnothersRun", func(s Seen) bool { return s.anothers() && !s.following() }, skip),
	engine.On("Window", func(s Seen) bool { return !s.started() && s.Now.Before(s.Job.Turn) }, window),
	engine.On("QueueLimit", func(s Seen) bool { return s.queued() && !s.Now.Before(s.queueEnd()) }, queueLimit),
	engine.On("Queue", Seen.queued, queue),
	engine.On("Start", func(s Seen) bool { return !s.started() }, start),
	engine.On("Succeeded", func(s Seen) bool { return s.Backup.Exists && s.Backup.Ours && s.Backup.Ready }, succeed),
	engine.On("Deadline", func(s Seen) bool { return !s.Now.Before(s.deadline()) && !s.inTime() }, expire),
}

// followingRows apply from the creation of the snapshot on. Class and strategy no longer matter: the run ends where it began.
var followingRows = []Row{
	engine.On("SnapshotForeign", func(s Seen) bool { return s.Snapshot.Exists && !s.Snapshot.Ours }, snapshotForeign),
	engine.On("SnapshotGone", func(s Seen) bool {
		return s.Snapshot.Requested && !s.Snapshot.Exists || s.Snapshot.Deleting && !s.complete()
	}, snapshotGone),
	engine.On("SnapshotFailed", func(s Seen) bool { return s.Snapshot.Phase == etcdv1alpha2.SnapshotFailed }, snapshotFailed),
	engine.On("ArtifactInvalid", func(s Seen) bool { return s.complete() && s.Snapshot.Invalid != "" }, artifactInvalid),
	engine.On("BackupTaken", func(s Seen) bool { return s.complete() && s.Backup.Exists && !s.Backup.Ours }, backupExists),
	engine.On("StoreBackup", Seen.complete, keepSnapshot),
	engine.On("SnapshotUnreachable", Seen.unreachable, snapshotUnreachable),
	engine.On("SnapshotSlow", func(s Seen) bool { return s.Snapshot.Exists && !s.Now.Before(s.Snapshot.CreatedAt.Add(s.Limits.Quiet)) }, snapshotSlow),
	engine.On("SnapshotRunning", func(s Seen) bool { return s.Snapshot.Exists }, snapshotRunning),
}

// resolvingRows concern what an administrator wrote.
var resolvingRows = []Row{
	engine.On("BackupExists", func(s Seen) bool { return s.Backup.Exists && !s.Backup.Ours }, backupExists),
	engine.On("ClassAwaited", func(s Seen) bool { return s.Resolution.State == ClassMissing && s.bootstrapping() }, classAwaited),
	engine.On("ClassNotFound", func(s Seen) bool { return s.Resolution.State == ClassMissing }, classNotFound),
	engine.On("NoMatch", func(s Seen) bool { return s.Resolution.State == NoRow }, noMatch),
	engine.On("UnsupportedStrategy", func(s Seen) bool { return s.Resolution.State == UnsupportedStrategy }, unsupported),
	engine.On("StrategyAwaited", func(s Seen) bool { return s.Resolution.State == StrategyMissing && s.bootstrapping() }, strategyAwaited),
	engine.On("StrategyNotFound", func(s Seen) bool { return s.Resolution.State == StrategyMissing }, strategyNotFound),
	engine.On("ApplicationGone", func(s Seen) bool { return s.Application.Gone }, applicationGone),
	engine.On("DestinationInvalid", func(s Seen) bool { return s.Destination != nil }, destinationInvalid),
}

// clusterRows concern the application's cluster and its place in the queue. The last one acts, so each before it has to be false.
var clusterRows = []Row{
	engine.On("ClusterAwaited", func(s Seen) bool { return !s.Cluster.Found }, clusterAwaited),
	engine.On("ClusterDeleting", func(s Seen) bool { return s.Cluster.Deleting }, clusterDeleting),
	engine.On("ParkedPlan", func(s Seen) bool { return s.Cluster.Replicas == 0 && s.Job.Planned }, parkedPlan),
	engine.On("ClusterParked", func(s Seen) bool { return s.Cluster.Replicas == 0 }, clusterParked),
	engine.On("CorruptAlarm", func(s Seen) bool { return s.Cluster.Corrupt }, corruptAlarm),
	engine.On("QuorumLost", func(s Seen) bool { return !s.Cluster.Quorum.CanServe() && s.evidentlyLost() }, quorumLost),
	engine.On("QuorumAwaited", func(s Seen) bool { return !s.Cluster.Quorum.CanServe() }, quorumAwaited),
	engine.On("CredentialsAwaited", func(s Seen) bool { return s.Credentials.State == CredentialsMissing }, credentialsAwaited),
	engine.On("CredentialsInvalid", func(s Seen) bool { return s.Credentials.State == CredentialsInvalid }, credentialsInvalid),
	engine.On("LockAwaited", func(s Seen) bool { return s.Queue.Ahead != "" }, lockAwaited),
	engine.On("NoSlot", func(s Seen) bool { return s.Queue.Running >= s.Limits.MaxRunning }, noSlot),
	engine.On("StoreBusy", Seen.storeFull, storeBusy),
	engine.On("CreateSnapshot", func(s Seen) bool { return s.Credentials.State == CredentialsUsable }, createSnapshot),
}

func wait(stage Stage, again time.Duration, reason, format string, args ...any) Decision {
	return Decision{Verb: engine.Wait, Detail: stage, Recheck: again, Reason: reason, Message: fmt.Sprintf(format, args...)}
}

func fail(stage Stage, reason, format string, args ...any) Decision {
	return Decision{Verb: engine.Fail, Detail: stage, Reason: reason, Message: fmt.Sprintf(format, args...)}
}
