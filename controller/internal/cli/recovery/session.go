package recovery

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"k8s.io/client-go/util/workqueue"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/offsite"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/hint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
)

// session is one run of the command. It adds the means to write to its planner.
type session struct {
	planner
	*command.Env
	client client.WithWatch

	// These fields are for --full. mirrorErr is why the mirror was not made writable.
	mirrorReadOnly  bool
	mirrorSelection offsite.Selection
	mirrorAtStart   mirrorContent
	mirrorErr       error
}

func newSession(env *command.Env, o *options, c client.WithWatch) *session {
	return &session{
		planner: planner{
			options: o,
			reader:  c,
			mapper:  c.RESTMapper(),
			out:     env.Terminal,
			flags:   env.Flags,
			now:     env.Now,
		},
		Env:    env,
		client: c,
	}
}

// step is one step of planning or recovering an etcd. An error ends the work on that etcd only.
type step func(context.Context, *tenant) error

// sourceTrusted reports whether tenants are unable to write the source.
func (p *planner) sourceTrusted() bool {
	return p.fromMirror() && !p.mirrorInClassBucket
}

// run makes the plan, and carries it out.
func (s *session) run(ctx context.Context) error {
	if err := s.observeMirror(ctx); err != nil {
		return err
	}
	tenants, err := s.plan(ctx)
	if err != nil {
		return err
	}
	return s.carryOut(ctx, tenants)
}

// carryOut prints the plan, recovers the etcds unless this is a dry run, and prints the result.
func (s *session) carryOut(ctx context.Context, tenants []*tenant) error {
	s.printPlan(tenants)

	var cleanupErr error
	if !s.dryRun {
		if err := s.confirm(ctx, tenants); err != nil {
			return err
		}
		cleanupErr = s.recoverAll(ctx, tenants)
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

// recoverAll recovers the etcds. Each keeps its own error, so the result is only that of removing the private key.
func (s *session) recoverAll(ctx context.Context, tenants []*tenant) error {
	parallel := s.parallel
	if shareOneEtcd := tenants[0].deleted != nil; shareOneEtcd {
		parallel = 1
	}

	var starting sync.WaitGroup
	workqueue.ParallelizeUntil(ctx, parallel, len(tenants), func(i int) {
		t := tenants[i]
		if t.recoverable() {
			t.err = s.recoverTenant(ctx, t)
		}
		if s.full && t.recoverable() {
			// A control plane that does not start must not hold up the next restore.
			starting.Go(func() { s.startBackups(ctx, t) })
		}
	})
	err := s.removePrivateKey(ctx)
	starting.Wait()
	s.finishFull(ctx, tenants)
	return err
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
	prompt := fmt.Sprintf("%s %s. To replace its data, type its name (%[1]s): ", t.name, t.describeData())
	err := s.Confirm(ctx, prompt, t.name.String())
	if errors.Is(err, terminal.ErrNotConfirmed) {
		t.err = s.errHasData(t)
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
		s.keepCurrent,
		s.revalidateDataStores,
		s.createControlPlanes,
		s.restoreControlPlanes,
		s.createApplications,
		s.enableComputePlanes,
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
func (p *planner) hints(t *tenant) hint.Scope {
	return hint.NewScope(p.flags, t.name.Namespace)
}
