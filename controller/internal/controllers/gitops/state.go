package gitops

import (
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/quorum"
)

// Observed is the state of one Etcd and its EtcdCluster, from which the rules decide.
type Observed struct {
	Name     string
	Deleting bool
	// DeleteCluster reports that the deletion policy is Delete.
	DeleteCluster bool
	HasFinalizer  bool
	// Unreadable describes a field or annotation that cannot be parsed.
	Unreadable string
	// ClusterInRelease reports that the Helm release of a deleted Etcd contains the EtcdCluster.
	ClusterInRelease bool
	// ReleaseError says why ClusterInRelease is unknown. It is empty if a user has allowed the deletion.
	ReleaseError string
	// InUse describes the control planes that block the deletion. It is set only if there is a cluster.
	InUse string
	// HadData reports that an EtcdCluster with data has existed.
	HadData bool
	// Cluster is nil if there is no EtcdCluster.
	Cluster *Cluster

	// Restore describes a restore in progress. It also describes a failed restore that has left no cluster, because
	// that restore still forbids a new cluster.
	Restore string
	// RestoreAwaitsFlux reports that the restore waits for a Helm action, which may in turn wait for this Etcd.
	RestoreAwaitsFlux bool
	// Recreating is the name of an approved, unfinished request that recreates the cluster.
	Recreating string
	// Replaced reports that the request in Recreating has already deleted the old EtcdCluster.
	Replaced bool

	// Shrinks explains that the spec cannot be applied because it asks for a smaller volume.
	Shrinks string
	// Refused explains why validation or the API server refuses the spec.
	Refused string
	// Overrides describes each committed value that an autoscaler's value replaces.
	Overrides []string
}

// Cluster is the state of the EtcdCluster.
type Cluster struct {
	Deleting bool
	// MetadataSynced reports that the cluster has the labels and annotations of setMetadata.
	MetadataSynced bool
	// Started reports that etcd has started at least once.
	Started bool
	// BootstrapError is the operator's message if the first member did not start in time.
	BootstrapError string
	// Next is nil if the spec is rolled out to every member.
	Next *Step

	// Desired is the number of members in the cluster's spec.
	Desired int
	// Ready is the number of ready voters.
	Ready int
	// Present is the number of members that exist, ready or not.
	Present int

	// StaleTarget describes the values with which the operator still creates members, if they differ from the spec.
	StaleTarget string
	// Obsolete is the name of a request to delete. Either the spec no longer needs it, or its denial has expired.
	Obsolete string
	// RootSecret is the Secret from which the operator reads root's password. It is set only if the spec names
	// another Secret.
	RootSecret string
}

// Step is the first part of the spec that is not fully rolled out. A part is a group of fields that are written to the
// EtcdCluster together.
type Step struct {
	// Part names the part in messages.
	Part string
	// Upgrade reports that the part is a new version, which waits until all members are ready.
	Upgrade bool
	// Written reports that the EtcdCluster has the part, although the members do not.
	Written bool
	// NeedsRequest reports that this controller creates a request for the part, instead of writing the part.
	NeedsRequest bool
	// NoBackupClass explains why this controller cannot create the request.
	NoBackupClass string
	// Uniform reports that all members run with the same previous value.
	Uniform bool
	// Request is the request that rolls out the part, or nil if there is none yet.
	Request *Request
	// Policy is the value of annotation cozy-etcd.io/changes. It is empty if the value is Automatic.
	Policy string
}

// Request is the state of an EtcdOpsRequest.
type Request struct {
	Name    string
	Message string
	// Failed reports that the request has failed or was denied.
	Failed         bool
	AwaitsApproval bool
	// Automatic reports that the controller approves the request, and no user has to.
	Automatic bool
	// Withheld explains why the controller has not approved the request yet.
	Withheld string
	// Recreates reports that the request recreates the cluster.
	Recreates bool
	// Expands reports that the request rolls out a size, which no commit can take back.
	Expands bool
	// Recorded reports that the status history of the current generation lists the request as ended.
	Recorded bool
}

// lacksFinalizer reports whether the Etcd still needs the finalizer with which it deletes its cluster.
func (s Observed) lacksFinalizer() bool {
	return s.DeleteCluster && !s.HasFinalizer
}

// hasUnusedFinalizer reports whether the Etcd has the finalizer although its cluster is to be kept.
func (s Observed) hasUnusedFinalizer() bool {
	return s.HasFinalizer && !s.DeleteCluster
}

func (s Observed) restoreBlocksDeletion() bool {
	return s.HasFinalizer && s.Restore != ""
}

func (s Observed) controlPlanesBlockDeletion() bool {
	return s.HasFinalizer && s.InUse != "" && !s.Cluster.Deleting
}

// finalizerAwaitsCluster reports whether a deleted Etcd has to stay because its cluster still exists.
func (s Observed) finalizerAwaitsCluster() bool {
	return s.HasFinalizer && s.Cluster != nil
}

func (s Observed) mustDeleteCluster() bool {
	return s.finalizerAwaitsCluster() && !s.Cluster.Deleting
}

// bootstrapFailed reports whether the operator has given up on the first member. If the cluster has a quorum despite
// the operator's error, it has merely started late.
func (s Observed) bootstrapFailed() bool {
	hasQuorum := s.Cluster.Ready >= quorum.Of(s.Cluster.Desired)
	return s.Cluster.BootstrapError != "" && !hasQuorum
}

func (s Observed) hasObsoleteRequest() bool {
	return s.Cluster.Obsolete != ""
}

// nextStep returns the next step, or nil if the spec is rolled out.
func (s Observed) nextStep() *Step {
	return s.Cluster.Next
}

// nextRequest returns the request for the next step, or nil if there is no step or the step has no request.
func (s Observed) nextRequest() *Request {
	if s.nextStep() == nil {
		return nil
	}
	return s.nextStep().Request
}

// requestFailed reports whether the request for the next part has failed or was denied.
func (s Observed) requestFailed() bool {
	request := s.nextRequest()
	return request != nil && request.Failed
}

// clusterHasFailedPart reports whether the EtcdCluster still has the value that its request could not roll out.
func (s Observed) clusterHasFailedPart() bool {
	return s.requestFailed() && s.nextStep().Written
}

func (s Observed) mustRecordFailure() bool {
	return s.clusterHasFailedPart() && !s.nextRequest().Recorded
}

// canRollBack reports whether a failed value can be reset, because all members still run with the same previous value.
func (s Observed) canRollBack() bool {
	return s.clusterHasFailedPart() && s.nextStep().Uniform
}

// mustCreateRequest reports whether this controller still has to create the request for the next part, and may do so.
func (s Observed) mustCreateRequest() bool {
	step := s.nextStep()
	if step == nil || step.Policy == opsv1alpha1.ChangesOff {
		return false
	}
	return step.NeedsRequest && step.Request == nil
}

func (s Observed) lacksBackupClass() bool {
	return s.mustCreateRequest() && s.nextStep().NoBackupClass != ""
}

// awaitsConfirmation reports whether the next part needs downtime that no user has approved. Once a user approves the
// request, the earlier rule AwaitRecreation applies.
func (s Observed) awaitsConfirmation() bool {
	request := s.nextRequest()
	return request != nil && request.Recreates
}

// mustWritePart reports whether the EtcdCluster lacks the next part, and no request is going to write it.
func (s Observed) mustWritePart() bool {
	step := s.nextStep()
	if step == nil {
		return false
	}
	return !step.Written && !step.NeedsRequest
}

// membersUnsettled reports whether a member is missing or not ready, or is still to be removed.
func (s Observed) membersUnsettled() bool {
	return s.Cluster.Ready < s.Cluster.Desired || s.Cluster.Present > s.Cluster.Desired
}

// awaitsMembers reports whether the operator has to catch up, either before the spec counts as rolled out or before a
// new version is written.
func (s Observed) awaitsMembers() bool {
	step := s.nextStep()
	if step == nil {
		return s.membersUnsettled() || s.Cluster.StaleTarget != ""
	}
	upgradeIsNext := step.Upgrade && !step.Written
	return upgradeIsNext && s.membersUnsettled()
}
