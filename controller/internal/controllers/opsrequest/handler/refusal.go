package handler

import (
	"fmt"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/preflight"
)

// Refusal explains why a request cannot proceed.
type Refusal struct {
	Reason  string
	Message string
}

// Refuse formats a refusal.
func Refuse(reason, format string, args ...any) *Refusal {
	return &Refusal{Reason: reason, Message: fmt.Sprintf(format, args...)}
}

// FirstRefusal runs the checks in order, and stops at the first check that fails or refuses the request.
func FirstRefusal(checks ...func() (*Refusal, error)) (*Refusal, error) {
	for _, check := range checks {
		refusal, err := check()
		if err != nil {
			return nil, err
		}
		if refusal != nil {
			return refusal, nil
		}
	}
	return nil, nil
}

// NoPrefix makes RefuseIfTerminal use the error's text as it is.
const NoPrefix = ""

// RefuseIfTerminal turns a terminal fault into a refusal. The message starts with the prefix, such as the name of a
// field. Other errors are returned unchanged.
func RefuseIfTerminal(err error, defaultReason, prefix string) (*Refusal, error) {
	if fault.ClassOf(err) == fault.Terminal {
		return &Refusal{Reason: fault.ReasonOf(err, defaultReason), Message: prefix + err.Error()}, nil
	}
	return nil, err
}

// RefuseUnlessAdmitted returns a refusal if a preflight check has found that new Pods would not start. If the check
// itself has failed, its error is returned unchanged.
func RefuseUnlessAdmitted(err error) (*Refusal, error) {
	if preflight.CannotStart(err) {
		return Refuse(fault.ReasonOf(err, opsv1alpha1.ReasonMembersNotAdmitted), "%v", err), nil
	}
	return nil, err
}

// DenyUnlessAdmitted is RefuseUnlessAdmitted for a request that has not started. There a refusal ends the request for
// good. So a temporary cause, such as a webhook that restarts, is returned as an error and retried.
func DenyUnlessAdmitted(err error) (*Refusal, error) {
	if temporary := err != nil && fault.ClassOf(err) != fault.Terminal; temporary {
		return nil, err
	}
	return RefuseUnlessAdmitted(err)
}
