// Package handler defines how a type of EtcdOpsRequest is implemented. A handler says what to do to a member or the cluster. Package
// opsrequest takes care of the order, quorum, lock, rollback and status. The handlers are in the packages rolling, inplace and recreate.
package handler

import (
	"context"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
)

// Handler implements one type of request. It needs Current, and either Outcome or Desired. How it changes the cluster follows from
// which of CopyValues, Apply and ClusterStep it has: each starts a group of fields below.
type Handler struct {
	// Outcome completes a sentence in messages, such as "were restarted" in "2 of 3 members were restarted".
	Outcome string
	// Desired replaces Outcome for a request that rolls out part of the EtcdCluster's spec. It names that, such as "spec.version 3.6.16".
	Desired func(etcdv1alpha2.EtcdClusterSpec) string
	// Current reports whether the member is done.
	Current func(*Context, *Member) bool
	// Admit runs before the first change. It returns a refusal to deny the request.
	Admit    func(context.Context, *Context) (*Refusal, error)
	Impact   Impact
	WhenFull WhenFull
	// WaitingFor explains why the member cannot be changed now, or returns an empty string. With a ClusterStep it must always explain,
	// or the member would be restarted.
	WaitingFor func(*Context, *Member) string
	// Overruled explains why a change by another client ends the request.
	Overruled func(*Context) string

	// CopyValues makes the request a rolling update, and copies the values that it rolls out. The members are restarted one at a time,
	// and one that does not come back is rolled back.
	CopyValues func(to, from *Values)
	// Irreversible explains why a member cannot be rolled back to its previous values.
	Irreversible func(h *Context, previous Values) string

	// Apply changes the members in place, one at a time. It takes the next step for a member, and is called until that is current.
	Apply func(context.Context, *Context, *Member) error
	// NeedsRestart reports whether the change takes effect on this member only after a restart.
	NeedsRestart func(*Context, *Member) bool
	// Concurrent starts the change on the other members while it waits for one. It is only for a change whose Impact is Online.
	Concurrent bool
	// Aborted explains why the request must end, because the change has harmed a member.
	Aborted func(*Context) *Refusal
	// OnStart stores values in the status that later reconciles need.
	OnStart func(*Context, *opsv1alpha1.EtcdOpsRequestStatus)
	// IfInterrupted describes the risk and remedy of stopping halfway. If it is set, a deleted request continues for as long as it can.
	IfInterrupted string

	// ClusterStep scales the cluster, or backs it up and hands over to a RestoreJob that recreates it. The Impact of a recreation is
	// Online, because that job guards the members itself.
	ClusterStep *ClusterStep
	// Propose describes the request and how to confirm it.
	Propose func(*Context) Proposal
	// Volumes selects the volumes to read before the request continues.
	Volumes func(*Context) VolumePlan
	// ScalesDown means that ClusterStep scales the control planes to zero. They are scaled back up when the request ends.
	ScalesDown bool
}

// Proposal describes what a request would do, and how to approve it.
type Proposal struct {
	opsv1alpha1.Proposal
	// Approval follows the summary in the request's message.
	Approval string
}

// WhenFull is how a request that disrupts members treats a full database (the NOSPACE alarm).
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
	// Pauses makes the member unavailable for a while, so the others must form a quorum.
	Pauses Impact = iota
	// Online keeps the member serving, so neither quorum nor health is required.
	Online
	// Removes deletes the member. One that is already unhealthy does not have to wait for the others.
	Removes
)

// ClusterStep changes the cluster rather than one member. It may run several times.
type ClusterStep struct {
	// Due describes the step to take now. It returns an empty string if there is none, or the members are not ready for it.
	Due func(*Context) string
	Do  func(context.Context, *Context) error
}
