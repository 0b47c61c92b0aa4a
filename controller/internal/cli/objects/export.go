package objects

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/life"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/objects/source"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// exportRun is one run of export.
type exportRun struct {
	session
	file string

	// snapshot has the state of the whole etcd at the time at. That state comes from backup, or from its change log.
	snapshot *source.Snapshot
	at       time.Time
	backup   string
	// owner describes the exported control plane as it was then.
	owner backupstrategy.ManifestControlPlane
	// dataStores are those of this etcd, and current has the control planes of all etcds, as they are now.
	dataStores []string
	current    []kamajiv1alpha1.TenantControlPlane
	// trace is what the change log shows of the owner's keys. It is nil for a Backup.
	trace *prefixTrace
	// arrived means that the base lacks the owner, and left that the owner had moved to another etcd by then.
	arrived, left bool
	// nextUsers are the control planes of the first Backup after a time of the change log, or else the present ones.
	nextUsers backupstrategy.ControlPlanes
}

func exportCommand(env *command.Env) *cobra.Command {
	e := &exportRun{env: env}
	cmd := &cobra.Command{
		Use:   "export [BACKUP] --control-plane NAME --file FILE",
		Short: "Write one control plane into a snapshot file",
		Long: `Write the keys of one control plane into a new file, from a Backup or from a time of the change log. The file is
an etcd snapshot with that control plane's Secrets, and nothing of its neighbors. It has no Events or other leased keys.

-n is the namespace of the etcd that the control plane used at that time, even if it has since moved or been deleted.
A half-restored state is refused, and so are the keys that a move or a deletion has left behind.

The Backup is downloaded with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or else with the strategy's Secret.
Only an administrator can read a private store, with its Secret in the controller's namespace.
You must be allowed to list all TenantControlPlanes and DataStores.` + atHelp,
		Example: `  kubectl cozy-etcd export nightly --control-plane prod --file prod.db -n tenant-a
  kubectl cozy-etcd export --at 2026-12-24T14:02:00Z --control-plane customer/prod --file prod.db -n tenant-a`,
		Args:              cobra.MatchAll(e.needsSources(1, 0, "a Backup or --at"), cobra.MaximumNArgs(1)),
		ValidArgsFunction: command.FirstArg(completeSource(env)),
		RunE: func(cmd *cobra.Command, args []string) error {
			defer e.close()
			return e.run(cmd.Context(), args)
		},
	}

	e.addAtFlag(cmd)
	cmd.Flags().StringVar(&e.controlPlane, "control-plane", "", "The TenantControlPlane, as `NAME` or NAMESPACE/NAME")
	cmd.Flags().StringVar(&e.file, "file", "", "The `file` to create, with mode 0600. It must not exist")
	cobra.CheckErr(cmd.RegisterFlagCompletionFunc("control-plane", e.completeControlPlanes))
	e.sourceOptions.AddFlags(cmd)
	e.sourceOptions.AddLogFlags(env, cmd)
	return cmd
}

func (e *exportRun) run(ctx context.Context, args []string) error {
	e.controlPlane = strings.Trim(e.controlPlane, "/ ")
	switch {
	case e.controlPlane == "":
		return command.Errorf(command.ExitUsage, "export needs --control-plane")
	case e.file == "" || e.file == "-":
		return command.Errorf(command.ExitUsage, "export needs --file with the path of a new file")
	case len(args) > 0 && source.IsFile(args[0]):
		return command.Errorf(command.ExitUsage,
			"%s is a file, which does not say whose keys it has. Name a Backup, or a time with --at", args[0])
	}
	out, err := createNewFile(e.file)
	if err != nil {
		return err
	}
	defer out.close()

	inputs, rest, err := e.parseInputs(ctx, args, 1)
	switch {
	case err != nil:
	case len(rest) > 0:
		err = command.Errorf(command.ExitNotFound,
			"%q is not a Backup of the whole etcd %s/%s. Leave it out", rest[0], e.log.Namespace, e.log.Etcd)
	case inputs[0].isMoment():
		err = e.openMoment(ctx, inputs[0])
	default:
		err = e.openBackup(ctx, inputs[0])
	}
	if err == nil {
		err = e.write(ctx, out)
	}
	if gone, ok := errors.AsType[goneError](err); ok {
		return fmt.Errorf("%w%s", gone.error, e.earlierStateAdvice(ctx))
	}
	return err
}

// write checks the owner's keys, writes the file, and says how to use it.
func (e *exportRun) write(ctx context.Context, out *newFile) error {
	e.env.Progressf("Writing %s", e.file)
	keys, state, err := e.readKeys(ctx)
	if err != nil {
		return err
	}
	if !life.IsWholeIn(keys, state.Prefix) {
		return goneError{command.Errorf(command.ExitFailed,
			"at %s, control plane %s had no data, or only what a deletion leaves behind",
			text.ExactTime(e.at), e.owner.QualifiedName())}
	}
	if err := e.checkNested(keys); err != nil {
		return err
	}
	if err := e.checkMoves(keys); err != nil {
		return err
	}
	if err := e.checkReuse(); err != nil {
		return err
	}

	count := 0
	encryptionKeys := map[string]bool{}
	state.Keys = func(yield func(artifact.Key, error) bool) {
		for key, err := range keys.Unleased() {
			count++
			if name := database.EncryptionKeyOf(key.Value); name != "" {
				encryptionKeys[text.Escape(name)] = true
			}
			if !yield(artifact.Key(key), err) {
				return
			}
		}
	}
	sums, err := artifact.WriteControlPlane(ctx, out.File, state, func(int64) error { return ctx.Err() })
	if err != nil {
		return fmt.Errorf("write %s: %w", e.file, err)
	}
	if err := out.commit(); err != nil {
		return err
	}

	e.env.Printf("Exported %s as of %s to %s: %s, %s.\n",
		e.owner.QualifiedName(), text.ExactTime(e.at), e.file, text.Count(count, "key"), text.Size(sums.Size))
	e.env.Printf("To serve it, run \"etcdutl snapshot restore\" on the file, and start %s with --etcd-prefix=%s\n",
		strings.TrimSpace("kube-apiserver "+e.owner.KubernetesVersion), text.ShellQuote("/"+string(e.owner.DataStoreSchema)))
	e.warnOfMissingParts(slices.Sorted(maps.Keys(encryptionKeys)))
	if strings.Contains(string(e.owner.DataStoreSchema), "/") {
		e.warn(e.file, fmt.Sprintf("can be served, but not imported, because the schema %q has a slash", e.owner.DataStoreSchema))
	}
	return nil
}

// readKeys verifies the snapshot, and returns the owner's keys and the description of the file.
func (e *exportRun) readKeys(ctx context.Context) (*keyspace.Snapshot, artifact.ControlPlaneState, error) {
	state := artifact.ControlPlaneState{
		Prefix: e.owner.Prefix(), Namespace: e.owner.Namespace, Name: e.owner.Name, UID: e.owner.UID,
		KubernetesVersion: e.owner.KubernetesVersion, Time: e.at.UTC(),
	}
	file := e.snapshot.File
	revisions := func(each func(database.Revision) error) error {
		const deriveSize = 0
		return database.RevisionsOfFile(ctx, file, deriveSize, func(r database.Revision) error {
			state.Revision = max(state.Revision, r.Main)
			return each(r)
		})
	}

	var keys *keyspace.Snapshot
	err := e.snapshot.WhileVerifying(ctx, func() error {
		info, err := file.Stat()
		if err != nil {
			return err
		}
		facts, err := database.Peek(ctx, file, info.Size())
		if err != nil {
			return err
		}
		state.Minor = facts.Minor()
		state.Revision = facts.CompactedRevision
		options := keyspace.Options{SpillDir: os.TempDir(), Prefix: state.Prefix, Revisions: revisions}
		if keys, err = keyspace.Read(ctx, file, options); err == nil {
			e.opened = append(e.opened, keys)
		}
		return err
	})
	return keys, state, err
}

// warnOfMissingParts says what an API server needs besides the file.
func (e *exportRun) warnOfMissingParts(encryptionKeys []string) {
	if len(encryptionKeys) > 0 {
		const maxListed = 5
		e.warn(e.file, "has values that are encrypted with "+text.Some(encryptionKeys, maxListed)+
			". To read them, an API server needs the control plane's EncryptionConfiguration, which is not in the file")
	}
	if now := e.ownerNow(); now != nil {
		for _, override := range now.Spec.DataStoreOverrides {
			e.warn(e.file, fmt.Sprintf("may lack %s, which spec.dataStoreOverrides of %s puts into DataStore %q",
				override.Resource, e.owner.QualifiedName(), override.DataStore))
		}
	}
}
