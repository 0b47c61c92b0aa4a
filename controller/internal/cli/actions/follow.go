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
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/report"
)

func followCommand(env *command.Env) *cobra.Command {
	opts := options{wait: true}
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
			s, err := connect(env, opts)
			if err != nil {
				return err
			}

			operation, err := s.get(cmd.Context(), ref)
			if err != nil {
				return err
			}
			if !kinds.StateOf(operation).Ended {
				age := terminal.Age(s.Now(), operation.GetCreationTimestamp().Time)
				s.say("Following %s, created %s ago.\n", ref, age)
			}
			return s.await(cmd.Context(), operation)
		},
	}
	opts.addWaitFlags(cmd)
	return cmd
}

func (s *session) follower() follow.Follower {
	return follow.Follower{
		Env:             s.Env,
		Client:          s.client,
		Hints:           s.hints,
		Printf:          s.say,
		Timeout:         s.timeout,
		OmitShortPhases: s.brief,
	}
}

// start creates an operation, and follows it unless --wait is false. details ends the sentence "Created KIND NAME".
func (s *session) start(ctx context.Context, operation client.Object, details string) error {
	if err := s.create(ctx, operation); err != nil {
		return err
	}
	s.say("Created %s%s.\n", kinds.RefOf(operation), details)
	return s.await(ctx, operation)
}

// await follows an operation to its end and prints the result. If --wait is false, it only prints how to follow it.
func (s *session) await(ctx context.Context, operation client.Object) error {
	if !s.wait {
		follow.HowToFollow(operation, s.hints).Print(s.Notef, "")
		return s.printObject(operation)
	}

	last, err := s.follower().Until(ctx, operation, follow.Ended)
	if err != nil {
		return s.detach(last, err)
	}
	return s.printResult(ctx, last)
}

// printResult prints how an operation has ended, and returns the command's error.
func (s *session) printResult(ctx context.Context, last client.Object) error {
	if kinds.StateOf(last).Succeeded {
		s.printSuccess(ctx, last)
		return s.printObject(last)
	}

	s.printFailure(ctx, last)
	if err := s.printObject(last); err != nil {
		return err
	}
	return command.Exit(command.ExitFailed)
}

// detach handles a wait that has ended before the operation did. It tells the user what becomes of the operation, and
// returns the command's error.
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
	return silentIfInterrupted(cause)
}

// silentIfInterrupted turns the error of Ctrl-C into an exit without a message. It returns any other error unchanged.
func silentIfInterrupted(cause error) error {
	if errors.Is(cause, context.Canceled) {
		return command.Exit(command.ExitInterrupted)
	}
	return cause
}

func (s *session) printSuccess(ctx context.Context, operation client.Object) {
	result := follow.ReadResult(ctx, s.client, operation)
	result, safety := result.CutSafety()
	message, newWarnings := s.withoutRepetitions(result)
	s.say("%s %s: %s\n", kinds.RefOf(operation), terminal.Green("succeeded"), message)
	s.printWarnings(newWarnings)

	switch job := operation.(type) {
	case *backupsv1alpha1.BackupJob:
		s.printArtifact(ctx, job)
	case *backupsv1alpha1.RestoreJob:
		s.printRestoreRemarks(job, safety, result.Undo)
	}
}

// printRestoreRemarks prints what the user must still know or do after a successful restore. safety has the
// result's sentences about the safety snapshot, if any.
func (s *session) printRestoreRemarks(job *backupsv1alpha1.RestoreJob, safety []string, undo *report.Undo) {
	s.printSteps(titleAfterwards, s.nextSteps)

	safetyCopied := kinds.Condition(job.Status.Conditions, backupsv1alpha1.ConditionSafetyCopied)
	if len(safety) == 0 && safetyCopied.Status == metav1.ConditionTrue {
		safety = []string{safetyCopied.Message}
	}
	for _, sentence := range safety {
		s.say("%s.\n", follow.ShortenTimes(sentence))
	}
	if undo != nil {
		s.printUndo(*undo)
	}

	restarted := kinds.Condition(job.Status.Conditions, backupsv1alpha1.ConditionConsumersRestarted)
	if restarted.Status == metav1.ConditionFalse {
		s.Notef("%s not all API servers were restarted, so they may ignore restored objects: %s\n",
			terminal.Yellow("warning:"), restarted.Message)
	}

	if len(s.nextSteps) > 0 {
		s.say("%s what was deleted is only partly back. Follow the steps above for the rest.\n",
			terminal.Yellow("warning:"))
	}
	s.printLostObjects(job)
}

// printUndo prints each command that undoes a restore on a line of its own, or says why there is none.
func (s *session) printUndo(undo report.Undo) {
	if undo.Advice != "" {
		s.say("%s.\n", undo.Advice)
		return
	}
	s.say("%s\n", report.UndoTitle)
	for _, args := range undo.Commands() {
		s.say("  %s\n", s.hints.Plugin(args...))
	}
}

// printLostObjects warns unless all objects that the restore wrote were still intact afterwards. The warning must be
// the last line of a restore's output.
func (s *session) printLostObjects(job *backupsv1alpha1.RestoreJob) {
	present := kinds.Condition(job.Status.Conditions, backupsv1alpha1.ConditionObjectsPresent)
	wasChecked := present.Type != ""
	if wasChecked && present.Status != metav1.ConditionTrue {
		s.say("%s %s.\n", terminal.Yellow("warning:"), present.Message)
	}
}

// printFailure explains why an operation has failed or is stuck.
func (s *session) printFailure(ctx context.Context, operation client.Object) {
	s.Notef("\n")
	s.explain(ctx, operation).Print(s.Notef)
}

// explain finds the cause of an operation's problem. It leaves out the advice to follow the operation, because the
// command has just done that.
func (s *session) explain(ctx context.Context, operation client.Object) why.Explanation {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()

	s.failureReason = kinds.StateOf(operation).Reason
	explanation := s.explainer().ExplainObject(ctx, operation)
	explanation.Remedy = slices.DeleteFunc(explanation.Remedy, func(step hint.Step) bool {
		return step == follow.HowToFollow(operation, s.hints)
	})
	return explanation
}

// completeRefs completes the arguments KIND/NAME or KIND NAME.
func completeRefs(env *command.Env, among []*kinds.Kind) cobra.CompletionFunc {
	// completeNames returns the names of a kind's objects that start with what was typed.
	completeNames := func(cmd *cobra.Command, kindWord, typed string) []string {
		kind := kinds.Lookup(kindWord, among)
		if kind == nil {
			return nil
		}
		names, _ := env.CompleteNames(kind.NewList())(cmd, nil, typed)
		return names
	}

	return func(cmd *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
		if len(args) > 1 {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		if len(args) == 1 {
			return completeNames(cmd, args[0], typed), cobra.ShellCompDirectiveNoFileComp
		}

		kindWord, typedName, hasSlash := strings.Cut(typed, "/")
		if !hasSlash {
			return completeKinds(among, kindWord), cobra.ShellCompDirectiveNoFileComp | cobra.ShellCompDirectiveNoSpace
		}
		refs := completeNames(cmd, kindWord, typedName)
		for i, name := range refs {
			refs[i] = kindWord + "/" + name
		}
		return refs, cobra.ShellCompDirectiveNoFileComp
	}
}

// completeKinds returns "KIND/" for each kind that starts with what was typed.
func completeKinds(among []*kinds.Kind, typed string) []string {
	var found []string
	for _, kind := range among {
		if strings.HasPrefix(kind.Resource(), typed) {
			found = append(found, kind.Resource()+"/")
		}
	}
	return found
}
