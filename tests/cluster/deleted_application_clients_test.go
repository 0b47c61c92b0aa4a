package cluster

import (
	"context"
	"strings"

	"github.com/stretchr/testify/require"
	authenticationv1 "k8s.io/api/authentication/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	corev1client "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/tools/clientcmd"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// clusterCredentials work only as long as a control plane has the same CA and the same service-account key.
type clusterCredentials struct {
	kubeconfig []byte
	token      string
}

func (p controlPlane) issueCredentials() clusterCredentials {
	p.t.Helper()
	issued := clusterCredentials{kubeconfig: p.kubeconfig()}
	p.call("a token", func(ctx context.Context, core corev1client.CoreV1Interface) error {
		request := &authenticationv1.TokenRequest{}
		request.Spec.ExpirationSeconds = new(int64(24 * 60 * 60))
		response, err := core.ServiceAccounts(metav1.NamespaceDefault).CreateToken(ctx, "default", request, metav1.CreateOptions{})
		if err == nil {
			issued.token = response.Status.Token
		}
		return err
	})
	p.requireAccepts(issued)
	return issued
}

// requireAccepts reaches the API server by the name of its Service, whose address is another one after a rebuild.
func (p controlPlane) requireAccepts(credentials clusterCredentials) {
	p.t.Helper()
	p.awaitAuthenticated(credentials.token)

	config, err := clientcmd.RESTConfigFromKubeConfig(credentials.kubeconfig)
	require.NoError(p.t, err)
	config.ServerName = p.name + "." + p.namespace + ".svc"
	eventually(p.t, "the kubeconfig to be accepted", func(ctx context.Context) error {
		current, err := p.restConfig(ctx)
		if err != nil {
			return err
		}
		config.Dial = current.Dial
		core, err := corev1client.NewForConfig(config)
		if err != nil {
			return err
		}
		_, err = core.Namespaces().List(ctx, metav1.ListOptions{})
		return err
	})
}

func (p controlPlane) nodeNames() sets.Set[string] {
	p.t.Helper()
	names := sets.New[string]()
	p.call("the Nodes", func(ctx context.Context, core corev1client.CoreV1Interface) error {
		nodes, err := core.Nodes().List(ctx, metav1.ListOptions{})
		if err != nil {
			return err
		}
		for _, node := range nodes.Items {
			names.Insert(node.Name)
		}
		return nil
	})
	return names
}

// deleteProbeWrites deletes the ConfigMaps of a clientProbe, because Cozystack's restore takes a second for ten keys.
func (p controlPlane) deleteProbeWrites() {
	p.t.Helper()
	p.configMaps("the probe's ConfigMaps to be deleted", func(ctx context.Context, configMaps corev1client.ConfigMapInterface) error {
		list, err := configMaps.List(ctx, metav1.ListOptions{})
		if err != nil {
			return err
		}
		for _, configMap := range list.Items {
			if !strings.HasPrefix(configMap.Name, "probe-") {
				continue
			}
			if err := configMaps.Delete(ctx, configMap.Name, metav1.DeleteOptions{}); client.IgnoreNotFound(err) != nil {
				return err
			}
		}
		return nil
	})
}
