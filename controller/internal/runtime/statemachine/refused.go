package statemachine

import (
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/cozy-etcd/cozy-etcd/controller/fault"
)

// ClassifyAPIError tells apart what the API server will never accept from what may pass later.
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
