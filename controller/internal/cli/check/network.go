package check

import (
	"context"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// systemLabel is true on the namespaces that Cozystack's network policy of an own etcd admits, besides kube-system.
const systemLabel = "cozystack.io/system"

// checkNetwork checks that the controller and the writer may connect to the own etcds of Kubernetes applications. It is
// left out if there is no such etcd.
func (c *checker) checkNetwork(ctx context.Context, r *result) error {
	etcds, _ := c.etcds() // Other checks report the error.
	own := 0
	for _, e := range etcds {
		cluster := apis.Metadata(etcdv1alpha2.GroupVersion.WithKind("EtcdCluster"))
		err := c.Get(ctx, client.ObjectKey{Namespace: e.Namespace, Name: e.Name}, cluster)
		if err == nil && cozystack.SpecOwnerOf(cluster).OwnEtcd() {
			own++
		}
	}
	if own == 0 {
		return errUnused
	}

	controller, err := c.requireController()
	if err != nil {
		return err
	}
	namespace := &corev1.Namespace{}
	if err := c.Get(ctx, client.ObjectKey{Name: controller.Namespace}, namespace); err != nil {
		return err
	}
	affected := text.Count(own, "own etcd")
	if admitted := namespace.Labels[systemLabel] == "true" || namespace.Name == metav1.NamespaceSystem; !admitted {
		r.failf("Cozystack's network policy keeps the controller from %s of Kubernetes applications, "+
			"because its namespace lacks a label. Run: kubectl label namespace %s %s=true --overwrite",
			affected, namespace.Name, systemLabel)
		return nil
	}
	r.Summary = "the controller's namespace may connect to " + affected
	return nil
}
