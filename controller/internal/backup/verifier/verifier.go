// Package verifier has workers download and check snapshots for the controllers. The controllers reach the object store
// and the workers only through this package, which reads the credentials that both need.
//
// The primary object is a Backup's snapshot in the store of its strategy, and a copy is the same snapshot in a
// BackupMirror. The head is the recorded end of a log.
//
//   - verify.go checks the hashes and pages of a snapshot before a restore.
//   - open.go makes the keys of a verified snapshot readable in the controller.
//   - download.go gets a worker for a restore, and has it download the snapshot.
//   - background.go verifies, test-restores, audits and copies snapshots at other times.
//   - copies.go reads a snapshot from a mirror if its primary object cannot be used.
//   - changelog.go resolves a recovery target, and reads the change log up to it.
//   - login.go checks that the operator can log in to the restored cluster.
//   - stage.go uploads the staged snapshot from which a restored cluster starts.
//   - upload.go stores a snapshot that a member streams.
//   - transfer.go stores the snapshot of a running etcd in a private store.
//   - controlplane.go stores a snapshot of one control plane.
//   - objects.go checks, writes and deletes objects without downloading them.
//   - testobject.go tries out the store and the workers with a temporary object.
//   - damage.go tells damage to a snapshot from other errors.
//
// Package verification decides when each Backup is verified.
package verifier

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/private"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/s3"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/credentials"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/mirroring"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/storeca"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/worker"
)

// Objects makes requests to the primary store. It downloads no snapshot, so it needs no worker.
type Objects struct {
	// Reader reads Secrets, which the manager does not cache.
	Reader client.Reader
	// Credentials, if set, copies the shared S3 credentials into the tenant's namespace. The first member of a
	// restored cluster needs them there too.
	Credentials *credentials.Copier
	// CABundle has the primary store's private CAs in PEM.
	CABundle []byte
	// Namespace is the controller's namespace. It has the Secrets of private stores, and the keys that verify change logs.
	Namespace string
}

// Verifier has workers read and write snapshots.
type Verifier struct {
	Objects
	Workers *worker.Queue
	// Mirrors opens the mirrors that a restore falls back on.
	Mirrors mirroring.Opener
}

// openStoreWithFreshCredentials is openStore, but first updates the namespace's copy of the credentials.
func (o *Objects) openStoreWithFreshCredentials(
	ctx context.Context, namespace string, source location.Source,
) (private.Store, error) {
	if err := o.Credentials.Refresh(ctx, namespace, source.Folder()); err != nil {
		return private.Store{}, err
	}
	return o.openStore(ctx, namespace, source)
}

// openStore returns a client for the bucket of the primary object.
func (o *Objects) openStore(ctx context.Context, namespace string, source location.Source) (private.Store, error) {
	var config s3.Config
	var keys private.Keys
	var err error
	if source.Private {
		config, keys, err = credentials.ReadPrivate(ctx, o.Reader, o.Namespace, source.Folder())
	} else {
		config, err = o.namespaceConfig(ctx, namespace, source)
	}
	if err != nil {
		return private.Store{}, err
	}
	bucket, err := worker.Bucket{Config: config, CABundle: o.CABundle}.Open()
	return private.Store{Store: bucket, Keys: keys}, err
}

// primaryObjectForRestore is primaryObject, but first updates the namespace's copy of the credentials. Only a restore
// may call it, because it gives the credentials even to a namespace without an etcd.
func (o *Objects) primaryObjectForRestore(
	ctx context.Context, namespace string, source location.Source,
) (worker.Object, error) {
	if err := o.Credentials.RefreshForRestore(ctx, namespace, source.Folder()); err != nil {
		return worker.Object{}, err
	}
	return o.primaryObject(ctx, namespace, source)
}

// primaryObject describes the primary object for a worker. It has credentials only if the store is not private.
func (o *Objects) primaryObject(ctx context.Context, namespace string, source location.Source) (worker.Object, error) {
	object := worker.Object{
		Key:        source.Key,
		SizeBytes:  source.SizeBytes,
		Checksum:   source.Checksum,
		OnlyPrefix: source.OnlyPrefix,
	}
	if source.Private {
		bucket, err := o.openStore(ctx, namespace, source)
		return object.In(bucket), err
	}
	config, err := o.namespaceConfig(ctx, namespace, source)
	object.Bucket = worker.Bucket{Config: config, CABundle: o.CABundle}
	return object, err
}

// namespaceConfig returns the configuration of a store whose credentials are in the tenant's namespace.
func (o *Objects) namespaceConfig(ctx context.Context, namespace string, source location.Source) (s3.Config, error) {
	advice := "create it again: it is needed to read and delete backups, and by the first member of a restored cluster"
	if source.CredentialsSecretName == credentials.DedicatedSecretName {
		advice = "the controller creates it if the chart value controller.dedicatedCredentialsSource is set, " +
			"and the namespace has an etcd or restores one"
	}
	secret, err := o.readSecret(ctx, namespace, source.CredentialsSecretName, advice)
	if err != nil {
		return s3.Config{}, err
	}
	if key, problem := backupstrategy.CredentialsProblem(secret.Data); problem != "" {
		return s3.Config{}, fault.Terminalf(backupsv1alpha1.ReasonCredentialsSecretInvalid,
			"Secret %q with the S3 credentials: key %s %s", secret.Name, key, problem)
	}

	config := location.StoreConfig(source.Folder(), secret.Data, credentials.Describe(secret))
	err = storeca.AddNamespaceTrust(ctx, o.Reader, namespace, source.TLS, &config)
	return config, err
}

// sizeOf returns the size of a snapshot, and asks the store if the Backup records no size. If that request fails,
// sizeOf returns 0 and leaves it to the download to report the cause.
func (o *Objects) sizeOf(ctx context.Context, namespace string, source location.Source) int64 {
	if source.SizeBytes > 0 {
		return source.SizeBytes
	}
	bucket, err := o.openStoreWithFreshCredentials(ctx, namespace, source)
	if err != nil {
		return 0
	}
	info, _ := bucket.Head(ctx, source.Key)
	return info.Size
}

// readSecret reads a Secret. If the Secret does not exist, the error is terminal and ends with the advice.
func (o *Objects) readSecret(ctx context.Context, namespace, name, advice string) (*corev1.Secret, error) {
	secret := &corev1.Secret{}
	err := o.Reader.Get(ctx, types.NamespacedName{Namespace: namespace, Name: name}, secret)
	if apierrors.IsNotFound(err) {
		return nil, fault.Terminalf(backupsv1alpha1.ReasonCredentialsSecretInvalid,
			"Secret %q was not found in this namespace: %s", name, advice)
	}
	if err != nil {
		return nil, fmt.Errorf("read Secret %q: %w", name, err)
	}
	return secret, nil
}
