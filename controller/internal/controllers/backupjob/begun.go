package backupjob

import (
	"context"

	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/guard"
)

// Begun tells the guard who has begun a run.
func (r *Reconciler) Begun(ctx context.Context, key types.NamespacedName) (client.Object, guard.By) {
	job := &backupsv1alpha1.BackupJob{}
	if r.Get(ctx, key, job) != nil || !backupstrategy.IsEtcdApplication(job.Spec.ApplicationRef) {
		return nil, guard.Nobody
	}
	return job, guard.BackupJobBy(job)
}
