// Package backups implements the command "backups".
package backups

import (
	"cmp"
	"context"
	"slices"

	"github.com/spf13/cobra"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
)

type options struct {
	allNamespaces bool
	target        command.Target
	output        command.Output
}

// Command returns the command "backups".
func Command(env *command.Env) *cobra.Command {
	var o options
	cmd := &cobra.Command{
		Use:   "backups",
		Short: "List Backups with their verification, lineage and retention",
		Long: "List Backups, newest first, with their size, verification and lineage, " +
			"and what retention will do with each.\n" +
			"TYPE is Scheduled, Manual, Base (an extra run that starts a change log), Imported or Safety. " +
			"A safety snapshot has\nthe state from before the RestoreJob that it names, " +
			"including the damage that the restore undid.\n" +
			"The column CHANGE LOG marks the bases, from which a restore to a time starts.\n" +
			"\n" +
			"The forecast uses the controller's own rules on today's Backups. " +
			"Newer Backups can displace one earlier, by maxCount or a daily, weekly or\n" +
			"monthly rule.",
		Example: `  kubectl cozy-etcd backups -n tenant-a

  # The newest Backup that is not a safety snapshot
  kubectl cozy-etcd backups -n tenant-a -o json | jq -r 'first(.items[] | select(.type != "Safety")).name'`,
		Args:              cobra.NoArgs,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE:              func(cmd *cobra.Command, _ []string) error { return run(cmd.Context(), env, o) },
	}
	cmd.Flags().BoolVarP(&o.allNamespaces, "all-namespaces", "A", false, "List the Backups of all namespaces")
	env.AddTargetFlags(cmd, &o.target)
	command.AddOutputFlag(cmd, &o.output)
	return cmd
}

func run(ctx context.Context, env *command.Env, o options) error {
	c, namespace, err := env.Connect()
	if err != nil {
		return err
	}
	if o.allNamespaces {
		namespace = ""
	}
	now := env.Now()

	// The Backups of an etcd are collected first and become items later, because the retention of each depends on the
	// others. The Backup of a Kubernetes application becomes an item at once.
	items := []item{}
	backupsByEtcd := map[client.ObjectKey][]backupsv1alpha1.Backup{}
	err = command.Each(ctx, c, &backupsv1alpha1.BackupList{}, func(b *backupsv1alpha1.Backup) {
		application := b.Spec.ApplicationRef
		if !o.target.Matches(application) {
			return
		}
		switch {
		case backupstrategy.IsReference(b):
			items = append(items, newKubernetesItem(b))
		case backupstrategy.IsEtcdApplication(application):
			// These two fields are most of a Backup's size, and are not needed.
			b.ManagedFields = nil
			b.Status.UnderlyingResources = nil
			etcd := client.ObjectKey{Namespace: b.Namespace, Name: application.Name}
			backupsByEtcd[etcd] = append(backupsByEtcd[etcd], *b)
		}
	}, client.InNamespace(namespace))
	if err != nil {
		return err
	}

	var omitted command.Omissions
	inputs, err := readRetentionInputs(ctx, c, namespace, &omitted)
	if err != nil {
		return err
	}
	for etcd, backups := range backupsByEtcd {
		verdicts := inputs.forecast(env, etcd, backups, now)
		for i := range backups {
			items = append(items, newEtcdItem(&backups[i], inputs.clusters[etcd], verdicts))
		}
	}
	slices.SortFunc(items, byApplicationNewestFirst)

	defer env.NoteOmissions(&omitted)
	if o.output != "" {
		return env.PrintAs(o.output, map[string]any{"items": items})
	}
	printTable(env.Terminal, items, namespace, now)
	return nil
}

func byApplicationNewestFirst(a, b item) int {
	return cmp.Or(
		cmp.Compare(a.Namespace, b.Namespace),
		cmp.Compare(a.Kubernetes, b.Kubernetes),
		cmp.Compare(a.Etcd, b.Etcd),
		b.TakenAt.Compare(a.TakenAt),
		cmp.Compare(b.Name, a.Name),
	)
}
