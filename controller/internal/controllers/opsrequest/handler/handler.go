// Package handler defines how a type of EtcdOpsRequest is implemented. A handler says what to do to a member or to the
// cluster. Package opsrequest takes care of the order of members, the quorum, the lock, the rollback and the status.
// The handlers are in the packages rolling, inplace and recreate.
//
// A member is current once the request has been applied to it.
package handler

import (
	"context"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
)

// Handler implements one type of request. It must set Current, and either Outcome or Desired. The fields CopyValues,
// Apply and ClusterStep select how it changes the cluster, and each of them starts a group of related fields.
//
// Several functions explain a problem. They return an empty string or nil if there is no problem.
type Handler struct {
	// Outcome completes a sentence in messages, such as "were restarted" in "2 of 3 members were restarted".
	Outcome string
	// Desired replaces Outcome for a request that rolls out a part of the EtcdCluster's spec. It names that part, such
	// as "spec.version 3.6.16".
	Desired func(etcdv1alpha2.EtcdClusterSpec) string
	// Current reports whether the request has been applied to the member.
	Current func(*Context, *Member) bool
	// Admit runs before the first change. It returns a refusal to deny the request.
	Admit    func(context.Context, *Context) (*Refusal, error)
	Impact   Impact
	WhenFull WhenFull
	// WaitingFor explains why the member cannot be changed now.
	WaitingFor func(*Context, *Member) string
	// Overruled explains why a change by another client ends the request.
	Overruled func(*Context) string

	// CopyValues makes the request a rolling update, and copies the values that the request rolls out. The members are
	// restarted one at a time, and a member that does not come back is rolled back.
	CopyValues func(to, from *Values)
	// Irreversible explains why a member cannot be rolled back to its previous values.
	Irreversible func(h *Context, previous Values) string

	// Apply changes the members in place, one at a time. It takes the next step for a member, and is called until the
	// member is current.
	Apply func(context.Context, *Context, *Member) error
	// NeedsRestart reports whether this member has to be restarted before its change can continue.
	NeedsRestart func(*Context, *Member) bool
	// BeforeEviction returns an error for as long as that restart has to wait.
	BeforeEviction func(context.Context, *Context, *Member) error
	// Begun reports whether the member's change is half done, and has to be completed before that of another begins.
	Begun func(*Context, *Member) bool
	// Concurrent lets the request start the change on the other members while it waits for one member. It may be set
	// only if Impact is Online.
	Concurrent bool
	// Aborted explains that the change has harmed a member, so that the request must end.
	Aborted func(*Context) *Refusal
	// OnStart stores values in the status that later reconciles need.
	OnStart func(*Context, *opsv1alpha1.EtcdOpsRequestStatus)
	// IfInterrupted describes the risk of stopping halfway, and the remedy. If it is set, a deleted request continues
	// for as long as it can.
	IfInterrupted string

	// ClusterStep changes the cluster as a whole. It either scales the cluster, or backs it up and lets a RestoreJob
	// recreate it. A recreation sets Impact to Online, because the RestoreJob checks the members itself.
	ClusterStep *ClusterStep
	// Propose describes the request and how to confirm it.
	Propose func(*Context) Proposal
	// Volumes selects the volumes to read before the request continues.
	Volumes func(*Context) VolumePlan
	// ScalesDown means that ClusterStep scales the control planes to zero. They are scaled back up when the request
	// ends.
	ScalesDown bool
}

// Proposal describes what a request would do, and how to approve it.
type Proposal struct {
	opsv1alpha1.Proposal
	// Approval gives the command that approves the request. It follows the summary in the request's message.
	Approval string
}

// WhenFull is how a request that disrupts members treats a full database (the NOSPACE alarm). The order of the values
// matters, because Combine takes the highest.
type WhenFull int

const (
	// DeniedWhenFull denies the request.
	DeniedWhenFull WhenFull = iota
	// RunsWhenFull runs the request, because it can be part of the recovery.
	RunsWhenFull
	// FreesSpace runs the request, and fails it if the database is still full at the end.
	FreesSpace
)

// Impact is the effect of a change on a member's availability.
type Impact int

const (
	// Pauses makes the member unavailable for a while, so the other members must form a quorum.
	Pauses Impact = iota
	// Online keeps the member serving, so neither quorum nor health is required.
	Online
	// Removes deletes the member. A member that is already unhealthy can be removed without waiting for the others.
	Removes
)

// ClusterStep changes the cluster rather than one member. It may run several times.
type ClusterStep struct {
	// Due describes the step to take now. It returns an empty string if there is none, or if the members are not ready
	// for it.
	Due func(*Context) string
	// Do takes the step that is due.
	Do func(context.Context, *Context) error
	// CleanUp, if set, deletes what an interrupted step has left behind. It runs when a started request has ended, and
	// the cluster may be gone by then. Its error is only logged.
	CleanUp func(context.Context, *Context) error
}
