package fences

import (
	"context"
	"fmt"
	"time"

	admissionv1 "k8s.io/api/admissionregistration/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/rand"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/fence"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/backoff"
)

// +kubebuilder:rbac:groups=admissionregistration.k8s.io,resources=validatingadmissionpolicies;validatingadmissionpolicybindings,resourceNames=etcd-restore-fence-previous.cozy-etcd.io;etcd-restore-pods-previous.cozy-etcd.io;etcd-restore-pods.cozy-etcd.io;etcd-restore-leases.cozy-etcd.io;etcd-volume-reader-claims.cozy-etcd.io,verbs=get;delete

// previousPolicies have a built-in paramKind, and an upgrade of the chart can leave them. Each has a binding of the
// same name.
var previousPolicies = []string{
	// The chart creates these copies for the upgrade.
	"etcd-restore-fence-previous.cozy-etcd.io",
	"etcd-restore-pods-previous.cozy-etcd.io",
	// Helm deletes this one, but a tool that does not prune leaves it.
	"etcd-restore-pods.cozy-etcd.io",
	// Earlier charts keep these, even in an uninstall.
	"etcd-restore-leases.cozy-etcd.io",
	"etcd-volume-reader-claims.cozy-etcd.io",
}

// cacheDelay is the time that the API server gets to notice an annotation.
const cacheDelay = time.Second

// finishUpgrade retries until none of the previous policies is left.
func (r *Reconciler) finishUpgrade(ctx context.Context) error {
	for failures := 0; ctx.Err() == nil; failures++ {
		err := r.deletePreviousPolicies(ctx)
		if err == nil {
			break
		}
		log.FromContext(ctx).Error(err, "cannot delete the admission policies of an earlier version yet")
		backoff.Sleep(ctx, backoff.Delay(time.Second, time.Minute, failures))
	}
	return nil
}

func (r *Reconciler) deletePreviousPolicies(ctx context.Context) error {
	previous, err := r.findPreviousPolicies(ctx)
	if err != nil {
		return err
	}
	if len(previous) == 0 {
		return nil
	}
	if err := r.confirmFence(ctx); err != nil {
		return err
	}

	for _, object := range previous {
		if err := r.Client.Delete(ctx, object); client.IgnoreNotFound(err) != nil {
			return err
		}
	}
	return nil
}

// findPreviousPolicies returns the bindings and policies that still exist.
func (r *Reconciler) findPreviousPolicies(ctx context.Context) ([]client.Object, error) {
	var found []client.Object
	for _, name := range previousPolicies {
		for _, kind := range []string{"ValidatingAdmissionPolicyBinding", "ValidatingAdmissionPolicy"} {
			object := apis.Metadata(admissionv1.SchemeGroupVersion.WithKind(kind))
			err := r.Uncached.Get(ctx, client.ObjectKey{Name: name}, object)
			if apierrors.IsNotFound(err) {
				continue
			}
			if err != nil {
				return nil, err
			}
			found = append(found, object)
		}
	}
	return found, nil
}

// confirmFence returns nil once the API server enforces every fence without the previous policies.
//
// It copies all fences, and last sets one for a name that has no Lease, which only the current policy can refuse. The
// API server sees the changes of Namespaces in order, so that refusal covers the other fences too.
func (r *Reconciler) confirmFence(ctx context.Context) error {
	r.annotating.Lock()
	defer r.annotating.Unlock()

	leases, err := fence.Leases(ctx, r.Uncached, metav1.NamespaceAll)
	if err != nil {
		return err
	}
	for _, lease := range leases {
		if err := fence.Sync(ctx, r.Uncached, r.Client, lease.Namespace); err != nil {
			return err
		}
	}

	empty := etcdv1alpha2.WholeCluster()
	empty.SetNamespace(r.Namespace)
	empty.SetName("fence-check-" + rand.String(5))
	empty.Object["spec"] = map[string]any{"version": "3.6.0"}
	if err := fence.SetForCheck(ctx, r.Client, client.ObjectKeyFromObject(empty)); err != nil {
		return fmt.Errorf("annotate Namespace %s to test the fence: %w", r.Namespace, err)
	}
	backoff.Sleep(ctx, cacheDelay)

	err = r.Client.Create(ctx, empty, client.DryRunAll)
	if err == nil {
		return fmt.Errorf("ValidatingAdmissionPolicy %s did not refuse a dry run", fence.Policy)
	}
	if !fence.Refused(err) {
		return fmt.Errorf("test the fence with a dry run: %w", err)
	}
	return nil
}
