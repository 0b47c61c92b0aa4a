package restorejob

import (
	"context"

	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
)

// Begun tells the guard who has begun a restore. What we have begun goes on to its last step, whoever else is there: only we can bring back a cluster that we deleted.
func (r *Reconciler) Begun(ctx context.Context, key types.NamespacedName) (client.Object, cozystack.By) {
	job := &backupsv1alpha1.RestoreJob{}
	if r.Client.Get(ctx, key, job) != nil {
		return nil, cozystack.Nobody
	}
	by := cozystack.RestoreJobBy(job)
	if by == cozystack.Nobody || by == cozystack.Other {
		if others, err := r.ofOtherKind(ctx, key); others || err != nil {
			return nil, cozystack.Nobody
		}
	}
	return job, by
}
