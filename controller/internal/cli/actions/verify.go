package actions

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/rand"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/verificationpolicy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/deletionmark"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/mirroring"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/follow"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/kinds"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
)

func verifyCommand(env *command.Env) *cobra.Command {
	var opts options
	cmd := &cobra.Command{
		Use:   "verify BACKUP",
		Short: "Test that a Backup restores",
		Long: `Request a test restore of a Backup, follow it, and print the evidence. The controller verifies the snapshot, and starts a
temporary etcd from it. The running etcd is not touched. Only a result that is newer than the request counts. While the store
cannot be read, the command says so and keeps waiting.

It needs the permission to patch the Backup, which tenants do not have. With -o, it prints the Backup.
The exit code is 3 if the Backup does not restore, and 1 if no test restore can run.`,
		Example:           `  kubectl cozy-etcd verify before-upgrade -n tenant-a --timeout 30m`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: command.FirstArg(env.CompleteNames(kinds.Backup.NewList())),
		RunE: func(cmd *cobra.Command, args []string) error {
			ref, err := kinds.Parse(args, kinds.Backup)
			if err != nil {
				return err
			}
			s, err := connect(env, opts)
			if err != nil {
				return err
			}
			return s.verify(cmd.Context(), ref)
		},
	}
	opts.addWaitFlags(cmd)
	return cmd
}

func (s *session) verify(ctx context.Context, ref kinds.Ref) error {
	backup, err := s.get(ctx, ref)
	if err != nil {
		return err
	}
	if err := command.RefuseCozystackBackup(backup.(*backupsv1alpha1.Backup), s.hints); err != nil {
		return err
	}
	if why := whyNoTestRestore(backup.(*backupsv1alpha1.Backup)); why != "" {
		return fmt.Errorf("no test restore of %s would run: %s", ref, why)
	}

	// The first check of a new Backup schedules its verification, which would overwrite the request.
	hadFirstCheck := func(state kinds.State) bool { return state.Phase != backupsv1alpha1.VerificationPending }
	backup, err = s.awaitVerification(ctx, backup, hadFirstCheck)
	if err != nil {
		return err
	}

	// The controller replaces a request only with the result of a verification that began after that very value was
	// set. So a new value rules out an earlier result, without a comparison of clocks.
	const randomLength = 5
	requested := backup.DeepCopyObject().(*backupsv1alpha1.Backup)
	request := "now-" + rand.String(randomLength)
	metav1.SetMetaDataAnnotation(&requested.ObjectMeta, backupsv1alpha1.AnnotationNextVerification, request)
	if err := s.client.Patch(ctx, requested, client.MergeFrom(backup)); err != nil {
		return fmt.Errorf("request a test restore of %s: %w", ref, err)
	}
	s.say("Requested a test restore of %s.\n", ref)

	backup, err = s.awaitVerification(ctx, requested, follow.Ended)
	if err != nil {
		return err
	}
	return errors.Join(s.printEvidence(backup.(*backupsv1alpha1.Backup)), s.printObject(backup))
}

// whyNoTestRestore says why the controller would not serve a request for a test restore, or returns "".
func whyNoTestRestore(backup *backupsv1alpha1.Backup) string {
	// An invalid parameter keeps its default, as it does for the controller.
	policy, _ := verificationpolicy.PolicyOf(verificationpolicy.ParametersOf(backup))
	failedVerification := backupsv1alpha1.VerificationOf(backup).Failed()

	switch {
	case !backupstrategy.KindOf(backup).HoldsSnapshot():
		return "it has no etcd snapshot of its own. Verify a Backup of the etcd"
	case !backup.DeletionTimestamp.IsZero() || backupsv1alpha1.ToRemove(backup):
		return "it is being deleted"
	case backup.Status.Phase != backupsv1alpha1.BackupReady && !failedVerification:
		return "it is incomplete"
	case mirroring.OnlyInMirror(backup):
		return "its snapshot is only in a mirror. Check it with 'restore --dry-run'"
	case deletionmark.IsMisplaced(backup):
		return kinds.Condition(backup.Status.Conditions, backupsv1alpha1.ConditionStored).Message
	case !policy.TestRestores():
		return fmt.Sprintf("it was taken with the class parameters %s=%s and %s=%s. "+
			"Set the level Restorable and an interval above 0 in the BackupClass, and take a new backup",
			verificationpolicy.ParameterLevel, policy.Level, verificationpolicy.ParameterTestRestoreEvery, policy.TestRestoreEvery)
	}
	return ""
}

func (s *session) awaitVerification(
	ctx context.Context, backup client.Object, done func(kinds.State) bool,
) (client.Object, error) {
	last, err := s.follower().Until(ctx, backup, done)
	if err != nil {
		return nil, silentIfInterrupted(fmt.Errorf("no result for %s: %w. See: %s",
			kinds.RefOf(backup), err, s.hints.Plugin("why", kinds.RefOf(backup).Arg())))
	}
	return last, nil
}

// printEvidence prints the result of a verification that has ended, and returns the command's error.
func (s *session) printEvidence(backup *backupsv1alpha1.Backup) error {
	ref := kinds.RefOf(backup)
	conditions := backup.Status.Conditions
	if backup.Status.Phase == backupsv1alpha1.BackupFailed {
		failure := kinds.Ready(conditions)
		return command.Errorf(command.ExitFailed, "%s does not restore (%s): %s", ref, failure.Reason, failure.Message)
	}
	if state := kinds.StateOf(backup); !state.Succeeded {
		return fmt.Errorf("the test restore of %s could not run: %s", ref, state.Message)
	}

	s.say("%s %s:\n", ref, terminal.Green("restores"))
	for _, level := range []string{backupsv1alpha1.ConditionVerified, backupsv1alpha1.ConditionRestorable} {
		s.say("  %s\n", kinds.Condition(conditions, level).Message)
	}
	return nil
}
