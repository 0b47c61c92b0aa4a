package verification

import (
	"context"
	"strings"
	"sync"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/log"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

// minorsInterval is how long the controller remembers which etcd minor versions the operator can restore.
const minorsInterval = time.Minute

// recordMinors notes on the Backup which etcd minor versions the operator can restore. Tenants need that annotation,
// because they may not read the operator's Deployment.
func (rc *reconcileContext) recordMinors(ctx context.Context) {
	if minors := rc.restorableMinors(ctx); minors != "" {
		rc.annotations[backupsv1alpha1.AnnotationRestorableMinors] = minors
	}
}

// minorsChanged reports whether recordMinors would change the annotation of a Backup.
func (r *Reconciler) minorsChanged(ctx context.Context, b *backupsv1alpha1.Backup) bool {
	minors := r.restorableMinors(ctx)
	return minors != "" && minors != b.Annotations[backupsv1alpha1.AnnotationRestorableMinors]
}

// minorsCache has the last result of restorableMinors. All Backups share it.
type minorsCache struct {
	sync.Mutex
	value  string
	readAt time.Time
}

// restorableMinors returns the value for AnnotationRestorableMinors. It returns "" if the versions are not known, and
// the annotation then stays as it is.
func (r *Reconciler) restorableMinors(ctx context.Context) string {
	if r.RestorableMinors == nil {
		return ""
	}
	r.minors.Lock()
	defer r.minors.Unlock()
	if r.Now().Sub(r.minors.readAt) < minorsInterval {
		return r.minors.value
	}

	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	minors, err := r.RestorableMinors(ctx)
	if err != nil {
		log.FromContext(ctx).Info("cannot find out which etcd versions the operator restores", "cause", err.Error())
	}
	r.minors.value = strings.Join(minors, ",")
	r.minors.readAt = r.Now()
	return r.minors.value
}
