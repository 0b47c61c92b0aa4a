package steps

import (
	"context"
	"fmt"

	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/life"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/report"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// deletedAmong returns the UIDs of those control planes whose deletion is on record. It only logs errors, because a broken
// etcd must stay restorable. Keys without evidence stay, and the result names them.
func (r Reviewer) deletedAmong(ctx context.Context, owners []life.Identity) []string {
	if len(owners) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, ListTimeout)
	defer cancel()

	var uids []string
	resolver, err := r.resolver(ctx)
	if err == nil {
		uids, err = resolver.DeletedAmong(ctx, owners)
	}
	if err != nil {
		log.FromContext(ctx).Error(err, "cannot find out which control planes were deleted")
	}
	return uids
}

// emptiedNote continues the result of a Replace with the control planes that it has left without data.
func emptiedNote(cp *checkpoint.Checkpoint) string {
	if cp.DryRun || cp.Findings == nil || cp.Findings.Emptied.Count == 0 {
		return ""
	}
	emptied := report.Names(cp.Findings.Emptied)
	return fmt.Sprintf(". The snapshot has no keys of %s, so %s empty now",
		emptied.Join(maxLostNames), text.Form(emptied.Count, "that control plane is", "those control planes are"))
}

// KnownClass returns a BackupClass that can store this etcd's data: that of a Plan, or else that of the restored Backup.
// It returns "" if neither is known.
func (rc *Context) KnownClass(ctx context.Context) (string, error) {
	plans, err := rc.plans(ctx)
	if err != nil {
		return "", err
	}
	if len(plans) > 0 {
		return plans[0].Spec.BackupClassName, nil
	}
	backup := &backupsv1alpha1.Backup{}
	err = rc.Uncached.Get(ctx, rc.Key(rc.BackupName()), backup)
	return backup.Annotations[backupsv1alpha1.AnnotationBackupClass], client.IgnoreNotFound(err)
}
