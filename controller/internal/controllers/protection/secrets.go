package protection

import (
	"context"
	"sync"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// secretsOnce is the reader for one check. It reads each Secret only once. All reads come from the API server's watch
// cache, to spare the management cluster's etcd.
//
// Nothing is kept for the next check. So every check uses the certificates that a new client would use, and no tenant's
// key stays in memory.
type secretsOnce struct {
	client.Reader

	mu      sync.Mutex
	secrets map[client.ObjectKey]*corev1.Secret
}

func newSecretsOnce(reader client.Reader) *secretsOnce {
	return &secretsOnce{Reader: reader, secrets: map[client.ObjectKey]*corev1.Secret{}}
}

// Get implements client.Reader.
func (s *secretsOnce) Get(
	ctx context.Context, key client.ObjectKey, object client.Object, options ...client.GetOption,
) error {
	fromWatchCache := &client.GetOptions{Raw: &metav1.GetOptions{ResourceVersion: "0"}}
	options = append(options, fromWatchCache)

	secret, isSecret := object.(*corev1.Secret)
	if !isSecret {
		return s.Reader.Get(ctx, key, object, options...)
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	if known := s.secrets[key]; known != nil {
		known.DeepCopyInto(secret)
		return nil
	}
	if err := s.Reader.Get(ctx, key, secret, options...); err != nil {
		return err
	}
	s.secrets[key] = secret.DeepCopy()
	return nil
}
