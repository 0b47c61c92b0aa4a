// Package observed holds what is known of the objects around a tenant's etcd, as plain facts: rooms fill them in, and decisions are made from them.
package observed

import (
	"time"
)

// Problem is why something cannot be used.
type Problem struct{ Reason, Message string }

// Release is the HelmRelease.
type Release struct {
	Name      string
	Deleting  bool
	Suspended bool
	Finalizer bool   // ours
	Marked    bool   // our mark says that the suspension is this job's
	Busy      bool   // in the middle of a Helm action
	Unsafe    string // why a restore must not rely on it
	// Helm names the Helm release, as namespace/name, while it is installed; empty where nothing is.
	Helm string
	// UninstallSince is when this controller let a release that is being deleted run again; zero before that. UninstallTime is what Flux then gets.
	UninstallSince time.Time
	UninstallTime  time.Duration
	Elsewhere      string // the release that manages the cluster from another namespace
}

// UninstallBy is when Flux is no longer waited for.
func (f *Release) UninstallBy() time.Time { return f.UninstallSince.Add(f.UninstallTime) }

// Cluster is the EtcdCluster.
type Cluster struct {
	UID        string
	Deleting   bool
	Finalizers []string
	CreatedAt  time.Time
	// Ours tells that this restore created it.
	Ours bool
	// Failed tells that this restore created it and is rolling back from it.
	Failed bool
	// Captured tells that the record holds it as it is now; meaningful before the deletion.
	Captured bool
	// StartsFrom is the key of the object that its data come from.
	StartsFrom string
	// Owned tells that its managed fields are as they should be; meaningful where Ours.
	Owned bool
	// DeadlineRaised tells that progressDeadlineSeconds is still the value that this restore needs.
	DeadlineRaised bool
	// Remembers tells that its list of what was restored has this restore; meaningful once that has succeeded.
	Remembers       bool
	ClusterID       string
	Replicas        int64
	ReadyMembers    int64
	Reconciled      bool // Progressing=False/Reconciled at the current generation
	BootstrapFailed string
	Unreachable     string // why the operator cannot reach it, in its words
	// QuotaBytes of its database.
	QuotaBytes int64
}

// Member is a member of the recreated cluster.
type Member struct {
	Name        string
	Host        string // under which it answers
	Ready       bool
	Voter       bool
	Credentials string // Secret that the Pod which restored the data refers to; empty for all but the first member
	// Defragmented tells that this restore has done so.
	Defragmented bool
	Etcd         Answer
}

// Answer is what a member itself says.
type Answer struct {
	Asked     bool
	Error     string
	ClusterID string
	MemberID  uint64
	HasLeader bool
	Version   string // of the running binary
	Revision  int64
	Applied   uint64 // raft index: how much of all that was ever written the member has
	Hash      uint32
	HashKnown bool // of the same revision as the other members'
	Alarms    []string
	Learner   bool
	Leads     bool
	DBSize    int64 // bytes allocated
	DBInUse   int64 // bytes used
	// Unauthorized reports that Error is a rejection of our credentials: the member itself is running.
	Unauthorized bool
	// Compacted tells that everything is deleted that the prepared copy has marked as compacted.
	Compacted bool
	// Keys that were live at the revision that the restored cluster started with.
	Keys      int64
	KeysKnown bool
}
