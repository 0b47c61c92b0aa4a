package protection

import (
	"context"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	coordinationac "k8s.io/client-go/applyconfigurations/coordination/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
)

// +kubebuilder:rbac:groups=coordination.k8s.io,resources=leases,resourceNames=cozy-etcd-protection,namespace=system,verbs=patch

const (
	// leaseSeconds is the greatest age of an assessment that the plugin presents as current.
	leaseSeconds  = 60
	renewInterval = 20 * time.Second
	// leaseTimeout limits each write of the Lease, so that none delays a shutdown for long.
	leaseTimeout = 3 * time.Second
)

// renewLease keeps the Lease's renewTime at a moment before which every change has been stored. The leader's own Lease cannot show that:
// it is also renewed before the first assessment, while writes fail, and by earlier versions of the controller.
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
	if err := r.Writer.Apply(ctx, lease, client.FieldOwner(protectionv1alpha1.LeaseName), client.ForceOwnership); err != nil {
		log.FromContext(ctx).Info("cannot write the Lease of the EtcdProtections", "cause", err.Error())
	}
}
