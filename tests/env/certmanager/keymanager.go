package certmanager

import (
	"context"
	"time"

	"github.com/cert-manager/cert-manager/pkg/controller"
	"github.com/cert-manager/cert-manager/pkg/controller/certificates/keymanager"
	"github.com/go-logr/logr"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/kubernetes"
	typedcorev1 "k8s.io/client-go/kubernetes/typed/core/v1"
)

// newKeyManager returns cert-manager's key manager, with a client that waits until a new key is in the cache. On a busy
// machine it would otherwise generate a second key, and could replace a CA that has already signed certificates.
func newKeyManager(factory *controller.ContextFactory) (controller.Interface, error) {
	c, err := factory.Build(keymanager.ControllerName)
	if err != nil {
		return nil, err
	}
	lister := c.KubeSharedInformerFactory.Secrets().Lister()
	c.Client = waitingClient{c.Client, func(s *corev1.Secret) bool {
		cached, err := lister.Secrets(s.Namespace).Get(s.Name)
		return err == nil && cached.UID == s.UID
	}}
	manager, queue, synced, err := keymanager.NewController(logr.FromContextOrDiscard(c.RootContext), c)
	if err != nil {
		return nil, err
	}
	return controller.NewController(keymanager.ControllerName, c.Metrics, manager.ProcessItem, synced, nil, queue), nil
}

type waitingClient struct {
	kubernetes.Interface
	cached func(*corev1.Secret) bool
}

func (c waitingClient) CoreV1() typedcorev1.CoreV1Interface {
	return waitingCore{c.Interface.CoreV1(), c.cached}
}

type waitingCore struct {
	typedcorev1.CoreV1Interface
	cached func(*corev1.Secret) bool
}

func (c waitingCore) Secrets(namespace string) typedcorev1.SecretInterface {
	return waitingSecrets{c.CoreV1Interface.Secrets(namespace), c.cached}
}

type waitingSecrets struct {
	typedcorev1.SecretInterface
	cached func(*corev1.Secret) bool
}

func (c waitingSecrets) Create(ctx context.Context, s *corev1.Secret, o metav1.CreateOptions) (*corev1.Secret, error) {
	s, err := c.SecretInterface.Create(ctx, s, o)
	if err != nil {
		return nil, err
	}
	isCached := func(context.Context) (bool, error) {
		return c.cached(s), nil
	}
	return s, wait.PollUntilContextTimeout(ctx, 10*time.Millisecond, time.Minute, true, isCached)
}
