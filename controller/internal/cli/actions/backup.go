package actions

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/kinds"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

func backupCommand(env *command.Env) *cobra.Command {
	var (
		o      options
		target command.Target
		class  string
	)
	cmd := &cobra.Command{
		Use:   "backup",
		Short: "Take a backup",
		Long: `Create a BackupJob, and print the name of its Backup. Everything else goes to stderr.

Without --class, the BackupClass is that of the etcd's Plan, or else that of its last backup, or else the only one.
With --wait, the name is printed once the Backup exists, and the exit code is 3 if the backup fails.`,
		Example: `  kubectl cozy-etcd backup -n tenant-a --wait
  kubectl cozy-etcd backup -n tenant-a --name before-upgrade --class etcd-s3
  kubectl cozy-etcd backup -n tenant-a-dev --kubernetes prod --class etcd-s3
  BACKUP=$(kubectl cozy-etcd backup -n tenant-a --wait --timeout 10m)`,
		Args:              cobra.NoArgs,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, _ []string) error {
			s, err := connect(env, o)
			if err != nil {
				return err
			}
			s.say = s.Notef
			return s.backup(cmd.Context(), target, class)
		},
	}
	o.addCreateFlags(cmd, kinds.BackupJob, false)
	env.AddTargetFlags(cmd, &target)
	cmd.Flags().StringVar(&class, "class", "", "The `name` of the BackupClass")
	cobra.CheckErr(cmd.RegisterFlagCompletionFunc("class", env.CompleteNames(&backupsv1alpha1.BackupClassList{})))
	return cmd
}

func (s *session) backup(ctx context.Context, target command.Target, class string) error {
	target, err := target.Find(ctx, s.client, s.namespace)
	if err != nil {
		return err
	}
	origin := ""
	if class == "" {
		if class, origin, err = s.chooseClass(ctx, target); err != nil {
			return err
		}
	}
	if err := s.checkClass(ctx, class); err != nil {
		return err
	}
	job := &backupsv1alpha1.BackupJob{
		ObjectMeta: metav1.ObjectMeta{Name: cmp.Or(s.name, s.newName("backup"))},
		Spec:       backupsv1alpha1.BackupJobSpec{ApplicationRef: target.Ref(), BackupClassName: class},
	}
	if _, err := s.get(ctx, kinds.Ref{Kind: kinds.Backup, Name: job.Name}); err == nil {
		return command.Errorf(command.ExitUsage, "Backup %s already exists, and is never overwritten: choose another --name", job.Name)
	}
	if err := s.start(ctx, job, fmt.Sprintf(" for %s/%s with BackupClass %s%s", s.namespace, target.Ref().Name, class, origin)); err != nil {
		return err
	}
	if s.output == "" {
		s.Printf("%s\n", job.Name)
	}
	return nil
}

// checkClass refuses a class that is known not to exist. A job would wait half an hour for it.
func (s *session) checkClass(ctx context.Context, name string) error {
	if !backupsv1alpha1.PossibleName(name) {
		return command.Errorf(command.ExitUsage, "%q is not the name of a BackupClass: select one with --class", name)
	}
	if err := s.client.Get(ctx, client.ObjectKey{Name: name}, &backupsv1alpha1.BackupClass{}); apierrors.IsNotFound(err) {
		return command.Errorf(command.ExitNotFound, "BackupClass %q does not exist. List the classes with '%s', and select one with --class",
			name, s.hints.Kubectl("get", "backupclasses"))
	}
	return nil
}

// chooseClass returns the class for an etcd, and a remark on where it comes from. A source that the user cannot list is skipped.
func (s *session) chooseClass(ctx context.Context, target command.Target) (class, origin string, err error) {
	for _, source := range []struct {
		origin string
		find   func(context.Context, command.Target) (sets.Set[string], error)
	}{
		{" (as in its Plan)", s.classesOfPlans}, {" (as in its last backup)", s.classOfLastJob}, {"", s.matchingClasses},
	} {
		var names sets.Set[string]
		switch names, err = source.find(ctx, target); {
		case err != nil && !apierrors.IsForbidden(err):
			return "", "", fmt.Errorf("choose a BackupClass: %w", err)
		case len(names) == 1:
			return sets.List(names)[0], source.origin, nil
		case len(names) > 1:
			return "", "", command.Errorf(command.ExitUsage, "several BackupClasses apply to %s/%s: %s. Select one with --class",
				s.namespace, target.Ref().Name, strings.Join(sets.List(names), ", "))
		}
	}
	if err != nil {
		return "", "", command.Errorf(command.ExitUsage, "%s/%s has no Plan or earlier backup that names a BackupClass, and you may not list "+
			"the classes. Ask an administrator for the name, and pass it with --class", s.namespace, target.Ref().Name)
	}
	return "", "", command.Errorf(command.ExitNotFound, "no BackupClass backs up etcds. Ask an administrator to create one")
}

func (s *session) classesOfPlans(ctx context.Context, target command.Target) (sets.Set[string], error) {
	names := sets.New[string]()
	return names, command.Each(ctx, s.client, kinds.Plan.NewList(), func(p *backupsv1alpha1.Plan) {
		if target.Matches(p.Spec.ApplicationRef) && (target.Etcd != "" || p.IsDelegated()) {
			names.Insert(p.Spec.BackupClassName)
		}
	}, client.InNamespace(s.namespace))
}

// classOfLastJob looks at jobs, because a Backup does not record its class.
func (s *session) classOfLastJob(ctx context.Context, target command.Target) (names sets.Set[string], err error) {
	var last metav1.Time
	err = command.Each(ctx, s.client, kinds.BackupJob.NewList(), func(j *backupsv1alpha1.BackupJob) {
		ours := target.Etcd != "" || kinds.Condition(j.Status.Conditions, backupsv1alpha1.ConditionResolved).Type != ""
		if ours && target.Matches(j.Spec.ApplicationRef) && j.Status.BackupRef != nil && !j.CreationTimestamp.Before(&last) {
			names, last = sets.New(j.Spec.BackupClassName), j.CreationTimestamp
		}
	}, client.InNamespace(s.namespace))
	return names, err
}

func (s *session) matchingClasses(ctx context.Context, target command.Target) (sets.Set[string], error) {
	names := sets.New[string]()
	return names, command.Each(ctx, s.client, &backupsv1alpha1.BackupClassList{}, func(c *backupsv1alpha1.BackupClass) {
		if entry, err := backupstrategy.Resolve(c, target.Ref()); err == nil && backupstrategy.IsEtcdStrategy(entry.StrategyRef) {
			names.Insert(c.Name)
		}
	})
}

// printStored prints the size and location of a job's Backup, if that can be read.
func (s *session) printStored(ctx context.Context, job *backupsv1alpha1.BackupJob) {
	backup, ref := &backupsv1alpha1.Backup{}, job.Status.BackupRef
	if ref == nil || s.client.Get(ctx, client.ObjectKey{Namespace: job.Namespace, Name: ref.Name}, backup) != nil {
		return
	}
	if a := backup.Status.Artifact; a != nil {
		s.say("%s at %s\n", text.Size(a.SizeBytes), a.URI)
	}
}
