// Package strategy validates Etcd strategies, so that administrators see mistakes before a job fails.
package strategy

import (
	"context"
	"fmt"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/sealing"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	strategyv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/strategy/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/enqueue"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/ratelimit"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// Reconciler maintains the conditions of Etcd strategies. Jobs do not rely on Ready, but render the templates themselves.
type Reconciler struct {
	deps.Common

	// written tracks the resource versions that this process wrote.
	written status.WriteTracker
}

// +kubebuilder:rbac:groups=strategy.backups.cozystack.io,resources=etcds,verbs=get;list;watch
// +kubebuilder:rbac:groups=strategy.backups.cozystack.io,resources=etcds/status,verbs=patch
// +kubebuilder:rbac:groups=backups.cozystack.io,resources=backupclasses,verbs=get;list;watch

// Reconcile checks one strategy against the classes that refer to it.
func (r *Reconciler) Reconcile(ctx context.Context, req ctrl.Request) (ctrl.Result, error) {
	strategy := &strategyv1alpha1.Etcd{}
	if err := r.Get(ctx, req.NamespacedName, strategy); err != nil {
		return ctrl.Result{}, client.IgnoreNotFound(err)
	}
	if r.written.IsStale(strategy) { // the watch ignores status updates, so a stale read needs a requeue
		return ctrl.Result{RequeueAfter: statemachine.AfterConflict}, nil
	}
	var classes backupsv1alpha1.BackupClassList
	if err := r.List(ctx, &classes); err != nil {
		return ctrl.Result{}, fmt.Errorf("list BackupClasses: %w", err)
	}

	after := strategy.DeepCopy()
	conditions := status.Conditions{List: &after.Status.Conditions, Generation: after.Generation}
	if problems := backupstrategy.Check(strategy, classes.Items); len(problems) > 0 {
		conditions.Failed(backupsv1alpha1.ReasonTemplateInvalid, "%s", strings.Join(problems, "; "))
	} else {
		messages := append([]string{"the templates render for every BackupClass entry that refers to this strategy"},
			backupstrategy.Warn(strategy, classes.Items)...)
		conditions.Done(backupsv1alpha1.ReasonValid, "%s", strings.Join(messages, "; "))
	}
	setKeysSealed(strategy, conditions)
	setPrivate(strategy, conditions)

	wrote, err := status.Patch(ctx, r.Client, strategy, after)
	if apierrors.IsConflict(err) {
		return ctrl.Result{RequeueAfter: statemachine.AfterConflict}, nil
	}
	if wrote {
		r.written.Record(after)
	}
	return ctrl.Result{}, client.IgnoreNotFound(err)
}

// setKeysSealed sets the condition that says whether new Backups get the encrypted CA and service-account keys of their
// control planes.
func setKeysSealed(strategy *strategyv1alpha1.Etcd, conditions status.Conditions) {
	const condition = backupsv1alpha1.ConditionKeysSealed
	recipients, err := sealing.Recipients(strategy.Annotations)
	switch {
	case err != nil:
		conditions.Set(condition, metav1.ConditionFalse, backupsv1alpha1.ReasonRecipientsInvalid, "%s", err)
	case backupstrategy.IsPrivate(strategy):
		conditions.Set(condition, metav1.ConditionTrue, backupsv1alpha1.ReasonSealed,
			"the CA and service-account keys of control planes are stored with each new snapshot, "+
				"encrypted for the identity of the private store")
	case len(recipients) == 0:
		conditions.Set(condition, metav1.ConditionFalse, backupsv1alpha1.ReasonNoRecipients,
			"the CA and service-account keys of control planes are not backed up: "+
				"set annotation %s to an age public key",
			sealing.AnnotationRecipients)
	default:
		conditions.Set(condition, metav1.ConditionTrue, backupsv1alpha1.ReasonSealed,
			"the CA and service-account keys of control planes are encrypted and stored with each new snapshot "+
				"(recipients: %d)", len(recipients))
	}
}

// setPrivate records since when the strategy uses a private store. A namespace that is younger than that has never
// had a key of its own, so the plain folder of its name belongs to an earlier tenant.
func setPrivate(strategy *strategyv1alpha1.Etcd, conditions status.Conditions) {
	if !backupstrategy.UsesPrivateStore(strategy) {
		meta.RemoveStatusCondition(conditions.List, strategyv1alpha1.ConditionPrivate)
		return
	}
	conditions.Set(strategyv1alpha1.ConditionPrivate, metav1.ConditionTrue, backupsv1alpha1.ReasonValid,
		"the Secrets in the annotation %s are read from the controller's namespace", backupstrategy.AnnotationPrivateStore)
}

// SetupWithManager watches strategies and classes.
func (r *Reconciler) SetupWithManager(mgr ctrl.Manager, guard deps.Guard) error {
	everyStrategy := handler.EnqueueRequestsFromMapFunc(func(ctx context.Context, _ client.Object) []reconcile.Request {
		return enqueue.All(ctx, r, &strategyv1alpha1.EtcdList{})
	})
	edited := builder.WithPredicates(
		predicate.Or(predicate.GenerationChangedPredicate{}, predicate.AnnotationChangedPredicate{}))
	b := ctrl.NewControllerManagedBy(mgr).Named("strategy").
		For(&strategyv1alpha1.Etcd{}, edited).
		Watches(&backupsv1alpha1.BackupClass{}, everyStrategy, edited)
	return ratelimit.Complete(b, controller.Options{}, r, guard)
}
