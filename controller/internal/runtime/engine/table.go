// Package engine runs operations that are told as tables. One pass reads the facts, takes the first row that applies, makes the one change that the row asks for,
// and saves the status with one patch. It knows no operation; ARCHITECTURE.md tells how to add one.
package engine

import (
	"context"
	"time"
)

// Verb is what a decision amounts to.
type Verb string

// Verbs. Rest: nothing to do or to say. Wait: a watch or a timer will wake us. Intend: save an intent or a fact. Do: one change of the outside world. Succeed and
// Fail: the end.
const (
	Rest    Verb = "Rest"
	Wait    Verb = "Wait"
	Intend  Verb = "Intend"
	Do      Verb = "Do"
	Succeed Verb = "Succeed"
	Fail    Verb = "Fail"
)

// Soon is the time to the next pass where the next step is known.
const Soon = time.Millisecond

// ReasonDefect is the reason of a state that no row covers.
const ReasonDefect = "InternalError"

// Deed is the one change that a decision asks for, on the pass P that has read the world.
type Deed[P any] struct {
	Name string
	Do   func(P, context.Context) error
}

// Decision is what to do next, and what to tell of it. X is what an operation adds to it.
type Decision[P, X any] struct {
	Row     string
	Verb    Verb
	Reason  string
	Message string
	Deed    Deed[P]
	// Starts tells that the operation begins with this decision: its time runs from here.
	Starts bool
	// Quiet keeps a step out of the status, as the next one follows at once.
	Quiet bool
	// Steady keeps the first message of a wait for as long as its reason stays.
	Steady bool
	// Recheck is a net below the watches, and the clock for what no watch tells; 0 means none.
	Recheck time.Duration
	// Phase is a final phase of the operation's own, in place of that of Succeed or Fail.
	Phase  string
	Detail X
	// Unread reports that the state could not be read: hooks must not derive a status from the incomplete facts.
	Unread bool
	// Err is why the deed could not be done; the verb tells what that comes to.
	Err error
}

// Row is one state: when it is reached, what is told and done.
type Row[S, P, X any] struct {
	Name string
	When func(S) bool
	Then func(S) Decision[P, X]
}

// On makes a row.
func On[S, P, X any](name string, when func(S) bool, then func(S) Decision[P, X]) Row[S, P, X] {
	return Row[S, P, X]{name, when, then}
}

// Phase is a part of an operation's life whose rows share a guard; one without a guard always applies.
type Phase[S, P, X any] struct {
	Name string
	When func(S) bool
	Rows []Row[S, P, X]
}

// Table is an operation: its phases, in the order in which they are tried.
type Table[S, P, X any] []Phase[S, P, X]

// Decide takes the first row that applies. It is pure and total: where no row applies, it waits and says so.
func (t Table[S, P, X]) Decide(s S) Decision[P, X] {
	for _, phase := range t {
		if phase.When != nil && !phase.When(s) {
			continue
		}
		for _, row := range phase.Rows {
			if row.When(s) {
				d := row.Then(s)
				d.Row = row.Name
				return d
			}
		}
	}
	return Decision[P, X]{Verb: Wait, Reason: ReasonDefect, Message: "no row of the table applies: this is a defect of the controller", Recheck: time.Minute}
}

// Names lists the rows in the order in which they are tried.
func (t Table[S, P, X]) Names() []string {
	var names []string
	for _, phase := range t {
		for _, row := range phase.Rows {
			names = append(names, row.Name)
		}
	}
	return names
}

// Flip negates the predicate of a row, for the tests of a table: one of them must fail for each row. It reports whether there is such a row.
func (t Table[S, P, X]) Flip(name string) bool {
	for _, phase := range t {
		for i, row := range phase.Rows {
			if row.Name == name {
				phase.Rows[i].When = func(s S) bool { return !row.When(s) }
				return true
			}
		}
	}
	return false
}
