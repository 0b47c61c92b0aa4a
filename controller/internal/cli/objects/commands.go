// Package objects has the plugin's commands that read Backups from the object store, and the objects in their snapshots.
package objects

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/objects/catalog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/objects/source"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
)

// Commands returns the commands of this package.
func Commands(env *command.Env) []*cobra.Command {
	return []*cobra.Command{lsCommand(env), getCommand(env), diffCommand(env), inspectCommand(env), importCommand(env)}
}

const sourceHelp = `

A source is the name of a Backup, or a snapshot file, which needs no cluster. A Backup is downloaded
with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or else with the strategy's Secret if you may read it.`

const namespaceHelp = `

-n is the tenant's namespace on the management cluster, where the Backup is.
-N is the namespace of the objects inside the control plane.`

// selection has the flags that ls, get and diff share.
type selection struct {
	env                     *command.Env
	source                  source.Options
	controlPlane, namespace string
	output                  command.Output
}

// addFlags adds the flags and the completion of a command whose arguments are some sources and a query.
func (s *selection) addFlags(cmd *cobra.Command, sources int) {
	cmd.Long += sourceHelp + namespaceHelp
	cmd.Flags().StringVar(&s.controlPlane, "control-plane", "",
		"The TenantControlPlane, as `NAME` or NAMESPACE/NAME, or its key prefix in etcd. Optional if the snapshot has only one")
	cmd.Flags().StringVarP(&s.namespace, "object-namespace", "N", "", "The `namespace` inside the control plane. Defaults to all")
	cobra.CheckErr(cmd.RegisterFlagCompletionFunc("control-plane", s.completeControlPlanes))
	cobra.CheckErr(cmd.RegisterFlagCompletionFunc("object-namespace", cobra.NoFileCompletions))
	s.source.AddFlags(cmd)
	command.AddOutputFlag(cmd, &s.output)
	cmd.ValidArgsFunction = func(cmd *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
		if len(args) < sources {
			return completeSource(s.env)(cmd, args, prefix)
		}
		unwanted := func(resource string) bool { return len(args) > sources || !strings.HasPrefix(resource, prefix) }
		return slices.DeleteFunc(catalog.BuiltInResources(), unwanted), cobra.ShellCompDirectiveNoFileComp
	}
}

// completeControlPlanes completes the control planes of the first source, if that is a Backup.
func (s *selection) completeControlPlanes(cmd *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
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

// query parses the arguments after the sources.
func (s *selection) query(sources, args []string) (catalog.Query, error) {
	onlyFiles := !slices.ContainsFunc(sources, func(arg string) bool { return !source.IsFile(arg) })
	if n := *s.env.Flags.Namespace; onlyFiles && n != "" && s.namespace == "" {
		return catalog.Query{}, command.Errorf(command.ExitUsage, "-n is the tenant's namespace on the management cluster, "+
			"which does not apply to a file. For objects in a namespace of the control plane, use -N %s", terminal.ShellQuote(n))
	}
	q, err := catalog.ParseQuery(args, s.namespace)
	if err != nil {
		return q, command.Errorf(command.ExitUsage, "%w", err)
	}
	return q, nil
}

// open reads and verifies a source. The caller must call done.
func (s *selection) open(ctx context.Context, arg string, q catalog.Query) (*catalog.Catalog, func(), error) {
	snapshot, err := s.source.Open(ctx, s.env, arg)
	if err != nil {
		return nil, nil, err
	}
	var c *catalog.Catalog
	done := func() {
		if c != nil {
			_ = c.Close()
		}
		snapshot.Close()
	}
	s.env.Progressf("Reading %s", arg)
	err = snapshot.WhileVerifying(ctx, func() (err error) {
		c, err = catalog.Open(ctx, snapshot.File, q, snapshot.ControlPlanes)
		return err
	})
	if err != nil {
		done()
		return nil, nil, err
	}
	return c, done, nil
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
	if q.Namespace != "" {
		what += fmt.Sprintf(" in namespace %q", q.Namespace)
	}
	return command.Errorf(command.ExitNotFound, "%s not found in %s", what, where)
}

func orDash(s string) string { return cmp.Or(s, "-") }
