package gitops

import (
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/quorum"
)

// Observed is the state of one Etcd and its EtcdCluster, from which the rules decide.
type Observed struct {
	Name          string
	Deleting      bool
	DeleteCluster bool // the deletion policy is Delete
	HasFinalizer  bool
	Unreadable    string   // describes a field or annotation that cannot be parsed
	Restore       string   // describes a restore in progress, or the fence of a failed one
	InUse         string   // describes the control planes that block the deletion
	HadData       bool     // an EtcdCluster with data has existed
	Cluster       *Cluster // nil if there is none
	// Recreating is the name of an approved, unfinished request that recreates the cluster.
	Recreating string
	// RestoreAwaitsFlux reports that the restore waits for a Helm action, which may in turn wait for this Etcd.
	RestoreAwaitsFlux bool
	// Replaced reports that the EtcdCluster for which that request was created no longer exists.
	Replaced bool
	// Shrinks and Refused explain why the spec cannot be applied.
	Shrinks, Refused string
	// Overrides describes the committed values that are not rolled out, because of an autoscaler.
	Overrides []string
}

// Cluster is the state of the EtcdCluster.
type Cluster struct {
	Deleting       bool
	MetadataSynced bool   // it has the labels and annotations of setMetadata
	Started        bool   // etcd has started at least once
	BootstrapError string // the operator's message if the first member did not start in time
	Next           *Step  // nil if the spec is rolled out to every member
	Desired        int    // members
	Ready          int    // ready voters
	Present        int    // members that exist, ready or not
	// StaleTarget describes what the operator still creates members with, if that is not the spec.
	StaleTarget string
	// Obsolete is a request that has changed nothing, and that the spec no longer needs or whose denial has expired.
	Obsolete string
	// RootSecret is where the operator reads root's password, if the spec names another Secret.
	RootSecret string
}

// Step is the first part of the spec that is not fully rolled out.
type Step struct {
	Part          string // of the spec
	Upgrade       bool   // it is a new version, which waits until all members are ready
	Written       bool   // the EtcdCluster has it, but the members do not
	NeedsRequest  bool   // this controller creates a request for it instead of writing it
	NoBackupClass string // why that request cannot be created
	// Uniform reports that all members run with the same previous value.
	Uniform bool
	Request *Request // the request that rolls it out; nil if there is none yet
	Policy  string   // annotation cozy-etcd.io/changes, unless that is Automatic
}

// Request is the state of an EtcdOpsRequest.
type Request struct {
	Name, Message  string
	Failed         bool // or denied
	AwaitsApproval bool
	Automatic      bool   // the controller approves it
	Withheld       string // why the controller has not approved it yet
	Recreates      bool   // it recreates the cluster
	Recorded       bool   // its end is in the status history of the current generation
}

func (s Observed) next() *Step { return s.Cluster.Next }

// requestFailed reports whether the request for the next part has failed or was denied.
func (s Observed) requestFailed() bool {
	return s.next() != nil && s.next().Request != nil && s.next().Request.Failed
}

// requestMissing reports whether this controller still has to create the request for the next part, and may do so.
func (s Observed) requestMissing() bool {
	return s.next() != nil && s.next().NeedsRequest && s.next().Request == nil && s.next().Policy != opsv1alpha1.ChangesOff
}

// awaitsConfirmation reports whether the next part needs downtime that no user has approved.
func (s Observed) awaitsConfirmation() bool {
	return s.next() != nil && s.next().Request != nil && s.next().Request.Recreates
}

// incomplete reports whether members are still to be added or removed.
func (s Observed) incomplete() bool {
	return s.Cluster.Ready < s.Cluster.Desired || s.Cluster.Present > s.Cluster.Desired
}

// awaitsMembers reports whether the operator has to catch up before the next part is written, or before the spec counts as rolled out.
func (s Observed) awaitsMembers() bool {
	if s.next() == nil {
		return s.incomplete() || s.Cluster.StaleTarget != ""
	}
	return s.incomplete() && s.next().Upgrade && !s.next().Written
}

func (s Observed) hasQuorum() bool { return s.Cluster.Ready >= quorum.Of(s.Cluster.Desired) }
