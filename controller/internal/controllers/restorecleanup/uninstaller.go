package restorecleanup

import (
	"context"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"
	"sigs.k8s.io/controller-runtime/pkg/predicate"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/flux"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/actionlog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/ratelimit"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// Requeue intervals.
const (
	recheckJob       = 30 * time.Second // while a RestoreJob may still handle the release
	recheckUninstall = 5 * time.Second
)

// Uninstaller uninstalls a deleted HelmRelease that a restore has left suspended. Flux skips the uninstall of a
// suspended release. So a finalizer keeps the release, and this controller resumes it, which makes Flux run the
// uninstall.
type Uninstaller struct {
	deps.Common
	// Finished reports whether a RestoreJob needs no more reconciles.
	Finished func(*backupsv1alpha1.RestoreJob) bool
}

// SetupWithManager starts the watch, if the API server serves HelmReleases.
func (r *Uninstaller) SetupWithManager(mgr ctrl.Manager, guard deps.Guard) error {
	served, err := apis.Served(mgr.GetClient(), fluxv2.WholeRelease())
	if err != nil {
		return err
	}
	if !served {
		return nil
	}

	b := ctrl.NewControllerManagedBy(mgr).Named("uninstaller").
		For(fluxv2.WholeRelease(), builder.WithPredicates(predicate.NewPredicateFuncs(deletedWhileHeld)))
	return ratelimit.Complete(b, controller.Options{}, r, guard)
}

// deletedWhileHeld reports whether a release is being deleted and has the finalizer of a current or past restore.
func deletedWhileHeld(o client.Object) bool {
	if o.GetDeletionTimestamp() == nil {
		return false
	}
	return controllerutil.ContainsFinalizer(o, backupsv1alpha1.UninstallFinalizer) ||
		controllerutil.ContainsFinalizer(o, backupsv1alpha1.RestoreFinalizer)
}

// heldByRunningJob reports whether a RestoreJob may still handle the release itself. That is so if the release has the
// finalizer of a restore, and any job in its namespace is unfinished. A job whose own finalizer was removed manually
// does not count.
func (r *Uninstaller) heldByRunningJob(ctx context.Context, release client.Object) (bool, error) {
	if !controllerutil.ContainsFinalizer(release, backupsv1alpha1.RestoreFinalizer) {
		return false, nil
	}
	jobs := &backupsv1alpha1.RestoreJobList{}
	if err := r.Uncached.List(ctx, jobs, client.InNamespace(release.GetNamespace())); err != nil {
		return false, fmt.Errorf("list RestoreJobs: %w", err)
	}
	for i := range jobs.Items {
		if !r.Finished(&jobs.Items[i]) {
			return true, nil
		}
	}
	return false, nil
}

// Reconcile takes the next step of a release's uninstall, once no RestoreJob handles the release any more.
func (r *Uninstaller) Reconcile(ctx context.Context, req ctrl.Request) (ctrl.Result, error) {
	object := fluxv2.WholeRelease()
	if err := r.Uncached.Get(ctx, req.NamespacedName, object); err != nil {
		return ctrl.Result{}, client.IgnoreNotFound(err)
	}
	if !deletedWhileHeld(object) {
		return ctrl.Result{}, nil
	}
	busy, err := r.heldByRunningJob(ctx, object)
	if err != nil {
		return ctrl.Result{RequeueAfter: recheckJob}, err
	}
	if busy {
		return ctrl.Result{RequeueAfter: recheckJob}, nil
	}

	typed, err := flux.TypedRelease(object)
	if err != nil {
		return ctrl.Result{}, err
	}
	// Observe also takes a cluster and the UID of a job. There is neither here, and uninstall reads no field that
	// depends on them.
	release := flux.Observe(&flux.Release{Object: object, Typed: typed}, nil, typed.UID)
	err = r.uninstall(ctx, object, release)
	if fault.ClassOf(err) == fault.Conflict {
		return ctrl.Result{RequeueAfter: statemachine.Immediately}, nil
	}
	return ctrl.Result{RequeueAfter: recheckUninstall}, err
}

// uninstall takes the next step: it resumes the release, waits for Flux to uninstall it, or removes our finalizers.
func (r *Uninstaller) uninstall(
	ctx context.Context, object *unstructured.Unstructured, release *observed.Release,
) error {
	uninstalled := release.Helm == ""
	suspendedByUser := release.Suspended && !flux.SuspendedByRestore(object)
	if uninstalled || suspendedByUser {
		return r.removeFinalizers(ctx, object)
	}
	if release.UninstallSince.IsZero() || release.Suspended {
		return r.resume(ctx, object)
	}
	if r.Now().Before(release.UninstallDeadline()) {
		return nil
	}

	r.Events.Eventf(object, nil, corev1.EventTypeWarning, backupsv1alpha1.ReasonUninstallLeft, "Uninstall",
		"Flux did not uninstall Helm release %s within %s: "+
			"its objects and Helm records are left; remove them with helm uninstall",
		release.Helm, release.UninstallTimeout)
	return r.removeFinalizers(ctx, object)
}

// resume lets Flux uninstall the release, and records when the wait for Flux began.
func (r *Uninstaller) resume(ctx context.Context, object *unstructured.Unstructured) error {
	// In a merge patch, nil removes the field.
	annotations := map[string]any{
		backupsv1alpha1.AnnotationSuspendedBy:    nil,
		backupsv1alpha1.AnnotationUninstallSince: text.Time(r.Now()),
	}
	patch := map[string]any{
		"metadata": map[string]any{"annotations": annotations},
		"spec":     map[string]any{"suspend": nil},
	}
	ctx = actionlog.WithCause(ctx, "the release is being deleted, and Flux uninstalls it only if it is not suspended")
	return flux.PatchRelease(ctx, r.Client, object, patch, "resume")
}

// removeFinalizers removes only this controller's finalizers.
func (r *Uninstaller) removeFinalizers(ctx context.Context, object *unstructured.Unstructured) error {
	patch := map[string]any{"metadata": map[string]any{"finalizers": flux.ForeignFinalizers(object)}}
	return flux.PatchRelease(ctx, r.Client, object, patch, "remove the finalizer of")
}
