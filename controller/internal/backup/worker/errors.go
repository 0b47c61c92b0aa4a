package worker

import (
	"errors"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/mirror"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/private"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
)

// sentinels are the errors that errors.Is still finds after they have crossed the connection.
var sentinels = []error{
	store.ErrNotFound,
	store.ErrBucketNotFound,
	store.ErrForbidden,
	store.ErrUnauthorized,
	store.ErrUnavailable,
	store.ErrTrust,
	store.ErrChanged,
	store.ErrRefused,
	mirror.ErrDamaged,
	mirror.ErrWrongKey,
	mirror.ErrLocked,
	changelog.ErrUnreachable,
	changelog.ErrDamaged,
	changelog.ErrNoLog,
	changelog.ErrUntrusted,
	private.ErrWrongIdentity,
}

// remoteError is the error of a task, in a form that a worker can send to the controller.
type remoteError struct {
	Class   fault.Class
	Reason  string
	Message string
	// Sentinels has bit i set if the original error matched sentinels[i].
	Sentinels uint64
}

// newRemoteError converts an error, which must not be nil.
func newRemoteError(err error) *remoteError {
	remote := &remoteError{Class: fault.ClassOf(err), Reason: fault.ReasonOf(err, ""), Message: err.Error()}
	for i, sentinel := range sentinels {
		if errors.Is(err, sentinel) {
			remote.Sentinels |= 1 << i
		}
	}
	return remote
}

// asFault returns the error with its class and reason. It returns nil for nil.
func (e *remoteError) asFault() error {
	if e == nil {
		return nil
	}
	return &fault.Error{Class: e.Class, Reason: e.Reason, Err: e}
}

// Error implements error.
func (e *remoteError) Error() string { return e.Message }

// Unwrap returns the sentinels that the original error matched.
func (e *remoteError) Unwrap() []error {
	var matched []error
	for i, sentinel := range sentinels {
		if e.Sentinels&(1<<i) != 0 {
			matched = append(matched, sentinel)
		}
	}
	return matched
}

// IsTaskError reports whether an error comes from a task itself, as opposed to the worker or its connection.
func IsTaskError(err error) bool { return errors.As(err, new(*remoteError)) }
