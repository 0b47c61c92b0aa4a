package credentials

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/private"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/s3"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/storeca"
)

// ReadPrivate reads the Secret of a private store. The folder must come from a strategy, and never from what a Backup
// claims, because its endpoint gets the store's key. The error is terminal if the Secret is missing or invalid.
func ReadPrivate(
	ctx context.Context, reader client.Reader, controllerNamespace string, folder backupstrategy.Destination,
) (s3.Config, private.Keys, error) {
	name := client.ObjectKey{Namespace: controllerNamespace, Name: folder.CredentialsSecretName}
	invalid := func(format string, args ...any) (s3.Config, private.Keys, error) {
		return s3.Config{}, private.Keys{}, fault.Terminalf(backupsv1alpha1.ReasonCredentialsSecretInvalid,
			"Secret %s of the private store: %w", name, fmt.Errorf(format, args...))
	}
	if !folder.Private {
		return invalid("no strategy lists it in the annotation %s", backupstrategy.AnnotationPrivateStore)
	}

	secret := &corev1.Secret{}
	err := reader.Get(ctx, name, secret)
	if apierrors.IsNotFound(err) {
		return invalid("it does not exist. An administrator must create it with the keys %s, %s and %s",
			etcdv1alpha2.AccessKeyIDKey, etcdv1alpha2.SecretAccessKeyKey, private.IdentityKey)
	}
	if err != nil {
		return s3.Config{}, private.Keys{}, fmt.Errorf("read Secret %s of the private store: %w", name, err)
	}
	if key, problem := backupstrategy.CredentialsProblem(secret.Data); problem != "" {
		return invalid("key %s %s", key, problem)
	}
	keys, err := PrivateKeys(secret.Data)
	if err != nil {
		return invalid("%w", err)
	}

	config := location.StoreConfig(folder, secret.Data, "Secret "+name.String())
	err = storeca.AddNamespaceTrust(ctx, reader, controllerNamespace, folder.TLS, &config)
	return config, keys, err
}

// PrivateKeys parses the identities in the data of a private store's Secret.
func PrivateKeys(data map[string][]byte) (private.Keys, error) {
	keys, err := private.ParseKeys(data[private.IdentityKey])
	if err != nil {
		return private.Keys{}, fmt.Errorf("key %s: %w", private.IdentityKey, err)
	}
	return keys, nil
}
