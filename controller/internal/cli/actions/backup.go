package actions

import (
	"cmp"
	"context"
	"fmt"
	"slices"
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
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

func backupCommand(env *command.Env) *cobra.Command {
	var (
		opts   options
		target command.Target
		class  string
	)
	cmd := &cobra.Command{
		Use:   "backup",
		Short: "Take a backup",
		Long: `Create a BackupJob, and print the name of its Backup. Everything else goes to stderr.

If the namespace's only etcd belongs to a Kubernetes application, the command backs up that application. It backs up the etcd
with --etcd, or if the BackupClass has no Etcd strategy for Kubernetes applications.

Without --class, the BackupClass is that of the etcd's Plan, or else that of its last backup, or else the only one.
With --wait, the name is printed once the Backup exists, and the exit code is 3 if the backup fails.`,
		Example: `  kubectl cozy-etcd backup -n tenant-a --wait
  kubectl cozy-etcd backup -n tenant-a --name before-upgrade --class etcd-s3
  kubectl cozy-etcd backup -n tenant-a-dev --kubernetes prod --class etcd-s3
  BACKUP=$(kubectl cozy-etcd backup -n tenant-a --wait --timeout 10m)`,
		Args:              cobra.NoArgs,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, _ []string) error {
			s, err := connect(env, opts)
			if err != nil {
				return err
			}
			// Scripts read the Backup's name from stdout, so all other text goes to stderr.
			s.say = s.Notef
			return s.backup(cmd.Context(), target, class)
		},
	}

	opts.addCreateFlags(cmd, kinds.BackupJob, returnAtOnce)
	env.AddTargetFlags(cmd, &target)
	cmd.Flags().StringVar(&class, "class", "", "The `name` of the BackupClass")
	cobra.CheckErr(cmd.RegisterFlagCompletionFunc("class", env.CompleteNames(&backupsv1alpha1.BackupClassList{})))
	return cmd
}

// backup creates a BackupJob and prints its name, which is also the name of its Backup. If class is empty, backup
// chooses one.
func (s *session) backup(ctx context.Context, selected command.Target, class string) error {
	target, err := selected.Find(ctx, s.client, s.namespace)
	if err != nil {
		return err
	}
	if err := s.requireApplicationExists(ctx, target, "a backup"); err != nil {
		return err
	}
	if repair := s.repairOfOwnEtcd(ctx, target); repair != "" {
		s.Notef("%s %s\n\n", terminal.Yellow("Warning:"), terminal.Lines(repair))
	}

	// Without a flag, an application's own etcd stands in for it, if the class backs up only etcds.
	var ownEtcd command.Target
	if selected.Kubernetes == "" {
		if ownEtcd.Etcd, err = command.OwnEtcdOf(ctx, s.client, s.namespace, target.Kubernetes); err != nil {
			return err
		}
	}

	classOrigin := ""
	if class == "" {
		class, classOrigin, err = s.chooseClass(ctx, target, ownEtcd)
		if err != nil {
			return err
		}
	}
	if err := s.checkClass(ctx, class); err != nil {
		return err
	}
	if ownEtcd.Etcd != "" && s.servesOnlyEtcds(ctx, class) {
		target = ownEtcd
	}

	job := &backupsv1alpha1.BackupJob{
		Name: cmp.Or(s.name, s.newName("backup")),
		Spec: backupsv1alpha1.BackupJobSpec{ApplicationRef: target.Ref(), BackupClassName: class},
	}
	if _, err := s.get(ctx, kinds.Ref{Kind: kinds.Backup, Name: job.Name}); err == nil {
		return command.Errorf(command.ExitUsage,
			"Backup %s already exists, and is never overwritten: choose another --name", job.Name)
	}

	details := fmt.Sprintf(" for %s/%s with BackupClass %s%s", s.namespace, target.Ref().Name, class, classOrigin)
	if err := s.start(ctx, job, details); err != nil {
		return err
	}
	if s.output == "" {
		s.Printf("%s\n", job.Name)
	}
	return nil
}

// checkClass refuses a class that does not exist, because a job would wait half an hour for it. Other errors are
// ignored, since a tenant may not be allowed to read classes.
func (s *session) checkClass(ctx context.Context, name string) error {
	if !backupsv1alpha1.PossibleName(name) {
		return command.Errorf(command.ExitUsage, "%q is not the name of a BackupClass: select one with --class", name)
	}

	err := s.client.Get(ctx, client.ObjectKey{Name: name}, &backupsv1alpha1.BackupClass{})
	if apierrors.IsNotFound(err) {
		return command.Errorf(command.ExitNotFound,
			"BackupClass %q does not exist. List the classes with '%s', and select one with --class",
			name, s.hints.Kubectl("get", "backupclasses"))
	}
	return nil
}

// classSource is one way to find the BackupClasses that apply to an application.
type classSource struct {
	// origin is the remark that tells the user where the class comes from.
	origin string
	of     command.Target
	find   func(context.Context, command.Target) (sets.Set[string], error)
}

// chooseClass returns the class for an application, and a remark on where that class comes from. The first source that
// names any class decides. A source that the user may not list is skipped. ownEtcd is empty, or the etcd that may stand in
// for the target.
func (s *session) chooseClass(ctx context.Context, target, ownEtcd command.Target) (class, origin string, err error) {
	sources := []classSource{
		{origin: " (as in its Plan)", of: target, find: s.classesOfPlans},
		{origin: " (as in the etcd's Plan)", of: ownEtcd, find: s.classesOfPlans},
		{origin: " (as in its last backup)", of: target, find: s.classOfLastJob},
		{origin: " (as in the etcd's last backup)", of: ownEtcd, find: s.classOfLastJob},
		{of: target, find: s.matchingClasses},
		{of: ownEtcd, find: s.matchingClasses},
	}
	sources = slices.DeleteFunc(sources, func(source classSource) bool { return source.of == command.Target{} })

	lastSourceForbidden := false
	for _, source := range sources {
		names, err := source.find(ctx, source.of)
		if err != nil && !apierrors.IsForbidden(err) {
			return "", "", fmt.Errorf("choose a BackupClass: %w", err)
		}
		lastSourceForbidden = err != nil

		if len(names) == 1 {
			return sets.List(names)[0], source.origin, nil
		}
		if len(names) > 1 {
			return "", "", command.Errorf(command.ExitUsage,
				"several BackupClasses apply to %s/%s: %s. Select one with --class",
				s.namespace, target.Ref().Name, strings.Join(sets.List(names), ", "))
		}
	}

	if lastSourceForbidden {
		return "", "", command.Errorf(command.ExitUsage,
			"%s/%s has no Plan or earlier backup that names a BackupClass, and you may not list the classes. "+
				"Ask an administrator for the name, and pass it with --class",
			s.namespace, target.Ref().Name)
	}
	return "", "", command.Errorf(command.ExitNotFound,
		"no BackupClass backs up etcds. Ask an administrator to create one")
}

// classesOfPlans returns the classes that the target's Plans use.
func (s *session) classesOfPlans(ctx context.Context, target command.Target) (sets.Set[string], error) {
	names := sets.New[string]()
	err := command.Each(ctx, s.client, kinds.Plan.NewList(), func(plan *backupsv1alpha1.Plan) {
		// The Plan of a Kubernetes application may belong to another driver.
		ours := target.Etcd != "" || plan.IsDelegated()
		if ours && target.Matches(plan.Spec.ApplicationRef) {
			names.Insert(plan.Spec.BackupClassName)
		}
	}, client.InNamespace(s.namespace))
	return names, err
}

// classOfLastJob returns the class of the target's newest BackupJob that produced a Backup. It reads the jobs because
// a Backup does not record its class.
func (s *session) classOfLastJob(ctx context.Context, target command.Target) (sets.Set[string], error) {
	var names sets.Set[string]
	var newest metav1.Time
	err := command.Each(ctx, s.client, kinds.BackupJob.NewList(), func(job *backupsv1alpha1.BackupJob) {
		// The job of a Kubernetes application may belong to another driver, which sets no condition Resolved.
		resolved := kinds.Condition(job.Status.Conditions, backupsv1alpha1.ConditionResolved)
		ours := target.Etcd != "" || resolved.Type != ""
		if !ours || !target.Matches(job.Spec.ApplicationRef) {
			return
		}
		if job.Status.BackupRef == nil || job.CreationTimestamp.Before(&newest) {
			return
		}
		names = sets.New(job.Spec.BackupClassName)
		newest = job.CreationTimestamp
	}, client.InNamespace(s.namespace))
	return names, err
}

// matchingClasses returns the classes that back up the target with an Etcd strategy.
func (s *session) matchingClasses(ctx context.Context, target command.Target) (sets.Set[string], error) {
	names := sets.New[string]()
	err := command.Each(ctx, s.client, &backupsv1alpha1.BackupClassList{}, func(class *backupsv1alpha1.BackupClass) {
		entry, err := backupstrategy.Resolve(class, target.Ref())
		if err != nil {
			return
		}
		if backupstrategy.IsEtcdStrategy(entry.StrategyRef) {
			names.Insert(class.Name)
		}
	})
	return names, err
}

// printArtifact prints the size and location of a job's snapshot. It prints nothing if the Backup cannot be read.
func (s *session) printArtifact(ctx context.Context, job *backupsv1alpha1.BackupJob) {
	if job.Status.BackupRef == nil {
		return
	}
	backup := &backupsv1alpha1.Backup{}
	key := client.ObjectKey{Namespace: job.Namespace, Name: job.Status.BackupRef.Name}
	if err := s.client.Get(ctx, key, backup); err != nil {
		return
	}

	if artifact := backup.Status.Artifact; artifact != nil {
		s.say("%s at %s\n", text.Size(artifact.SizeBytes), artifact.URI)
	}
}
