package changelogs

import (
	"context"

	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
)

// awaitsData reports whether an etcd is that of a recreated application, which has yet to get its data. A base would be
// empty, and its snapshot would keep the restore waiting for the etcd's lock.
func (r *Reconciler) awaitsData(ctx context.Context, etcd client.ObjectKey) (bool, error) {
	application := cozystack.ApplicationOfEtcdName(etcd.Name)
	if !r.Kamaji || application == "" {
		return false, nil
	}
	controlPlane := &kamajiv1alpha1.TenantControlPlane{}
	err := r.Get(ctx, client.ObjectKey{Namespace: etcd.Namespace, Name: cozystack.ReleaseName(application)}, controlPlane)
	return isHeld(controlPlane), client.IgnoreNotFound(err)
}

// isHeld reports whether a rebuild keeps a control plane at zero. One that a user has started needs a base like any other.
func isHeld(controlPlane *kamajiv1alpha1.TenantControlPlane) bool {
	replicas := controlPlane.Spec.ControlPlane.Deployment.Replicas
	return controlPlane.Annotations[backupsv1alpha1.AnnotationAwaitsDataOf] != "" && replicas != nil && *replicas == 0
}

func holdEnded(before, after *kamajiv1alpha1.TenantControlPlane) bool {
	return isHeld(before) && !isHeld(after)
}

// requestForOwnEtcd maps a control plane to the own etcd of its application.
func requestForOwnEtcd(_ context.Context, controlPlane client.Object) []reconcile.Request {
	application, ofApplication := cozystack.ApplicationOfRelease(controlPlane.GetName())
	if !ofApplication {
		return nil
	}
	return []reconcile.Request{{Namespace: controlPlane.GetNamespace(), Name: cozystack.OwnEtcdName(application)}}
}
