// Package status implements the command "status".
package status

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/fleet"
)

const (
	// requestTimeout is the default of --request-timeout.
	requestTimeout = 30 * time.Second
	// probesTimeout is how long -A waits for Events after the other lists. The API server has no cache of them, so they may be slow.
	probesTimeout = time.Second
)

type options struct {
	all    bool
	target command.Target
	output command.Output
}

// Command returns the command "status".
func Command(env *command.Env) *cobra.Command {
	var o options
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show the health and the backups of one etcd, or of all",
		Long: `Show an etcd's members, control planes, newest Backups, restorable windows, next run, running operations and pending approvals.

Leader, sizes, alarms and key counts come from the members themselves, through a port-forward and with the etcd's client certificate.
Healthy means that a new connection got a linearizable read: the plugin's own, or else that of the controller's last check.
The control planes' shares are bytes of live keys and values, as counted in the newest verified Backup.

For a Kubernetes application, it shows the health, protection, newest Backup, restorable windows and problems from its KubernetesProtection,
and the conditions of its Plans. If the controller's Lease does not show that this is current, health and protection are Unknown. The exit
code is 3 if there is a problem.

With -A, each etcd gets one line from the API server alone, and those that need attention come first. An alarm then shows as Unavailable,
from the first failed readiness probes.

With -A, and if you may not read all of an etcd's objects, the result comes from the controller's EtcdProtections. They follow a change
within seconds. If the controller's Lease does not show that they are current, the plugin reads the objects instead.

The exit code is 3 if an etcd needs attention: it is unhealthy or unprotected, or that is unknown; a certificate needs attention; a control
plane is down; a request has failed or is stuck; a commit is refused; or its autoscaler cannot grow what it needs. It is protected if this
installation could restore its newest good Backup: the controller has recently found the object in the store, and the etcd-operator
supports the version. It also needs a Plan whose last run is not more than 2 hours overdue, no BackupMirror that lags
by more than 6 hours, and no change log that is behind. A tenant sees the lag of the change log only when it is too long.`,
		Example: `  kubectl cozy-etcd status -n tenant-a
  kubectl cozy-etcd status -A
  kubectl cozy-etcd status -A -o json | jq -r '.items[] | select(.protection != "Protected") | .namespace'`,
		Args:              cobra.NoArgs,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, _ []string) error {
			env.LimitRequests(requestTimeout)
			if o.all {
				return runAll(cmd.Context(), env, o)
			}
			return runOne(cmd.Context(), env, o)
		},
	}
	cmd.Flags().BoolVarP(&o.all, "all-namespaces", "A", false, "Show one line for each etcd in any namespace")
	env.AddTargetFlags(cmd, &o.target)
	command.AddOutputFlag(cmd, &o.output)
	cmd.MarkFlagsMutuallyExclusive("all-namespaces", "etcd", "kubernetes")
	return cmd
}

func runAll(ctx context.Context, env *command.Env, o options) error {
	source, err := fleet.NewSource(env)
	if err != nil {
		return err
	}
	env.Progressf("Reading all namespaces…")
	var omitted command.Omissions
	probes := source.ReadProbes(ctx)
	etcds, err := assessAll(ctx, env, source, &omitted)
	incomplete := errors.Is(err, fleet.ErrIncomplete)
	if incomplete {
		env.Notef("Not shown: some EtcdProtections: %s\n", err)
	} else if err != nil {
		return err
	}
	late, cancel := context.WithTimeout(ctx, probesTimeout)
	defer cancel()
	const recent = "alarms of the last 20 seconds"
	source.Observed, err = probes.Observations(late, etcds)
	if err := omitted.Tolerate(recent, err); err != nil && ctx.Err() == nil {
		env.Notef("Not shown: %s: %s\n", recent, err)
	}
	etcds = source.Reassess(ctx, etcds)
	if o.output == "" {
		printAll(env.Terminal, etcds, source.Now)
	} else if err := env.PrintAs(o.output, map[string]any{"items": append([]*fleet.Etcd{}, etcds...)}); err != nil {
		return err
	}
	env.NoteOmissions(&omitted)
	if incomplete || slices.ContainsFunc(etcds, (*fleet.Etcd).NeedsAttention) {
		return command.Exit(command.ExitFailed)
	}
	return nil
}

// assessAll prefers the EtcdProtections, and reads the objects if any is missing or out of date. A user who may not do that gets the
// current ones, with fleet.ErrIncomplete.
func assessAll(ctx context.Context, env *command.Env, source fleet.Source, omitted *command.Omissions) ([]*fleet.Etcd, error) {
	stored, storedErr := source.Stored(ctx, "")
	if len(stored) > 0 && storedErr == nil {
		return stored, nil
	}
	etcds, err := source.Load(ctx, "", omitted)
	if len(stored) > 0 && (err != nil || slices.ContainsFunc(etcds, fleet.IsIncomplete)) {
		return stored, storedErr
	}
	noteUnused(env, storedErr)
	return etcds, err
}

// noteUnused says why EtcdProtections are not shown, if there is an error.
func noteUnused(env *command.Env, err error) {
	if err != nil {
		env.Notef("EtcdProtections are not used: %s\n", command.Explain(err))
	}
}

// assess prefers the etcd's own objects, because its EtcdProtection follows a change only after a few seconds. The EtcdProtection replaces
// them if the user may not read the health or the protection, and otherwise adds the control planes, which no tenant may list.
func assess(ctx context.Context, env *command.Env, source fleet.Source, key client.ObjectKey, omitted *command.Omissions,
) (*fleet.Etcd, error) {
	etcds, err := source.Load(ctx, key.Namespace, omitted)
	etcd := named(etcds, key.Name)
	if len(omitted.List()) > 0 {
		all, storedErr := source.Stored(ctx, key.Namespace)
		switch stored, incomplete := named(all, key.Name), etcd == nil || etcd.Incomplete; {
		case incomplete && stored != nil:
			*omitted = command.Omissions{}
			return stored, nil
		case incomplete:
			noteUnused(env, storedErr)
		case stored != nil:
			etcd.AddControlPlanesOf(stored.Assessment)
		}
	}
	if etcd == nil {
		return nil, cmp.Or(err, command.Errorf(command.ExitNotFound, "namespace %s has no etcd %q", key.Namespace, key.Name))
	}
	return etcd, nil
}

func named(etcds []*fleet.Etcd, name string) *fleet.Etcd {
	if i := slices.IndexFunc(etcds, func(e *fleet.Etcd) bool { return e.Name == name }); i >= 0 {
		return etcds[i]
	}
	return nil
}

func runOne(ctx context.Context, env *command.Env, o options) error {
	c, namespace, err := env.Connect()
	if err != nil {
		return err
	}
	if o.target, err = o.target.Find(ctx, c, namespace); err != nil {
		return err
	}
	name := o.target.Etcd
	if name == "" {
		return runKubernetes(ctx, env, namespace, o)
	}
	source, err := fleet.NewSource(env)
	if err != nil {
		return err
	}
	env.Progressf("Reading the status of %s/%s…", namespace, name)
	r := &reader{Reader: c, config: env.RESTConfig, now: source.Now}
	report, err := r.read(ctx, env, source, client.ObjectKey{Namespace: namespace, Name: name})
	if err != nil {
		return err
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if o.output == "" {
		report.print(env.Terminal, source.Now)
	} else if err := env.PrintAs(o.output, report); err != nil {
		return err
	}
	for _, e := range report.Errors {
		env.Notef("Not shown: %s\n", e)
	}
	env.NoteOmissions(&r.omitted)
	if len(report.Problems) > 0 {
		return command.Exit(command.ExitFailed)
	}
	return nil
}
