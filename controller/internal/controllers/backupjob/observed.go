package backupjob

import (
	"time"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/quorum"
)

// Observed is the state of one BackupJob. Fields that cannot affect the decision are not read, and are zero.
type Observed struct {
	Now         time.Time
	Limits      Limits
	Job         JobFacts
	Resolution  ResolutionFacts
	Application ApplicationFacts
	// Destination says why the destination cannot be rendered or is invalid. It is nil if there is no such problem.
	Destination *observed.Problem
	Cluster     ClusterFacts
	Credentials CredentialsFacts
	Queue       QueueFacts
	Snapshot    SnapshotFacts
	Transfer    TransferFacts
	Backup      BackupFacts
}

// Limits bound the duration and concurrency of jobs.
type Limits struct {
	// Deadline is how long a job may take, counted from its startedAt.
	Deadline time.Duration
	// Bootstrap is how long a job waits for a missing class or strategy, counted from its startedAt.
	Bootstrap time.Duration
	// QuorumGrace is how long the operator must report a lost quorum before the job fails.
	QuorumGrace time.Duration
	// Queue is how long a job may wait for the lock before it starts, counted from its creation.
	Queue time.Duration
	// SlowAfter is how long a snapshot may take before it is diagnosed.
	SlowAfter time.Duration
	// MaxRunning limits the concurrent snapshots of all namespaces.
	MaxRunning int
	// MaxPerStore limits the concurrent snapshots to the job's store. 0 means unlimited.
	MaxPerStore int
}

// JobFacts describe the BackupJob itself.
type JobFacts struct {
	Deleting  bool
	Phase     backupsv1alpha1.BackupJobPhase
	CreatedAt time.Time
	// StartedAt is zero if the job has not started.
	StartedAt time.Time
	// Claimed is true if this controller has started the job, or has continued it for another driver.
	Claimed bool
	// FromPlan is true if the job has a planRef.
	FromPlan bool
	// NotBefore is the job's start time within schedule.window. Zero means immediately.
	NotBefore time.Time
	// FollowsRestore means that a restore has requested the run.
	FollowsRestore bool
	// Blocker is what the job last waited for: the reason and message of its Ready condition.
	Blocker string
}

// Resolution is the result of looking up the class and the strategy.
type Resolution string

const (
	// ClassMissing means that the job's BackupClass does not exist.
	ClassMissing Resolution = "ClassMissing"
	// NoEntry means that no entry of the class matches the application.
	NoEntry Resolution = "NoEntry"
	// UnsupportedStrategy means that the entry names a strategy of another kind than Etcd.
	UnsupportedStrategy Resolution = "UnsupportedStrategy"
	// StrategyMissing means that the entry names an Etcd strategy that does not exist.
	StrategyMissing Resolution = "StrategyMissing"
	// Resolved means that the class and its Etcd strategy were found.
	Resolved Resolution = "Resolved"
)

// ResolutionFacts describe the class and the strategy.
type ResolutionFacts struct {
	State    Resolution
	Class    string
	Strategy string
	// Kind is the strategy's kind and group, if the state is UnsupportedStrategy.
	Kind string
	// Message explains the state NoEntry.
	Message string
	// InvalidName is true if the missing object can never exist, for example because its name has capitals.
	InvalidName bool
}

// ApplicationFacts describe the application.
type ApplicationFacts struct {
	Name string
	// Supported is true for an Etcd of apps.cozystack.io. The jobs of other kinds are ignored.
	Supported bool
	// Gone is true if there is no application object, HelmRelease or EtcdCluster.
	Gone bool
}

// ClusterFacts describe the EtcdCluster and its members.
type ClusterFacts struct {
	Found    bool
	Deleting bool
	Replicas int32
	Quorum   quorum.Verdict
	// SpecOwner decides how a remedy changes the spec.
	SpecOwner observed.SpecOwner
	// Lost is the operator's reason why the cluster has been unavailable since LostSince, or empty.
	Lost      string
	LostSince time.Time

	// The remaining fields are read only if the cluster has no quorum.

	// Full is true if etcd's NOSPACE alarm is on.
	Full bool
	// Corrupt is true if etcd's CORRUPT alarm is on.
	Corrupt bool
	// CorruptMember names the member to replace, if that repairs the etcd.
	CorruptMember string
	// EndedPods counts the member Pods in phase Succeeded or Failed.
	EndedPods int
}

// CredentialsState is the state of a Secret that the snapshot's Pod needs.
type CredentialsState string

// These are the states of a Secret. The zero value means that the Secret was not read.
const (
	CredentialsMissing CredentialsState = "Missing"
	CredentialsInvalid CredentialsState = "Invalid"
	CredentialsUsable  CredentialsState = "Usable"
)

// CredentialsFacts describe the first Secret that is missing or invalid. If all are usable, they describe the last one.
type CredentialsFacts struct {
	State CredentialsState
	Name  string
	// Purpose says what the Secret contains.
	Purpose string
	// Message says why the Secret is invalid or was not copied. It never contains a secret value.
	Message string
}

// QueueFacts describe competing jobs.
type QueueFacts struct {
	// HoldsLock is true if this job holds the application's lock.
	HoldsLock bool
	// Ahead describes the operation that holds the lock or is ahead in the queue, if there is one.
	Ahead string
	// Lease is the name of the lock's Lease.
	Lease string
	// Running is how many slots the other snapshots of all namespaces take.
	Running int
	// Store is the job's S3 endpoint, if the class limits the snapshots per store.
	Store string
	// RunningToStore is how many slots the other snapshots to that endpoint take.
	RunningToStore int
	// TransfersFull is true if the job needs a transfer, and the other transfers leave no slot for it.
	TransfersFull bool
}

// SnapshotFacts describe the job's EtcdSnapshot.
type SnapshotFacts struct {
	Name string
	// Requested is true if the job's status says that the snapshot was created.
	Requested bool
	// Exists is true if the snapshot was found. The API server confirms the absence of a requested snapshot.
	Exists bool
	// Owned is true if the snapshot's controller is this job, by UID.
	Owned bool
	// Held is true if the EtcdCluster is a second owner, so that the snapshot would outlive the job.
	Held      bool
	Deleting  bool
	CreatedAt time.Time
	Phase     etcdv1alpha2.EtcdSnapshotPhase
	// Detail is the operator's reason and message, followed by the diagnosis of a slow or failed snapshot.
	Detail string
	// FinishedAt is when the snapshot completed. It is zero if it has not, or if the time is unknown.
	FinishedAt time.Time
	// Invalid says why the artifact of a complete snapshot is invalid.
	Invalid string
	// URI is where a complete snapshot was uploaded.
	URI string
}

// TransferState is the state of the controller's own transfer of a snapshot.
type TransferState string

// These are the states of a transfer. The zero value means that this process has none for the job.
const (
	TransferRunning TransferState = "Running"
	TransferFailed  TransferState = "Failed"
	// TransferStored means that the transfer has created the Backup.
	TransferStored TransferState = "Stored"
)

// TransferFacts describe what takes the place of the EtcdSnapshot for a private store.
type TransferFacts struct {
	// Private is true if the job's destination is in a private store. It is read only before the transfer.
	Private bool
	State   TransferState
	Failure observed.Problem
}

// BackupFacts describe the Backup that has the job's name.
type BackupFacts struct {
	Name   string
	Exists bool
	// Owned is true if the Backup refers to this job's snapshot.
	Owned bool
	Ready bool
}

// maxClockSkew is the tolerated difference between the clocks of the controller and the API server.
const maxClockSkew = 5 * time.Minute

// startTime returns the time from which the job's timeouts count. That is its startedAt, clamped between its creation
// and the end of its queue limit. Without these bounds, a wrong controller clock could expire a job at once or keep it
// forever.
func (s Observed) startTime() time.Time {
	startedAt := s.Job.StartedAt
	createdAt := s.Job.CreatedAt
	createdInFuture := createdAt.After(s.Now.Add(maxClockSkew))
	if createdAt.IsZero() || createdInFuture {
		// A creation time that is missing or in the future cannot serve as a bound.
		return startedAt
	}
	if startedAt.Before(createdAt.Add(-maxClockSkew)) {
		return createdAt
	}
	if startedAt.After(s.queueEnd()) {
		return s.queueEnd()
	}
	return startedAt
}

func (s Observed) deadline() time.Time { return s.startTime().Add(s.Limits.Deadline) }

// queueEnd returns when a job fails if it has not been able to start.
func (s Observed) queueEnd() time.Time { return s.Job.CreatedAt.Add(s.Limits.Queue) }

// bootstrapEnd returns when a job fails if its class or strategy is still missing.
func (s Observed) bootstrapEnd() time.Time { return s.startTime().Add(s.Limits.Bootstrap) }

// hasReached reports whether the current time is t or later.
func (s Observed) hasReached(t time.Time) bool { return !s.Now.Before(t) }

func (s Observed) started() bool { return !s.Job.StartedAt.IsZero() }

// queued reports whether the job must wait for the lock before it starts.
func (s Observed) queued() bool { return !s.started() && s.Queue.Ahead != "" }

// bootstrapping reports whether the job still waits for a class or strategy that is missing.
func (s Observed) bootstrapping() bool {
	return !s.Resolution.InvalidName && s.Now.Before(s.bootstrapEnd())
}

// hasSourceAndDestination reports whether the cluster exists and the destination is valid.
func (s Observed) hasSourceAndDestination() bool {
	applicationExists := s.Application.Supported && !s.Application.Gone
	return applicationExists && s.Cluster.Found && s.Destination == nil
}

// hasSnapshot reports whether the snapshot has been created, even if it was deleted since.
func (s Observed) hasSnapshot() bool { return s.Snapshot.Requested || s.Snapshot.Exists }

// snapshotComplete reports whether the operator has stored the job's own snapshot.
func (s Observed) snapshotComplete() bool {
	return s.Snapshot.Exists && s.Snapshot.Owned && s.Snapshot.Phase == etcdv1alpha2.SnapshotComplete
}

// snapshotUnfinished reports whether the snapshot exists, and is neither complete nor failed.
func (s Observed) snapshotUnfinished() bool {
	return s.Snapshot.Exists && !isFinalPhase(s.Snapshot.Phase)
}

func isFinalPhase(phase etcdv1alpha2.EtcdSnapshotPhase) bool {
	return phase == etcdv1alpha2.SnapshotComplete || phase == etcdv1alpha2.SnapshotFailed
}

// hasForeignBackup reports whether a Backup of another snapshot has the job's name.
func (s Observed) hasForeignBackup() bool { return s.Backup.Exists && !s.Backup.Owned }

// lacksQuorum reports whether too few voters are ready to serve a snapshot.
func (s Observed) lacksQuorum() bool { return !s.Cluster.Quorum.CanServe() }

// outageIsLasting reports whether the cluster's bootstrap has failed, or the operator has reported an outage for longer
// than the grace period.
func (s Observed) outageIsLasting() bool {
	if s.Cluster.EndedPods > 0 {
		// The members return with their data when the Pods are recreated.
		return false
	}
	switch s.Cluster.Lost {
	case "":
		return false
	case etcdv1alpha2.ReasonBootstrapFailed:
		return true
	default:
		return s.hasReached(s.quorumGraceEnd())
	}
}

// quorumGraceEnd returns when an outage that the operator reports counts as lasting. It counts from the job's start at
// the earliest, because LostSince may be the time at which the cluster was scaled to zero, although it is starting now.
func (s Observed) quorumGraceEnd() time.Time {
	since := s.Cluster.LostSince
	if start := s.startTime(); start.After(since) {
		since = start
	}
	return since.Add(s.Limits.QuorumGrace)
}

// slotsFull reports whether one of the limits leaves no slot for the job's snapshot.
func (s Observed) slotsFull() bool {
	return s.globalSlotsFull() || s.storeSlotsFull() || s.Queue.TransfersFull
}

// holdsLockWithoutSlot reports whether a job has lost its transfer in a restart, and other jobs have taken the slots.
func (s Observed) holdsLockWithoutSlot() bool {
	return s.Transfer.Private && s.Queue.HoldsLock && s.slotsFull()
}

func (s Observed) globalSlotsFull() bool { return s.Queue.Running >= s.Limits.MaxRunning }

func (s Observed) storeSlotsFull() bool {
	return s.Limits.MaxPerStore > 0 && s.Queue.RunningToStore >= s.Limits.MaxPerStore
}
