package statemachine

import (
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/cozy-etcd/cozy-etcd/controller/fault"
)

// ClassifyAPIError prefixes an API error with what, and assigns its fault.Class. An invalid request is terminal, with
// the given reason. A stale view of the object is a conflict. Anything else is transient.
func ClassifyAPIError(err error, reason, what string) error {
	switch {
	case err == nil:
		return nil
	case apierrors.IsInvalid(err), apierrors.IsBadRequest(err):
		return fault.Terminalf(reason, "%s: %w", what, err)
	case apierrors.IsConflict(err), apierrors.IsAlreadyExists(err), apierrors.IsNotFound(err):
		return &fault.Error{Class: fault.Conflict, Err: fmt.Errorf("%s: %w", what, err)}
	}
	return fmt.Errorf("%s: %w", what, err)
}
