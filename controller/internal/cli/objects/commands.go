// Package objects has the plugin's commands that read Backups from the object store, and the Kubernetes objects in
// their snapshots and change logs.
//
// A source is a Backup or a snapshot file.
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
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// Commands returns the commands of this package.
func Commands(env *command.Env) []*cobra.Command {
	return []*cobra.Command{
		lsCommand(env),
		getCommand(env),
		diffCommand(env),
		historyCommand(env),
		inspectCommand(env),
		exportCommand(env),
		importCommand(env),
	}
}

const sourceHelp = `

A source is the name of a Backup, or a snapshot file, which needs no cluster. A Backup is downloaded
with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or else with the strategy's Secret if you may read it.
Only an administrator can read a private store, with its Secret in the controller's namespace.`

const namespaceHelp = `

-n is the tenant's namespace on the management cluster, where the Backup is.
-N is the namespace of the objects inside the control plane.`

// session is one run of ls, get, diff, history or export. It has the flags that these commands share, and what they open.
type session struct {
	env           *command.Env
	sourceOptions source.Options
	// controlPlane is the value of --control-plane.
	controlPlane string
	// namespaces are the values of -N.
	namespaces []string
	output     command.Output
	// at has each value of --at.
	at []string

	// commandName, repeatedArgs and flags are what commandWithBase needs to suggest the user's command again. They are
	// not set for history, which takes neither a source nor --at.
	commandName  string
	repeatedArgs []string
	flags        *pflag.FlagSet
	// argsBeforeBase are the user's arguments that precede the base in a suggested command.
	argsBeforeBase []string

	// log is nil unless the change log is read.
	log *source.Log
	// opened has the files and catalogs that close must close.
	opened []io.Closer
}

// addFlags adds the shared flags and the completion. The command's arguments are sourceCount sources, followed by a
// query.
func (s *session) addFlags(cmd *cobra.Command, sourceCount int) {
	cmd.Long += sourceHelp + atHelp + namespaceHelp
	s.addAtFlag(cmd)
	s.addObjectFlags(cmd, sourceCount)
}

// addAtFlag adds --at, and saves what commandWithBase needs.
func (s *session) addAtFlag(cmd *cobra.Command) {
	s.commandName = cmd.Name()
	s.flags = cmd.Flags()

	cmd.Flags().StringArrayVar(&s.at, "at", nil,
		"Read the state at this `time` from the change log, instead of a source")
	completeAt := cobra.FixedCompletions([]string{moment.Latest}, cobra.ShellCompDirectiveNoFileComp)
	cobra.CheckErr(cmd.RegisterFlagCompletionFunc("at", completeAt))
}

// addObjectFlags is like addFlags, but does not add --at.
func (s *session) addObjectFlags(cmd *cobra.Command, sourceCount int) {
	cmd.Flags().StringVar(&s.controlPlane, "control-plane", "",
		"The TenantControlPlane, as `NAME` or NAMESPACE/NAME, or its key prefix in etcd. "+
			"Optional if the snapshot has only one")
	cmd.Flags().StringSliceVarP(&s.namespaces, "object-namespace", "N", nil,
		"The `namespaces` inside the control plane. Defaults to all")
	cobra.CheckErr(cmd.RegisterFlagCompletionFunc("control-plane", s.completeControlPlanes))
	cobra.CheckErr(cmd.RegisterFlagCompletionFunc("object-namespace", cobra.NoFileCompletions))
	s.sourceOptions.AddFlags(cmd)
	s.sourceOptions.AddLogFlags(s.env, cmd)
	command.AddOutputFlag(cmd, &s.output)
	cmd.ValidArgsFunction = s.completeArgs(sourceCount)
}

// completeArgs completes the sources, and then one built-in type. Each --at takes the place of a source.
func (s *session) completeArgs(sourceCount int) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
		expectedSources := max(sourceCount-len(s.at), 0)
		if len(args) < expectedSources {
			return completeSource(s.env)(cmd, args, prefix)
		}

		typeIsGiven := len(args) > expectedSources
		types := slices.DeleteFunc(resources.BuiltInNames(), func(resource string) bool {
			return typeIsGiven || !strings.HasPrefix(resource, prefix)
		})
		return types, cobra.ShellCompDirectiveNoFileComp
	}
}

// completeControlPlanes completes the control planes of the first source, if that is a Backup. Without a source, it
// completes those that use the etcd now.
func (s *session) completeControlPlanes(
	cmd *cobra.Command, args []string, prefix string,
) ([]string, cobra.ShellCompDirective) {
	isHistory := s.commandName == ""
	takesSource := len(s.at) == 0 && !isHistory
	if !takesSource {
		const noBackup = ""
		return s.env.CompleteControlPlanes(noBackup)(cmd, args, prefix)
	}
	if len(args) == 0 || source.IsFile(args[0]) {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	return s.env.CompleteControlPlanes(path.Base(args[0]))(cmd, args, prefix)
}

// needsArgs requires at least count arguments. The parameter what describes them in the error.
func needsArgs(count int, what string) cobra.PositionalArgs {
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

// parseArgs returns a command's inputs, and the query in the arguments after them. The caller must call close.
func (s *session) parseArgs(ctx context.Context, args []string, inputCount int) ([]input, catalog.Query, error) {
	inputs, queryArgs, err := s.parseInputs(ctx, args, inputCount)
	if err != nil {
		return nil, catalog.Query{}, err
	}

	// A file has no tenant, so a user who sets only -n has probably meant -N.
	tenantNamespace := *s.env.Flags.Namespace
	setsOnlyTenantNamespace := tenantNamespace != "" && len(s.namespaces) == 0
	if setsOnlyTenantNamespace && allAreFiles(inputs) {
		return nil, catalog.Query{}, command.Errorf(command.ExitUsage,
			"-n is the tenant's namespace on the management cluster, which does not apply to a file. "+
				"For objects in a namespace of the control plane, use -N %s", text.ShellQuote(tenantNamespace))
	}

	query, err := catalog.ParseQuery(queryArgs, s.namespaces)
	if err != nil {
		return nil, catalog.Query{}, command.Errorf(command.ExitUsage, "%w", err)
	}
	return inputs, query, nil
}

func allAreFiles(inputs []input) bool {
	for _, in := range inputs {
		if in.isMoment() || !source.IsFile(in.arg) {
			return false
		}
	}
	return true
}

// selectsEverything reports whether a query names neither a type nor a namespace.
func selectsEverything(query catalog.Query) bool {
	return len(query.Terms) == 0 && len(query.Namespaces) == 0
}

// openCatalog reads and verifies an input. The catalog stays open until close.
func (s *session) openCatalog(ctx context.Context, in input, query catalog.Query) (*catalog.Catalog, error) {
	snapshot, err := s.snapshotOf(ctx, in)
	if err != nil {
		return nil, err
	}
	s.opened = append(s.opened, snapshot.File)

	contents, err := s.readCatalog(ctx, snapshot, in.String(), query)
	if err != nil {
		return nil, err
	}
	s.opened = append(s.opened, contents)
	return contents, nil
}

// readCatalog reads and verifies an open snapshot. The caller must close the catalog.
func (s *session) readCatalog(
	ctx context.Context, snapshot *source.Snapshot, name string, query catalog.Query,
) (*catalog.Catalog, error) {
	s.env.Progressf("Reading %s", name)
	var contents *catalog.Catalog
	err := snapshot.WhileVerifying(ctx, func() (err error) {
		contents, err = catalog.Open(ctx, snapshot.File, query, snapshot.ControlPlanes)
		return err
	})
	if err != nil {
		// The read may have succeeded although the verification has failed.
		if contents != nil {
			_ = contents.Close()
		}
		return nil, err
	}
	return contents, nil
}

// close closes all that the session has opened, in reverse order.
func (s *session) close() {
	for _, closer := range slices.Backward(s.opened) {
		_ = closer.Close()
	}
	if s.log != nil {
		s.log.Close()
	}
}

// warn prints one warning to stderr for each predicate. A predicate is the rest of a sentence about the subject.
func (s *session) warn(subject any, predicates ...string) {
	for _, predicate := range predicates {
		s.env.Notef("%s %v %s.\n", terminal.Yellow("Warning:"), subject, predicate)
	}
}

// notFoundError returns the error for a term of a resolved query that has selected nothing.
func notFoundError(query catalog.Query, term catalog.Term, where string) error {
	what := term.Resource
	if term.Name != "" {
		what += fmt.Sprintf(" %q", term.Name)
	}
	if len(query.Namespaces) > 0 {
		what += ` in namespace "` + strings.Join(query.Namespaces, `" or "`) + `"`
	}
	return command.Errorf(command.ExitNotFound, "%s not found in %s", what, where)
}

func orDash(s string) string { return cmp.Or(s, "-") }
