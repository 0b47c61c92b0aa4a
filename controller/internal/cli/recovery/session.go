package recovery

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"k8s.io/client-go/util/workqueue"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/importer"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/check"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/hint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/status"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
)

// session is one run of the command.
type session struct {
	*command.Env
	*options
	client client.WithWatch
	source *importer.Inventory
	// staging is the class that the imported Backups get. It differs from the source's only in a rehearsal.
	staging importer.Destinations
	// stagingKeys are those of --credentials, if that is set.
	stagingKeys importer.Credentials
	countKeys   func(context.Context, client.ObjectKey) (int64, error)
	// sharedBucket is set if the mirror is in the bucket of a class.
	sharedBucket bool
	// keys verify the change logs of the source.
	keys changelog.Keys
}

// trusted reports whether tenants cannot write the source.
func (s *session) trusted() bool { return s.Mirror != "" && !s.sharedBucket }

// checkMirror takes the result of CheckSeparate. A mirror that tenants can write is still read, but like a class's bucket.
func (s *session) checkMirror(separate error) error {
	if s.sharedBucket = fault.ClassOf(separate) == fault.Terminal; !s.sharedBucket {
		return separate
	}
	if s.apply {
		return command.Errorf(command.ExitFailed, "%w. Until then, leave out --apply, and review the printed manifests", separate)
	}
	return nil
}

func connect(ctx context.Context, env *command.Env, o *options) (*session, error) {
	c, err := env.Client()
	if err != nil {
		return nil, err
	}
	s := &session{Env: env, options: o, client: c}
	s.countKeys = func(ctx context.Context, etcd client.ObjectKey) (int64, error) {
		return status.CountKeys(ctx, env, c, etcd)
	}
	if o.credentials != "" {
		namespace, name, _ := strings.Cut(o.credentials, "/")
		if !backupsv1alpha1.PossibleName(namespace) || !backupsv1alpha1.PossibleName(name) {
			return nil, command.Errorf(command.ExitUsage, "--credentials does not name a Secret: write NAMESPACE/NAME")
		}
		if s.stagingKeys, err = importer.SecretCredentials(ctx, c, client.ObjectKey{Namespace: namespace, Name: name}); err != nil {
			return nil, err
		}
	}
	if err := s.openSource(ctx); err != nil {
		return nil, err
	}
	if err := s.source.CheckShareable(s.stagingKeys); err != nil {
		return nil, command.Errorf(command.ExitUsage, "--credentials: %w", err)
	}
	if o.rehearse {
		if err := s.prepareRehearsal(ctx); err != nil {
			return nil, err
		}
	}
	if err := s.loadKeys(ctx); err != nil {
		return nil, err
	}
	return s, check.RestoreDriver(ctx, c, &backupsv1alpha1.Backup{}, env.Now())
}

func (s *session) openSource(ctx context.Context) error {
	keys, err := importer.EnvironmentCredentials()
	switch {
	case s.Mirror != "" && s.rehearse:
		s.Class, err = s.stagingClass, nil
	case s.Mirror != "":
		s.Class, err = s.defaultClass(ctx)
	case err != nil && s.credentials != "" && !s.rehearse:
		keys, err = s.stagingKeys, nil
	case err != nil:
		err = command.Errorf(command.ExitUsage, "%w. The bucket of BackupClass %q is read with it", err, s.Class)
	}
	if err != nil {
		return err
	}
	if s.source, err = s.Open(ctx, s.client, *s.Flags.Namespace, keys); err != nil {
		return err
	}
	s.staging = s.source.Destinations
	if s.Mirror != "" {
		return s.checkMirror(s.source.Mirror.CheckSeparate(ctx))
	}
	return nil
}

// defaultClass returns --class, or else the only BackupClass for etcds.
func (s *session) defaultClass(ctx context.Context) (string, error) {
	if s.Class != "" {
		return s.Class, nil
	}
	var names []string
	err := command.Each(ctx, s.client, &backupsv1alpha1.BackupClassList{}, func(c *backupsv1alpha1.BackupClass) {
		forEtcd := func(entry backupsv1alpha1.BackupClassStrategy) bool {
			return backupstrategy.IsEtcdStrategy(entry.StrategyRef)
		}
		if slices.ContainsFunc(c.Spec.Strategies, forEtcd) {
			names = append(names, c.Name)
		}
	})
	switch {
	case err != nil:
		return "", fmt.Errorf("list BackupClasses: %w", err)
	case len(names) == 0:
		return "", command.Errorf(command.ExitNotFound, "no BackupClass covers etcds. A restore stages its snapshot in the store of one: "+
			"apply a BackupClass and its strategy first")
	case len(names) > 1:
		return "", command.Errorf(command.ExitUsage, "several BackupClasses cover etcds: %s. "+
			"Select the one whose store stages the restores with --class", strings.Join(names, ", "))
	}
	return names[0], nil
}

func (s *session) run(ctx context.Context) error {
	tenants, err := s.plan(ctx)
	if err != nil {
		return err
	}
	s.printPlan(tenants)
	if !s.dryRun {
		if err := s.confirm(ctx, tenants); err != nil {
			return err
		}
		workqueue.ParallelizeUntil(ctx, s.parallel, len(tenants), func(i int) {
			if t := tenants[i]; t.err == nil {
				t.err = s.recover(ctx, t)
			}
		})
		err = s.removePrivateKey(ctx)
	}
	if ctx.Err() != nil {
		s.Notef("\nInterrupted. Restores that have started continue in the cluster. To finish, run the same command again.\n")
		return errors.Join(err, command.Exit(command.ExitInterrupted))
	}
	return errors.Join(err, s.printManifests(tenants), s.printResult(tenants))
}

// confirm asks once for the plan, and once for each etcd that has data. An etcd whose name is not typed is left out.
func (s *session) confirm(ctx context.Context, tenants []*tenant) error {
	if s.yes || !slices.ContainsFunc(tenants, func(t *tenant) bool { return t.err == nil }) {
		return nil
	}
	const word = "recover"
	s.Notef("\n")
	if err := s.Confirm(ctx, "Type "+word+" to continue: ", word); errors.Is(err, terminal.ErrNotConfirmed) {
		return fmt.Errorf("%w: the answer was not %s. Nothing was changed. In scripts, use --yes", err, word)
	} else if err != nil {
		return err
	}
	for _, t := range tenants {
		if t.err != nil || !t.needsConfirmation() {
			continue
		}
		err := s.Confirm(ctx, fmt.Sprintf("%s %s. To replace its data, type its name (%[1]s): ", t.name, t.data), t.name.String())
		if t.confirmed = err == nil; errors.Is(err, terminal.ErrNotConfirmed) {
			t.err = errHasData(t.data)
		} else if err != nil {
			return err
		}
	}
	return nil
}

// recover runs the steps of one etcd. The keys come first, so that a control plane that is created meanwhile does not make new ones.
func (s *session) recover(ctx context.Context, t *tenant) error {
	for _, step := range []func(context.Context, *tenant) error{
		s.createNamespace, s.importBackup, s.trustKeys, s.restoreKeys, s.install, s.restoreData, s.revalidateDataStores, s.createControlPlanes,
		s.moveKeys,
	} {
		if err := ctx.Err(); err != nil {
			return err
		}
		if err := step(ctx, t); err != nil {
			return err
		}
	}
	return nil
}

// say reports progress on stderr, because stdout is for the manifests.
func (s *session) say(t *tenant, format string, args ...any) {
	s.Notef("%s: "+format+"\n", append([]any{t.name}, args...)...)
}

func (s *session) hints(t *tenant) hint.Scope { return hint.NewScope(s.Flags, t.name.Namespace) }
