// Package statemachine runs operations that are told as tables. One pass reads the facts, takes the first row that applies, makes the one change that the row asks for,
// and saves the status with one patch. It knows no operation; ARCHITECTURE.md tells how to add one.
package statemachine

import (
	"context"
	"time"
)

// Verb is what a decision amounts to.
type Verb string

// Verbs. Rest: nothing to do or to say. Wait: a watch or a timer will wake us. Intend: save an intent or a fact. Do: one change of the outside world. Succeed and
// Fail: the end.
const (
	Idle    Verb = "Rest"
	Wait    Verb = "Wait"
	Persist Verb = "Intend"
	Do      Verb = "Do"
	Succeed Verb = "Succeed"
	Fail    Verb = "Fail"
)

// Immediately is the time to the next pass where the next step is known.
const Immediately = time.Millisecond

// ReasonInternalError is the reason of a state that no row covers.
const ReasonInternalError = "InternalError"

// Action is the one change that a decision asks for, on the pass P that has read the world.
type Action[P any] struct {
	Name string
	Do   func(P, context.Context) error
}

// Decision is what to do next, and what to tell of it. X is what an operation adds to it.
type Decision[P, X any] struct {
	Rule    string
	Verb    Verb
	Reason  string
	Message string
	Action  Action[P]
	// Starts tells that the operation begins with this decision: its time runs from here.
	Starts bool
	// SkipStatus keeps a step out of the status, as the next one follows at once.
	SkipStatus bool
	// KeepMessage keeps the first message of a wait for as long as its reason stays.
	KeepMessage bool
	// RequeueAfter is a net below the watches, and the clock for what no watch tells; 0 means none.
	RequeueAfter time.Duration
	// Phase is a final phase of the operation's own, in place of that of Succeed or Fail.
	Phase  string
	Detail X
	// ObserveFailed reports that the state could not be read: hooks must not derive a status from the incomplete facts.
	ObserveFailed bool
	// Err is why the deed could not be done; the verb tells what that comes to.
	Err error
}

// Rule is one state: when it is reached, what is told and done.
type Rule[S, P, X any] struct {
	Name string
	When func(S) bool
	Then func(S) Decision[P, X]
}

// On makes a row.
func On[S, P, X any](name string, when func(S) bool, then func(S) Decision[P, X]) Rule[S, P, X] {
	return Rule[S, P, X]{name, when, then}
}

// Phase is a part of an operation's life whose rows share a guard; one without a guard always applies.
type Phase[S, P, X any] struct {
	Name  string
	When  func(S) bool
	Rules []Rule[S, P, X]
}

// Table is an operation: its phases, in the order in which they are tried.
type Table[S, P, X any] []Phase[S, P, X]

// Decide takes the first row that applies. It is pure and total: where no row applies, it waits and says so.
func (t Table[S, P, X]) Decide(s S) Decision[P, X] {
	for _, phase := range t {
		if phase.When != nil && !phase.When(s) {
			continue
		}
		for _, row := range phase.Rules {
			if row.When(s) {
				d := row.Then(s)
				d.Rule = row.Name
				return d
			}
		}
	}
	return Decision[P, X]{Verb: Wait, Reason: ReasonInternalError, Message: "no row of the table applies: this is a defect of the controller", RequeueAfter: time.Minute}
}

// Names lists the rows in the order in which they are tried.
func (t Table[S, P, X]) Names() []string {
	var names []string
	for _, phase := range t {
		for _, row := range phase.Rules {
			names = append(names, row.Name)
		}
	}
	return names
}

// Disable negates the predicate of a row, for the tests of a table: one of them must fail for each row. It reports whether there is such a row.
func (t Table[S, P, X]) Disable(name string) bool {
	for _, phase := range t {
		for i, row := range phase.Rules {
			if row.Name == name {
				phase.Rules[i].When = func(S) bool { return false }
				return true
			}
		}
	}
	return false
}
