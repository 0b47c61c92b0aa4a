package node

import (
	"context"
	"path/filepath"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	ctrl "sigs.k8s.io/controller-runtime"

	"github.com/cozy-etcd/cozy-etcd/tests/env/front"
)

// ClusterLabel is on every object of an EtcdCluster and selects its Pods.
const ClusterLabel = "etcd-operator.cozystack.io/cluster"

// services registers every Service with the router.
type services struct{ *Node }

func (n *Node) setupServices(m ctrl.Manager) error {
	return ctrl.NewControllerManagedBy(m).
		Named("loopback-services-" + filepath.Base(n.opts.Dir)).
		WithOptions(controllerOptions()).
		For(&corev1.Service{}).
		Complete(services{n})
}

func (s services) Reconcile(ctx context.Context, req ctrl.Request) (ctrl.Result, error) {
	service := &corev1.Service{}
	switch err := s.client.Get(ctx, req.NamespacedName, service); {
	case apierrors.IsNotFound(err):
		s.opts.Router.RemoveService(req.Namespace, req.Name)
	case err != nil:
		return ctrl.Result{}, err
	default:
		s.opts.Router.SetService(req.Namespace, req.Name, front.Service{
			Selector: service.Spec.Selector,
			NotReady: service.Spec.PublishNotReadyAddresses,
		})
	}
	return ctrl.Result{}, nil
}
