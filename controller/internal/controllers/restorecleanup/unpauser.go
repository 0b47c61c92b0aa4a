package restorecleanup

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"
	"sigs.k8s.io/controller-runtime/pkg/predicate"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/actionlog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/ratelimit"
)

// recheckOperation is the polling interval while an operation still needs the pause.
const recheckOperation = 5 * time.Second

// Unpauser lifts this controller's pause from TenantControlPlanes that are being deleted. Kamaji does not run the
// finalizers of a paused control plane, and the job that left it paused may be long gone.
type Unpauser struct {
	deps.Common
}

// SetupWithManager starts the watch.
func (r *Unpauser) SetupWithManager(mgr ctrl.Manager, guard deps.Guard) error {
	b := ctrl.NewControllerManagedBy(mgr).Named("unpause").
		For(&kamajiv1alpha1.TenantControlPlane{},
			builder.WithPredicates(predicate.NewPredicateFuncs(deletedWhilePaused)))
	return ratelimit.Complete(b, controller.Options{}, r, guard)
}

func deletedWhilePaused(o client.Object) bool {
	return o.GetDeletionTimestamp() != nil && kamaji.HasOwnPause(o)
}

// Reconcile lifts the pause once no operation needs it.
func (r *Unpauser) Reconcile(ctx context.Context, req ctrl.Request) (ctrl.Result, error) {
	cached := &kamajiv1alpha1.TenantControlPlane{}
	if err := r.Client.Get(ctx, req.NamespacedName, cached); err != nil {
		return ctrl.Result{}, client.IgnoreNotFound(err)
	}
	if !deletedWhilePaused(cached) {
		return ctrl.Result{}, nil
	}
	busy, err := r.hasOperation(ctx, cached)
	if err != nil {
		return ctrl.Result{}, err
	}
	if busy {
		return ctrl.Result{RequeueAfter: recheckOperation}, nil
	}
	return ctrl.Result{}, r.unpause(ctx, req.String())
}

// unpause lifts the pause of the control plane with the given namespace/name. The control plane's owner is the object
// that sets its replicas. If a job has suspended that owner too, unpause resumes it.
func (r *Unpauser) unpause(ctx context.Context, name string) error {
	// The scaler acts for no job, so its Job matches no UID. RestoredAll lets it undo what any job has left.
	scaler := kamaji.Scaler{Client: r.Client, Reader: r.Uncached, Job: "none", RestoredAll: true}
	controlPlane, err := scaler.Get(ctx, name)
	if err != nil {
		return err
	}
	if controlPlane == nil {
		return nil
	}
	stillBlocked := controlPlane.Deleting() && controlPlane.Observed.OwnPause
	if !stillBlocked {
		return nil
	}

	ctx = actionlog.WithCause(ctx, "the control plane is being deleted, and Kamaji deletes it only if it is not paused")
	// The owner is resumed first, because it cannot be found once the control plane is gone.
	if controlPlane.Observed.OwnerSuspendedByJob {
		if err := scaler.ResumeOwner(ctx, controlPlane); err != nil {
			return err
		}
	}
	return scaler.Unpause(ctx, controlPlane)
}

// hasOperation reports whether a RestoreJob or an EtcdOpsRequest may still be working on the control plane. Such an
// operation would pause the control plane again. It could also write keys after Kamaji's cleanup, and those keys would
// stay in etcd forever.
func (r *Unpauser) hasOperation(ctx context.Context, controlPlane *kamajiv1alpha1.TenantControlPlane) (bool, error) {
	store := &kamajiv1alpha1.DataStore{}
	err := r.Client.Get(ctx, client.ObjectKey{Name: controlPlane.Status.Storage.DataStoreName}, store)
	if apierrors.IsNotFound(err) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("read the DataStore: %w", err)
	}
	namespace := kamaji.ClusterOf(store).Namespace
	if namespace == "" {
		return false, nil
	}

	restores := &backupsv1alpha1.RestoreJobList{}
	if err := r.Uncached.List(ctx, restores, client.InNamespace(namespace)); err != nil {
		return false, fmt.Errorf("list RestoreJobs: %w", err)
	}
	for i := range restores.Items {
		if mayRestore(&restores.Items[i], controlPlane) {
			return true, nil
		}
	}

	requests := &opsv1alpha1.EtcdOpsRequestList{}
	if err := r.Uncached.List(ctx, requests, client.InNamespace(namespace)); err != nil && !meta.IsNoMatchError(err) {
		return false, fmt.Errorf("list EtcdOpsRequests: %w", err)
	}
	// The annotation has the UID of the operation that has scaled the control plane to zero.
	stoppedBy := controlPlane.Annotations[backupsv1alpha1.AnnotationAsleepFor]
	return slices.ContainsFunc(requests.Items, func(request opsv1alpha1.EtcdOpsRequest) bool {
		return string(request.UID) == stoppedBy && !request.Status.Phase.Terminal()
	}), nil
}

// mayRestore reports whether a job is in progress, and is not limited to another control plane.
func mayRestore(job *backupsv1alpha1.RestoreJob, controlPlane client.Object) bool {
	if !controllerutil.ContainsFinalizer(job, backupsv1alpha1.RestoreFinalizer) {
		return false
	}
	var options struct{ ControlPlane string }
	if job.Spec.Options != nil {
		_ = json.Unmarshal(job.Spec.Options.Raw, &options) // options that cannot be read limit nothing
	}

	// A restore ignores surplus slashes in the option.
	parts := strings.FieldsFunc(strings.TrimSpace(options.ControlPlane), func(r rune) bool { return r == '/' })
	limitedTo := strings.Join(parts, "/")
	if limitedTo == "" {
		return true
	}
	return limitedTo == controlPlane.GetName() || limitedTo == client.ObjectKeyFromObject(controlPlane).String()
}
