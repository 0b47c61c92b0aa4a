package helmcontroller

import (
	"context"
	"errors"
	"fmt"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/predicate"

	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
)

// reconcileTriggers selects the events that helm-controller reacts to: a new generation, which includes deletion, or
// a new reconcile annotation.
var reconcileTriggers = predicate.Or(
	predicate.GenerationChangedPredicate{},
	predicate.Funcs{UpdateFunc: requestsReconcile},
)

func requestsReconcile(e event.UpdateEvent) bool {
	before := e.ObjectOld.GetAnnotations()[fluxv2.AnnotationReconcile]
	after := e.ObjectNew.GetAnnotations()[fluxv2.AnnotationReconcile]
	return before != after
}

// reconcile reconciles one HelmRelease.
func (c *Controller) reconcile(ctx context.Context, req ctrl.Request) (ctrl.Result, error) {
	defer c.lock(req.NamespacedName)()
	hr := &fluxv2.HelmRelease{}
	if err := c.client.Get(ctx, req.NamespacedName, hr); err != nil {
		return ctrl.Result{}, client.IgnoreNotFound(err)
	}
	if !hr.DeletionTimestamp.IsZero() {
		return ctrl.Result{}, c.finish(ctx, hr)
	}
	if !controllerutil.ContainsFinalizer(hr, fluxv2.Finalizer) {
		if err := c.patchFinalizer(ctx, hr, controllerutil.AddFinalizer); err != nil {
			return ctrl.Result{}, err
		}
	}
	if hr.Spec.Suspend {
		return ctrl.Result{}, c.observe(ctx, hr)
	}
	return c.reconcileRelease(ctx, hr, forceRequested(hr))
}

// observe sets the observed generation of a suspended release. Its conditions are kept, even if they are outdated.
func (c *Controller) observe(ctx context.Context, hr *fluxv2.HelmRelease) error {
	before := hr.DeepCopy()
	hr.Status.ObservedGeneration = hr.Generation
	return client.IgnoreNotFound(c.client.Status().Patch(ctx, hr, client.MergeFrom(before)))
}

// forceRequested reports whether the force annotation matches the reconcile annotation and has not been handled yet.
func forceRequested(hr *fluxv2.HelmRelease) bool {
	token := hr.Annotations[fluxv2.AnnotationForce]
	return token != "" && token == hr.Annotations[fluxv2.AnnotationReconcile] && token != hr.Status.LastHandledForceAt
}

// reconcileRelease makes the release match the spec, saving the status before and after each action.
func (c *Controller) reconcileRelease(ctx context.Context, hr *fluxv2.HelmRelease, forced bool) (ctrl.Result, error) {
	saved := hr.DeepCopy()
	save := func() error {
		err := c.client.Status().Patch(ctx, hr, client.MergeFrom(saved))
		saved = hr.DeepCopy()
		return client.IgnoreNotFound(err)
	}
	hr.Status.LastHandledReconcileAt = hr.Annotations[fluxv2.AnnotationReconcile]
	if token := hr.Annotations[fluxv2.AnnotationForce]; forced && token != "" {
		hr.Status.LastHandledForceAt = token
	}
	setReconciling(hr, "Progressing", "Fulfilling prerequisites")
	if err := save(); err != nil {
		return ctrl.Result{}, err
	}
	if err := c.dependencies(ctx, hr); err != nil {
		setReady(hr, metav1.ConditionFalse, "DependencyNotReady", err.Error())
		return ctrl.Result{RequeueAfter: dependencyInterval}, save()
	}
	run, err := c.newRun(ctx, hr)
	if err != nil {
		setReady(hr, metav1.ConditionFalse, "ArtifactFailed", err.Error())
		return ctrl.Result{}, errors.Join(err, save())
	}

	outcome, err := run.toDesired(ctx, forced, save)
	if outcome.observed {
		hr.Status.ObservedGeneration = hr.Generation
	}
	return outcome.result, errors.Join(err, save())
}

// outcome is the result of a reconcile.
type outcome struct {
	result   ctrl.Result
	observed bool // nothing is left to do for this generation
}

// finish uninstalls a deleted release unless it is suspended, and removes the finalizer. It uninstalls even if the
// finalizer is already gone, so a release that is resumed while another finalizer holds it is still uninstalled.
func (c *Controller) finish(ctx context.Context, hr *fluxv2.HelmRelease) error {
	if !hr.Spec.Suspend && hr.Status.StorageNamespace != "" {
		if err := c.uninstallDeleted(ctx, hr); err != nil {
			return err
		}
	}
	if !controllerutil.ContainsFinalizer(hr, fluxv2.Finalizer) {
		return nil
	}
	return c.patchFinalizer(ctx, hr, controllerutil.RemoveFinalizer)
}

func (c *Controller) uninstallDeleted(ctx context.Context, hr *fluxv2.HelmRelease) error {
	saved := hr.DeepCopy()
	run := &run{c: c, hr: hr}
	err := error(nil)
	if len(hr.Status.History) > 0 {
		err = run.uninstall(ctx)
	}
	if err != nil {
		setReady(hr, metav1.ConditionFalse, "UninstallFailed", err.Error())
	} else {
		hr.Status.History = nil
		hr.Status.StorageNamespace = ""
	}
	patched := c.client.Status().Patch(ctx, hr, client.MergeFrom(saved))
	return errors.Join(err, client.IgnoreNotFound(patched))
}

// patchFinalizer adds or removes only our finalizer, with optimistic locking.
func (c *Controller) patchFinalizer(
	ctx context.Context, hr *fluxv2.HelmRelease, change func(client.Object, string) bool,
) error {
	before := hr.DeepCopy()
	change(hr, fluxv2.Finalizer)
	err := c.client.Patch(ctx, hr, client.MergeFromWithOptions(before, client.MergeFromWithOptimisticLock{}))
	if apierrors.IsNotFound(err) {
		return nil
	}
	return err
}

// ForceReconcile runs an upgrade immediately, even if nothing changed or the release is suspended. It simulates a
// reconcile that started before the suspension, and returns Helm's error.
func (c *Controller) ForceReconcile(ctx context.Context, namespace, name string) error {
	key := types.NamespacedName{Namespace: namespace, Name: name}
	defer c.lock(key)()
	hr := &fluxv2.HelmRelease{}
	if err := c.client.Get(ctx, key, hr); err != nil {
		return err
	}
	_, err := c.reconcileRelease(ctx, hr, true)
	if err == nil && !ready(hr) {
		err = fmt.Errorf("HelmRelease %s: %s", key, readyMessage(hr))
	}
	return err
}

// Idle reports whether the latest generation has been handled and no action is in progress.
func Idle(hr *fluxv2.HelmRelease) bool {
	return hr.Status.ObservedGeneration == hr.Generation && !reconciling(hr)
}

// interval returns spec.interval, which is a required field.
func interval(hr *fluxv2.HelmRelease) time.Duration { return hr.Spec.Interval.Duration }
