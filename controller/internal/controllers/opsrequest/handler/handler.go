// Package handler defines how a type of EtcdOpsRequest is implemented. A handler says what to do to a member or the cluster. Package
// opsrequest takes care of the order, quorum, lock, rollback and status. The handlers are in the packages rolling, inplace and recreate.
package handler

import (
	"context"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
)

// Handler implements one type of request. Use NewRolling, NewInPlace, NewScaling or NewRecreate to create one.
type Handler struct{ hooks Hooks }

// Hooks returns what the reconciler calls.
func (h Handler) Hooks() Hooks { return h.hooks }

// Hooks is the union of all kinds of handler. See Rolling, InPlace, Scaling and Recreate for the fields. Only Current is always set.
type Hooks struct {
	Goal
	Admit                        AdmitFunc
	Current                      func(*Context, *Member) bool
	WaitingFor                   func(*Context, *Member) string
	CopyValues                   func(to, from *Values)
	InPlace                      func(context.Context, *Context, *Member) error
	ClusterStep                  *ClusterStep
	Online, Replaces, ScalesDown bool
	Concurrent                   bool
	Aborted                      func(*Context) *Refusal
	WhenFull                     WhenFull
	IfInterrupted                string
	NeedsRestart                 func(*Context, *Member) bool
	Irreversible                 func(*Context, Values) string
	OnStart                      func(*Context, *opsv1alpha1.EtcdOpsRequestStatus)
	Propose                      func(*Context) Proposal
	Overruled                    func(*Context) string
	Volumes                      func(*Context) VolumePlan
}

// Proposal describes what a request would do, and how to approve it.
type Proposal struct {
	opsv1alpha1.Proposal
	// Approval follows the summary in the request's message.
	Approval string
}

// Goal describes the result of a request in messages. Use Outcome or RunWith to create one.
type Goal struct {
	Outcome string
	Desired func(etcdv1alpha2.EtcdClusterSpec) string
}

// Outcome is a goal that completes a sentence, such as "were restarted" in "2 of 3 members were restarted".
func Outcome(text string) Goal { return Goal{Outcome: text} }

// RunWith is the goal of a request that rolls out part of the EtcdCluster's spec, such as "spec.version 3.6.16".
func RunWith(describe func(etcdv1alpha2.EtcdClusterSpec) string) Goal { return Goal{Desired: describe} }

// AdmitFunc runs before the first change. It returns a refusal to deny the request.
type AdmitFunc func(context.Context, *Context) (*Refusal, error)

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

// Rolling restarts the members one at a time with new values, and rolls back a member that does not come back.
type Rolling struct {
	Goal     Goal
	WhenFull WhenFull
	Admit    AdmitFunc // optional
	// Current reports whether the member runs with the new values.
	Current func(*Context, *Member) bool
	// CopyValues copies the values that the request rolls out.
	CopyValues func(to, from *Values)
	// Irreversible explains why a member cannot be rolled back to its previous values. Optional.
	Irreversible func(h *Context, previous Values) string
	// Overruled explains why a change by another client ends the request. Optional.
	Overruled func(*Context) string
}

// NewRolling returns the handler of a rolling update.
func NewRolling(r Rolling) Handler {
	return Handler{Hooks{
		Goal: r.Goal, WhenFull: r.WhenFull, Admit: r.Admit, Current: r.Current, CopyValues: r.CopyValues,
		Irreversible: r.Irreversible, Overruled: r.Overruled,
	}}
}

// Impact is the effect of an in-place change on a member's availability.
type Impact int

const (
	// Pauses makes the member unavailable for a while, so the others must form a quorum.
	Pauses Impact = iota
	// Online keeps the member serving, so neither quorum nor health is required.
	Online
	// Removes deletes the member. One that is already unhealthy does not have to wait for the others.
	Removes
)

// InPlace changes the members one at a time without a restart.
type InPlace struct {
	Goal     Goal
	Impact   Impact
	WhenFull WhenFull
	Admit    AdmitFunc
	// Current reports whether the member is done.
	Current func(*Context, *Member) bool
	// Apply takes the next step for a member. It is called until the member is current.
	Apply func(context.Context, *Context, *Member) error
	// WaitingFor explains why Apply cannot be called for the member now, or returns an empty string.
	WaitingFor func(*Context, *Member) string
	// NeedsRestart reports whether the change takes effect on this member only after a restart. Optional.
	NeedsRestart func(*Context, *Member) bool
	// Concurrent starts the change on the other members while it waits for one. It is only for a change whose Impact is Online.
	Concurrent bool
	// Aborted explains why the request must end, because the change has harmed a member. Optional.
	Aborted func(*Context) *Refusal
	// OnStart stores values in the status that later reconciles need. Optional.
	OnStart func(*Context, *opsv1alpha1.EtcdOpsRequestStatus)
	// IfInterrupted describes the risk and remedy of stopping halfway. If it is set, a deleted request continues for as long as it can.
	IfInterrupted string
}

// NewInPlace returns the handler of an in-place change.
func NewInPlace(p InPlace) Handler {
	return Handler{Hooks{
		Goal: p.Goal, Online: p.Impact == Online, Replaces: p.Impact == Removes, WhenFull: p.WhenFull, Admit: p.Admit, Current: p.Current,
		InPlace: p.Apply, WaitingFor: p.WaitingFor, NeedsRestart: p.NeedsRestart, OnStart: p.OnStart, IfInterrupted: p.IfInterrupted,
		Concurrent: p.Concurrent, Aborted: p.Aborted,
	}}
}

// ClusterStep changes the cluster rather than one member. It may run several times.
type ClusterStep struct {
	// Due describes the step to take now. It returns an empty string if there is none, or the members are not ready for it.
	Due func(*Context) string
	Do  func(context.Context, *Context) error
}

// Scaling changes the number of members, which the operator then adds or removes. The fields mean the same as in the other kinds.
type Scaling struct {
	Goal       Goal
	Admit      AdmitFunc
	Current    func(*Context, *Member) bool
	WaitingFor func(*Context, *Member) string // must not return an empty string, or the member would be restarted
	Step       ClusterStep
	Overruled  func(*Context) string
}

// NewScaling returns the handler of a change in the number of members.
func NewScaling(s Scaling) Handler {
	return Handler{Hooks{
		Goal: s.Goal, Admit: s.Admit, Current: s.Current, WaitingFor: s.WaitingFor, ClusterStep: &s.Step, Overruled: s.Overruled,
	}}
}

// Recreate backs the cluster up, and hands over to a RestoreJob that recreates it. That job guards the members itself.
type Recreate struct {
	Goal       Goal
	Admit      AdmitFunc
	Current    func(*Context, *Member) bool
	WaitingFor func(*Context, *Member) string // must not return an empty string, or the member would be restarted
	Step       ClusterStep
	Overruled  func(*Context) string // optional
	// Propose describes the request and how to confirm it.
	Propose func(*Context) Proposal
	// Volumes selects the volumes to read before the request continues. Optional.
	Volumes func(*Context) VolumePlan
	// ScalesDown means that Step scales the control planes to zero. They are scaled back up when the request ends.
	ScalesDown bool
}

// NewRecreate returns the handler of a recreation.
func NewRecreate(r Recreate) Handler {
	return Handler{Hooks{
		Goal: r.Goal, Online: true, Admit: r.Admit, Current: r.Current, WaitingFor: r.WaitingFor, ClusterStep: &r.Step,
		Overruled: r.Overruled, Propose: r.Propose, ScalesDown: r.ScalesDown, Volumes: r.Volumes,
	}}
}
