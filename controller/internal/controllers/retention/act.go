package retention

import (
	"context"
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/deletionmark"
)

// +kubebuilder:rbac:groups=etcd-operator.cozystack.io,resources=etcdsnapshots,verbs=delete

func (p *reconcileContext) mark(ctx context.Context) error {
	return p.write(ctx, p.unmarked, deletionmark.By(p.plan.Name, p.successor))
}

func (p *reconcileContext) takeBack(ctx context.Context) error {
	return p.write(ctx, p.undue, deletionmark.None())
}

// write marks Backups that nobody has changed since they were chosen. Where somebody has, all are looked at again.
func (p *reconcileContext) write(ctx context.Context, backups []target, annotations map[string]any) error {
	for _, t := range backups {
		if err := deletionmark.Write(ctx, p.Client, types.NamespacedName{Namespace: p.plan.Namespace, Name: t.name}, t.version, annotations); err != nil {
			return err
		}
	}
	return nil
}

// clearSnapshots deletes EtcdSnapshots whose record stands in a Backup. What they have stored stays.
func (p *reconcileContext) clearSnapshots(ctx context.Context) error {
	for _, t := range p.stored {
		o := &metav1.PartialObjectMetadata{ObjectMeta: metav1.ObjectMeta{Namespace: p.plan.Namespace, Name: t.name}}
		o.SetGroupVersionKind(etcdv1alpha2.GroupVersion.WithKind("EtcdSnapshot"))
		if err := p.Delete(ctx, o, client.Preconditions{UID: &t.uid}); err != nil && !apierrors.IsNotFound(err) && !apierrors.IsConflict(err) {
			return fmt.Errorf("delete EtcdSnapshot %q: %w", t.name, err)
		}
	}
	return nil
}
