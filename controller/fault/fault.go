// Package fault classifies errors where they arise, so that a reconciler can decide from the class alone.
package fault

import (
	"errors"
	"fmt"
)

// Class determines how a reconciler handles an error.
type Class int

const (
	// Transient errors are retried with backoff until the deadline. Unclassified errors are transient.
	Transient Class = iota
	// Terminal errors cannot be fixed by waiting. The job fails with the error's reason.
	Terminal
	// Waiting errors mean that an external event has not happened yet. A watch triggers the next reconcile.
	Waiting
	// Conflict errors mean that the object was modified concurrently. The reconcile is repeated.
	Conflict
)

// Error is an error with its class and a condition reason (CamelCase, a constant of the API package).
type Error struct {
	Class  Class
	Reason string
	Err    error
}

// Error returns the message without class and reason.
func (e *Error) Error() string { return e.Err.Error() }

// Unwrap returns the cause.
func (e *Error) Unwrap() error { return e.Err }

// Terminalf returns a terminal error with a reason.
func Terminalf(reason, format string, args ...any) error {
	return &Error{Class: Terminal, Reason: reason, Err: fmt.Errorf(format, args...)}
}

// Waitingf returns a waiting error with a reason that names the blocker.
func Waitingf(reason, format string, args ...any) error {
	return &Error{Class: Waiting, Reason: reason, Err: fmt.Errorf(format, args...)}
}

// Transientf returns a transient error with a reason.
func Transientf(reason, format string, args ...any) error {
	return &Error{Class: Transient, Reason: reason, Err: fmt.Errorf(format, args...)}
}

// Conflictf returns a conflict error with a reason.
func Conflictf(reason, format string, args ...any) error {
	return &Error{Class: Conflict, Reason: reason, Err: fmt.Errorf(format, args...)}
}

// ClassOf returns the class of err; an unclassified error is Transient.
func ClassOf(err error) Class {
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Class
	}
	return Transient
}

// ReasonOf returns the reason of err, or fallback for an unclassified error.
func ReasonOf(err error, fallback string) string {
	var e *Error
	if errors.As(err, &e) && e.Reason != "" {
		return e.Reason
	}
	return fallback
}
