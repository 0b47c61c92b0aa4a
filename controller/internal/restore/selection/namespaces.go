package selection

import (
	"cmp"
	"slices"
	"time"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/kube"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// checkNamespaces refuses a partial restore into a namespace that is being deleted, either in the snapshot or now. It
// checks the namespaces that the options name, and the namespaces in which the restore creates or updates an object.
func (insp *inspection) checkNamespaces() *checkpoint.Refusal {
	for _, namespace := range insp.sortedKeys(kube.Namespaces) {
		name := namespace.Name
		namedInOptions := slices.Contains(insp.namespaces, name)
		if !namedInOptions && !insp.filledNamespaces[name] {
			continue
		}

		refusal := cmp.Or(
			checkSnapshotNamespace(name, namespace.inSnapshot),
			checkLiveNamespace(name, namespace.on[before]),
		)
		if refusal == nil {
			continue
		}
		if !namedInOptions {
			refusal.Message += ". To leave it out, list the others in spec.options.onlyNamespaces"
		}
		return refusal
	}
	return nil
}

// checkSnapshotNamespace refuses a namespace whose contents Kubernetes had begun to delete in the snapshot.
func checkSnapshotNamespace(name string, namespace *kube.Object) *checkpoint.Refusal {
	if namespace.Unreadable() {
		return refuseUnreadableNamespace(name)
	}
	if !namespace.Terminating() {
		return nil
	}

	// The timestamp is rounded down to a second, and comes from another clock than the times of a change log.
	lastGoodTime := namespace.DeletedAt.Add(-time.Second)
	return refuse(backupsv1alpha1.ReasonNamespaceTerminating,
		"namespace %s is Terminating in the snapshot: it was deleted at %s, and its objects may be gone already. "+
			"The last good time is %s. Set spec.options.recoveryTime to that, or choose an earlier Backup",
		kube.Printable(name), text.Time(namespace.DeletedAt), text.Time(lastGoodTime))
}

// checkLiveNamespace refuses a namespace that is being deleted now.
func checkLiveNamespace(name string, namespace *kube.Object) *checkpoint.Refusal {
	if namespace.Unreadable() {
		return refuseUnreadableNamespace(name)
	}
	if !namespace.Terminating() {
		return nil
	}

	return refuse(backupsv1alpha1.ReasonNamespaceTerminating,
		"namespace %s is Terminating now, since %s, so Kubernetes would delete what is restored into it. "+
			"Wait until it is gone; its status.conditions say what it waits for",
		kube.Printable(name), text.Time(namespace.DeletedAt))
}

func refuseUnreadableNamespace(name string) *checkpoint.Refusal {
	return refuse(backupsv1alpha1.ReasonSelectionUnchecked,
		"Namespace %s is encrypted at rest or unreadable, so it may be Terminating. Restore the whole control plane. "+
			"To undo a deletion, choose a time before it was requested",
		kube.Printable(name))
}
