package actions

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/follow"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/hint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/kinds"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/why"
)

func followCommand(env *command.Env) *cobra.Command {
	o := options{wait: true}
	cmd := &cobra.Command{
		Use:   "follow KIND/NAME",
		Short: "Follow a running backup, restore or request",
		Long: `Follow a BackupJob, RestoreJob or EtcdOpsRequest until it ends, and print its result.

Each phase is printed with its time, counted from when this command first saw it. Ctrl-C only detaches.
The exit code is 3 if the operation has failed.`,
		Example: `  kubectl cozy-etcd follow restorejob/restore-1 -n tenant-a
  kubectl cozy-etcd follow etcdops/upgrade -n tenant-a --timeout 30m -o json`,
		Args:              cobra.RangeArgs(1, 2),
		ValidArgsFunction: completeRefs(env, kinds.Operations),
		RunE: func(cmd *cobra.Command, args []string) error {
			ref, err := kinds.Parse(args, kinds.Operations...)
			if err != nil {
				return err
			}
			s, err := connect(env, o)
			if err != nil {
				return err
			}
			operation, err := s.get(cmd.Context(), ref)
			if err != nil {
				return err
			}
			if !kinds.StateOf(operation).Ended {
				s.say("Following %s, created %s ago.\n", ref, terminal.Age(s.Now(), operation.GetCreationTimestamp().Time))
			}
			return s.await(cmd.Context(), operation)
		},
	}
	o.addWaitFlags(cmd)
	return cmd
}

func (s *session) follower() follow.Follower {
	return follow.Follower{Env: s.Env, Client: s.client, Hints: s.hints, Printf: s.say, Timeout: s.timeout}
}

// start creates an operation, and follows it unless --wait is false.
func (s *session) start(ctx context.Context, o client.Object, details string) error {
	if err := s.create(ctx, o); err != nil {
		return err
	}
	s.say("Created %s%s.\n", kinds.RefOf(o), details)
	return s.await(ctx, o)
}

// await follows an operation to its end and prints the result, unless --wait is false.
func (s *session) await(ctx context.Context, o client.Object) error {
	if !s.wait {
		follow.HowToFollow(o, s.hints).Print(s.Notef, "")
		return s.printObject(o)
	}
	last, err := s.follower().Until(ctx, o, follow.Ended)
	if err != nil {
		return s.detach(last, err)
	}
	if kinds.StateOf(last).Succeeded {
		s.printSuccess(ctx, last)
		return s.printObject(last)
	}
	s.printFailure(ctx, last)
	return cmp.Or(s.printObject(last), command.Exit(command.ExitFailed))
}

// detach tells the user what becomes of an operation that is no longer followed.
func (s *session) detach(last client.Object, cause error) error {
	ref := kinds.RefOf(last)
	if errors.Is(cause, follow.ErrDeleted) {
		return command.Errorf(command.ExitFailed, "%s was deleted, and its result is unknown. Its last status was: %s",
			ref, cmp.Or(kinds.StateOf(last).Message, "none"))
	}
	s.Notef("\nDetached. %s continues in the cluster.\n", ref)
	follow.HowToFollow(last, s.hints).Print(s.Notef, "")
	follow.HowToAbort(last, s.hints).Print(s.Notef, "")
	if errors.Is(cause, follow.ErrTimeout) {
		return fmt.Errorf("the wait for %s %w. Find the cause with: %s", ref, cause, s.hints.Plugin("why", ref.Arg()))
	}
	return interrupted(cause)
}

// interrupted returns the error of a wait, or the silent one of Ctrl-C.
func interrupted(cause error) error {
	if errors.Is(cause, context.Canceled) {
		return command.Exit(command.ExitInterrupted)
	}
	return cause
}

func (s *session) printSuccess(ctx context.Context, o client.Object) {
	s.say("%s %s: %s\n", kinds.RefOf(o), terminal.Green("succeeded"), kinds.StateOf(o).Message)
	switch o := o.(type) {
	case *backupsv1alpha1.BackupJob:
		s.printStored(ctx, o)
	case *backupsv1alpha1.RestoreJob:
		s.printSteps(titleAfterwards, s.nextSteps)
		if c := kinds.Condition(o.Status.Conditions, backupsv1alpha1.ConditionSafetyCopied); c.Status == metav1.ConditionTrue {
			s.say("%s.\n", c.Message)
		}
		if c := kinds.Condition(o.Status.Conditions, backupsv1alpha1.ConditionConsumersRestarted); c.Status == metav1.ConditionFalse {
			s.Notef("%s not all API servers were restarted, and they still cache what the restore undid: %s\n",
				terminal.Yellow("warning:"), c.Message)
		}
		if len(s.nextSteps) > 0 { // Only the dry run has searched the change log, so the job's message may not say this.
			s.say("%s what was deleted is only partly back. Follow the steps above for the rest.\n", terminal.Yellow("warning:"))
		}
		s.printLostObjects(o)
	}
}

// printLostObjects warns if the written objects were not all intact afterwards. It must be the last line of a restore's output.
func (s *session) printLostObjects(job *backupsv1alpha1.RestoreJob) {
	c := kinds.Condition(job.Status.Conditions, backupsv1alpha1.ConditionObjectsPresent)
	if c.Type != "" && c.Status != metav1.ConditionTrue {
		s.say("%s %s.\n", terminal.Yellow("warning:"), c.Message)
	}
}

// printFailure explains an operation that the command will not follow any further.
func (s *session) printFailure(ctx context.Context, o client.Object) {
	s.Notef("\n")
	s.explain(ctx, o).Print(s.Notef)
}

func (s *session) explain(ctx context.Context, o client.Object) why.Explanation {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	explanation := s.explainer().ExplainObject(ctx, o)
	explanation.Remedy = slices.DeleteFunc(explanation.Remedy, func(step hint.Step) bool { return step == follow.HowToFollow(o, s.hints) })
	return explanation
}

// completeRefs completes KIND/NAME, and NAME after KIND.
func completeRefs(env *command.Env, among []*kinds.Kind) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
		word, name, hasName := strings.Cut(typed, "/")
		prefix := word + "/"
		if len(args) > 0 {
			word, name, hasName, prefix = args[0], typed, true, ""
		}
		var found []string
		if !hasName {
			for _, k := range among {
				if strings.HasPrefix(k.Resource(), word) {
					found = append(found, k.Resource()+"/")
				}
			}
			return found, cobra.ShellCompDirectiveNoFileComp | cobra.ShellCompDirectiveNoSpace
		}
		if kind := kinds.Lookup(word, among); kind != nil && len(args) < 2 {
			found, _ = env.CompleteNames(kind.NewList())(cmd, nil, name)
		}
		for i := range found {
			found[i] = prefix + found[i]
		}
		return found, cobra.ShellCompDirectiveNoFileComp
	}
}
