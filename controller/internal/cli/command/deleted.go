package command

import (
	"slices"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/assessment"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/hint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
)

// BringBack describes a deleted Kubernetes application of the namespace of hints, with the command that brings it back
// if there is one.
func BringBack(application string, deleted protectionv1alpha1.DeletedApplication, hints hint.Scope) hint.Step {
	step := hint.Step{Text: assessment.DescribeDeleted("Kubernetes application "+hints.Namespace+"/"+application, deleted)}
	args := assessment.RestoreCommand(deleted)
	if args == nil {
		step.Text += "."
		return step
	}
	step.Text += ":"
	step.Command = hints.Plugin(args...)
	return step
}

// RemoveBackups returns the command that has the controller delete Backups with their snapshots. Retention takes its
// own mark back if the successor is deleted, so the command makes each mark the user's.
func RemoveBackups(names []string, hints hint.Scope) string {
	mark := []string{"--overwrite", backupsv1alpha1.AnnotationRemove + "=true", backupsv1alpha1.AnnotationRemoveBy + "-"}
	return hints.Kubectl(slices.Concat([]string{"annotate", BackupResource}, names, mark)...)
}

// BackupResource names Backups for kubectl. It has the group, because Velero and others also have a kind Backup.
const BackupResource = "backups.backups.cozystack.io"

// RefuseReference returns an error for the Backup of a Kubernetes application, which has no snapshot to read. It
// returns nil for any other Backup.
func RefuseReference(b *backupsv1alpha1.Backup, hints hint.Scope) error {
	if !backupstrategy.KindOf(b).IsReference() {
		return nil
	}
	const noSnapshot = "has no snapshot of its own"
	if _, isDeleted := backupsv1alpha1.DeletedOf(b); !isDeleted {
		return Errorf(ExitUsage, "Backup %q is of a Kubernetes application, and %s. "+
			"Use undelete or restore, with --dry-run to see what would return. "+
			"Only the etcd's administrator can read its snapshots, by naming a Backup of the etcd, or a time with --at", b.Name, noSnapshot)
	}
	application := b.Spec.ApplicationRef.Name
	return Errorf(ExitUsage, "Backup %q is of the deleted Kubernetes application %s, and %s. "+
		"To bring the application back:\n  %s\nThe etcd's administrator can read the Backups that this lists:\n  %s",
		b.Name, application, noSnapshot, hints.Plugin("restore", b.Name),
		hints.Plugin("backups", "--etcd="+cozystack.OwnEtcdName(application)))
}
