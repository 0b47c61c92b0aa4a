package restorejob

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
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/finish"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/step"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/world"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/flux"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/ratelimit"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// Departures sees off HelmReleases that a restore left suspended and that are deleted later, when its RestoreJob may be gone. Flux lets go of a
// suspended release without an uninstall, and makes up for that when it is resumed while a finalizer keeps the object.
type Departures struct {
	Client client.Client
	Reader client.Reader // uncached
	Events events.EventRecorder
	Now    func() time.Time
	// Wrap, where set, goes around every reconcile.
	Wrap func(reconcile.Reconciler) reconcile.Reconciler
}

// SetupWithManager starts the watch, where the API server serves HelmReleases.
func (d *Departures) SetupWithManager(mgr ctrl.Manager) error {
	there, err := served(mgr, fluxv2.WholeRelease())
	if err != nil || !there {
		return err
	}
	var inner reconcile.Reconciler = d
	if d.Wrap != nil {
		inner = d.Wrap(d)
	}
	b := ctrl.NewControllerManagedBy(mgr).Named("departure").
		For(fluxv2.WholeRelease(), builder.WithPredicates(predicate.NewPredicateFuncs(departs)))
	return ratelimit.Complete(b, controller.Options{}, inner)
}

// departs tells that a release is held by a restore of now or then.
func departs(o client.Object) bool {
	return o.GetDeletionTimestamp() != nil &&
		(controllerutil.ContainsFinalizer(o, backupsv1alpha1.UninstallFinalizer) || controllerutil.ContainsFinalizer(o, backupsv1alpha1.RestoreFinalizer))
}

// atWork tells that a RestoreJob may still hold the release, and sees it off itself. One whose finalizer somebody took off by hand does not, and left the release
// to nobody.
func (d *Departures) atWork(ctx context.Context, release client.Object) (bool, error) {
	if !controllerutil.ContainsFinalizer(release, backupsv1alpha1.RestoreFinalizer) {
		return false, nil
	}
	jobs := &backupsv1alpha1.RestoreJobList{}
	if err := d.Reader.List(ctx, jobs, client.InNamespace(release.GetNamespace())); err != nil {
		return false, fmt.Errorf("list RestoreJobs: %w", err)
	}
	return slices.ContainsFunc(jobs.Items, func(job backupsv1alpha1.RestoreJob) bool { return !world.Over(&job) }), nil
}

// Reconcile makes at most one change.
func (d *Departures) Reconcile(ctx context.Context, req ctrl.Request) (ctrl.Result, error) {
	u := fluxv2.WholeRelease()
	if err := d.Reader.Get(ctx, req.NamespacedName, u); err != nil {
		return ctrl.Result{}, client.IgnoreNotFound(err)
	}
	if !departs(u) {
		return ctrl.Result{}, nil
	}
	if busy, err := d.atWork(ctx, u); busy || err != nil {
		return ctrl.Result{RequeueAfter: step.Recheck}, err
	}
	hr, err := flux.TypedRelease(u)
	if err != nil {
		return ctrl.Result{}, err
	}
	again := finish.RecheckUninstall
	err = d.seeOff(ctx, u, flux.ReleaseFacts(&flux.Release{Object: u, Typed: hr}, nil, hr.UID))
	if fault.ClassOf(err) == fault.Conflict {
		again, err = statemachine.Immediately, nil
	}
	return ctrl.Result{RequeueAfter: again}, err
}

func (d *Departures) seeOff(ctx context.Context, u *unstructured.Unstructured, f *observed.Release) error {
	letGo := map[string]any{"metadata": map[string]any{"finalizers": flux.OthersFinalizers(u)}}
	switch {
	case f.Helm == "" || (f.Suspended && !flux.LeftSuspended(u)): // uninstalled, or a person's suspension
		return flux.PatchRelease(ctx, d.Client, u, letGo, "let go of")
	case f.UninstallSince.IsZero() || f.Suspended:
		annotations := map[string]any{
			backupsv1alpha1.AnnotationSuspendedBy: nil, backupsv1alpha1.AnnotationUninstallSince: d.Now().UTC().Format(time.RFC3339),
		}
		patch := map[string]any{"metadata": map[string]any{"annotations": annotations}, "spec": map[string]any{"suspend": nil}}
		return flux.PatchRelease(ctx, d.Client, u, patch, "resume")
	case d.Now().Before(f.UninstallBy()):
		return nil
	}
	d.Events.Eventf(u, nil, corev1.EventTypeWarning, backupsv1alpha1.ReasonUninstallLeft, "Uninstall",
		"Flux did not uninstall Helm release %s within %s: its objects and records are left, remove them with helm uninstall", f.Helm, f.UninstallTime)
	return flux.PatchRelease(ctx, d.Client, u, letGo, "let go of")
}
