package protection

import (
	"context"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/apimachinery/pkg/util/wait"
	coordinationac "k8s.io/client-go/applyconfigurations/coordination/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/version"
)

// +kubebuilder:rbac:groups=coordination.k8s.io,resources=leases,resourceNames=cozy-etcd-protection,namespace=system,verbs=patch

const (
	// leaseSeconds is the greatest age of an assessment that the plugin presents as current.
	leaseSeconds  = 60
	renewInterval = 20 * time.Second
	// leaseTimeout limits each write of the Lease, so that none delays a shutdown for long.
	leaseTimeout = 3 * time.Second
)

// renewLease keeps the Lease's renewTime at a moment before which every change has been stored, except in the namespaces that it marks
// as outdated. The leader's own Lease cannot show that: it is also renewed before the first assessment, and by earlier versions.
func (r *Reconciler) renewLease(ctx context.Context) error {
	renewed := false
	wait.UntilWithContext(ctx, func(ctx context.Context) {
		if r.await(ctx, func() bool { return r.started }) {
			if now := r.Now(); r.await(ctx, func() bool { return r.storedThrough(now) }) {
				renewed = true
				r.applyLease(ctx, coordinationac.LeaseSpec().WithRenewTime(metav1.NewMicroTime(now)))
			}
		}
	}, renewInterval)
	if renewed { // without a renewTime, the plugin stops trusting the EtcdProtections at once
		r.applyLease(context.WithoutCancel(ctx), coordinationac.LeaseSpec())
	}
	return nil
}

// await polls a condition of the Reconciler's state. It returns false if ctx ends first.
func (r *Reconciler) await(ctx context.Context, condition func() bool) bool {
	return wait.PollUntilContextCancel(ctx, time.Second, true, func(context.Context) (bool, error) {
		r.mu.Lock()
		defer r.mu.Unlock()
		return condition(), nil
	}) == nil
}

// markOutdated annotates the Lease if the last reconcile of any namespace has failed.
func (r *Reconciler) markOutdated(ctx context.Context, lease *coordinationac.LeaseApplyConfiguration) error {
	r.mu.Lock()
	failed := sets.List(r.failed)
	r.mu.Unlock()
	var uids []string
	for _, namespace := range failed {
		var list protectionv1alpha1.EtcdProtectionList
		if err := r.Cache.List(ctx, &list, client.InNamespace(namespace), client.Limit(1)); err != nil {
			return err
		}
		if len(list.Items) > 0 {
			uids = append(uids, string(list.Items[0].UID))
		}
		lease.WithAnnotations(map[string]string{protectionv1alpha1.AnnotationOutdated: strings.Join(uids, " ")})
	}
	return nil
}

func (r *Reconciler) storedThrough(t time.Time) bool {
	for _, since := range r.pending {
		if !since.After(t) {
			return false
		}
	}
	return r.assessing.IsZero() || r.assessing.After(t)
}

// applyLease only logs a failure. The Lease then expires, and the plugin assesses the etcds itself.
func (r *Reconciler) applyLease(ctx context.Context, spec *coordinationac.LeaseSpecApplyConfiguration) {
	ctx, cancel := context.WithTimeout(ctx, leaseTimeout)
	defer cancel()
	lease := coordinationac.Lease(protectionv1alpha1.LeaseName, r.Namespace).WithSpec(spec.WithLeaseDurationSeconds(leaseSeconds))
	lease.WithAnnotations(map[string]string{protectionv1alpha1.AnnotationControllerVersion: version.String()})
	r.markOutdatedApplications(ctx, lease)
	err := r.markOutdated(ctx, lease)
	if err == nil {
		err = r.Writer.Apply(ctx, lease, client.FieldOwner(protectionv1alpha1.LeaseName), client.ForceOwnership)
	}
	if err != nil {
		log.FromContext(ctx).Info("cannot write the Lease of the EtcdProtections", "cause", err.Error())
	}
}
