package identities

import (
	"cmp"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/validation"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/predicate"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/flux"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/enqueue"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/ratelimit"
)

// concurrency keeps one slow namespace from hiding a deletion in another, which can be over within half a minute.
const concurrency = 4

// SetupWithManager watches what an identity is made of, except Secrets. Kamaji reports new keys in the status of the
// control plane, and each new Backup has all Secrets read again.
func (r *Reconciler) SetupWithManager(mgr ctrl.Manager, guard deps.Guard) error {
	controlPlaneChanged := enqueue.ValuesChanged(func(cp *kamajiv1alpha1.TenantControlPlane) []any {
		return []any{cp.UID, cp.DeletionTimestamp, cp.Status.Certificates, cp.Annotations[backupsv1alpha1.AnnotationRestoredFrom]}
	})
	releaseChanged := enqueue.ValuesChanged(func(release *unstructured.Unstructured) []any {
		return []any{release.GetUID(), release.GetDeletionTimestamp(), release.GetGeneration(), cozystack.IsRebuilding(release)}
	})
	planChanged := enqueue.ValuesChanged(func(plan *backupsv1alpha1.Plan) []any { return []any{plan.Spec, plan.Annotations} })
	ofDeletedApplication := predicate.Funcs{UpdateFunc: func(e event.UpdateEvent) bool {
		_, was := backupsv1alpha1.DeletedOf(e.ObjectOld)
		_, is := backupsv1alpha1.DeletedOf(e.ObjectNew)
		return was || is
	}}

	b := ctrl.NewControllerManagedBy(mgr).Named("kubernetes-identity").
		Watches(&kamajiv1alpha1.TenantControlPlane{}, named(applicationOfControlPlane), builder.WithPredicates(controlPlaneChanged)).
		Watches(fluxv2.WholeRelease(), named(applicationOfRelease), builder.WithPredicates(releaseChanged)).
		Watches(&backupsv1alpha1.Plan{}, named(applicationOfPlan), builder.WithPredicates(planChanged)).
		WatchesMetadata(apis.Metadata(backupKind), named(applicationOfBackup), builder.WithPredicates(ofDeletedApplication))
	return ratelimit.Complete(b, controller.Options{MaxConcurrentReconciles: concurrency}, r, guard)
}

// named enqueues the application that nameOf returns. Tenants write some of these names, so it drops those that no
// application with an own etcd can have.
func named(nameOf func(client.Object) string) handler.EventHandler {
	return enqueue.Named(func(o client.Object) string {
		name := nameOf(o)
		if len(validation.IsDNS1123Label(name)) > 0 || len(validation.IsValidLabelValue(cozystack.OwnEtcdName(name))) > 0 {
			return ""
		}
		return name
	})
}

func applicationOfControlPlane(o client.Object) string { return applicationNamed(o.GetName()) }

// applicationOfRelease returns the application behind a HelmRelease, or the one that a pool joins.
func applicationOfRelease(o client.Object) string {
	switch o.GetLabels()[cozystack.LabelApplicationKind] {
	case cozystack.KindKubernetes:
		return applicationNamed(o.GetName())
	case cozystack.KindPool:
		if release, err := flux.TypedRelease(o.(*unstructured.Unstructured)); err == nil {
			pool, _ := cozystack.PoolOf(release)
			return applicationNamed(pool.ControlPlane())
		}
	}
	return ""
}

func applicationNamed(release string) string {
	if name, ok := cozystack.ApplicationOfRelease(release); ok {
		return name
	}
	return ""
}

func applicationOfPlan(o client.Object) string {
	return cozystack.ApplicationOfEtcdName(o.(*backupsv1alpha1.Plan).Spec.ApplicationRef.Name)
}

func applicationOfBackup(o client.Object) string {
	labels := o.GetLabels()
	return cmp.Or(labels[backupsv1alpha1.LabelKubernetes], cozystack.ApplicationOfEtcdName(labels[backupsv1alpha1.LabelApplication]))
}
