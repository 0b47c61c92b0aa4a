package retention

import (
	"context"
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/deletionmark"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/actionlog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
)

// +kubebuilder:rbac:groups=etcd-operator.cozystack.io,resources=etcdsnapshots,verbs=delete
// +kubebuilder:rbac:groups=backups.cozystack.io,resources=backupjobs,verbs=list;delete

// mark deletes the Plan's old failed BackupJobs, and marks the expired Backups for deletion. The jobs come first,
// because a reconcile looks for failed jobs only while an expired Backup is still unmarked.
func (rc *reconcileContext) mark(ctx context.Context) error {
	if err := rc.deleteObjects(ctx, backupsv1alpha1.GroupVersion.WithKind("BackupJob"), rc.failedJobs); err != nil {
		return err
	}
	return rc.annotateBackups(ctx, rc.toMark, deletionmark.Marked(rc.plan.Name, rc.successor))
}

// unmark removes this Plan's mark from the Backups that must no longer be deleted.
func (rc *reconcileContext) unmark(ctx context.Context) error {
	return rc.annotateBackups(ctx, rc.toUnmark, deletionmark.Unmarked())
}

// annotateBackups sets annotations on Backups. If a Backup has changed since it was evaluated, the write conflicts, and
// the next reconcile repeats the whole evaluation.
func (rc *reconcileContext) annotateBackups(
	ctx context.Context, backups []objectRef, annotations map[string]any,
) error {
	for _, backup := range backups {
		key := types.NamespacedName{Namespace: rc.plan.Namespace, Name: backup.name}
		if err := deletionmark.Patch(ctx, rc.Client, key, backup.resourceVersion, annotations); err != nil {
			return err
		}
	}
	return nil
}

// deleteSnapshots deletes the EtcdSnapshots that have a usable Backup. Their objects in S3 stay.
func (rc *reconcileContext) deleteSnapshots(ctx context.Context) error {
	return rc.deleteObjects(ctx, etcdv1alpha2.GroupVersion.WithKind("EtcdSnapshot"), rc.snapshots)
}

// deleteObjects deletes Kubernetes objects of one kind. It skips an object that is gone, or was replaced by another
// object with the same name.
func (rc *reconcileContext) deleteObjects(ctx context.Context, kind schema.GroupVersionKind, refs []objectRef) error {
	for _, ref := range refs {
		object := apis.Metadata(kind)
		object.Namespace = rc.plan.Namespace
		object.Name = ref.name

		err := rc.Delete(ctx, object, client.Preconditions{UID: &ref.uid}, actionlog.Quiet)
		if apierrors.IsNotFound(err) || apierrors.IsConflict(err) {
			continue
		}
		if err != nil {
			return fmt.Errorf("delete %s %q: %w", kind.Kind, ref.name, err)
		}
	}
	return nil
}
