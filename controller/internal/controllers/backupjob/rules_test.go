package backupjob

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/quorum"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine/tabletest"
)

var noon = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

// ready is a started job that is about to create its snapshot.
func ready() Observed {
	return Observed{
		Now: noon,
		Limits: Limits{
			Deadline: 45 * time.Minute, Bootstrap: 30 * time.Minute, QuorumGrace: 2 * time.Minute, SlowAfter: 30 * time.Second, MaxRunning: 2,
			Queue: 24 * time.Hour,
		},
		Job: JobFacts{
			Phase: backupsv1alpha1.BackupJobRunning, CreatedAt: noon.Add(-time.Hour), StartedAt: noon.Add(-time.Minute),
			Blocker: "WaitingForSlot: full",
		},
		Resolution:  ResolutionFacts{State: Resolved, Class: "daily", Strategy: "s3"},
		Application: ApplicationFacts{Name: "etcd", Supported: true},
		Cluster:     ClusterFacts{Found: true, Replicas: 3, Quorum: quorum.Verdict{ReadyVoters: 2, Voters: 3, Needed: 2}},
		Credentials: CredentialsFacts{State: CredentialsUsable, Name: "creds"},
		Snapshot:    SnapshotFacts{Name: "nightly-0a1b2c3d"},
		Backup:      BackupFacts{Name: "nightly"},
	}
}

// snapshotting is a job whose snapshot is in progress.
func snapshotting() Observed {
	s := ready()
	s.Snapshot.Requested = true
	s.Snapshot.Exists = true
	s.Snapshot.Owned = true
	s.Snapshot.CreatedAt = noon.Add(-time.Second)
	s.Snapshot.Phase = etcdv1alpha2.SnapshotStarted
	return s
}

// stored is a job whose snapshot is complete.
func stored() Observed {
	s := snapshotting()
	s.Snapshot.Phase = etcdv1alpha2.SnapshotComplete
	s.Snapshot.FinishedAt = noon
	return s
}

// example is a state and the expected decision. message is a part of the decision's message.
type example struct {
	name     string
	observed func() Observed
	rule     string
	verb     statemachine.Verb
	action   string
	reason   string
	message  string
}

func with(base func() Observed, edits ...func(*Observed)) func() Observed {
	return func() Observed {
		s := base()
		for _, edit := range edits {
			edit(&s)
		}
		return s
	}
}

func atDeadline(s *Observed)       { s.Job.StartedAt = noon.Add(-45 * time.Minute) }
func atBootstrapLimit(s *Observed) { s.Job.StartedAt = noon.Add(-30 * time.Minute) }

func notStarted(s *Observed) {
	s.Job.StartedAt = time.Time{}
	s.Job.Phase = ""
}

func waitsForTransfer(s *Observed) {
	s.Transfer.Private = true
	s.Queue.TransfersFull = true
}

func waitsForLock(s *Observed) { s.Queue.Ahead = `RestoreJob "r" holds the lock` }
func noQuorum(s *Observed)     { s.Cluster.Quorum.ReadyVoters = 1 }
func withResolution(r Resolution) func(*Observed) {
	return func(s *Observed) { s.Resolution.State = r }
}
func invalidName(s *Observed) { s.Resolution.InvalidName = true }

func withTransfer(state TransferState) func(*Observed) {
	failure := observed.Problem{Reason: backupsv1alpha1.ReasonSnapshotFailed, Message: "the store is unavailable"}
	return func(s *Observed) { s.Transfer = TransferFacts{State: state, Failure: failure} }
}

var examples = []example{
	{
		name:     "a private store gets a transfer",
		observed: with(ready, func(s *Observed) { s.Transfer.Private = true }),
		rule:     "StartTransfer",
		verb:     statemachine.Do,
		action:   "StartTransfer",
		reason:   backupsv1alpha1.ReasonSnapshotRunning,
	},
	{
		name:     "a transfer runs",
		observed: with(ready, withTransfer(TransferRunning)),
		rule:     "TransferRunning",
		verb:     statemachine.Wait,
		reason:   backupsv1alpha1.ReasonSnapshotRunning,
	},
	{
		name:     "a transfer has failed",
		observed: with(ready, withTransfer(TransferFailed)),
		rule:     "TransferFailed",
		verb:     statemachine.Fail,
		reason:   backupsv1alpha1.ReasonSnapshotFailed,
		message:  "the store is unavailable",
	},
	{
		name:     "a transfer has created the Backup, however late",
		observed: with(ready, withTransfer(TransferStored), atDeadline),
		rule:     "TransferStored",
		verb:     statemachine.Succeed,
		reason:   backupsv1alpha1.ReasonSucceeded,
	},
	{
		name:     "a job of another kind",
		observed: with(ready, notStarted, func(s *Observed) { s.Application.Supported = false }),
		rule:     "OtherKind",
		verb:     statemachine.Idle,
	},
	{
		name:     "a job that is being deleted is left alone",
		observed: with(ready, func(s *Observed) { s.Job.Deleting = true }),
		rule:     "Deleting",
		verb:     statemachine.Idle,
	},
	{
		name:     "a failed job deletes its unfinished snapshot",
		observed: with(snapshotting, func(s *Observed) { s.Job.Phase = backupsv1alpha1.BackupJobFailed }),
		rule:     "CleanUp",
		verb:     statemachine.Do,
		action:   "DeleteSnapshot",
	},
	{
		name: "a terminating snapshot is not deleted again",
		observed: with(snapshotting, func(s *Observed) {
			s.Job.Phase = backupsv1alpha1.BackupJobFailed
			s.Snapshot.Deleting = true
		}),
		rule: "Finished",
		verb: statemachine.Idle,
	},
	{
		name: "a failed job keeps a foreign snapshot",
		observed: with(snapshotting, func(s *Observed) {
			s.Job.Phase = backupsv1alpha1.BackupJobFailed
			s.Snapshot.Owned = false
		}),
		rule: "Finished",
		verb: statemachine.Idle,
	},
	{
		name: "a failed job releases its finished snapshot",
		observed: with(stored, func(s *Observed) {
			s.Job.Phase = backupsv1alpha1.BackupJobFailed
			s.Snapshot.Held = true
		}),
		rule:   "Release",
		verb:   statemachine.Do,
		action: "ReleaseSnapshot",
	},
	{
		name:     "a late snapshot does not revive a failed job",
		observed: with(stored, func(s *Observed) { s.Job.Phase = backupsv1alpha1.BackupJobFailed }),
		rule:     "Finished",
		verb:     statemachine.Idle,
	},
	{
		name:     "a succeeded job is final",
		observed: with(ready, func(s *Observed) { s.Job.Phase = backupsv1alpha1.BackupJobSucceeded }),
		rule:     "Finished",
		verb:     statemachine.Idle,
	},
	{
		name: "a failed lock holder deletes its snapshot",
		observed: with(snapshotting, func(s *Observed) {
			s.Job.Phase = backupsv1alpha1.BackupJobFailed
			s.Queue.HoldsLock = true
		}),
		rule:   "CleanUp",
		verb:   statemachine.Do,
		action: "DeleteSnapshot",
	},
	{
		name:     "a run that waits for the lock has not started",
		observed: with(ready, notStarted, waitsForLock),
		rule:     "Queue",
		verb:     statemachine.Wait,
		reason:   backupsv1alpha1.ReasonWaitingForLock,
		message:  `RestoreJob "r"`,
	},
	{
		name: "the queue limit is a day",
		observed: with(ready, notStarted, waitsForLock, func(s *Observed) {
			s.Job.CreatedAt = noon.Add(-24 * time.Hour)
		}),
		rule:    "QueueLimit",
		verb:    statemachine.Fail,
		reason:  backupsv1alpha1.ReasonQueueLimitExceeded,
		message: `24h0m0s: RestoreJob "r"`,
	},
	{
		name:     "however old, it starts when the lock is free",
		observed: with(ready, notStarted, func(s *Observed) { s.Job.CreatedAt = noon.Add(-25 * time.Hour) }),
		rule:     "Start",
		verb:     statemachine.Persist,
		reason:   backupsv1alpha1.ReasonProgressing,
	},
	{
		name:     "scheduled runs are spread",
		observed: with(ready, notStarted, waitsForLock, func(s *Observed) { s.Job.NotBefore = noon.Add(time.Minute) }),
		rule:     "Window",
		verb:     statemachine.Wait,
		reason:   backupsv1alpha1.ReasonWaitingForWindow,
		message:  "12:01",
	},
	{
		name:     "the slot in the window has come",
		observed: with(ready, notStarted, func(s *Observed) { s.Job.NotBefore = noon }),
		rule:     "Start",
		verb:     statemachine.Persist,
		reason:   backupsv1alpha1.ReasonProgressing,
	},
	{
		name:     "startedAt is saved first",
		observed: with(ready, notStarted),
		rule:     "Start",
		verb:     statemachine.Persist,
		reason:   backupsv1alpha1.ReasonProgressing,
	},
	{
		name:     "the clock starts although the class is missing",
		observed: with(ready, notStarted, withResolution(ClassMissing)),
		rule:     "Start",
		verb:     statemachine.Persist,
		reason:   backupsv1alpha1.ReasonProgressing,
	},
	{
		name: "stored",
		observed: with(stored, func(s *Observed) {
			s.Backup.Exists = true
			s.Backup.Owned = true
			s.Backup.Ready = true
		}),
		rule:    "Succeeded",
		verb:    statemachine.Succeed,
		reason:  backupsv1alpha1.ReasonSucceeded,
		message: "nightly",
	},
	{
		name: "a Ready Backup is a success however late it is noticed",
		observed: with(stored, atDeadline, func(s *Observed) {
			s.Snapshot.FinishedAt = noon
			s.Backup.Exists = true
			s.Backup.Owned = true
			s.Backup.Ready = true
		}),
		rule:   "Succeeded",
		verb:   statemachine.Succeed,
		reason: backupsv1alpha1.ReasonSucceeded,
	},
	{
		name:     "the deadline ends the wait for the operator",
		observed: with(snapshotting, atDeadline),
		rule:     "Deadline",
		verb:     statemachine.Fail,
		reason:   backupsv1alpha1.ReasonDeadlineExceeded,
		message:  "45m",
	},
	{
		name:     "the deadline reports the blocker",
		observed: with(ready, atDeadline, func(s *Observed) { s.Credentials.State = CredentialsMissing }),
		rule:     "Deadline",
		verb:     statemachine.Fail,
		reason:   backupsv1alpha1.ReasonDeadlineExceeded,
		message:  "WaitingForSlot: full",
	},
	{
		name:     "the snapshot completed after the deadline",
		observed: with(stored, atDeadline, func(s *Observed) { s.Snapshot.FinishedAt = noon.Add(time.Second) }),
		rule:     "Deadline",
		verb:     statemachine.Fail,
		reason:   backupsv1alpha1.ReasonDeadlineExceeded,
	},
	{
		name: "a future startedAt does not prevent the deadline",
		observed: with(snapshotting, func(s *Observed) {
			s.Job.CreatedAt = noon.Add(-24*time.Hour - 45*time.Minute)
			s.Job.StartedAt = noon.AddDate(1, 0, 0)
		}),
		rule:   "Deadline",
		verb:   statemachine.Fail,
		reason: backupsv1alpha1.ReasonDeadlineExceeded,
	},
	{
		name: "a startedAt before the creation does not expire the job",
		observed: with(ready, func(s *Observed) {
			s.Job.StartedAt = noon.AddDate(-1, 0, 0)
			s.Job.CreatedAt = noon.Add(-44 * time.Minute)
		}),
		rule:   "CreateSnapshot",
		verb:   statemachine.Do,
		action: "CreateSnapshot",
		reason: backupsv1alpha1.ReasonSnapshotRunning,
	},
	{
		name: "a future creationTimestamp does not prevent the deadline",
		observed: with(snapshotting, atDeadline, func(s *Observed) {
			s.Job.CreatedAt = noon.AddDate(1, 0, 0)
		}),
		rule:   "Deadline",
		verb:   statemachine.Fail,
		reason: backupsv1alpha1.ReasonDeadlineExceeded,
	},
	{
		name:     "a snapshot that was complete in time is kept",
		observed: with(stored, atDeadline, func(s *Observed) { s.Snapshot.FinishedAt = noon.Add(-time.Second) }),
		rule:     "StoreBackup",
		verb:     statemachine.Succeed,
		action:   "StoreBackup",
		reason:   backupsv1alpha1.ReasonSucceeded,
		message:  "nightly",
	},

	{
		name:     "a foreign snapshot is not adopted",
		observed: with(snapshotting, func(s *Observed) { s.Snapshot.Owned = false }),
		rule:     "SnapshotForeign",
		verb:     statemachine.Fail,
		reason:   backupsv1alpha1.ReasonSnapshotForeign,
		message:  "nightly-0a1b2c3d",
	},
	{
		name:     "the snapshot was deleted manually",
		observed: with(snapshotting, func(s *Observed) { s.Snapshot = SnapshotFacts{Name: "x", Requested: true} }),
		rule:     "SnapshotGone",
		verb:     statemachine.Fail,
		action:   "RecordCancelled",
		reason:   backupsv1alpha1.ReasonSnapshotGone,
	},
	{
		name:     "the snapshot is being deleted",
		observed: with(snapshotting, func(s *Observed) { s.Snapshot.Deleting = true }),
		rule:     "SnapshotGone",
		verb:     statemachine.Fail,
		action:   "RecordCancelled",
		reason:   backupsv1alpha1.ReasonSnapshotGone,
	},
	{
		name:     "a complete snapshot that is being deleted is still stored",
		observed: with(stored, func(s *Observed) { s.Snapshot.Deleting = true }),
		rule:     "StoreBackup",
		verb:     statemachine.Succeed,
		action:   "StoreBackup",
		reason:   backupsv1alpha1.ReasonSucceeded,
		message:  "nightly",
	},
	{
		name: "the operator failed",
		observed: with(snapshotting, func(s *Observed) {
			s.Snapshot.Phase = etcdv1alpha2.SnapshotFailed
			s.Snapshot.Detail = "JobFailed: no luck"
			s.Snapshot.Held = true
		}),
		rule:    "SnapshotFailed",
		verb:    statemachine.Fail,
		reason:  backupsv1alpha1.ReasonSnapshotFailed,
		message: "JobFailed: no luck",
	},
	{
		name:     "the artifact is invalid",
		observed: with(stored, func(s *Observed) { s.Snapshot.Invalid = "no checksum" }),
		rule:     "ArtifactInvalid",
		verb:     statemachine.Fail,
		reason:   backupsv1alpha1.ReasonArtifactInvalid,
		message:  "no checksum",
	},
	{
		name:     "the Backup's name was taken meanwhile",
		observed: with(stored, func(s *Observed) { s.Backup.Exists = true }),
		rule:     "BackupTaken",
		verb:     statemachine.Fail,
		reason:   backupsv1alpha1.ReasonBackupExists,
		message:  "nightly",
	},
	{
		name:     "complete",
		observed: stored,
		rule:     "StoreBackup",
		verb:     statemachine.Succeed,
		action:   "StoreBackup",
		reason:   backupsv1alpha1.ReasonSucceeded,
		message:  "nightly",
	},
	{
		name: "a Backup without status",
		observed: with(stored, func(s *Observed) {
			s.Backup.Exists = true
			s.Backup.Owned = true
		}),
		rule:    "StoreBackup",
		verb:    statemachine.Succeed,
		action:  "StoreBackup",
		reason:  backupsv1alpha1.ReasonSucceeded,
		message: "nightly",
	},
	{
		name: "a slow snapshot reports the operator's message",
		observed: with(snapshotting, func(s *Observed) {
			s.Snapshot.CreatedAt = noon.Add(-30 * time.Second)
			s.Snapshot.Detail = "JobRunning: still at it"
		}),
		rule:    "SnapshotSlow",
		verb:    statemachine.Wait,
		reason:  backupsv1alpha1.ReasonSnapshotRunning,
		message: "JobRunning: still at it",
	},
	{
		name: "the operator ignores the snapshot",
		observed: with(snapshotting, func(s *Observed) {
			s.Snapshot.CreatedAt = noon.Add(-time.Hour)
			s.Snapshot.Phase = ""
		}),
		rule:    "SnapshotSlow",
		verb:    statemachine.Wait,
		reason:  backupsv1alpha1.ReasonSnapshotPending,
		message: "check that it is running",
	},
	{
		name:     "the snapshot is in progress",
		observed: snapshotting,
		rule:     "SnapshotRunning",
		verb:     statemachine.Wait,
		reason:   backupsv1alpha1.ReasonSnapshotRunning,
		message:  "nightly-0a1b2c3d",
	},
	{
		name:     "created, but the status was not written",
		observed: with(snapshotting, func(s *Observed) { s.Snapshot.Requested = false }),
		rule:     "SnapshotRunning",
		verb:     statemachine.Wait,
		reason:   backupsv1alpha1.ReasonSnapshotRunning,
	},
	{
		name:     "a class that changes after the start changes nothing",
		observed: with(snapshotting, withResolution(UnsupportedStrategy)),
		rule:     "SnapshotRunning",
		verb:     statemachine.Wait,
		reason:   backupsv1alpha1.ReasonSnapshotRunning,
	},

	{
		name:     "a Backup of that name is there before the start",
		observed: with(ready, func(s *Observed) { s.Backup.Exists = true }),
		rule:     "BackupExists",
		verb:     statemachine.Fail,
		reason:   backupsv1alpha1.ReasonBackupExists,
	},
	{
		name:     "the class is awaited",
		observed: with(ready, withResolution(ClassMissing)),
		rule:     "AwaitClass",
		verb:     statemachine.Wait,
		reason:   backupsv1alpha1.ReasonWaitingForBackupClass,
		message:  "daily",
	},
	{
		name:     "the class never appears",
		observed: with(ready, atBootstrapLimit, withResolution(ClassMissing)),
		rule:     "ClassNotFound",
		verb:     statemachine.Fail,
		reason:   backupsv1alpha1.ReasonBackupClassNotFound,
		message:  "daily",
	},
	{
		name: "no matching entry",
		observed: with(ready, withResolution(NoEntry), func(s *Observed) {
			s.Resolution.Message = "no entry for Etcd"
		}),
		rule:    "NoMatch",
		verb:    statemachine.Fail,
		reason:  backupsv1alpha1.ReasonNoMatchingStrategy,
		message: "no entry for Etcd",
	},
	{
		name:     "another driver started the job",
		observed: with(ready, atDeadline, withResolution(UnsupportedStrategy)),
		rule:     "OtherDriver",
		verb:     statemachine.Idle,
	},
	{
		name:     "an unsupported strategy",
		observed: with(ready, func(s *Observed) { s.Job.Claimed = true }, withResolution(UnsupportedStrategy)),
		rule:     "UnsupportedStrategy",
		verb:     statemachine.Fail,
		reason:   backupsv1alpha1.ReasonStrategyKindUnsupported,
		message:  "apiGroup strategy.backups.cozystack.io",
	},
	{
		name:     "the class name is invalid",
		observed: with(ready, withResolution(ClassMissing), invalidName),
		rule:     "ClassNotFound",
		verb:     statemachine.Fail,
		reason:   backupsv1alpha1.ReasonBackupClassNotFound,
		message:  "spec.backupClassName",
	},
	{
		name:     "the strategy name is invalid",
		observed: with(ready, withResolution(StrategyMissing), invalidName),
		rule:     "StrategyNotFound",
		verb:     statemachine.Fail,
		reason:   backupsv1alpha1.ReasonStrategyNotFound,
		message:  "strategyRef.name",
	},
	{
		name:     "the strategy is awaited",
		observed: with(ready, withResolution(StrategyMissing)),
		rule:     "AwaitStrategy",
		verb:     statemachine.Wait,
		reason:   backupsv1alpha1.ReasonWaitingForStrategy,
		message:  "s3",
	},
	{
		name:     "the strategy never appears",
		observed: with(ready, atBootstrapLimit, withResolution(StrategyMissing)),
		rule:     "StrategyNotFound",
		verb:     statemachine.Fail,
		reason:   backupsv1alpha1.ReasonStrategyNotFound,
		message:  "s3",
	},
	{
		name:     "the application is gone",
		observed: with(ready, func(s *Observed) { s.Application.Gone = true }),
		rule:     "ApplicationGone",
		action:   "PruneFailures",
		verb:     statemachine.Fail,
		reason:   backupsv1alpha1.ReasonApplicationNotFound,
		message:  "etcd",
	},
	{
		name: "bad template",
		observed: with(ready, func(s *Observed) {
			s.Destination = &observed.Problem{Reason: backupsv1alpha1.ReasonTemplateInvalid, Message: "no key x"}
		}),
		rule:    "DestinationInvalid",
		verb:    statemachine.Fail,
		reason:  backupsv1alpha1.ReasonTemplateInvalid,
		message: "no key x",
	},
	{
		name: "bad destination",
		observed: with(ready, func(s *Observed) {
			s.Destination = &observed.Problem{Reason: backupsv1alpha1.ReasonDestinationInvalid, Message: "no scheme"}
		}),
		rule:    "DestinationInvalid",
		verb:    statemachine.Fail,
		reason:  backupsv1alpha1.ReasonDestinationInvalid,
		message: "no scheme",
	},

	{
		name:     "the cluster is awaited",
		observed: with(ready, func(s *Observed) { s.Cluster = ClusterFacts{} }),
		rule:     "AwaitCluster",
		verb:     statemachine.Wait,
		reason:   backupsv1alpha1.ReasonClusterNotFound,
	},
	{
		name:     "the cluster is terminating",
		observed: with(ready, func(s *Observed) { s.Cluster.Deleting = true }),
		rule:     "ClusterDeleting",
		verb:     statemachine.Fail,
		reason:   backupsv1alpha1.ReasonClusterDeleting,
	},
	{
		name:     "the cluster is scaled to zero",
		observed: with(ready, func(s *Observed) { s.Cluster.Replicas = 0 }),
		rule:     "ScaledToZero",
		verb:     statemachine.Fail,
		reason:   backupsv1alpha1.ReasonClusterParked,
		message:  "replicas 0",
	},
	{
		name: "a scheduled run while scaled to zero",
		observed: with(ready, func(s *Observed) {
			s.Cluster.Replicas = 0
			s.Job.FromPlan = true
		}),
		rule:    "SkipScaledToZero",
		verb:    statemachine.Succeed,
		reason:  backupsv1alpha1.ReasonClusterParked,
		message: "skipped",
	},
	{
		name: "a corrupt member",
		observed: with(ready, noQuorum, func(s *Observed) {
			s.Cluster.Corrupt = true
			s.Cluster.CorruptMember = "etcd-1"
		}),
		rule:    "CorruptAlarm",
		verb:    statemachine.Fail,
		reason:  backupsv1alpha1.ReasonCorruptAlarm,
		message: "spec.member: etcd-1",
	},
	{
		name:     "an alarm during the snapshot",
		observed: with(snapshotting, noQuorum, func(s *Observed) { s.Cluster.Full = true }),
		rule:     "SnapshotUnreachable",
		verb:     statemachine.Fail,
		reason:   backupsv1alpha1.ReasonQuorumLost,
		message:  "NOSPACE",
	},
	{
		name: "all members are lost, and the operator reports nothing",
		observed: with(snapshotting, noQuorum, func(s *Observed) {
			s.Snapshot.CreatedAt = noon.Add(-2 * time.Minute)
		}),
		rule:    "SnapshotUnreachable",
		verb:    statemachine.Fail,
		reason:  backupsv1alpha1.ReasonQuorumLost,
		message: "is cancelled",
	},
	{
		name: "a short outage late in the snapshot",
		observed: with(snapshotting, noQuorum, func(s *Observed) {
			s.Snapshot.CreatedAt = noon.Add(-10 * time.Minute)
			s.Cluster.Quorum.LostAt = noon.Add(-time.Minute)
		}),
		rule:    "SnapshotSlow",
		verb:    statemachine.Wait,
		reason:  backupsv1alpha1.ReasonSnapshotRunning,
		message: "is unavailable",
	},
	{
		name:     "a short outage during the snapshot",
		observed: with(snapshotting, noQuorum, func(s *Observed) { s.Snapshot.CreatedAt = noon.Add(-time.Minute) }),
		rule:     "SnapshotSlow",
		verb:     statemachine.Wait,
		reason:   backupsv1alpha1.ReasonSnapshotRunning,
		message:  "is unavailable",
	},
	{
		name: "quorum is lost for longer than the grace period",
		observed: with(ready, noQuorum, func(s *Observed) {
			s.Cluster.Lost = etcdv1alpha2.ReasonQuorumLost
			s.Cluster.LostSince = noon.Add(-2 * time.Minute)
			s.Job.StartedAt = noon.Add(-2 * time.Minute)
		}),
		rule:    "QuorumLost",
		verb:    statemachine.Fail,
		reason:  backupsv1alpha1.ReasonQuorumLost,
		message: "1 of 3 voters are ready, 2 are needed",
	},
	{
		name: "a failed bootstrap has no grace period",
		observed: with(ready, noQuorum, func(s *Observed) {
			s.Cluster.Lost = etcdv1alpha2.ReasonBootstrapFailed
			s.Cluster.LostSince = noon
		}),
		rule:   "QuorumLost",
		verb:   statemachine.Fail,
		reason: backupsv1alpha1.ReasonQuorumLost,
	},
	{
		name: "quorum is lost within the grace period",
		observed: with(ready, noQuorum, func(s *Observed) {
			s.Cluster.Lost = etcdv1alpha2.ReasonQuorumLost
			s.Cluster.LostSince = noon.Add(-time.Minute)
		}),
		rule:    "AwaitQuorum",
		verb:    statemachine.Wait,
		reason:  backupsv1alpha1.ReasonWaitingForQuorum,
		message: "1 of 3 voters are ready, 2 are needed",
	},
	{
		name:     "no quorum, and no report from the operator",
		observed: with(ready, noQuorum),
		rule:     "AwaitQuorum",
		verb:     statemachine.Wait,
		reason:   backupsv1alpha1.ReasonWaitingForQuorum,
	},
	{
		name: "ready voters override the operator's report",
		observed: with(ready, func(s *Observed) {
			s.Cluster.Lost = etcdv1alpha2.ReasonQuorumLost
			s.Cluster.LostSince = noon.Add(-time.Hour)
		}),
		rule:   "CreateSnapshot",
		verb:   statemachine.Do,
		action: "CreateSnapshot",
		reason: backupsv1alpha1.ReasonSnapshotRunning,
	},
	{
		name:     "credentials are awaited",
		observed: with(ready, func(s *Observed) { s.Credentials.State = CredentialsMissing }),
		rule:     "AwaitCredentials",
		verb:     statemachine.Wait,
		reason:   backupsv1alpha1.ReasonWaitingForCredentials,
		message:  "creds",
	},
	{
		name: "credentials without a key",
		observed: with(ready, func(s *Observed) {
			s.Credentials.State = CredentialsInvalid
			s.Credentials.Message = "key AWS_ACCESS_KEY_ID"
		}),
		rule:    "CredentialsInvalid",
		verb:    statemachine.Fail,
		reason:  backupsv1alpha1.ReasonCredentialsSecretInvalid,
		message: "AWS_ACCESS_KEY_ID",
	},
	{
		name:     "one at a time for an application",
		observed: with(ready, waitsForLock),
		rule:     "AwaitLock",
		verb:     statemachine.Wait,
		reason:   backupsv1alpha1.ReasonWaitingForLock,
		message:  `RestoreJob "r"`,
	},
	{
		name:     "the limit over all applications",
		observed: with(ready, func(s *Observed) { s.Queue.Running = 2 }),
		rule:     "NoSlot",
		verb:     statemachine.Wait,
		reason:   backupsv1alpha1.ReasonWaitingForSlot,
		message:  "at most 2",
	},
	{
		name: "the limit of a store",
		observed: with(ready, func(s *Observed) {
			s.Limits.MaxPerStore = 1
			s.Queue.RunningToStore = 1
			s.Queue.Store = "https://s3.example"
		}),
		rule:    "StoreBusy",
		verb:    statemachine.Wait,
		reason:  backupsv1alpha1.ReasonWaitingForSlot,
		message: "at most 1 at a time to https://s3.example",
	},
	{
		name:     "the limits of transfers",
		observed: with(ready, waitsForTransfer),
		rule:     "TransfersBusy",
		verb:     statemachine.Wait,
		reason:   backupsv1alpha1.ReasonWaitingForSlot,
		message:  "other transfers",
	},
	{
		name:     "a job that waits for a transfer holds no lock",
		observed: with(ready, waitsForTransfer, func(s *Observed) { s.Queue.HoldsLock = true }),
		rule:     "YieldLock",
		verb:     statemachine.Do,
		action:   "ReleaseLock",
		reason:   backupsv1alpha1.ReasonWaitingForSlot,
	},
	{
		name:     "nothing blocks the job",
		observed: ready,
		rule:     "CreateSnapshot",
		verb:     statemachine.Do,
		action:   "CreateSnapshot",
		reason:   backupsv1alpha1.ReasonSnapshotRunning,
	},
	{
		name:     "no rule applies",
		observed: with(ready, func(s *Observed) { s.Credentials = CredentialsFacts{} }),
		rule:     "",
		verb:     statemachine.Wait,
		reason:   backupsv1alpha1.ReasonInternalError,
	},
}

func TestDecide(t *testing.T) {
	for _, e := range examples {
		t.Run(e.name, func(t *testing.T) {
			d := Table.Decide(e.observed())
			require.Equal(t, e.rule, d.Rule)
			require.Equal(t, e.verb, d.Verb)
			require.Equal(t, e.action, d.Action.Name)
			require.Equal(t, e.reason, d.Reason)
			require.Contains(t, d.Message, e.message)
		})
	}
}

func TestDecideWarnsOnlyAboutUnusualWaits(t *testing.T) {
	usual := []string{"Window", "Queue", "AwaitLock", "NoSlot", "StoreBusy", "TransfersBusy", "SnapshotRunning", "TransferRunning"}
	for _, e := range examples {
		if e.verb == statemachine.Wait {
			require.Equal(t, !slices.Contains(usual, e.rule), isBlocked(Table.Decide(e.observed())), e.name)
		}
	}
}

func TestEveryRuleHasAnExample(t *testing.T) {
	for _, rule := range Table.Names() {
		require.True(t, slices.ContainsFunc(examples, func(e example) bool { return e.rule == rule }), rule)
	}
}

// For every combination of observed state: some rule applies, finished jobs are ignored, and nothing is created unless all its
// preconditions hold.
func TestDecideIsTotal(t *testing.T) {
	for s := range combinations {
		d := Table.Decide(s)
		if s.Job.Deleting || s.Job.Phase == backupsv1alpha1.BackupJobSucceeded {
			require.Equal(t, statemachine.Idle, d.Verb)
		}
		if s.Job.Phase == backupsv1alpha1.BackupJobFailed {
			require.Contains(t, []string{"", "DeleteSnapshot"}, d.Action.Name)
			require.Contains(t, []statemachine.Verb{statemachine.Idle, statemachine.Do}, d.Verb)
		}
		if d.Action.Name == "CreateSnapshot" {
			require.True(t, s.started(), "%+v", s)
			require.False(t, s.Snapshot.Exists, "%+v", s)
			require.False(t, s.Snapshot.Requested, "%+v", s)
			require.True(t, !s.Backup.Exists || s.Backup.Owned, "%+v", s)
			require.Equal(t, Resolved, s.Resolution.State, "%+v", s)
			require.True(t, s.Cluster.Quorum.CanServe(), "%+v", s)
			require.True(t, s.Now.Before(s.deadline()), "%+v", s)
		}
		if d.Verb == statemachine.Succeed && d.Action.Name == "" {
			require.True(t, s.Backup.Owned)
			require.True(t, s.Backup.Ready)
		}
		if d.Action.Name == "StoreBackup" {
			require.True(t, s.snapshotComplete())
			require.Empty(t, s.Snapshot.Invalid)
		}
		require.NotEqual(t, "", d.Rule, "%+v", s)
	}
}

// combinations yields the Cartesian product of a few values of each field.
func combinations(yield func(Observed) bool) {
	phases := []backupsv1alpha1.BackupJobPhase{
		"", backupsv1alpha1.BackupJobRunning, backupsv1alpha1.BackupJobSucceeded, backupsv1alpha1.BackupJobFailed,
	}
	starts := []time.Time{{}, noon.Add(-time.Minute), noon.Add(-31 * time.Minute), noon.Add(-time.Hour)}
	states := []Resolution{ClassMissing, NoEntry, UnsupportedStrategy, StrategyMissing, Resolved}
	snapshots := []SnapshotFacts{{}, {Requested: true}}
	for _, phase := range []etcdv1alpha2.EtcdSnapshotPhase{"", etcdv1alpha2.SnapshotPending, etcdv1alpha2.SnapshotStarted,
		etcdv1alpha2.SnapshotComplete, etcdv1alpha2.SnapshotFailed, "Unknown"} {
		for bits := range 8 {
			s := SnapshotFacts{
				Exists: true, Phase: phase, Requested: bits&1 != 0, Owned: bits&2 != 0, Deleting: bits&4 != 0, CreatedAt: noon,
				FinishedAt: noon.Add(-2 * time.Hour),
			}
			snapshots = append(snapshots, s)
		}
	}
	for _, phase := range phases {
		for _, start := range starts {
			for _, state := range states {
				for _, snapshot := range snapshots {
					for bits := range 32 {
						s := ready()
						s.Job.Phase = phase
						s.Job.StartedAt = start
						s.Resolution.State = state
						s.Snapshot = snapshot
						s.Job.Deleting = bits == 31
						s.Backup.Exists = bits&1 != 0
						s.Backup.Owned = bits&2 != 0
						s.Backup.Ready = bits&4 != 0
						if bits&8 != 0 {
							s.Cluster.Quorum.ReadyVoters = 0
						}
						if bits&16 != 0 {
							s.Snapshot.Invalid = "bad"
						}
						if !yield(s) {
							return
						}
					}
				}
			}
		}
	}
}

// STATES.md lists the rules in the table's order.
func TestStatesPage(t *testing.T) {
	page := tabletest.Page(t, Table)
	for _, e := range examples {
		if e.rule != "" {
			require.Contains(t, page, e.reason)
		}
	}
}
