package logstate

import (
	"context"
	"fmt"
	"maps"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/util/retry"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
)

// Objects in the controller's namespace.
const (
	// KeySecret holds the private key that signs segments and base records.
	KeySecret = "cozy-etcd-change-log-key" //nolint:gosec // a name, not a credential
	// KeysConfigMap holds the trusted public keys. Any authenticated user may read it, and the controller never removes a key.
	KeysConfigMap = "cozy-etcd-change-log-keys"

	keyPrivate = "key.pem"
	keyPublic  = "keys.pem"
)

// +kubebuilder:rbac:groups="",resources=secrets,namespace=system,verbs=create
// +kubebuilder:rbac:groups="",resources=configmaps,namespace=system,verbs=update

// Signer reads the signing key.
func Signer(ctx context.Context, reader client.Reader, controllerNamespace string) (*changelog.Signer, error) {
	secret, key := &corev1.Secret{}, client.ObjectKey{Namespace: controllerNamespace, Name: KeySecret}
	if err := reader.Get(ctx, key, secret); err != nil {
		return nil, fmt.Errorf("read the signing key from Secret %s: %w", key, err)
	}
	signer, err := changelog.ParseSigner(secret.Data[keyPrivate])
	if err != nil {
		return nil, fmt.Errorf("key %s of Secret %s: %w. Delete the Secret to get a new key", keyPrivate, key, err)
	}
	return signer, nil
}

// EnsureSigner creates the signing key if there is none, and makes sure that its public key is trusted. live must be uncached.
func EnsureSigner(ctx context.Context, c client.Client, live client.Reader, controllerNamespace string) (*changelog.Signer, error) {
	signer, err := Signer(ctx, live, controllerNamespace)
	if apierrors.IsNotFound(err) {
		if err := createKey(ctx, c, controllerNamespace); err != nil {
			return nil, err
		}
		signer, err = Signer(ctx, live, controllerNamespace)
	}
	if err != nil {
		return nil, err
	}
	return signer, Trust(ctx, c, live, controllerNamespace, signer.PublicPEM())
}

func createKey(ctx context.Context, c client.Client, namespace string) error {
	private, err := changelog.GenerateKey()
	if err != nil {
		return err
	}
	secret := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: KeySecret}}
	secret.Data = map[string][]byte{keyPrivate: private}
	if err := c.Create(ctx, secret); client.IgnoreAlreadyExists(err) != nil {
		return fmt.Errorf("create Secret %s/%s: %w", namespace, KeySecret, err)
	}
	return nil
}

// TrustedKeys reads the public keys. There are none if no change log was ever enabled.
func TrustedKeys(ctx context.Context, reader client.Reader, controllerNamespace string) (changelog.Keys, error) {
	_, keys, err := readKeys(ctx, reader, controllerNamespace)
	return keys, err
}

// Trust adds public keys in PEM format. It writes nothing if all are trusted already. live must be uncached.
func Trust(ctx context.Context, c client.Client, live client.Reader, controllerNamespace string, pem []byte) error {
	added, err := changelog.ParseKeys(pem)
	if err != nil {
		return err
	}
	raced := func(err error) bool { return apierrors.IsConflict(err) || apierrors.IsAlreadyExists(err) }
	err = retry.OnError(retry.DefaultRetry, raced, func() error {
		cm, keys, err := readKeys(ctx, live, controllerNamespace)
		if err != nil {
			return err
		}
		before := len(keys)
		if maps.Copy(keys, added); len(keys) == before {
			return nil
		}
		cm.Data = map[string]string{keyPublic: string(keys.PEM())}
		if cm.ResourceVersion == "" {
			return c.Create(ctx, cm)
		}
		return c.Update(ctx, cm)
	})
	if err != nil {
		return fmt.Errorf("add a public key to ConfigMap %s/%s: %w", controllerNamespace, KeysConfigMap, err)
	}
	return nil
}

func readKeys(ctx context.Context, reader client.Reader, namespace string) (*corev1.ConfigMap, changelog.Keys, error) {
	cm := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: KeysConfigMap}}
	if err := reader.Get(ctx, client.ObjectKeyFromObject(cm), cm); client.IgnoreNotFound(err) != nil {
		return nil, nil, fmt.Errorf("read the public keys from ConfigMap %s/%s: %w", namespace, KeysConfigMap, err)
	}
	keys, err := changelog.ParseKeys([]byte(cm.Data[keyPublic]))
	if err != nil {
		return nil, nil, fmt.Errorf("key %s of ConfigMap %s/%s: %w", keyPublic, namespace, KeysConfigMap, err)
	}
	return cm, keys, nil
}
