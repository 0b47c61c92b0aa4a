// Package check implements the commands about the installation as a whole: "check" and "version".
//
// Each check is a method of checker that adds its findings to a result. checker.run lists the checks.
package check

import (
	"context"
	"slices"
	"time"

	"github.com/spf13/cobra"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/importer"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/fleet"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

const (
	// requestTimeout is the default of --request-timeout.
	requestTimeout = 30 * time.Second
	// maxFindings is the number of findings that the table shows per check.
	maxFindings = 5
)

const longHelp = `Check the CRDs, the controller and its RBAC permissions, the etcd-operator's version, the admission policies, the store, the
DataStores, that each etcd is healthy and has a Plan, and the writer of the change log if a Plan uses it.
Other backup drivers that could serve etcds are reported. Each finding names its remedy.

The etcds of all namespaces are checked, unless -n is given or you may not list them. The store is judged by its configuration, the
credentials and the controller's last read of it, because it is often reachable only from inside the cluster. If the credentials
have changed in the last 10 minutes, the command annotates the etcd's newest Backup, so that the controller reads it again at once.
Nothing else is changed.

The row PrivateStore contacts a private store with its Secret. It fails if the Secret's identities do not decrypt the Backups, or if a
key in a tenant's namespace opens the store. Without -n, it lists the folders that belong to no etcd and no Backup. It deletes nothing.

The row Restores runs those checks of a restore that need no snapshot. It creates Pods in server-side dry runs as the
controller's ServiceAccount, so it needs the permission to impersonate that account.

The exit code is 3 if a check fails, and otherwise 4 if one other than Restores was skipped for lack of RBAC permissions.`

// Command returns the command "check".
func Command(env *command.Env) *cobra.Command {
	var (
		allNamespaces bool
		output        command.Output
		stores        importer.Source
	)
	cmd := &cobra.Command{
		Use:   "check",
		Short: "Check that the installation is sound",
		Long:  longHelp,
		Example: `  kubectl cozy-etcd check
  kubectl cozy-etcd check -n tenant-a -o yaml`,
		Args:              cobra.NoArgs,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := stores.Load(); err != nil {
				if cmd.Flags().Changed("ca-bundle") {
					return command.Errorf(command.ExitUsage, "%w", err)
				}
				// The variable may be meant for another program, and only a private store needs it.
				env.Notef("Using only the system's CAs: %v\n", err)
			}
			return runCheck(cmd.Context(), env, allNamespaces, output, stores)
		},
	}

	cmd.Flags().BoolVarP(&allNamespaces, "all-namespaces", "A", false,
		"Check the etcds of all namespaces, and never only your own")
	command.AddOutputFlag(cmd, &output)
	addStoreFlags(cmd, &stores)
	return cmd
}

func runCheck(ctx context.Context, env *command.Env, allNamespaces bool, output command.Output, stores importer.Source) error {
	env.LimitRequests(requestTimeout)
	c, ownNamespace, err := env.Connect()
	if err != nil {
		return err
	}
	source, err := fleet.NewSource(env)
	if err != nil {
		return err
	}
	env.Progressf("Checking…")

	// Without -n, the flag's value is empty, which selects all namespaces.
	namespace := *env.Flags.Namespace
	err = tryListInAllNamespaces(ctx, c)
	switch {
	case apierrors.IsForbidden(err) && !allNamespaces:
		namespace = ownNamespace
	case err != nil:
		return err
	case allNamespaces:
		namespace = metav1.NamespaceAll
	}
	if err := requireNamespace(ctx, c, namespace); err != nil {
		return err
	}

	checks := newChecker(ctx, c, source, namespace)
	checks.impersonate = newImpersonator(env, c)
	checks.stores = stores
	results := checks.run(ctx)
	if ctx.Err() != nil {
		return ctx.Err()
	}

	if output == "" {
		printResults(env.Terminal, results)
	} else if err := env.PrintAs(output, map[string]any{"items": results}); err != nil {
		return err
	}

	return exitOf(results)
}

// exitOf returns the error that sets the exit code. A skipped row Restores does not count, because it needs more
// permissions than scripts that only read have.
func exitOf(results []result) error {
	isFailed := func(r result) bool { return r.Outcome == failed }
	isIncomplete := func(r result) bool { return r.Outcome == skipped && r.Name != rowRestores }
	switch {
	case slices.ContainsFunc(results, isFailed):
		return command.Exit(command.ExitFailed)
	case slices.ContainsFunc(results, isIncomplete):
		return command.Exit(command.ExitForbidden)
	default:
		return nil
	}
}

// requireNamespace refuses a misspelled namespace, in which no check could find a fault. Other errors are ignored,
// because a tenant may not read Namespaces.
func requireNamespace(ctx context.Context, reader client.Reader, name string) error {
	if name == metav1.NamespaceAll {
		return nil
	}
	if err := reader.Get(ctx, client.ObjectKey{Name: name}, &corev1.Namespace{}); apierrors.IsNotFound(err) {
		return command.Errorf(command.ExitNotFound,
			"namespace %q does not exist. Correct -n, or leave it out to check all namespaces", name)
	}
	return nil
}

// tryListInAllNamespaces finds out whether the user may read all namespaces, by listing one Plan. A missing CRD is not
// an error here, because the check CRDs reports it.
func tryListInAllNamespaces(ctx context.Context, reader client.Reader) error {
	err := reader.List(ctx, &backupsv1alpha1.PlanList{}, client.Limit(1))
	if meta.IsNoMatchError(err) {
		return nil
	}
	return err
}

func printResults(t *terminal.Terminal, results []result) {
	colors := map[string]func(string) terminal.Colored{
		passed:  terminal.Green,
		warning: terminal.Yellow,
		skipped: terminal.Yellow,
		failed:  terminal.Red,
	}

	table := t.Table("CHECK", "RESULT", "DETAILS")
	for _, r := range results {
		details := detailLines(r)
		colorize := colors[r.Outcome]
		table.Row(r.Name, colorize(r.Outcome), details[0])
		for _, detail := range details[1:] {
			table.Row("", "", detail)
		}
	}
	table.Print()
}

// detailLines returns the lines that the table shows for a result. There is always at least one.
func detailLines(r result) []string {
	findings := slices.Concat(r.Failures, r.Warnings)
	if hidden := len(findings) - maxFindings; hidden > 0 {
		findings = append(findings[:maxFindings], "… "+text.More(hidden)+"; -o yaml shows all")
	}
	if r.Summary == "" && len(findings) > 0 {
		return findings
	}
	return append([]string{r.Summary}, findings...)
}
