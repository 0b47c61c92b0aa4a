// Package restores implements the command "restores".
package restores

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"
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
	Namespace   string       `json:"namespace"`
	Name        string       `json:"name"`
	CreatedAt   metav1.Time  `json:"createdAt"`
	CompletedAt *metav1.Time `json:"completedAt,omitempty"`
	// What describes the restored data for people. It is "unknown" if the job's options are invalid.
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

type flags struct {
	allNamespaces bool
	target        command.Target
	controlPlane  string
	output        command.Output
}

// Command returns the command "restores".
func Command(env *command.Env) *cobra.Command {
	var o flags
	cmd := &cobra.Command{
		Use:   "restores",
		Short: "List past and running restores, and who asked for them",
		Long: `List the restores and undeletes of a namespace, newest first: when, what, from which state, the result, and who asked.
Dry runs are left out. A restore whose Backup is gone is listed for every etcd of its namespace.

With --control-plane, a restore of a whole etcd is listed too, unless its Backup shows that the control plane was not on that etcd.

The list comes from the RestoreJobs, so deleted jobs are not listed. The plugin records the user's name on each job that it creates.
Tenants can read that name, and anyone who may write a job can change it. Only Kubernetes' audit log is proof.`,
		Example: `  kubectl cozy-etcd restores -n tenant-a
  kubectl cozy-etcd restores -A --control-plane tenant-a/prod
  kubectl cozy-etcd restores -n tenant-a -o json`,
		Args:              cobra.NoArgs,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE:              func(cmd *cobra.Command, _ []string) error { return run(cmd.Context(), env, o) },
	}
	cmd.Flags().BoolVarP(&o.allNamespaces, "all-namespaces", "A", false, "List the restores of all namespaces")
	cmd.Flags().StringVar(&o.controlPlane, "control-plane", "",
		"List only the restores of this TenantControlPlane, as `name` or namespace/name")
	cobra.CheckErr(cmd.RegisterFlagCompletionFunc("control-plane", env.CompleteControlPlanes("")))
	env.AddTargetFlags(cmd, &o.target)
	command.AddOutputFlag(cmd, &o.output)
	return cmd
}

func run(ctx context.Context, env *command.Env, o flags) error {
	c, namespace, err := env.Connect()
	if err != nil {
		return err
	}
	where := " in namespace " + namespace
	if o.allNamespaces {
		namespace, where = "", ""
	}
	backups, err := readBackups(ctx, c, namespace, o)
	if err != nil {
		return err
	}
	items, err := list(ctx, c, namespace, o, backups)
	if err != nil {
		return err
	}
	// Jobs can outlive their etcd, so without a target they are reason enough to list a namespace.
	hasOrphans := len(items) > 0 && o.target == command.Target{}
	if !o.allNamespaces && !backups.hasAnyOf(o.target) && !hasOrphans {
		if err := o.target.CheckExists(ctx, c, namespace); err != nil {
			return err
		}
	}

	switch {
	case o.output != "":
		return env.PrintAs(o.output, map[string]any{"items": items})
	case len(items) == 0:
		env.Notef("No restores found%s.\n", where)
	default:
		printTable(env, items, o.allNamespaces)
	}
	return nil
}

func printTable(env *command.Env, items []item, withNamespace bool) {
	firstColumn := 1
	if withNamespace {
		firstColumn = 0
	}
	table := env.Table([]any{"NAMESPACE", "NAME", "CREATED", "WHAT", "FROM", "RESULT", "REQUESTED BY"}[firstColumn:]...)
	for _, i := range items {
		created := text.Time(i.CreatedAt.Time)
		row := []any{i.Namespace, i.Name, created, i.What, i.fromCell(), i.resultCell(), cmp.Or(i.RequestedBy, "-")}
		table.Row(row[firstColumn:]...)
	}
	table.Print()
}

// list returns the selected restores, newest first. The result is never nil, so that -o prints a list.
func list(ctx context.Context, c client.Reader, namespace string, o flags, backups backupIndex) ([]item, error) {
	items := []item{}
	err := command.Each(ctx, c, kinds.RestoreJob.NewList(), func(job *backupsv1alpha1.RestoreJob) {
		backup, known := backups[client.ObjectKey{Namespace: job.Namespace, Name: job.Spec.BackupRef.Name}]
		restored := command.TargetOf(backup.application)
		isOfOtherApplication := restored == command.Target{} || !o.target.Matches(backup.application)
		if known && isOfOtherApplication {
			return
		}
		if joboptions.FieldsOf(job)[joboptions.DryRun] == true {
			return
		}

		options, valid := optionsOf(job)
		restoresControlPlane := valid && backup.restores(o.controlPlane, job.Namespace, options)
		if o.controlPlane != "" && !restoresControlPlane {
			return
		}
		what := "unknown"
		if valid {
			what = describe(options, restored)
		}
		items = append(items, newItem(job, options, what))
	}, client.InNamespace(namespace))

	slices.SortFunc(items, func(a, b item) int {
		return cmp.Or(b.CreatedAt.Compare(a.CreatedAt.Time), cmp.Compare(b.Name, a.Name))
	})
	return items, err
}

// optionsOf returns a job's options. The default method of its BackupClass is unknown, so either may make them valid.
func optionsOf(job *backupsv1alpha1.RestoreJob) (_ checkpoint.Options, valid bool) {
	decoded, problem := joboptions.Of(job, "Replace")
	if problem != nil {
		decoded, problem = joboptions.Of(job, "Live")
	}
	return decoded, problem == nil
}

func newItem(job *backupsv1alpha1.RestoreJob, options checkpoint.Options, what string) item {
	state := kinds.StateOf(job)
	return item{
		Namespace:        job.Namespace,
		Name:             job.Name,
		CreatedAt:        job.CreationTimestamp,
		CompletedAt:      job.Status.CompletedAt,
		What:             what,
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
