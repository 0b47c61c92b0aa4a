// Package uninstaller uninstalls HelmReleases that a restore left suspended and that are deleted later, when the RestoreJob may be gone.
// Flux skips the uninstall of a suspended release, but runs it if the release is resumed while a finalizer keeps the object.
package uninstaller

import (
	"context"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/tools/events"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/flux"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/actionlog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/ratelimit"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// Requeue intervals.
const (
	recheckJob       = 30 * time.Second // while a RestoreJob may still handle the release
	recheckUninstall = 5 * time.Second
)

// Reconciler reconciles HelmReleases that are being deleted.
type Reconciler struct {
	Client client.Client
	Reader client.Reader // uncached
	Events events.EventRecorder
	Now    func() time.Time
	// Finished reports whether a RestoreJob needs no more reconciles.
	Finished func(*backupsv1alpha1.RestoreJob) bool
	// Wrap optionally wraps every reconcile.
	Wrap func(reconcile.Reconciler) reconcile.Reconciler
}

// SetupWithManager starts the watch, if the API server serves HelmReleases.
func (r *Reconciler) SetupWithManager(mgr ctrl.Manager) error {
	served, err := apis.Served(mgr.GetClient(), fluxv2.WholeRelease())
	if err != nil || !served {
		return err
	}
	b := ctrl.NewControllerManagedBy(mgr).Named("departure").
		For(fluxv2.WholeRelease(), builder.WithPredicates(predicate.NewPredicateFuncs(deletedWhileHeld)))
	return ratelimit.Complete(b, controller.Options{}, r, r.Wrap)
}

// deletedWhileHeld reports whether a release is being deleted and has the finalizer of a current or past restore.
func deletedWhileHeld(o client.Object) bool {
	return o.GetDeletionTimestamp() != nil &&
		(controllerutil.ContainsFinalizer(o, backupsv1alpha1.UninstallFinalizer) ||
			controllerutil.ContainsFinalizer(o, backupsv1alpha1.RestoreFinalizer))
}

// heldByRunningJob reports whether a RestoreJob may still handle the release itself. A job whose finalizer was removed manually does not.
func (r *Reconciler) heldByRunningJob(ctx context.Context, release client.Object) (bool, error) {
	if !controllerutil.ContainsFinalizer(release, backupsv1alpha1.RestoreFinalizer) {
		return false, nil
	}
	jobs := &backupsv1alpha1.RestoreJobList{}
	if err := r.Reader.List(ctx, jobs, client.InNamespace(release.GetNamespace())); err != nil {
		return false, fmt.Errorf("list RestoreJobs: %w", err)
	}
	return slices.ContainsFunc(jobs.Items, func(job backupsv1alpha1.RestoreJob) bool { return !r.Finished(&job) }), nil
}

// Reconcile makes at most one change.
func (r *Reconciler) Reconcile(ctx context.Context, req ctrl.Request) (ctrl.Result, error) {
	u := fluxv2.WholeRelease()
	if err := r.Reader.Get(ctx, req.NamespacedName, u); err != nil {
		return ctrl.Result{}, client.IgnoreNotFound(err)
	}
	if !deletedWhileHeld(u) {
		return ctrl.Result{}, nil
	}
	if busy, err := r.heldByRunningJob(ctx, u); busy || err != nil {
		return ctrl.Result{RequeueAfter: recheckJob}, err
	}
	hr, err := flux.TypedRelease(u)
	if err != nil {
		return ctrl.Result{}, err
	}
	again := recheckUninstall
	err = r.uninstall(ctx, u, flux.Observe(&flux.Release{Object: u, Typed: hr}, nil, hr.UID))
	if fault.ClassOf(err) == fault.Conflict {
		again, err = statemachine.Immediately, nil
	}
	return ctrl.Result{RequeueAfter: again}, err
}

func (r *Reconciler) uninstall(ctx context.Context, u *unstructured.Unstructured, f *observed.Release) error {
	release := map[string]any{"metadata": map[string]any{"finalizers": flux.ForeignFinalizers(u)}}
	switch {
	case f.Helm == "" || (f.Suspended && !flux.SuspendedByRestore(u)): // uninstalled, or suspended by a user
		return flux.PatchRelease(ctx, r.Client, u, release, "remove the finalizer of")
	case f.UninstallSince.IsZero() || f.Suspended:
		annotations := map[string]any{
			backupsv1alpha1.AnnotationSuspendedBy: nil, backupsv1alpha1.AnnotationUninstallSince: r.Now().UTC().Format(time.RFC3339),
		}
		patch := map[string]any{"metadata": map[string]any{"annotations": annotations}, "spec": map[string]any{"suspend": nil}}
		ctx = actionlog.WithCause(ctx, "the release is being deleted, and Flux uninstalls it only if it is not suspended")
		return flux.PatchRelease(ctx, r.Client, u, patch, "resume")
	case r.Now().Before(f.UninstallDeadline()):
		return nil
	}
	r.Events.Eventf(u, nil, corev1.EventTypeWarning, backupsv1alpha1.ReasonUninstallLeft, "Uninstall",
		"Flux did not uninstall Helm release %s within %s: its objects and Helm records are left; remove them with helm uninstall",
		f.Helm, f.UninstallTimeout)
	return flux.PatchRelease(ctx, r.Client, u, release, "remove the finalizer of")
}
