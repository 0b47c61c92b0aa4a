package backupjob

import (
	"context"

	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
)

// Begun tells the guard who has begun a run.
func (r *Reconciler) Begun(ctx context.Context, key types.NamespacedName) (client.Object, cozystack.By) {
	job := &backupsv1alpha1.BackupJob{}
	if r.Get(ctx, key, job) != nil || !backupstrategy.IsEtcdApplication(job.Spec.ApplicationRef) {
		return nil, cozystack.Nobody
	}
	return job, cozystack.BackupJobBy(job)
}
