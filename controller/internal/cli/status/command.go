// Package status implements the command "status". It has three forms: a detailed report on one etcd, a table of all
// etcds, and the status of a Kubernetes application. The verdicts in all three come from package assessment.
package status

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/fleet"
)

// requestTimeout is the default of --request-timeout.
const requestTimeout = 30 * time.Second

const longHelp = `Show an etcd's members, control planes, newest Backups, restorable windows, next run, running operations and pending approvals.
The recovery point is the newest moment that can be restored. Neither it nor the last good Backup counts a safety snapshot.

Leader, sizes, alarms and key counts come from the members themselves, through a port-forward and with the etcd's client certificate.
Healthy means that a new connection got a linearizable read: the plugin's own, or else that of the controller's last check.
The control planes' shares are bytes of live keys and values, as counted in the newest verified Backup.

LEFT BEHIND lists the keys of control planes that Kamaji has moved to another EtcdCluster, where they are ready or scaled to zero. A prefix
that a control plane may still use here is never listed. One with a custom dataStoreSchema is listed only while a Backup names its owner.
It also lists the keys that a Replace has brought back without their control plane.
This needs permission to read DataStores, TenantControlPlanes, Deployments and EtcdClusters in all namespaces, and changes no exit code.

For a Kubernetes application, it shows the health, protection, newest Backup, restorable windows and problems from its KubernetesProtection,
and the conditions of its Plans. If the controller's Lease does not show that this is current, health and protection are Unknown. The exit
code is 3 if there is a problem. The problems of an application's own etcd are listed too. If that is the namespace's only etcd, the
application is the default, and --etcd shows the etcd. The newest Backup of Cozystack's own strategy is shown, but does not count as protection.
A deleted application with its own etcd is shown with the time until which it can return, and the command that brings it back.
That needs no attention, unless the controller has not seen the deletion.

With -A, each etcd gets one line from the API server alone, and those that need attention come first. An alarm then shows as Unavailable
once the members are unready, and by its name after the controller's next check.

With -A, and if you may not read all of an etcd's objects, the result comes from the controller's EtcdProtections. They follow a change
within seconds. If the controller's Lease does not show that they are current, the plugin reads the objects instead.

The exit code is 3 if an etcd needs attention: it is unhealthy or unprotected, or that is unknown; a certificate needs attention; a control
plane is down; a request has failed or is stuck; a commit is refused; or its autoscaler cannot grow what it needs. It is protected if this
installation could restore its newest good Backup: the controller has recently found the object in the store, and the etcd-operator
supports the version. It also needs a Plan whose last run is not more than 2 hours overdue, no BackupMirror that lags
by more than 6 hours, and no change log that is behind. A tenant sees the lag of the change log only when it is too long.
The exit code is also 3 while a rolling update has a member down, so a script can wait for 0 before it drains a node.`

type options struct {
	allNamespaces bool
	target        command.Target
	output        command.Output
}

// Command returns the command "status".
func Command(env *command.Env) *cobra.Command {
	var opts options
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show the health and the backups of one etcd, or of all",
		Long:  longHelp,
		Example: `  kubectl cozy-etcd status -n tenant-a
  kubectl cozy-etcd status -A
  kubectl cozy-etcd status -A -o json | jq -r '.items[] | select(.protection != "Protected") | .namespace'`,
		Args:              cobra.NoArgs,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, _ []string) error {
			env.LimitRequests(requestTimeout)
			if opts.allNamespaces {
				return runAll(cmd.Context(), env, opts)
			}
			return runOne(cmd.Context(), env, opts)
		},
	}

	cmd.Flags().BoolVarP(&opts.allNamespaces, "all-namespaces", "A", false,
		"Show one line for each etcd in any namespace")
	env.AddTargetFlags(cmd, &opts.target)
	command.AddOutputFlag(cmd, &opts.output)
	cmd.MarkFlagsMutuallyExclusive("all-namespaces", "etcd", "kubernetes")
	return cmd
}

// runAll prints one line for each etcd in any namespace.
func runAll(ctx context.Context, env *command.Env, opts options) error {
	source, err := fleet.NewSource(env)
	if err != nil {
		return err
	}
	env.Progressf("Reading all namespaces…")

	var omitted command.Omissions
	etcds, err := assessAll(ctx, env, source, &omitted)
	incomplete := errors.Is(err, fleet.ErrIncomplete)
	if incomplete {
		env.Notef("Not shown: some EtcdProtections: %s\n", err)
	} else if err != nil {
		return err
	}

	if opts.output == "" {
		printAll(env.Terminal, etcds, source.Now)
	} else {
		// A nil slice would be printed as null.
		items := append([]*fleet.Etcd{}, etcds...)
		if err := env.PrintAs(opts.output, map[string]any{"items": items}); err != nil {
			return err
		}
	}
	env.NoteOmissions(&omitted)

	if incomplete || slices.ContainsFunc(etcds, (*fleet.Etcd).NeedsAttention) {
		return command.Exit(command.ExitFailed)
	}
	return nil
}

// runOne prints the status of one etcd or one Kubernetes application.
func runOne(ctx context.Context, env *command.Env, opts options) error {
	kube, namespace, err := env.Connect()
	if err != nil {
		return err
	}
	opts.target, err = opts.target.Find(ctx, kube, namespace)
	if err != nil {
		return err
	}
	name := opts.target.Etcd
	isKubernetesApplication := name == ""
	if isKubernetesApplication {
		return runKubernetes(ctx, env, namespace, opts)
	}

	source, err := fleet.NewSource(env)
	if err != nil {
		return err
	}
	env.Progressf("Reading the status of %s/%s…", namespace, name)
	c := &collector{Reader: kube, restConfig: env.RESTConfig, now: source.Now}
	report, err := c.readReport(ctx, env, source, client.ObjectKey{Namespace: namespace, Name: name})
	if err != nil {
		return err
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}

	if opts.output == "" {
		report.print(env.Terminal, source.Now)
	} else if err := env.PrintAs(opts.output, report); err != nil {
		return err
	}
	for _, message := range report.Errors {
		env.Notef("Not shown: %s\n", message)
	}
	env.NoteOmissions(&c.omitted)

	if len(report.Problems) > 0 {
		return command.Exit(command.ExitFailed)
	}
	return nil
}
