package status

import (
	"context"
	"slices"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/assessment"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/retentionpolicy"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/fleet"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/hint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// readDeleted describes the deleted applications of an own etcd. The Backups of one whose deletion the controller has
// not seen never expire, so it also gets the command that removes them.
func (c *collector) readDeleted(ctx context.Context, e *fleet.Etcd) []hint.Step {
	var backups []*backupsv1alpha1.Backup
	if slices.ContainsFunc(e.DeletedApplications, deletionUnseen) {
		err := command.Each(ctx, c, &backupsv1alpha1.BackupList{}, func(b *backupsv1alpha1.Backup) {
			if command.RefersTo(b.Spec.ApplicationRef, e.Name) && mayOfferRemoval(b) {
				b.ManagedFields = nil
				backups = append(backups, b.DeepCopy())
			}
		}, client.InNamespace(e.Namespace))
		if err != nil {
			c.noteFailure("the Backups of deleted applications", err)
		}
	}

	var steps []hint.Step
	for _, deleted := range firstRows(e.DeletedApplications) {
		steps = append(steps, e.BringBack(deleted))
		if names := backupsOnlyOf(e, deleted.UID, backups); deletionUnseen(deleted) && len(names) > 0 {
			steps = append(steps, hint.Step{
				Text: "If its data are no longer needed, an administrator deletes its " + text.Count(len(names), "Backup") +
					", with their snapshots and change log:",
				Command: command.RemoveBackups(names, e.Hints()),
			})
		}
	}
	return steps
}

func deletionUnseen(deleted protectionv1alpha1.DeletedApplication) bool {
	return deleted.DeletedAt.IsZero()
}

// mayOfferRemoval reports whether the removal of a Backup may be offered. The snapshot of an imported one may belong to
// another installation, or be all that is left after a disaster. The command would overwrite a pin.
func mayOfferRemoval(b *backupsv1alpha1.Backup) bool {
	return !backupsv1alpha1.IsImported(b) && !retentionpolicy.IsPinned(b) && !backupsv1alpha1.ToRemove(b)
}

// backupsOnlyOf returns the names of an etcd's Backups that have the data of no other control plane than one. They
// include those from before and after its life, as long as they are of its lineages.
func backupsOnlyOf(e *fleet.Etcd, uid string, backups []*backupsv1alpha1.Backup) []string {
	instances := assessment.Instances{}
	for _, b := range backups {
		instances.Add(b)
	}
	application := client.ObjectKey{Namespace: e.Namespace, Name: cozystack.ApplicationOfEtcdName(e.Name)}
	instance := instances[application][uid]
	if instance == nil {
		return nil
	}

	var names []string
	isAnother := func(listed backupstrategy.ManifestControlPlane) bool { return listed.UID != uid }
	for _, b := range backups {
		listed := backupstrategy.ControlPlanesIn(b)
		if instance.Lineages.Has(lineage.OfBackup(b, nil)) && listed.Recorded() && !slices.ContainsFunc(listed, isAnother) {
			names = append(names, b.Name)
		}
	}
	return names
}

// deletedOfAll describes the deleted applications of all etcds, without reading their Backups.
func deletedOfAll(etcds []*fleet.Etcd) []hint.Step {
	var steps []hint.Step
	for _, e := range etcds {
		if len(e.DeletedApplications) == 0 {
			continue
		}
		steps = append(steps, e.BringBack(e.DeletedApplications[0]))
		if len(e.DeletedApplications) > 1 || deletionUnseen(e.DeletedApplications[0]) {
			steps = append(steps, hint.Step{
				Text:    "For all Backups that applications of this name have left, and how to remove those that never expire:",
				Command: e.CommandOn("status"),
			})
		}
	}
	return steps
}

// printDeleted prints what readDeleted or deletedOfAll has returned.
func printDeleted(t *terminal.Terminal, steps []hint.Step) {
	if len(steps) > 0 {
		t.Printf("\n%s\n", terminal.Yellow("Deleted:"))
	}
	for _, step := range steps {
		step.Print(t.Printf, "")
	}
}
