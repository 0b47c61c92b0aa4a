// Package objects has the plugin's commands that read Backups from the object store, and the objects in their snapshots.
package objects

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/moment"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/objects/catalog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/objects/source"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/resources"
)

// Commands returns the commands of this package.
func Commands(env *command.Env) []*cobra.Command {
	return []*cobra.Command{lsCommand(env), getCommand(env), diffCommand(env), historyCommand(env), inspectCommand(env), importCommand(env)}
}

const sourceHelp = `

A source is the name of a Backup, or a snapshot file, which needs no cluster. A Backup is downloaded
with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or else with the strategy's Secret if you may read it.`

const namespaceHelp = `

-n is the tenant's namespace on the management cluster, where the Backup is.
-N is the namespace of the objects inside the control plane.`

// selection has the flags that ls, get, diff and history share.
type selection struct {
	env          *command.Env
	source       source.Options
	controlPlane string
	namespaces   []string
	output       command.Output
	at           []string

	verb   string   // the command's name
	again  []string // the arguments and flags after the base, for suggested commands
	flags  *pflag.FlagSet
	log    *source.Log // nil unless the change log is read
	opened []io.Closer
}

// addFlags adds the flags and the completion of a command whose arguments are some sources and a query.
func (s *selection) addFlags(cmd *cobra.Command, sources int) {
	cmd.Long += sourceHelp + atHelp + namespaceHelp
	s.verb, s.flags = cmd.Name(), cmd.Flags()
	cmd.Flags().StringArrayVar(&s.at, "at", nil, "Read the state at this `time` from the change log, instead of a source")
	cobra.CheckErr(cmd.RegisterFlagCompletionFunc("at", cobra.FixedCompletions([]string{moment.Latest}, cobra.ShellCompDirectiveNoFileComp)))
	s.addObjectFlags(cmd, sources)
}

// addObjectFlags is addFlags without --at.
func (s *selection) addObjectFlags(cmd *cobra.Command, sources int) {
	cmd.Flags().StringVar(&s.controlPlane, "control-plane", "",
		"The TenantControlPlane, as `NAME` or NAMESPACE/NAME, or its key prefix in etcd. Optional if the snapshot has only one")
	cmd.Flags().StringSliceVarP(&s.namespaces, "object-namespace", "N", nil, "The `namespaces` inside the control plane. Defaults to all")
	cobra.CheckErr(cmd.RegisterFlagCompletionFunc("control-plane", s.completeControlPlanes))
	cobra.CheckErr(cmd.RegisterFlagCompletionFunc("object-namespace", cobra.NoFileCompletions))
	s.source.AddFlags(cmd)
	s.source.AddLogFlags(s.env, cmd)
	command.AddOutputFlag(cmd, &s.output)
	cmd.ValidArgsFunction = func(cmd *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
		expected := max(sources-len(s.at), 0)
		if len(args) < expected {
			return completeSource(s.env)(cmd, args, prefix)
		}
		unwanted := func(resource string) bool { return len(args) > expected || !strings.HasPrefix(resource, prefix) }
		return slices.DeleteFunc(resources.BuiltInNames(), unwanted), cobra.ShellCompDirectiveNoFileComp
	}
}

// completeControlPlanes completes the control planes of the first source, if that is a Backup.
func (s *selection) completeControlPlanes(cmd *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
	if len(s.at) > 0 || s.verb == "" { // there is no source
		return s.env.CompleteControlPlanes("")(cmd, args, prefix)
	}
	if len(args) == 0 || source.IsFile(args[0]) {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	return s.env.CompleteControlPlanes(path.Base(args[0]))(cmd, args, prefix)
}

// needs requires a minimum number of arguments, and says which.
func needs(count int, what string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) < count {
			return fmt.Errorf("%s needs %s", cmd.Name(), what)
		}
		return nil
	}
}

// completeSource completes the names of Backups. If none matches, the shell completes files.
func completeSource(env *command.Env) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, prefix string) (names []string, _ cobra.ShellCompDirective) {
		if prefix == "" || !source.IsFile(prefix) {
			names, _ = env.CompleteNames(&backupsv1alpha1.BackupList{})(cmd, args, prefix)
		}
		return names, cobra.ShellCompDirectiveDefault
	}
}

// parse returns a command's inputs, and the query in the arguments after them. The caller must call close.
func (s *selection) parse(ctx context.Context, args []string, count int) (inputs []input, q catalog.Query, err error) {
	if inputs, args, err = s.inputs(ctx, args, count); err != nil {
		return nil, q, err
	}
	onlyFiles := !slices.ContainsFunc(inputs, func(in input) bool { return !in.target.IsZero() || !source.IsFile(in.arg) })
	if n := *s.env.Flags.Namespace; onlyFiles && n != "" && len(s.namespaces) == 0 {
		return nil, q, command.Errorf(command.ExitUsage, "-n is the tenant's namespace on the management cluster, "+
			"which does not apply to a file. For objects in a namespace of the control plane, use -N %s", terminal.ShellQuote(n))
	}
	if q, err = catalog.ParseQuery(args, s.namespaces); err != nil {
		return nil, q, command.Errorf(command.ExitUsage, "%w", err)
	}
	return inputs, q, nil
}

// open reads and verifies an input. It stays open until close.
func (s *selection) open(ctx context.Context, in input, q catalog.Query) (*catalog.Catalog, error) {
	snapshot, err := s.snapshotOf(ctx, in)
	if err != nil {
		return nil, err
	}
	s.opened = append(s.opened, snapshot.File)
	c, err := s.read(ctx, snapshot, in.String(), q)
	if err == nil {
		s.opened = append(s.opened, c)
	}
	return c, err
}

func (s *selection) read(ctx context.Context, snapshot *source.Snapshot, name string, q catalog.Query) (c *catalog.Catalog, err error) {
	s.env.Progressf("Reading %s", name)
	err = snapshot.WhileVerifying(ctx, func() (err error) {
		c, err = catalog.Open(ctx, snapshot.File, q, snapshot.ControlPlanes)
		return err
	})
	if err != nil && c != nil {
		_ = c.Close()
	}
	return c, err
}

// warn prints sentences about a subject to stderr.
func (s *selection) warn(subject any, predicates ...string) {
	for _, predicate := range predicates {
		s.env.Notef("%s %v %s.\n", terminal.Yellow("Warning:"), subject, predicate)
	}
}

// notFound returns the error for a term of a resolved query that has selected nothing.
func notFound(q catalog.Query, t catalog.Term, where string) error {
	what := t.Resource
	if t.Name != "" {
		what += fmt.Sprintf(" %q", t.Name)
	}
	if len(q.Namespaces) > 0 {
		what += ` in namespace "` + strings.Join(q.Namespaces, `" or "`) + `"`
	}
	return command.Errorf(command.ExitNotFound, "%s not found in %s", what, where)
}

func orDash(s string) string { return cmp.Or(s, "-") }
