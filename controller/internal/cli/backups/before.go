package backups

import (
	"context"
	"fmt"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/deletionmark"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/hint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/kinds"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
)

// readBoundary returns the Backup that --before names. The user may go on to remove all older ones, so it must be able
// to replace them.
func readBoundary(
	ctx context.Context, c client.Reader, hints hint.Scope, o options,
) (*backupsv1alpha1.Backup, error) {
	if o.before == "" {
		return nil, command.Errorf(command.ExitUsage, "--before is empty: name a Backup, or remove the flag")
	}
	ref, err := kinds.Parse([]string{o.before}, kinds.Backup)
	if err != nil {
		return nil, err
	}

	b := &backupsv1alpha1.Backup{}
	err = c.Get(ctx, client.ObjectKey{Namespace: hints.Namespace, Name: ref.Name}, b)
	switch {
	case apierrors.IsNotFound(err):
		return nil, command.Errorf(command.ExitNotFound, "namespace %s has no %s. List its Backups with: %s",
			hints.Namespace, ref, hints.Plugin("backups"))
	case err != nil:
		return nil, fmt.Errorf("read %s: %w", ref, err)
	case !backupstrategy.IsEtcdApplication(b.Spec.ApplicationRef) || backupstrategy.KindOf(b).OfOneControlPlane():
		return nil, command.Errorf(command.ExitUsage, "--before needs a Backup of a whole etcd, and %s is not one", ref)
	case !o.target.Matches(b.Spec.ApplicationRef):
		return nil, command.Errorf(command.ExitUsage, "%s is of etcd %q: remove %s",
			ref, b.Spec.ApplicationRef.Name, o.target.Flag())
	case !deletionmark.IsUsable(b) || deletionmark.IsOutOfReach(b):
		return nil, command.Errorf(command.ExitFailed,
			"%s cannot be restored, so it replaces no older Backup. Take another, or find the cause with: %s",
			ref, hints.Plugin("why", ref.Arg()))
	case !deletionmark.CanReplaceOlder(b):
		return nil, command.Errorf(command.ExitFailed,
			"%s is a safety snapshot, half restored or imported, so it replaces no older Backup. Take another with: %s",
			ref, hints.Plugin("backup", "--etcd", b.Spec.ApplicationRef.Name, "--wait"))
	}
	return b, nil
}

// olderThan returns the items that were not taken after a Backup. The times have whole seconds, so an item of the same
// second counts as older.
func olderThan(boundary *backupsv1alpha1.Backup, items []item) []item {
	return slices.DeleteFunc(items, func(i item) bool {
		return i.Name == boundary.Name || i.TakenAt.After(boundary.Spec.TakenAt.Time)
	})
}

// referencesTo returns the Backups of Kubernetes applications that refer to some Backups of a namespace.
func referencesTo(ctx context.Context, c client.Reader, namespace string, sources []item) ([]item, error) {
	isSource := map[string]bool{}
	for _, source := range sources {
		isSource[source.uid] = true
	}
	references := []item{}
	err := command.Each(ctx, c, &backupsv1alpha1.BackupList{}, func(b *backupsv1alpha1.Backup) {
		if backupstrategy.KindOf(b).IsReference() && isSource[b.Labels[backupsv1alpha1.LabelSourceUID]] {
			references = append(references, newKubernetesItem(b))
		}
	}, client.MatchingLabels{backupsv1alpha1.LabelSourceNamespace: namespace})
	slices.SortFunc(references, byApplicationNewestFirst)
	return references, err
}

// printOlder prints the Backups from before the boundary, the references to them, and the command that removes them.
func (l *listing) printOlder(ctx context.Context, c client.Reader, boundary *backupsv1alpha1.Backup, older []item) error {
	if len(older) > 0 && !deletionmark.IsVerified(boundary) {
		l.Notef("%s Backup %s is not verified yet. Before you remove the older ones, run: %s\n",
			terminal.Yellow("Warning:"), boundary.Name, l.hints.Plugin("verify", boundary.Name))
	}
	if l.output.names {
		return l.print(older)
	}

	references, err := referencesTo(ctx, c, boundary.Namespace, older)
	if err := l.omitted.Tolerate("Backups of Kubernetes applications", err); err != nil {
		return err
	}
	if l.output.Output != "" {
		return l.PrintAs(l.output.Output, map[string]any{"items": older, "references": references})
	}
	if len(older) == 0 {
		l.Notef("No Backup of %s/%s is older than %s.\n", boundary.Namespace, boundary.Spec.ApplicationRef.Name, boundary.Name)
		return nil
	}

	printTable(l.Terminal, slices.Concat(older, references), boundary.Namespace, l.now)
	var names []string
	for _, i := range older {
		names = append(names, i.Name)
	}
	l.Printf("\n")
	hint.Step{
		Text: "To delete them all with their snapshots, whatever keeps them. " +
			"No control plane of this etcd can then return to those times:",
		Command: command.RemoveBackups(names, l.hints),
	}.Print(l.Printf, "")
	return nil
}
