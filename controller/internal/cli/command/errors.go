package command

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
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

// exitError is an error with the exit code that it causes.
type exitError struct {
	error
	code int
}

func (e exitError) Unwrap() error { return e.error }

// Errorf returns an error that ends the plugin with the code. The message is printed with its line breaks, so Errorf
// escapes those of string arguments, which may come from a tenant's keys. terminal.Lines keeps its line breaks.
func Errorf(code int, format string, args ...any) error {
	safe := slices.Clone(args)
	for i, arg := range args {
		if s, isString := arg.(string); isString {
			safe[i] = terminal.OneLine(s)
		}
	}
	return exitError{error: fmt.Errorf(format, safe...), code: code}
}

// Exit returns an error that ends the plugin with the code and no message. It is for a command that has already printed
// its result.
func Exit(code int) error { return exitError{error: errors.New(""), code: code} }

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

// rbacDenial matches the API server's message for a request that no RBAC rule allows. The plugin has to parse that
// message, because the error's status has no field for the verb.
var rbacDenial = regexp.MustCompile(
	`cannot (\w+) resource "([^"/]+)(/[^"]+)?" in API group "([^"]*)"(?: in the namespace "([^"]+)")?`)

// MissingPermission returns the permission that the API server asked for, such as "list pods in namespace tenant-a". It
// is empty for other errors, including the denials of admission policies.
func MissingPermission(err error) string {
	if !apierrors.IsForbidden(err) {
		return ""
	}
	match := rbacDenial.FindStringSubmatch(err.Error())
	if match == nil {
		return ""
	}
	verb := match[1]
	resource := match[2]
	slashAndSubresource := match[3]
	group := match[4]
	namespace := match[5]

	scope := " cluster-wide"
	if namespace != "" {
		scope = " in namespace " + namespace
	}
	// The core group has no name.
	groupResource := strings.TrimSuffix(resource+"."+group, ".")
	return verb + " " + groupResource + slashAndSubresource + scope
}

// Explain returns the message of an error for the user. It rewords a missing permission, and keeps the context around
// it. It replaces the whole message for a missing CRD.
func Explain(err error) string {
	var status *apierrors.StatusError
	if permission := MissingPermission(err); permission != "" && errors.As(err, &status) {
		reworded := "you lack the RBAC permission to " + permission + ". Ask an administrator for it."
		return strings.Replace(err.Error(), status.Error(), reworded, 1)
	}

	const remedy = " Run '" + Name + " check' to see what is missing."
	if noKind, ok := errors.AsType[*meta.NoKindMatchError](err); ok {
		return fmt.Sprintf("the CRD of %s is not installed in this cluster.", noKind.GroupKind) + remedy
	}
	if noResource, ok := errors.AsType[*meta.NoResourceMatchError](err); ok {
		groupVersion := noResource.PartialResource.GroupVersion()
		return fmt.Sprintf("the CRDs of %s are not installed in this cluster.", groupVersion) + remedy
	}
	return err.Error()
}
