package gitops

import (
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/quorum"
)

// Observed is everything that a decision rests on: facts about one Etcd and its EtcdCluster at one moment.
type Observed struct {
	Name     string
	Deleting bool
	Deletes  bool     // the EtcdCluster goes with it
	Held     bool     // by our finalizer
	Unclear  string   // what of the Etcd cannot be read
	Restore  string   // who replaces the EtcdCluster at the moment, or keeps its place closed
	InUse    string   // the control planes that keep the EtcdCluster from being deleted
	Had      bool     // there was an EtcdCluster with data
	Cluster  *Cluster // nil where there is none
	// Recreating is the request of a commit that somebody has confirmed, and that makes the etcd anew.
	Recreating string
	// Replaced tells that the EtcdCluster which that request was made for is gone.
	Replaced bool
	// Shrinks and Refused say why the EtcdCluster cannot be made, or changed, as the spec has it.
	Shrinks, Refused string
}

// Cluster is the EtcdCluster.
type Cluster struct {
	Deleting bool
	Marked   bool   // it says whose it is, and nobody prunes it
	Started  bool   // etcd has come up once
	GaveUp   string // what the operator says of a first member that did not come up in time
	Next     *Step  // nil where every member has what the spec says
	Wanted   int    // members
	Ready    int    // those that vote
	Present  int    // members that exist, ready or not
	// StaleTarget describes what the operator still creates members with, if that is not the spec.
	StaleTarget string
	// Obsolete is a request that has changed nothing, and that the spec asks for no more or that was denied long ago.
	Obsolete string
	// RootSecret is where the operator reads root's password, if the spec names another Secret.
	RootSecret string
}

// Step is the first part of the spec that is not everywhere.
type Step struct {
	Part    string // of the spec
	Last    bool   // it is the version, which waits until all members are there
	Written bool   // the EtcdCluster has it, and members do not
	Asks    bool   // it is not written here: a request is made that brings it
	Lacks   string // why that request cannot be made
	// Shared tells that all members run with the same other value.
	Shared  bool
	Request *Request // that brings it to the members; nil while there is none
	Mode    string   // annotation cozy-etcd.io/changes, where it does not leave that to the controller
}

// Request is an EtcdOpsRequest.
type Request struct {
	Name, Message string
	Failed        bool   // or denied
	Waits         bool   // for somebody's word
	Automatic     bool   // the controller approves it
	Withheld      string // why the controller has not approved it yet
	Recreates     bool   // the etcd
	Noted         bool   // in the status of this generation: what was denied goes with its value, and must not be made anew
}

func (s Observed) next() *Step { return s.Cluster.Next }

// failed tells that members did not take what the spec says.
func (s Observed) failed() bool {
	return s.next() != nil && s.next().Request != nil && s.next().Request.Failed
}

// unasked tells that the request for the next part is still to be made, and may be.
func (s Observed) unasked() bool {
	return s.next() != nil && s.next().Asks && s.next().Request == nil && s.next().Mode != opsv1alpha1.ChangesOff
}

// unconfirmed tells that the next part takes an outage, to which nobody has said yes.
func (s Observed) unconfirmed() bool {
	return s.next() != nil && s.next().Request != nil && s.next().Request.Recreates
}

// incomplete reports whether members are still to be added or removed.
func (s Observed) incomplete() bool {
	return s.Cluster.Ready < s.Cluster.Wanted || s.Cluster.Present > s.Cluster.Wanted
}

// awaitsMembers reports whether the operator has to catch up before the next part is written, or before the spec counts as rolled out.
func (s Observed) awaitsMembers() bool {
	if s.next() == nil {
		return s.incomplete() || s.Cluster.StaleTarget != ""
	}
	return s.incomplete() && s.next().Last && !s.next().Written
}

// serves tells that a quorum is there.
func (s Observed) serves() bool { return s.Cluster.Ready >= quorum.Of(s.Cluster.Wanted) }
