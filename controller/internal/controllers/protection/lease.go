package protection

import (
	"context"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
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
	// leaseTimeout limits each write of the Lease, so that no write delays a shutdown for long.
	leaseTimeout = 3 * time.Second
)

// renewLease renews the Lease until ctx ends. The Lease's renewTime promises that every change up to that moment has
// been stored in the EtcdProtections, except in the namespaces that the Lease marks as outdated.
//
// The Lease of the leader election cannot promise that. It is renewed even before the first assessment, and earlier
// versions of the controller renew it too.
func (r *Reconciler) renewLease(ctx context.Context) error {
	renewed := false
	renewOnce := func(ctx context.Context) {
		if !r.awaitState(ctx, func() bool { return r.started }) {
			return
		}
		now := r.Now()
		if !r.awaitState(ctx, func() bool { return r.storedThrough(now) }) {
			return
		}
		renewed = true
		r.applyLease(ctx, coordinationac.LeaseSpec().WithRenewTime(metav1.NewMicroTime(now)))
	}
	wait.UntilWithContext(ctx, renewOnce, renewInterval)

	if renewed {
		// The controller is shutting down. Removing renewTime makes the plugin stop trusting the EtcdProtections at
		// once.
		r.applyLease(context.WithoutCancel(ctx), coordinationac.LeaseSpec())
	}
	return nil
}

// awaitState polls a condition of the Reconciler's state, with the mutex held. It returns false if ctx ends first.
func (r *Reconciler) awaitState(ctx context.Context, condition func() bool) bool {
	const checkImmediately = true
	err := wait.PollUntilContextCancel(ctx, time.Second, checkImmediately, func(context.Context) (bool, error) {
		r.mu.Lock()
		defer r.mu.Unlock()
		return condition(), nil
	})
	return err == nil
}

// applyLease writes the Lease, and only logs a failure. The Lease then expires, and the plugin assesses the etcds
// itself.
func (r *Reconciler) applyLease(ctx context.Context, spec *coordinationac.LeaseSpecApplyConfiguration) {
	if err := r.writeLease(ctx, spec); err != nil {
		log.FromContext(ctx).Info("cannot write the Lease of the EtcdProtections", "cause", err.Error())
	}
}

func (r *Reconciler) writeLease(ctx context.Context, spec *coordinationac.LeaseSpecApplyConfiguration) error {
	ctx, cancel := context.WithTimeout(ctx, leaseTimeout)
	defer cancel()

	lease := coordinationac.Lease(protectionv1alpha1.LeaseName, r.Namespace)
	lease.WithSpec(spec.WithLeaseDurationSeconds(leaseSeconds))
	lease.WithAnnotations(map[string]string{protectionv1alpha1.AnnotationControllerVersion: version.String()})
	r.markOutdatedApplications(ctx, lease)
	if err := r.markOutdatedNamespaces(ctx, lease); err != nil {
		return err
	}
	return r.Client.Apply(ctx, lease, client.FieldOwner(protectionv1alpha1.LeaseName), client.ForceOwnership)
}

// markOutdatedNamespaces annotates the Lease with the namespaces whose last reconcile has failed. Tenants must not
// learn the names of other namespaces, so each namespace is represented by the UID of one of its EtcdProtections.
func (r *Reconciler) markOutdatedNamespaces(ctx context.Context, lease *coordinationac.LeaseApplyConfiguration) error {
	failed := r.failedNamespaces()
	if len(failed) == 0 {
		return nil
	}

	var uids []string
	for _, namespace := range failed {
		var list protectionv1alpha1.EtcdProtectionList
		if err := r.Cached.List(ctx, &list, client.InNamespace(namespace), client.Limit(1)); err != nil {
			return err
		}
		if len(list.Items) > 0 {
			uids = append(uids, string(list.Items[0].UID))
		}
	}
	lease.WithAnnotations(map[string]string{protectionv1alpha1.AnnotationOutdated: strings.Join(uids, " ")})
	return nil
}
