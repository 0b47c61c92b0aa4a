package restorejob

import (
	"context"

	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/guard"
)

// Begun tells the guard who has begun a restore. What we have begun goes on to its last step, whoever else is there: only we can bring back a cluster that we deleted.
func (r *Reconciler) Begun(ctx context.Context, key types.NamespacedName) (client.Object, guard.By) {
	job := &backupsv1alpha1.RestoreJob{}
	if r.Client.Get(ctx, key, job) != nil {
		return nil, guard.Nobody
	}
	by := guard.RestoreJobBy(job)
	if by == guard.Nobody || by == guard.Other {
		if others, err := r.ofOtherKind(ctx, key); others || err != nil {
			return nil, guard.Nobody
		}
	}
	return job, by
}
