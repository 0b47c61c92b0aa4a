// Package observed defines plain facts about a tenant's etcd and the objects around it. The packages that talk to the
// cluster fill them in, and rules decide from them.
package observed

import (
	"strings"
	"time"
)

// Problem explains why something cannot be used.
type Problem struct{ Reason, Message string }

// Obstacle is a problem that refuses a restore. It is stored in checkpoints and reports.
type Obstacle struct {
	Reason  string `json:"reason"`
	Message string `json:"message"`
	// Inconclusive means that admission has refused the controller a write that another program would make.
	Inconclusive bool `json:"inconclusive,omitempty"`
}

// String returns one line, even if a webhook's message has several.
func (o Obstacle) String() string {
	return o.Reason + ": " + strings.Join(strings.Fields(o.Message), " ")
}

// Release is the HelmRelease.
type Release struct {
	Name           string
	Deleting       bool
	Suspended      bool
	Finalizer      bool   // has our finalizer
	SuspendedByJob bool   // our annotation attributes the suspension to this job
	Busy           bool   // the restore has to wait for a Helm action
	Unsafe         string // why a restore must not rely on it
	// Helm is the namespace/name of the Helm release, or empty if it is not installed.
	Helm string
	// UninstallSince is when this controller resumed a release that is being deleted, or zero. From then on, Flux has
	// UninstallTimeout to uninstall the release.
	UninstallSince   time.Time
	UninstallTimeout time.Duration
	ForeignRelease   string // the release that manages the cluster from another namespace
}

// UninstallDeadline returns when to stop waiting for Flux.
func (r *Release) UninstallDeadline() time.Time { return r.UninstallSince.Add(r.UninstallTimeout) }

// Cluster is the EtcdCluster.
type Cluster struct {
	Name       string
	UID        string
	Deleting   bool
	Finalizers []string
	CreatedAt  time.Time
	// CreatedByJob reports that this restore created it.
	CreatedByJob bool
	// Failed reports that this restore created it and is rolling it back.
	Failed bool
	// Captured reports that the restore's checkpoint holds the cluster's current state. It is meaningful only before
	// the deletion.
	Captured bool
	// SourceKey is the key of the snapshot that it is bootstrapped from.
	SourceKey string
	// FieldsOwned reports that its fields have the intended field managers. It is meaningful only with CreatedByJob.
	FieldsOwned bool
	// DeadlineRaised reports that progressDeadlineSeconds still has the value that this restore needs.
	DeadlineRaised bool
	// RestoreListed reports that its restore history includes this restore. It is meaningful only after success.
	RestoreListed   bool
	ClusterID       string
	Replicas        int64
	ReadyMembers    int64
	Reconciled      bool // Progressing=False/Reconciled at the current generation
	BootstrapFailed string
	Unreachable     string // the operator's explanation of why it cannot reach the cluster
	// QuotaBytes is the database quota.
	QuotaBytes int64
}

// Member is a member of the recreated cluster.
type Member struct {
	Name        string
	Host        string // DNS name
	Ready       bool
	Voter       bool
	Credentials string // Secret used by the Pod that restored the data; set only for the first member
	// Defragmented reports that this restore has defragmented it.
	Defragmented bool
	Etcd         MemberStatus
}

// MemberStatus is what a member reports about itself.
type MemberStatus struct {
	Queried   bool
	Error     string
	ClusterID string
	MemberID  uint64
	HasLeader bool
	Version   string // of the running binary
	Revision  int64
	Applied   uint64 // index of the last applied raft entry
	Hash      uint32
	HashKnown bool // Hash is comparable with those of the other members
	Alarms    []string
	Learner   bool
	IsLeader  bool
	DBSize    int64 // bytes allocated
	DBInUse   int64 // bytes used
	// Unauthorized reports that Error is a rejection of our credentials: the member itself is running.
	Unauthorized bool
	// Compacted reports that the member has deleted all revisions that the staged snapshot marks as compacted.
	Compacted bool
	// Keys is the number of keys at the restored cluster's initial revision.
	Keys      int64
	KeysKnown bool
	// CommonKeys is the number of keys at a later revision that all members have. Clients may have written by then, so
	// it can be compared only with that of another member.
	CommonKeys      int64
	CommonKeysKnown bool
}
