package protection

import (
	"context"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/util/sets"
	coordinationac "k8s.io/client-go/applyconfigurations/coordination/v1"
	"sigs.k8s.io/controller-runtime/pkg/log"

	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
)

const (
	// applicationsTimeout leaves time to write the Lease if the cache of KubernetesProtections does not sync.
	applicationsTimeout = time.Second
	// maxOutdatedApplications keeps the Lease's annotations well below their size limit.
	maxOutdatedApplications = 2000
)

// markOutdatedApplications annotates the Lease with the KubernetesProtections that are not current. If they cannot be listed there, it
// leaves the annotation out, which means that none is current.
func (r *Reconciler) markOutdatedApplications(ctx context.Context, lease *coordinationac.LeaseApplyConfiguration) {
	if r.OutdatedApplications == nil {
		return
	}
	r.mu.Lock()
	failed := sets.List(r.failed)
	r.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, applicationsTimeout)
	defer cancel()
	uids, err := r.OutdatedApplications(ctx, failed)
	if err != nil {
		log.FromContext(ctx).Info("cannot tell which KubernetesProtections are current", "cause", err.Error())
		return
	}
	if len(uids) <= maxOutdatedApplications {
		lease.WithAnnotations(map[string]string{protectionv1alpha1.AnnotationOutdatedKubernetes: strings.Join(uids, " ")})
	}
}
