// Package backups implements the command "backups".
package backups

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/assessment"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/hint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/kinds"
)

type options struct {
	allNamespaces bool
	target        command.Target
	output        output
	// before is the value of --before, if hasBefore is set.
	before    string
	hasBefore bool
}

// listing is one run of the command.
type listing struct {
	*command.Env
	options
	// hints has the namespace, which is empty for all.
	hints   hint.Scope
	now     time.Time
	omitted command.Omissions
	// instances are the Kubernetes applications of the listed Backups.
	instances assessment.Instances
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
			"The type Last marks the Backup that stands for the moment at which a Kubernetes application's deletion began.\n" +
			"The type Cozystack marks the Backups of Cozystack's own Kubernetes strategy. " +
			"They come last, and are never verified, expired or restored.\n" +
			"The column CHANGE LOG marks the bases, from which a restore to a time starts.\n" +
			"\n" +
			"The forecast uses the controller's own rules on today's Backups. " +
			"Newer Backups can displace one earlier, by maxCount or a daily, weekly or\n" +
			"monthly rule.\n" +
			"\n" +
			"--before lists all older Backups of the same etcd, of any type and lineage, " +
			"and prints the command that marks them for removal.\n" +
			"The Backups of Kubernetes applications that refer to them are deleted with them. " +
			"-o json has those under \"references\", and -o name omits them.",
		Example: `  kubectl cozy-etcd backups -n tenant-a

  # The newest Backup that is not a safety snapshot
  kubectl cozy-etcd backups -n tenant-a -o json | jq -r 'first(.items[] | select(.type != "Safety")).name'

  # The Backups that may still have an erased customer
  kubectl cozy-etcd backups -n tenant-a --before after-erasure`,
		Args:              cobra.NoArgs,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, _ []string) error {
			o.hasBefore = cmd.Flags().Changed("before")
			return run(cmd.Context(), env, o)
		},
	}
	cmd.Flags().BoolVarP(&o.allNamespaces, "all-namespaces", "A", false, "List the Backups of all namespaces")
	env.AddTargetFlags(cmd, &o.target)
	cmd.Flags().StringVar(&o.before, "before", "", "List only what is older than the Backup with this `name`")
	cobra.CheckErr(cmd.RegisterFlagCompletionFunc("before", env.CompleteNames(kinds.Backup.NewList())))
	cmd.MarkFlagsMutuallyExclusive("before", "all-namespaces")
	o.output.addFlag(cmd)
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
	l := &listing{Env: env, options: o, hints: hint.NewScope(env.Flags, namespace), now: env.Now()}
	defer env.NoteOmissions(&l.omitted)

	var boundary *backupsv1alpha1.Backup
	if o.hasBefore {
		if boundary, err = readBoundary(ctx, c, l.hints, o); err != nil {
			return err
		}
		l.target = command.TargetOf(boundary.Spec.ApplicationRef)
	}
	items, err := l.readItems(ctx, c)
	if err != nil {
		return err
	}
	if boundary != nil {
		return l.printOlder(ctx, c, boundary, olderThan(boundary, items))
	}
	return l.print(items)
}

func (l *listing) readItems(ctx context.Context, c client.Reader) ([]item, error) {
	namespace := l.hints.Namespace

	// The Backups of an etcd are collected first and become items later, because the retention of each depends on the
	// others. The Backup of a Kubernetes application becomes an item at once.
	items := []item{}
	l.instances = assessment.Instances{}
	backupsByEtcd := map[client.ObjectKey][]backupsv1alpha1.Backup{}
	typeBySource := map[types.UID]string{}
	err := command.Each(ctx, c, &backupsv1alpha1.BackupList{}, func(b *backupsv1alpha1.Backup) {
		application := b.Spec.ApplicationRef
		if b.IsOfDefaultPlan() {
			typeBySource[b.UID] = typeOf(b)
		}
		if !l.target.Matches(application) {
			return
		}
		l.instances.Add(b)
		switch {
		case backupstrategy.KindOf(b).IsReference():
			items = append(items, newKubernetesItem(b))
		case backupstrategy.IsOfKubernetesStrategy(b):
			items = append(items, newCozystackItem(b))
		case backupstrategy.IsEtcdApplication(application):
			// These two fields are most of a Backup's size. The second has the retention of a default Plan.
			b.ManagedFields = nil
			if !b.IsOfDefaultPlan() {
				b.Status.UnderlyingResources = nil
			}
			etcd := client.ObjectKey{Namespace: b.Namespace, Name: application.Name}
			backupsByEtcd[etcd] = append(backupsByEtcd[etcd], *b)
		}
	}, client.InNamespace(namespace))
	if err != nil {
		return nil, err
	}

	for i := range items {
		// An application's Backup for a run of the default Plan names no Plan.
		if items[i].Type == typeManual {
			items[i].Type = cmp.Or(typeBySource[items[i].source], typeManual)
		}
	}

	inputs, err := readRetentionInputs(ctx, c, namespace, &l.omitted)
	if err != nil {
		return nil, err
	}
	for etcd, backups := range backupsByEtcd {
		verdicts := inputs.forecast(l.Env, etcd, backups, l.now)
		for i := range backups {
			items = append(items, newEtcdItem(&backups[i], inputs.clusters[etcd], verdicts))
		}
	}
	slices.SortFunc(items, byApplicationNewestFirst)
	return items, nil
}

func (l *listing) print(items []item) error {
	switch {
	case l.output.names:
		for _, i := range items {
			l.Printf("%s/%s\n", command.BackupResource, i.Name)
		}
	case l.output.Output != "":
		return l.PrintAs(l.output.Output, map[string]any{"items": items})
	default:
		printTable(l.Terminal, items, l.hints.Namespace, l.now)
		l.printDeleted()
	}
	return nil
}

// byApplicationNewestFirst puts Cozystack's Backups last in their namespace, because scripts restore the first item.
func byApplicationNewestFirst(a, b item) int {
	rank := func(i item) int {
		if i.Type == typeCozystack {
			return 1
		}
		return 0
	}
	return cmp.Or(
		cmp.Compare(a.Namespace, b.Namespace),
		cmp.Compare(rank(a), rank(b)),
		cmp.Compare(a.Kubernetes, b.Kubernetes),
		cmp.Compare(a.Etcd, b.Etcd),
		b.TakenAt.Compare(a.TakenAt),
		cmp.Compare(b.Name, a.Name),
	)
}
