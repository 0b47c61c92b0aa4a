package recovery

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/util/workqueue"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/importer"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/hint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
)

// session is one run of the command.
type session struct {
	*command.Env
	*options
	client client.WithWatch
	source *importer.Inventory
	// staging is the class that the imported Backups get, and in whose store restores are staged. It differs from the
	// source's class only in a rehearsal.
	staging importer.Destinations
	// stagingCredentials are the S3 credentials of --credentials, if that is set.
	stagingCredentials importer.Credentials
	// countKeys asks a running etcd for its number of keys.
	countKeys func(context.Context, client.ObjectKey) (int64, error)
	// neverWritten reports whether a running etcd has shown that it was never written to.
	neverWritten func(context.Context, client.ObjectKey) bool
	// mirrorInClassBucket is set if the source is a mirror that shares its bucket with a BackupClass.
	mirrorInClassBucket bool
	// logKeys are the public keys that verify the change logs of the source.
	logKeys changelog.Keys

	// These fields are for --full. mirrorErr is why the mirror was not made writable.
	mirrorReadOnly bool
	mirrorSelector labels.Selector
	mirrorAtStart  mirrorContent
	mirrorErr      error
}

// step is one step of planning or recovering an etcd. An error ends the work on that etcd only.
type step func(context.Context, *tenant) error

// sourceTrusted reports whether tenants are unable to write the source.
func (s *session) sourceTrusted() bool {
	return s.fromMirror() && !s.mirrorInClassBucket
}

// run makes and prints the plan, recovers the etcds unless this is a dry run, and prints the result.
func (s *session) run(ctx context.Context) error {
	if err := s.observeMirror(ctx); err != nil {
		return err
	}
	tenants, err := s.plan(ctx)
	if err != nil {
		return err
	}
	s.printPlan(tenants)

	var cleanupErr error
	if !s.dryRun {
		if err := s.confirm(ctx, tenants); err != nil {
			return err
		}
		workqueue.ParallelizeUntil(ctx, s.parallel, len(tenants), func(i int) {
			t := tenants[i]
			if t.err == nil {
				t.err = s.recoverTenant(ctx, t)
			}
		})
		cleanupErr = s.removePrivateKey(ctx)
		s.finishFull(ctx, tenants)
	}

	if ctx.Err() != nil {
		s.Notef("\nInterrupted. Restores that have started continue in the cluster. " +
			"To finish, run the same command again.\n")
		return errors.Join(cleanupErr, command.Exit(command.ExitInterrupted))
	}
	if s.full {
		return errors.Join(cleanupErr, s.printFullResult(tenants))
	}
	return errors.Join(cleanupErr, s.printManifests(tenants), s.printResult(tenants))
}

// confirm asks once for the plan, and once for each etcd that has data.
func (s *session) confirm(ctx context.Context, tenants []*tenant) error {
	anyRecoverable := slices.ContainsFunc(tenants, (*tenant).recoverable)
	if s.yes || !anyRecoverable {
		return nil
	}

	const answer = "recover"
	s.Notef("\n")
	err := s.Confirm(ctx, "Type "+answer+" to continue: ", answer)
	if errors.Is(err, terminal.ErrNotConfirmed) {
		return fmt.Errorf("%w: the answer was not %s. Nothing was changed. In scripts, use --yes", err, answer)
	}
	if err != nil {
		return err
	}

	for _, t := range tenants {
		if t.err == nil && t.needsConfirmation() {
			if err := s.confirmOverwrite(ctx, t); err != nil {
				return err
			}
		}
	}
	return nil
}

// confirmOverwrite asks the user to type the name of an etcd that has data. Any other answer leaves out that etcd.
func (s *session) confirmOverwrite(ctx context.Context, t *tenant) error {
	prompt := fmt.Sprintf("%s %s. To replace its data, type its name (%[1]s): ", t.name, t.existingData)
	err := s.Confirm(ctx, prompt, t.name.String())
	if errors.Is(err, terminal.ErrNotConfirmed) {
		t.err = errHasData(t.existingData)
		return nil
	}
	if err != nil {
		return err
	}
	t.overwriteConfirmed = true
	return nil
}

// recoverTenant carries out the plan for one etcd. It restores the control planes' keys before it installs the etcd.
// Otherwise a control plane that a user creates meanwhile would generate new keys. Only a Cozystack Tenant gets its
// etcd earlier, because its children inherit that.
func (s *session) recoverTenant(ctx context.Context, t *tenant) error {
	steps := []step{
		s.restoreNamespaces,
		s.createNamespace,
		s.importBackup,
		s.trustSigningKeys,
		s.restoreKeys,
		s.install,
		s.restoreData,
		s.revalidateDataStores,
		s.createControlPlanes,
		s.moveDataToSuccessors,
		s.createApplications,
	}
	for _, run := range steps {
		if err := ctx.Err(); err != nil {
			return err
		}
		if err := run(ctx, t); err != nil {
			return err
		}
	}
	return nil
}

// reportf prints one line about an etcd. It uses stderr, because stdout is for the manifests.
func (s *session) reportf(t *tenant, format string, args ...any) {
	s.Notef("%s: "+format+"\n", append([]any{t.name}, args...)...)
}

// hints returns the scope for commands that are suggested in an etcd's namespace.
func (s *session) hints(t *tenant) hint.Scope {
	return hint.NewScope(s.Flags, t.name.Namespace)
}
