// Package restores implements the command "restores".
package restores

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/kinds"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/joboptions"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// item is one restore. Its JSON form is the output of "restores -o json".
type item struct {
	Name        string       `json:"name"`
	CreatedAt   metav1.Time  `json:"createdAt"`
	CompletedAt *metav1.Time `json:"completedAt,omitempty"`
	// What describes the restored data for people.
	What   string `json:"what"`
	Backup string `json:"backup"`
	// RecoveryTime or RecoveryRevision is the target in the change log that the job asked for.
	RecoveryTime     string `json:"recoveryTime,omitempty"`
	RecoveryRevision int64  `json:"recoveryRevision,omitempty"`
	Phase            string `json:"phase"`
	Reason           string `json:"reason,omitempty"`
	Message          string `json:"message,omitempty"`
	RequestedBy      string `json:"requestedBy,omitempty"`
}

// Command returns the command "restores".
func Command(env *command.Env) *cobra.Command {
	var (
		target command.Target
		output command.Output
	)
	cmd := &cobra.Command{
		Use:   "restores",
		Short: "List past and running restores, and who asked for them",
		Long: `List the restores and undeletes of a namespace, newest first: when, what, from which state, the result, and who asked.
Dry runs are left out. A restore whose Backup is gone is listed for every etcd of its namespace.

The list comes from the RestoreJobs, so deleted jobs are not listed. The plugin records the user's name on each job that it creates.
Tenants can read that name, and anyone who may write a job can change it. Only Kubernetes' audit log is proof.`,
		Example: `  kubectl cozy-etcd restores -n tenant-a
  kubectl cozy-etcd restores -n tenant-a -o json`,
		Args:              cobra.NoArgs,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE:              func(cmd *cobra.Command, _ []string) error { return run(cmd.Context(), env, target, output) },
	}
	env.AddTargetFlags(cmd, &target)
	command.AddOutputFlag(cmd, &output)
	return cmd
}

func run(ctx context.Context, env *command.Env, target command.Target, output command.Output) error {
	c, namespace, err := env.Connect()
	if err != nil {
		return err
	}
	items, err := list(ctx, c, namespace, target)
	if err != nil {
		return err
	}

	if output != "" {
		return env.PrintAs(output, map[string]any{"items": items})
	}
	if len(items) == 0 {
		env.Notef("No restores found in namespace %s.\n", namespace)
		return nil
	}
	table := env.Table("NAME", "CREATED", "WHAT", "FROM", "RESULT", "REQUESTED BY")
	for _, i := range items {
		created := text.Time(i.CreatedAt.Time)
		table.Row(i.Name, created, i.What, i.fromCell(), i.resultCell(), cmp.Or(i.RequestedBy, "-"))
	}
	table.Print()
	return nil
}

// list returns the restores of the target, newest first. The result is never nil, so that -o prints a list.
func list(ctx context.Context, c client.Reader, namespace string, target command.Target) ([]item, error) {
	// Only its Backup says which application a job restores.
	applicationOfBackup := map[string]corev1.TypedLocalObjectReference{}
	err := command.Each(ctx, c, kinds.Backup.NewList(), func(backup *backupsv1alpha1.Backup) {
		applicationOfBackup[backup.Name] = backup.Spec.ApplicationRef
	}, client.InNamespace(namespace))
	if err != nil {
		return nil, err
	}

	items := []item{}
	err = command.Each(ctx, c, kinds.RestoreJob.NewList(), func(job *backupsv1alpha1.RestoreJob) {
		application, known := applicationOfBackup[job.Spec.BackupRef.Name]
		restored := command.TargetOf(application)
		if known && (restored == command.Target{} || !target.Matches(application)) {
			return
		}
		// A job with invalid options is listed with its failure.
		options, _ := joboptions.Of(job, "")
		if !options.DryRun {
			items = append(items, newItem(job, options, restored))
		}
	}, client.InNamespace(namespace))

	slices.SortFunc(items, func(a, b item) int {
		return cmp.Or(b.CreatedAt.Compare(a.CreatedAt.Time), cmp.Compare(b.Name, a.Name))
	})
	return items, err
}

func newItem(job *backupsv1alpha1.RestoreJob, options checkpoint.Options, restored command.Target) item {
	state := kinds.StateOf(job)
	return item{
		Name:             job.Name,
		CreatedAt:        job.CreationTimestamp,
		CompletedAt:      job.Status.CompletedAt,
		What:             describe(options, restored),
		Backup:           job.Spec.BackupRef.Name,
		RecoveryTime:     options.RecoveryTime,
		RecoveryRevision: options.RecoveryRevision,
		Phase:            cmp.Or(state.Phase, string(backupsv1alpha1.RestoreJobPending)),
		Reason:           state.Reason,
		Message:          state.Message,
		RequestedBy:      requesterOf(job),
	}
}

// describe says what a job restores. restored is empty if the job's Backup is gone.
func describe(options checkpoint.Options, restored command.Target) string {
	subject := "the whole etcd"
	switch {
	case restored.Kubernetes != "":
		subject = "Kubernetes " + restored.Kubernetes
	case options.ControlPlane != "":
		subject = "control plane " + options.ControlPlane
	case options.Live() && !options.AllControlPlanes():
		subject = options.Subject()
	}

	switch {
	case options.Undeletes():
		return "undelete " + options.Objects() + " in " + subject
	case options.Partial():
		return options.Objects() + " of " + subject
	}
	return subject
}

// requesterOf names the user who created a job. For a job of the controller, it names the object that caused it.
func requesterOf(job *backupsv1alpha1.RestoreJob) string {
	if requester := job.Annotations[backupsv1alpha1.AnnotationRequester]; requester != "" {
		return "RestoreJob " + requester
	}
	if job.Annotations[backupsv1alpha1.AnnotationGeneratedJob] == job.Name {
		return "an EtcdOpsRequest"
	}
	return job.Annotations[backupsv1alpha1.AnnotationCreatedBy]
}

func (i item) fromCell() string {
	switch {
	case i.RecoveryRevision != 0:
		return fmt.Sprintf("%s to revision %d", i.Backup, i.RecoveryRevision)
	case i.RecoveryTime != "":
		return i.Backup + " to " + i.RecoveryTime
	}
	return i.Backup
}

func (i item) resultCell() string {
	if i.Reason == "" || i.Reason == i.Phase {
		return i.Phase
	}
	return i.Phase + " (" + i.Reason + ")"
}
