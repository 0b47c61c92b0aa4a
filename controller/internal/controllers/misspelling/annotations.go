package misspelling

import (
	"context"
	"fmt"
	"maps"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/api/spelling"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/ratelimit"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// repeatEvery keeps the event visible: by default the API server deletes events after an hour.
const repeatEvery = 30 * time.Minute

// watchAnnotations watches the kinds that users annotate. It watches each kind in the form that is already cached:
// typed, unstructured or metadata. Strategies and BackupClasses are left out, because the strategy's Ready condition
// reports their mistakes.
func (r *Reconciler) watchAnnotations(mgr ctrl.Manager, guard deps.Guard) error {
	misspelled := predicate.NewPredicateFuncs(func(o client.Object) bool {
		return len(spelling.Annotations(o.GetAnnotations())) > 0
	})
	misspelled.UpdateFunc = func(e event.UpdateEvent) bool {
		return !maps.Equal(e.ObjectOld.GetAnnotations(), e.ObjectNew.GetAnnotations())
	}

	for _, empty := range []client.Object{
		apis.Metadata(backupsv1alpha1.GroupVersion.WithKind("Backup")),
		&backupsv1alpha1.Plan{},
		&backupsv1alpha1.BackupJob{},
		&backupsv1alpha1.RestoreJob{},
		etcdv1alpha2.WholeCluster(),
		&opsv1alpha1.EtcdOpsRequest{},
		&gitopsv1alpha1.Etcd{},
	} {
		kind, err := r.GroupVersionKindFor(empty)
		if err != nil {
			return fmt.Errorf("watch annotations: %w", err)
		}
		// Only our own groups are optional. The controller restarts when one of them is installed.
		if apis.Missing(r.RESTMapper(), kind) && strings.HasSuffix(kind.Group, ".cozy-etcd.io") {
			continue
		}
		b := ctrl.NewControllerManagedBy(mgr).Named("annotations-"+strings.ToLower(kind.Kind)).
			For(empty, builder.WithPredicates(misspelled))
		check := r.checkAnnotations(mgr.GetCache(), empty)
		if err := ratelimit.Complete(b, controller.Options{}, check, guard); err != nil {
			return fmt.Errorf("watch the annotations of %s: %w", kind.Kind, err)
		}
	}
	return nil
}

// checkAnnotations warns about an object for as long as it has a misspelled annotation.
func (r *Reconciler) checkAnnotations(cache client.Reader, empty client.Object) reconcile.Func {
	return func(ctx context.Context, request ctrl.Request) (ctrl.Result, error) {
		object, _ := empty.DeepCopyObject().(client.Object)
		if err := cache.Get(ctx, request.NamespacedName, object); err != nil {
			return ctrl.Result{}, client.IgnoreNotFound(err)
		}
		var messages []string
		for _, mistake := range spelling.Annotations(object.GetAnnotations()) {
			messages = append(messages, mistake.Message)
		}
		if len(messages) == 0 {
			return ctrl.Result{}, nil
		}
		r.Events.Eventf(object, nil, corev1.EventTypeWarning, backupsv1alpha1.ReasonUnknownAnnotation,
			"CheckAnnotations", "%s", statemachine.EventNote(strings.Join(messages, "; ")))
		return ctrl.Result{RequeueAfter: repeatEvery}, nil
	}
}
