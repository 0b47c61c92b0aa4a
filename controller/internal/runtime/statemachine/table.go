// Package statemachine runs a controller from an ordered table of rules. Every reconcile has the same four steps:
//
//  1. Observe reads the cluster and returns the observed state as plain facts.
//  2. Table.Decide returns the Decision of the first rule that matches those facts. It has no side effects.
//  3. The decision's Action, if it has one, makes one change.
//  4. The outcome is saved with one status patch, and the next reconcile is scheduled.
//
// Progress is derived from what is observed, never from memory, so a controller that is killed between any two writes
// continues where it stopped. It also means that the rules can be tested without an API server.
//
// The type parameters mean the same throughout the package:
//
//	O  the reconciled object, such as *BackupJob
//	S  the observed state, which is all that rules see
//	P  the reconcile context: the clients and objects that actions work with
//	X  the controller's own addition to a decision, which its hooks interpret
//
// Start with Table, Decider and Operation. statemachine_test.go begins with a complete example, and ARCHITECTURE.md
// describes how to add a controller.
package statemachine

import (
	"context"
	"time"
)

// Verb is the kind of a decision.
type Verb string

const (
	// Idle does nothing and leaves the status unchanged.
	Idle Verb = "Idle"
	// Wait reports what the operation is waiting for. A watch or a timer triggers the next reconcile.
	Wait Verb = "Wait"
	// Persist saves an intent or a fact, typically before a step that must not run twice.
	Persist Verb = "Persist"
	// Do makes one change to the cluster or to an external system.
	Do Verb = "Do"
	// Succeed ends the operation successfully.
	Succeed Verb = "Succeed"
	// Fail ends the operation with a failure.
	Fail Verb = "Fail"
)

// Immediately is the RequeueAfter of a decision whose next step need not wait. It is not 0, which means no requeue.
const Immediately = time.Millisecond

// ReasonInternalError reports a bug in the controller, such as a state that no rule matches.
const ReasonInternalError = "InternalError"

// Action is the one change that a decision makes. It must be safe to repeat, because the process may die before the
// status is saved.
type Action[P any] struct {
	Name string // for logs
	Do   func(P, context.Context) error
}

// Decision is what to do next, and what to report in the status. Build one with a Decider.
type Decision[P, X any] struct {
	// Rule is the name of the rule that matched, for logs and tests. Table.Decide sets it.
	Rule string
	Verb Verb
	// Reason and Message go into the Ready condition.
	Reason  string
	Message string
	Action  Action[P]
	// Starts sets status.startedAt, unless it is already set. Deadlines count from that time.
	Starts bool
	// SkipStatus omits the status patch, for a step that is immediately followed by another.
	SkipStatus bool
	// KeepMessage keeps the existing status message for as long as the reason does not change.
	KeepMessage bool
	// RequeueAfter schedules the next reconcile. The timer polls what has no watch, and is a fallback for what has one.
	// 0 means no timer.
	RequeueAfter time.Duration
	// Phase overrides the phase that the verb would set. A final phase must be listed in Phases.Others.
	Phase string
	// Detail is passed to the hooks. Use it for effects such as events, instead of comparing rule or action names.
	Detail X
	// ObserveFailed reports that the state could not be read: hooks must not derive a status from the incomplete facts.
	ObserveFailed bool
	// Err is the error of the action or of Observe. Verb and Reason already reflect it.
	Err error
}

// Rule is one state of an operation: When recognizes it, and Then decides what to do. Both must be free of side
// effects.
type Rule[S, P, X any] struct {
	Name string
	When func(S) bool
	Then func(S) Decision[P, X]
}

// On returns a rule. Unlike a struct literal, it infers the type parameters.
func On[S, P, X any](name string, when func(S) bool, then func(S) Decision[P, X]) Rule[S, P, X] {
	return Rule[S, P, X]{Name: name, When: when, Then: then}
}

// Phase is a group of rules with a common precondition. A nil When always matches. It is unrelated to status.phase.
type Phase[S, P, X any] struct {
	Name  string
	When  func(S) bool
	Rules []Rule[S, P, X]
}

// Table lists the rules of an operation in priority order. A rule can assume that no rule above it has matched.
type Table[S, P, X any] []Phase[S, P, X]

// Decide returns the decision of the first matching rule. If none matches, it returns a Wait with ReasonInternalError.
func (t Table[S, P, X]) Decide(s S) Decision[P, X] {
	for _, phase := range t {
		if phase.When != nil && !phase.When(s) {
			continue
		}
		for _, rule := range phase.Rules {
			if rule.When(s) {
				d := rule.Then(s)
				d.Rule = rule.Name
				return d
			}
		}
	}
	return Decider[P, X]{}.Wait(time.Minute, ReasonInternalError,
		"no rule matches the observed state: this is a bug in the controller")
}

// Names returns the names of the rules in priority order.
func (t Table[S, P, X]) Names() []string {
	var names []string
	for _, phase := range t {
		for _, rule := range phase.Rules {
			names = append(names, rule.Name)
		}
	}
	return names
}

// Disable makes a rule never match, and reports whether the rule exists. It is for mutation tests: see tabletest.Flip.
func (t Table[S, P, X]) Disable(name string) bool {
	for _, phase := range t {
		for i, rule := range phase.Rules {
			if rule.Name == name {
				phase.Rules[i].When = func(S) bool { return false }
				return true
			}
		}
	}
	return false
}
