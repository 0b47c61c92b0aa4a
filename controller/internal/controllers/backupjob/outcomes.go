package backupjob

import (
	"fmt"
	"strings"
	"time"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	strategyv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/strategy/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

func skip(Observed) Decision { return Decision{Verb: statemachine.Idle} }

func cleanUp(s Observed) Decision {
	return Decision{Verb: statemachine.Do, Action: deed{Name: "DeleteSnapshot", Do: (*reconcileContext).deleteSnapshot}, Message: fmt.Sprintf("EtcdSnapshot %q of the failed run is removed", s.Snapshot.Name)}
}

func window(s Observed) Decision {
	return wait(StageNone, s.Job.Turn.Sub(s.Now), backupsv1alpha1.ReasonWaitingForWindow, "the runs of Plans are spread: this one starts at %s", s.Job.Turn.UTC().Format(time.RFC3339))
}

func queueLimit(s Observed) Decision {
	return fail(StageNone, backupsv1alpha1.ReasonQueueLimitExceeded, "the run could not start within %s: %s", s.Limits.Queue, s.Queue.Ahead)
}

func queue(s Observed) Decision {
	return awaitLock(s, StageNone, min(recheck, s.queueEnd().Sub(s.Now)))
}

// awaitLock names who was ahead when the wait began: to name each that follows would cost a write for each of those that wait.
func awaitLock(s Observed, stage Stage, again time.Duration) Decision {
	d := wait(stage, again, backupsv1alpha1.ReasonWaitingForLock, "%s when the wait began; Lease %q says who has the lock now", s.Queue.Ahead, s.Queue.Lease)
	d.KeepMessage = true
	return d
}

func start(Observed) Decision {
	return Decision{Verb: statemachine.Persist, Starts: true, Reason: backupsv1alpha1.ReasonProgressing, Message: "the backup has started", RequeueAfter: time.Second}
}

func succeed(s Observed) Decision {
	return Decision{Verb: statemachine.Succeed, Detail: StageStored, Reason: backupsv1alpha1.ReasonSucceeded, Message: "stored as Backup \"" + s.Backup.Name + "\""}
}

func expire(s Observed) Decision {
	return fail(StageNone, backupsv1alpha1.ReasonDeadlineExceeded, "not done within %s of its start; at last: %s", s.Limits.Deadline, s.Job.Blocker)
}

func snapshotForeign(s Observed) Decision {
	return fail(StageSnapshot, backupsv1alpha1.ReasonSnapshotForeign,
		"EtcdSnapshot %q exists and is not controlled by this BackupJob: remove it and create another BackupJob", s.Snapshot.Name)
}

func snapshotGone(s Observed) Decision {
	return fail(StageSnapshot, backupsv1alpha1.ReasonSnapshotGone, "EtcdSnapshot %q was deleted before its Backup was made: create another BackupJob", s.Snapshot.Name)
}

func snapshotFailed(s Observed) Decision {
	return fail(StageSnapshot, backupsv1alpha1.ReasonSnapshotFailed, "EtcdSnapshot %q failed: %s", s.Snapshot.Name, s.Snapshot.Detail)
}

func artifactInvalid(s Observed) Decision {
	return fail(StageSnapshot, backupsv1alpha1.ReasonArtifactInvalid, "%s", s.Snapshot.Invalid)
}

func backupExists(s Observed) Decision {
	return fail(StageNone, backupsv1alpha1.ReasonBackupExists,
		"Backup %q exists already and holds another snapshot: a Backup is never overwritten; give the BackupJob a name that is not taken", s.Backup.Name)
}

// keepSnapshot makes the Backup of a complete snapshot, or gives it its status: then the run has succeeded.
func keepSnapshot(s Observed) Decision {
	d := succeed(s)
	d.Action = deed{Name: deedKeep, Do: (*reconcileContext).keepSnapshot}
	return d
}

// deedKeep is tried again where the API server forbids it, but not for longer than the run may take.
const deedKeep = "KeepSnapshot"

func snapshotSlow(s Observed) Decision {
	reason := backupsv1alpha1.ReasonSnapshotRunning
	if s.Snapshot.Phase == "" || s.Snapshot.Phase == "Pending" {
		reason = backupsv1alpha1.ReasonSnapshotPending
	}
	said := strings.TrimPrefix(s.Snapshot.Detail, "; ")
	if said == "" {
		said = "the etcd operator has said nothing about it yet: does it run?"
	}
	if s.Cluster.Found && !s.Cluster.Quorum.CanServe() {
		said += fmt.Sprintf("; EtcdCluster %q cannot serve: %s", s.Application.Name, s.Cluster.votes())
	}
	return wait(StageSnapshot, recheck, reason, "EtcdSnapshot %q is still %s after %s: %s", s.Snapshot.Name, phaseName(s), s.Limits.Quiet, said)
}

func phaseName(s Observed) string {
	if s.Snapshot.Phase == "" {
		return "without a phase"
	}
	return string(s.Snapshot.Phase)
}

func snapshotRunning(s Observed) Decision {
	d := wait(StageSnapshot, 0, backupsv1alpha1.ReasonSnapshotRunning, "EtcdSnapshot %q is with the etcd operator", s.Snapshot.Name)
	d.RequeueAfter = s.Snapshot.CreatedAt.Add(s.Limits.Quiet).Sub(s.Now)
	return d
}

func classAwaited(s Observed) Decision {
	return wait(StageResolving, s.bootstrapEnd().Sub(s.Now), backupsv1alpha1.ReasonWaitingForBackupClass, "BackupClass %q does not exist: waiting for it, at most %s from the start",
		s.Resolution.Class, s.Limits.Bootstrap)
}

func classNotFound(s Observed) Decision {
	if s.Resolution.Impossible {
		return fail(StageResolving, backupsv1alpha1.ReasonBackupClassNotFound, "spec.backupClassName: no BackupClass can be called %q: name one that exists", s.Resolution.Class)
	}
	return fail(StageResolving, backupsv1alpha1.ReasonBackupClassNotFound, "BackupClass %q did not appear within %s: name one that exists", s.Resolution.Class, s.Limits.Bootstrap)
}

func noMatch(s Observed) Decision {
	return fail(StageResolving, backupsv1alpha1.ReasonNoMatchingStrategy, "%s", s.Resolution.Message)
}

func unsupported(s Observed) Decision {
	return fail(StageResolving, backupsv1alpha1.ReasonStrategyKindUnsupported, "BackupClass %q leads from kind %s to strategy %q, %s, which backs up no etcd: in strategyRef of that row, write kind %s and apiGroup %s, or name another class",
		s.Resolution.Class, backupsv1alpha1.EtcdApplicationKind, s.Resolution.Strategy, s.Resolution.Kind, strategyv1alpha1.EtcdKind, strategyv1alpha1.Group)
}

func strategyAwaited(s Observed) Decision {
	return wait(StageResolving, s.bootstrapEnd().Sub(s.Now), backupsv1alpha1.ReasonWaitingForStrategy, "Etcd strategy %q, named by BackupClass %q, does not exist: waiting for it, at most %s from the start",
		s.Resolution.Strategy, s.Resolution.Class, s.Limits.Bootstrap)
}

func strategyNotFound(s Observed) Decision {
	if s.Resolution.Impossible {
		return fail(StageResolving, backupsv1alpha1.ReasonStrategyNotFound, "BackupClass %q: no strategy can be called %q: correct strategyRef.name of its row",
			s.Resolution.Class, s.Resolution.Strategy)
	}
	return fail(StageResolving, backupsv1alpha1.ReasonStrategyNotFound, "Etcd strategy %q, named by BackupClass %q, did not appear within %s",
		s.Resolution.Strategy, s.Resolution.Class, s.Limits.Bootstrap)
}

func applicationGone(s Observed) Decision {
	return fail(StageResolving, backupsv1alpha1.ReasonApplicationNotFound, "spec.applicationRef.name: there is no etcd %q in this namespace", s.Application.Name)
}

func destinationInvalid(s Observed) Decision {
	return fail(StageResolving, s.Destination.Reason, "strategy %q: %s", s.Resolution.Strategy, s.Destination.Message)
}

func clusterAwaited(s Observed) Decision {
	return wait(StageResolved, 0, backupsv1alpha1.ReasonClusterNotFound, "EtcdCluster %q does not exist: waiting until the application is installed", s.Application.Name)
}

func clusterDeleting(s Observed) Decision {
	return fail(StageResolved, backupsv1alpha1.ReasonClusterDeleting, "EtcdCluster %q is being deleted", s.Application.Name)
}

// parkedPlan ends the run of a Plan without a Backup and without an alarm: nothing has changed since the cluster was parked.
func parkedPlan(s Observed) Decision {
	return Decision{Verb: statemachine.Succeed, Detail: StageResolved, Reason: backupsv1alpha1.ReasonClusterParked,
		Message: fmt.Sprintf("skipped without a Backup, as EtcdCluster %q is parked (spec.replicas is 0)", s.Application.Name)}
}

func clusterParked(s Observed) Decision {
	return fail(StageResolved, backupsv1alpha1.ReasonClusterParked, "EtcdCluster %q has spec.replicas 0, so no member runs that could give a snapshot: set replicas first", s.Application.Name)
}

func quorumLost(s Observed) Decision {
	return fail(StageResolved, backupsv1alpha1.ReasonQuorumLost, "EtcdCluster %q has no quorum (%s): %s", s.Application.Name, s.Cluster.Lost, s.Cluster.votes())
}

// votes says who is ready, and why nobody is, where etcd tells.
func (f ClusterFacts) votes() string {
	votes := fmt.Sprintf("%d of %s %s ready, %d %s needed", f.Quorum.ReadyVoters, text.Count(f.Quorum.Voters, "voter"),
		text.Form(f.Quorum.Voters, "is", "are"), f.Quorum.Needed, text.Form(f.Quorum.Needed, "is", "are"))
	if f.Full {
		votes += ". " + noSpaceMessage
	}
	if f.EndedPods > 0 {
		votes += fmt.Sprintf(". %s ended, as after a node shutdown; the volumes are intact. The backup continues when the Pods are recreated: "+
			"delete them if the controller does not", text.Count(f.EndedPods, "member Pod"))
	}
	return votes
}

const noSpaceMessage = "The database is full (alarm NOSPACE), so no member is ready to give a snapshot. " +
	"Raise spec.options.quotaBackendBytes of the EtcdCluster (chart value quotaBackendBytes)"

// corruptMessage explains why no snapshot is taken: it would count as a success, and displace the Backups that a restore accepts.
func corruptMessage(member string) string {
	remedy := "Restore a Backup from before the alarm"
	if member != "" {
		remedy = "Create an EtcdOpsRequest of type ReplaceMember with spec.member: " + member
	}
	return "etcd's CORRUPT alarm is on: members hold different data, and a restore would refuse their snapshot. " + remedy +
		"; or, if you know that the data is correct, run etcdctl alarm disarm. Then create another BackupJob"
}

func corruptAlarm(s Observed) Decision {
	return fail(StageResolved, backupsv1alpha1.ReasonCorruptAlarm, "%s", corruptMessage(s.Cluster.CorruptMember))
}

// snapshotUnreachable fails the run, because it holds the lock that the remedy needs.
func snapshotUnreachable(s Observed) Decision {
	if s.Cluster.Corrupt {
		return fail(StageSnapshot, backupsv1alpha1.ReasonCorruptAlarm, "%s", corruptMessage(s.Cluster.CorruptMember))
	}
	return fail(StageSnapshot, backupsv1alpha1.ReasonQuorumLost, "EtcdSnapshot %q is cancelled, because EtcdCluster %q cannot serve: %s",
		s.Snapshot.Name, s.Application.Name, s.Cluster.votes())
}

func quorumAwaited(s Observed) Decision {
	d := wait(StageResolved, recheck, backupsv1alpha1.ReasonWaitingForQuorum, "EtcdCluster %q cannot serve: %s", s.Application.Name, s.Cluster.votes())
	if s.Cluster.Lost != "" {
		d.RequeueAfter = s.Cluster.LostSince.Add(s.Limits.QuorumGrace).Sub(s.Now)
	}
	return d
}

func credentialsAwaited(s Observed) Decision {
	d := wait(StageResolved, recheckCredentials, backupsv1alpha1.ReasonWaitingForCredentials, "Secret %q with %s does not exist in this namespace", s.Credentials.Name, s.Credentials.Holds)
	if s.Credentials.Message != "" {
		d.Message += ": " + s.Credentials.Message
	}
	return d
}

func credentialsInvalid(s Observed) Decision {
	return fail(StageResolved, backupsv1alpha1.ReasonCredentialsSecretInvalid, "Secret %q with %s: %s", s.Credentials.Name, s.Credentials.Holds, s.Credentials.Message)
}

func lockAwaited(s Observed) Decision {
	return awaitLock(s, StageResolved, recheck)
}

func noSlot(s Observed) Decision {
	return wait(StageResolved, recheck, backupsv1alpha1.ReasonWaitingForSlot, noSlotMessage, s.Limits.MaxRunning)
}

func storeBusy(s Observed) Decision {
	return wait(StageResolved, recheck, backupsv1alpha1.ReasonWaitingForSlot, "waiting for other snapshots: at most %d run at once to %s, by the class", s.Limits.AtStore, s.Queue.Store)
}

// noSlotMessage has no count: each change of it would be written into all jobs that wait.
const noSlotMessage = "waiting for other snapshots: at most %d run at once"

func createSnapshot(s Observed) Decision {
	d := snapshotRunning(s)
	d.Verb, d.Action, d.RequeueAfter = statemachine.Do, deed{Name: "CreateSnapshot", Do: (*reconcileContext).createSnapshot}, s.Limits.Quiet
	return d
}
