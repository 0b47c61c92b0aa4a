package backupjob

import (
	"slices"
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
	Destination *observed.Problem // nil: rendered and valid
	Cluster     ClusterFacts
	Credentials CredentialsFacts
	Queue       QueueFacts
	Snapshot    SnapshotFacts
	Backup      BackupFacts
}

// Limits bound the duration and concurrency of jobs.
type Limits struct {
	Deadline    time.Duration // of the job, from startedAt
	Bootstrap   time.Duration // how long a class or strategy may be absent, from startedAt
	QuorumGrace time.Duration // how long the operator must report a lost quorum before the job fails
	Queue       time.Duration // how long a job may wait for the lock before it starts, from its creation
	SlowAfter   time.Duration // how long a snapshot may take before it is diagnosed
	MaxRunning  int           // concurrent snapshots, over all namespaces
	MaxPerStore int           // concurrent snapshots to the job's store; 0 means unlimited
}

// JobFacts describe the BackupJob itself.
type JobFacts struct {
	Deleting  bool
	Phase     backupsv1alpha1.BackupJobPhase
	CreatedAt time.Time
	StartedAt time.Time // zero: not started
	Claimed   bool      // this controller has written its status
	FromPlan  bool      // it has a planRef
	NotBefore time.Time // its start time within schedule.window; zero means immediately
	Blocker   string    // reason and message of its Ready condition
}

// Resolution is the result of looking up the class and the strategy.
type Resolution string

// Resolutions.
const (
	ClassMissing        Resolution = "ClassMissing"
	NoEntry             Resolution = "NoEntry"
	UnsupportedStrategy Resolution = "UnsupportedStrategy" // not the Etcd strategy
	StrategyMissing     Resolution = "StrategyMissing"
	Resolved            Resolution = "Resolved"
)

// ResolutionFacts describe the class and the strategy.
type ResolutionFacts struct {
	State    Resolution
	Class    string
	Strategy string
	Kind     string // kind and group, for UnsupportedStrategy
	Message  string // for NoEntry
	// InvalidName reports that the missing object can never exist, for example because its name has capitals.
	InvalidName bool
}

// ApplicationFacts describe the application.
type ApplicationFacts struct {
	Name      string
	Supported bool // it is an Etcd of apps.cozystack.io; jobs of other kinds are ignored
	Gone      bool // it has no application object, HelmRelease or EtcdCluster
}

// ClusterFacts describe the EtcdCluster and its members.
type ClusterFacts struct {
	Found    bool
	Deleting bool
	Replicas int32
	Quorum   quorum.Verdict
	// Lost is the operator's reason why the cluster has been unavailable since LostSince, or empty.
	Lost      string
	LostSince time.Time
	// Full and Corrupt report etcd's alarms. They and EndedPods are read only if the cluster has no quorum.
	Full, Corrupt bool
	// CorruptMember names the member that the CORRUPT alarm was raised for, if that is known.
	CorruptMember string
	// EndedPods counts the member Pods in phase Succeeded or Failed.
	EndedPods int
}

// CredentialsState is the state of a Secret that the snapshot's Pod needs.
type CredentialsState string

// States of a Secret. The zero value means that it was not read.
const (
	CredentialsMissing CredentialsState = "Missing"
	CredentialsInvalid CredentialsState = "Invalid"
	CredentialsUsable  CredentialsState = "Usable"
)

// CredentialsFacts describe the first Secret that is missing or invalid, or else the last one.
type CredentialsFacts struct {
	State   CredentialsState
	Name    string
	Purpose string // what the Secret contains
	Message string // why it is invalid or was not copied; never contains a secret value
}

// QueueFacts describe competing jobs.
type QueueFacts struct {
	HoldsLock      bool   // this job holds the application's lock
	Ahead          string // the operation that holds it or is ahead in the queue
	Lease          string // name of the lock's Lease
	Running        int    // snapshots in progress, over all namespaces
	Store          string // the job's S3 endpoint, if the class limits snapshots per store
	RunningToStore int    // snapshots in progress to that endpoint
}

// SnapshotFacts describe the job's EtcdSnapshot.
type SnapshotFacts struct {
	Name       string
	Requested  bool // the job's status says that it was created
	Exists     bool // confirmed without a cache where it was requested
	Owned      bool // controlled by this job's UID
	Deleting   bool
	CreatedAt  time.Time
	Phase      etcdv1alpha2.EtcdSnapshotPhase
	Detail     string    // the operator's reason and message
	FinishedAt time.Time // zero: not finished, or unknown
	Invalid    string    // why the artifact of a complete snapshot is invalid
}

// BackupFacts describe the Backup that has the job's name.
type BackupFacts struct {
	Name   string
	Exists bool
	Owned  bool // it refers to this job's snapshot
	Ready  bool
}

func (s Observed) deadline() time.Time { return s.start().Add(s.Limits.Deadline) }

// maxClockSkew is the tolerated difference between the clocks of the controller and the API server.
const maxClockSkew = 5 * time.Minute

// start returns startedAt, clamped between the job's creation and its queue limit, so that a wrong controller clock neither expires a job
// at once nor keeps it forever. A creation time in the future is not used.
func (s Observed) start() time.Time {
	switch at := s.Job.StartedAt; {
	case s.Job.CreatedAt.IsZero(), s.Job.CreatedAt.After(s.Now.Add(maxClockSkew)):
		return at
	case at.Before(s.Job.CreatedAt.Add(-maxClockSkew)):
		return s.Job.CreatedAt
	case at.After(s.queueEnd()):
		return s.queueEnd()
	default:
		return at
	}
}

func (s Observed) started() bool { return !s.Job.StartedAt.IsZero() }

// startedByOtherDriver reports whether another driver started the job. That driver may be down only temporarily.
func (s Observed) startedByOtherDriver() bool {
	return s.Resolution.State == UnsupportedStrategy && s.started() && !s.Job.Claimed
}

// queued reports whether the job must wait for the lock before it starts.
func (s Observed) queued() bool { return !s.started() && s.Queue.Ahead != "" }

func (s Observed) queueEnd() time.Time { return s.Job.CreatedAt.Add(s.Limits.Queue) }

// bootstrapping reports whether a missing class or strategy is still awaited.
func (s Observed) bootstrapping() bool {
	return !s.Resolution.InvalidName && s.Now.Before(s.bootstrapEnd())
}

func (s Observed) bootstrapEnd() time.Time { return s.start().Add(s.Limits.Bootstrap) }

// hasSnapshot reports whether the snapshot has been created, even if it was deleted since.
func (s Observed) hasSnapshot() bool { return s.Snapshot.Requested || s.Snapshot.Exists }

// hasSourceAndDestination reports whether the cluster exists and the destination is valid.
func (s Observed) hasSourceAndDestination() bool {
	return s.Application.Supported && !s.Application.Gone && s.Cluster.Found && s.Destination == nil
}

func (s Observed) complete() bool {
	return s.Snapshot.Exists && s.Snapshot.Owned && s.Snapshot.Phase == etcdv1alpha2.SnapshotComplete
}

func (s Observed) unfinished() bool {
	return s.Snapshot.Exists && s.Snapshot.Phase != etcdv1alpha2.SnapshotComplete && s.Snapshot.Phase != etcdv1alpha2.SnapshotFailed
}

// completedInTime reports whether the snapshot completed before the deadline. It is then kept even if the controller was down.
func (s Observed) completedInTime() bool {
	return s.complete() && !s.Snapshot.FinishedAt.IsZero() && s.Snapshot.FinishedAt.Before(s.deadline())
}

// quorumLost reports whether the bootstrap failed, or the operator has reported an outage for longer than the grace period.
func (s Observed) quorumLost() bool {
	if s.Cluster.EndedPods > 0 {
		return false // the members return with their data when the Pods are recreated
	}
	switch s.Cluster.Lost {
	case "":
		return false
	case etcdv1alpha2.ReasonBootstrapFailed:
		return true
	default:
		return !s.Now.Before(s.Cluster.LostSince.Add(s.Limits.QuorumGrace))
	}
}

// unreachable reports that the Pod of a slow snapshot has no ready member to connect to, and that waiting will not change that. The members'
// own conditions count too, because the operator may leave the cluster's status unchanged after all members are lost.
func (s Observed) unreachable() bool {
	c := s.Cluster
	since := slices.MaxFunc([]time.Time{c.Quorum.LostAt, s.Snapshot.CreatedAt}, time.Time.Compare)
	silent := c.EndedPods == 0 && !s.Now.Before(since.Add(s.Limits.QuorumGrace))
	return s.unfinished() && c.Found && !c.Quorum.CanServe() && (c.Full || c.Corrupt || silent || s.quorumLost())
}

func (s Observed) slotsFull() bool { return s.Queue.Running >= s.Limits.MaxRunning || s.storeFull() }

func (s Observed) storeFull() bool {
	return s.Limits.MaxPerStore > 0 && s.Queue.RunningToStore >= s.Limits.MaxPerStore
}
