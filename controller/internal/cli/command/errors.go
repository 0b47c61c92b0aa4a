package command

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
)

// Exit codes of the plugin.
const (
	ExitOK          = 0
	ExitError       = 1
	ExitUsage       = 2
	ExitFailed      = 3
	ExitForbidden   = 4
	ExitNotFound    = 5
	ExitInterrupted = 130
)

// ExitCodes documents the exit codes, for the help text and the manual.
var ExitCodes = []struct {
	Code    int
	Meaning string
}{
	{ExitOK, "Success"},
	{ExitError, "The command could not finish, for example because the API server is unreachable or a wait timed out"},
	{ExitUsage, "Invalid flags or arguments"},
	{ExitFailed, "The result is negative: a failed operation or check, an etcd that needs attention, or a difference"},
	{ExitForbidden, "An RBAC permission is missing"},
	{ExitNotFound, "An object or CRD does not exist"},
	{ExitInterrupted, "Interrupted. An operation that has started continues in the cluster"},
}

type exitError struct {
	error
	code int
}

func (e exitError) Unwrap() error { return e.error }

// Errorf returns an error that ends the plugin with the code.
func Errorf(code int, format string, args ...any) error {
	return exitError{fmt.Errorf(format, args...), code}
}

// Exit ends the plugin with the code and no message, for a command that has already printed its result.
func Exit(code int) error { return exitError{errors.New(""), code} }

// ExitCode returns the exit code for an error.
func ExitCode(err error) int {
	var exit exitError
	switch {
	case err == nil:
		return ExitOK
	case errors.As(err, &exit):
		return exit.code
	case apierrors.IsForbidden(err):
		return ExitForbidden
	case apierrors.IsNotFound(err), meta.IsNoMatchError(err):
		return ExitNotFound
	}
	return ExitError
}

// denial matches the API server's message for a request that no RBAC rule allows. The status has no field for the verb.
var denial = regexp.MustCompile(`cannot (\w+) resource "([^"/]+)(/[^"]+)?" in API group "([^"]*)"(?: in the namespace "([^"]+)")?`)

// MissingPermission returns the permission that the API server asked for, such as "list pods in namespace tenant-a". It is empty for other
// errors, including the denials of admission policies.
func MissingPermission(err error) string {
	if !apierrors.IsForbidden(err) {
		return ""
	}
	m := denial.FindStringSubmatch(err.Error())
	if m == nil {
		return ""
	}
	scope := " cluster-wide"
	if m[5] != "" {
		scope = " in namespace " + m[5]
	}
	return m[1] + " " + strings.TrimSuffix(m[2]+"."+m[4], ".") + m[3] + scope
}

// Explain returns the message of an error. It rewords missing permissions and missing CRDs, and keeps the context around them.
func Explain(err error) string {
	var (
		status     *apierrors.StatusError
		noKind     *meta.NoKindMatchError
		noResource *meta.NoResourceMatchError
	)
	const remedy = " Run '" + Name + " check' to see what is missing."
	switch permission := MissingPermission(err); {
	case permission != "" && errors.As(err, &status):
		return strings.Replace(err.Error(), status.Error(), "you lack the RBAC permission to "+permission+". Ask an administrator for it.", 1)
	case errors.As(err, &noKind):
		return fmt.Sprintf("the CRD of %s is not installed in this cluster.", noKind.GroupKind) + remedy
	case errors.As(err, &noResource):
		return fmt.Sprintf("the CRDs of %s are not installed in this cluster.", noResource.PartialResource.GroupVersion()) + remedy
	}
	return err.Error()
}
