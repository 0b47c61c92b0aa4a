package protection

import (
	"context"
	"strings"
	"time"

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

// markOutdatedApplications annotates the Lease with the KubernetesProtections that are not current. If they are unknown
// or too many, it leaves the annotation out. Readers then assume that no KubernetesProtection is current.
func (r *Reconciler) markOutdatedApplications(ctx context.Context, lease *coordinationac.LeaseApplyConfiguration) {
	if r.OutdatedApplications == nil {
		return
	}
	failed := r.failedNamespaces()

	ctx, cancel := context.WithTimeout(ctx, applicationsTimeout)
	defer cancel()
	uids, err := r.OutdatedApplications(ctx, failed)
	if err != nil {
		log.FromContext(ctx).Info("cannot tell which KubernetesProtections are current", "cause", err.Error())
		return
	}
	if len(uids) > maxOutdatedApplications {
		return
	}
	lease.WithAnnotations(map[string]string{protectionv1alpha1.AnnotationOutdatedKubernetes: strings.Join(uids, " ")})
}
