package recovery

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"k8s.io/client-go/util/workqueue"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/execution"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/full"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/planning"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/report"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
)

// session is one run of the command. It adds the means to write to its planner.
type session struct {
	planning.Planner
	*command.Env
	client  client.WithWatch
	printer report.Printer
	// fullSteps is nil without --full.
	fullSteps *full.Steps
}

func newSession(env *command.Env, o *planning.Options, c client.WithWatch) *session {
	return &session{
		Planner: planning.NewPlanner(env, o, c, c.RESTMapper()),
		Env:     env,
		client:  c,
		printer: report.Printer{Terminal: env.Terminal, Options: o},
	}
}

// run makes the plan, and carries it out.
func (s *session) run(ctx context.Context) error {
	if err := s.prepareFull(ctx); err != nil {
		return err
	}
	plans, err := s.Plan(ctx)
	if err != nil {
		return err
	}
	return s.carryOut(ctx, execution.Start(plans))
}

// carryOut prints the plan, recovers the etcds unless this is a dry run, and prints the result.
func (s *session) carryOut(ctx context.Context, etcds []*execution.Etcd) error {
	plan := s.report(etcds)
	plan.PrintPlan()
	if s.DryRun {
		return plan.EndWithPlan()
	}
	if !slices.ContainsFunc(etcds, (*execution.Etcd).Recoverable) {
		return errors.Join(s.removePrivateKey(ctx), plan.EndWithPlan())
	}

	if err := s.confirm(ctx, etcds); err != nil {
		return err
	}
	cleanupErr := s.recoverAll(ctx, etcds)
	if ctx.Err() != nil {
		s.Notef("\nInterrupted. Restores that have started continue in the cluster. " +
			"To finish, run the same command again.\n")
		return errors.Join(cleanupErr, command.Exit(command.ExitInterrupted))
	}
	return errors.Join(cleanupErr, s.report(etcds).PrintResult())
}

// recoverAll recovers the etcds. Each keeps its own error, so the result is only that of removing the private key.
func (s *session) recoverAll(ctx context.Context, etcds []*execution.Etcd) error {
	var starting sync.WaitGroup
	workqueue.ParallelizeUntil(ctx, s.Parallel, len(etcds), func(i int) {
		t := etcds[i]
		if t.Recoverable() {
			t.Err = s.recoverEtcd(ctx, t)
		}
		if s.Full && t.Recoverable() {
			// A control plane that does not start must not hold up the next restore.
			starting.Go(func() { s.fullSteps.StartBackups(ctx, t) })
		}
	})
	err := s.removePrivateKey(ctx)
	starting.Wait()
	s.endOptOutOfRehearsal(ctx, etcds)
	if s.Full {
		s.fullSteps.Finish(ctx, etcds)
	}
	return err
}

// confirm asks once for the plan, and once for each etcd that has data.
func (s *session) confirm(ctx context.Context, etcds []*execution.Etcd) error {
	s.Notef("\n")
	if s.Yes {
		return nil
	}

	const answer = "recover"
	err := s.Confirm(ctx, "Type "+answer+" to continue: ", answer)
	if errors.Is(err, terminal.ErrNotConfirmed) {
		return fmt.Errorf("%w: the answer was not %s. Nothing was changed. In scripts, use --yes", err, answer)
	}
	if err != nil {
		return err
	}

	for _, t := range etcds {
		if t.Err == nil && t.NeedsConfirmation() {
			if err := s.confirmOverwrite(ctx, t); err != nil {
				return err
			}
		}
	}
	return nil
}

// confirmOverwrite asks the user to type the name of an etcd that has data. Any other answer leaves out that etcd.
func (s *session) confirmOverwrite(ctx context.Context, t *execution.Etcd) error {
	prompt := fmt.Sprintf("%s %s. To replace its data, type its name (%[1]s): ", t.Name, t.DescribeData())
	err := s.Confirm(ctx, prompt, t.Name.String())
	if errors.Is(err, terminal.ErrNotConfirmed) {
		t.Err = t.LaterAnswers.ErrHasData(t.EtcdPlan)
		return nil
	}
	if err != nil {
		return err
	}
	t.OverwriteConfirmed = true
	return nil
}

// recoverEtcd carries out the plan for one etcd. It restores the control planes' keys before it installs the etcd.
// Otherwise a control plane that a user creates meanwhile would generate new keys. Only a Cozystack Tenant gets its
// etcd earlier, because its children inherit that.
func (s *session) recoverEtcd(ctx context.Context, t *execution.Etcd) error {
	steps := []execution.Step{
		s.createNamespace,
		s.releaseKey,
		s.optOutForRehearsal,
		s.importBackups,
		s.trustSigningKeys,
		s.restoreKeys,
		s.install,
		s.restoreData,
		s.revokeEmptyEtcd,
		s.keepCurrent,
		s.revalidateDataStores,
		s.createControlPlanes,
		s.restoreControlPlanes,
	}
	if t.Rebuilt() != nil {
		steps = s.rebuildSteps()
	}
	if s.Full {
		steps = s.fullSteps.Around(steps)
	}
	// This is the first step, because those of --full can install the etcd too.
	steps = slices.Insert(steps, 0, s.permitEmptyEtcd)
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

// prepareFull adds the steps of --full. It precedes the plan, so that a copy that the plan misses is noticed.
func (s *session) prepareFull(ctx context.Context) error {
	if !s.Full {
		return nil
	}
	s.fullSteps = full.New(&s.Planner, s.client, s.printer)
	return s.fullSteps.ObserveMirror(ctx)
}

// report describes the run as it is now.
func (s *session) report(etcds []*execution.Etcd) *report.Report {
	var plans []*planning.EtcdPlan
	var answers planning.Answers
	var restored []string
	for _, t := range etcds {
		plans = append(plans, t.EtcdPlan)
		answers = append(answers, slices.Concat(t.Answers, t.LaterAnswers)...)
		if t.RestoreJob != nil {
			restored = append(restored, t.Name.String())
		}
	}

	r := &report.Report{
		Printer:       s.printer,
		Flags:         s.Flags,
		Now:           s.Now(),
		Namespace:     s.Inventory.Namespace,
		SourceTrusted: s.SourceTrusted(),
		Unsearched:    s.Unsearched,
		Etcds:         etcds,
		Omissions:     s.Omissions(plans),
		Advice:        s.AdviceFor(answers, restored),
	}
	if s.FromMirror() {
		r.PrivateKeySecret = s.privateKeySecret()
	}
	if s.Full {
		s.fullSteps.DescribeMirror(r)
	}
	return r
}
