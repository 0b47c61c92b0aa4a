// Package check implements the commands about the installation as a whole: "check" and "version".
package check

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/spf13/cobra"
	appsv1 "k8s.io/api/apps/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/fleet"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
)

const (
	// requestTimeout is the default of --request-timeout.
	requestTimeout = 30 * time.Second
	// parallelRequests bounds the requests of a check that needs many.
	parallelRequests = 8
	// maxFindings is the number of findings that the table shows per check.
	maxFindings = 5
)

// Outcomes of a check.
const (
	passed  = "Passed"
	warning = "Warning"
	failed  = "Failed"
	skipped = "Skipped"
)

// result is the outcome of one check. Its JSON form is the output of "check -o json".
type result struct {
	Name    string `json:"name"`
	Outcome string `json:"outcome"`
	// Summary says what was found, if nothing is wrong.
	Summary string `json:"summary,omitempty"`
	// Failures and Warnings each end with their remedy.
	Failures []string `json:"failures,omitempty"`
	Warnings []string `json:"warnings,omitempty"`
}

func (r *result) failf(format string, args ...any) {
	r.Failures = append(r.Failures, fmt.Sprintf(format, args...))
}

func (r *result) warnf(format string, args ...any) {
	r.Warnings = append(r.Warnings, fmt.Sprintf(format, args...))
}

// checker holds what several checks read.
type checker struct {
	client.Client
	now        time.Time
	omitted    *command.Omissions // of etcds
	etcds      func() ([]*fleet.Etcd, error)
	controller func() (*appsv1.Deployment, error)
}

// newChecker returns a checker for the etcds of a namespace, or of all if it is empty.
func newChecker(ctx context.Context, c client.Client, source fleet.Source, namespace string) *checker {
	omitted := &command.Omissions{}
	return &checker{
		Client: c, omitted: omitted, now: source.Now,
		controller: sync.OnceValues(func() (*appsv1.Deployment, error) { return findDeployment(ctx, c, controllerName) }),
		etcds: sync.OnceValues(func() ([]*fleet.Etcd, error) {
			etcds, err := source.Load(ctx, namespace, omitted)
			if err == nil && slices.ContainsFunc(etcds, fleet.IsIncomplete) {
				return nil, missingPermission(omitted.List()[0].Permission)
			}
			return etcds, err
		}),
	}
}

// skip is an error that says why a check could not be made.
type skip string

func (s skip) Error() string { return string(s) }

func missingPermission(permission string) skip {
	return skip("needs the RBAC permission to " + permission)
}

func (c *checker) run(ctx context.Context) []result {
	var results []result
	for _, check := range []struct {
		name string
		run  func(context.Context, *result) error
	}{
		{"CRDs", c.checkCRDs}, {"Controller", c.checkController}, {"Operator", c.checkOperator}, {"Policies", c.checkPolicies},
		{"RBAC", c.checkRBAC}, {"Store", c.checkStore}, {"StoreCA", c.checkStoreCA}, {"DataStores", c.checkDataStores},
		{"Drivers", c.checkDrivers}, {"Health", c.checkHealth},
		{"Plans", c.checkPlans}, {"Autoscalers", c.checkAutoscalers}, {"Mirrors", c.checkMirrors}, {"ChangeLogs", c.checkChangeLogs},
	} {
		r := result{Name: check.name}
		if err := check.run(ctx, &r); !errors.Is(err, errUnused) {
			r.conclude(err)
			results = append(results, r)
		}
	}
	return results
}

func (r *result) conclude(err error) {
	if permission := command.MissingPermission(err); permission != "" {
		err = missingPermission(permission)
	}
	why, isSkip := errors.AsType[skip](err)
	switch {
	case meta.IsNoMatchError(err):
		why, isSkip = "needs the missing CRDs", true
	case err != nil && !isSkip:
		r.failf("%s", command.Explain(err))
	}
	switch {
	case len(r.Failures) > 0:
		r.Outcome, r.Summary = failed, ""
	case isSkip:
		r.Outcome, r.Summary = skipped, string(why)
	case len(r.Warnings) > 0:
		r.Outcome, r.Summary = warning, ""
	default:
		r.Outcome = passed
	}
}

// Command returns the command "check".
func Command(env *command.Env) *cobra.Command {
	var (
		all    bool
		output command.Output
	)
	cmd := &cobra.Command{
		Use:   "check",
		Short: "Check that the installation is sound",
		Long: `Check the CRDs, the controller and its RBAC permissions, the etcd-operator's version, the admission policies, the store, the
DataStores, that each etcd is healthy and has a Plan, and the writer of the change log if a Plan uses it.
Other backup drivers that could serve etcds are reported. Each finding names its remedy. Nothing is changed.

The etcds of all namespaces are checked, unless -n is given or you may not list them. The store is judged by its configuration, the
credentials and the controller's last read of it, because it is often reachable only from inside the cluster.

The exit code is 3 if a check fails, and otherwise 4 if one was skipped for lack of RBAC permissions.`,
		Example: `  kubectl cozy-etcd check
  kubectl cozy-etcd check -n tenant-a -o yaml`,
		Args:              cobra.NoArgs,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE:              func(cmd *cobra.Command, _ []string) error { return run(cmd.Context(), env, all, output) },
	}
	cmd.Flags().BoolVarP(&all, "all-namespaces", "A", false, "Check the etcds of all namespaces, and never only your own")
	command.AddOutputFlag(cmd, &output)
	return cmd
}

func run(ctx context.Context, env *command.Env, all bool, output command.Output) error {
	env.LimitRequests(requestTimeout)
	c, namespace, err := env.Connect()
	if err != nil {
		return err
	}
	source, err := fleet.NewSource(env)
	if err != nil {
		return err
	}
	env.Progressf("Checking…")
	switch err := c.List(ctx, &backupsv1alpha1.PlanList{}, client.Limit(1)); {
	case apierrors.IsForbidden(err) && !all:
	case err != nil && !meta.IsNoMatchError(err):
		return err
	case all:
		namespace = ""
	default:
		namespace = *env.Flags.Namespace
	}
	results := newChecker(ctx, c, source, namespace).run(ctx)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if output == "" {
		printResults(env.Terminal, results)
	} else if err := env.PrintAs(output, map[string]any{"items": results}); err != nil {
		return err
	}
	has := func(outcome string) bool {
		return slices.ContainsFunc(results, func(r result) bool { return r.Outcome == outcome })
	}
	switch {
	case has(failed):
		return command.Exit(command.ExitFailed)
	case has(skipped):
		return command.Exit(command.ExitForbidden)
	}
	return nil
}

func printResults(t *terminal.Terminal, results []result) {
	colors := map[string]func(string) terminal.Colored{
		passed: terminal.Green, warning: terminal.Yellow, skipped: terminal.Yellow, failed: terminal.Red,
	}
	table := t.Table("CHECK", "RESULT", "DETAILS")
	for _, r := range results {
		details := slices.Concat(r.Failures, r.Warnings)
		if more := len(details) - maxFindings; more > 0 {
			details = append(details[:maxFindings], fmt.Sprintf("… and %d more; -o yaml shows all", more))
		}
		if r.Summary != "" || len(details) == 0 {
			details = slices.Insert(details, 0, r.Summary)
		}
		table.Row(r.Name, colors[r.Outcome](r.Outcome), details[0])
		for _, detail := range details[1:] {
			table.Row("", "", detail)
		}
	}
	table.Print()
}
