package check

import (
	"context"
	"errors"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/client-go/util/workqueue"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/s3"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/credentials"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/importer"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
)

// tenantKeys returns the Secrets with an S3 key in tenants' namespaces. It looks only for the names that strategies and
// Backups use, because a list without a name would transfer every Secret of the cluster.
func (c *checker) tenantKeys(ctx context.Context, s *privateStore) ([]corev1.Secret, error) {
	etcds, err := c.allEtcds()
	if err != nil {
		return nil, err
	}
	tenants := sets.KeySet(s.backups)
	for _, e := range etcds {
		tenants.Insert(e.Namespace)
	}
	names := sets.New(credentials.SecretName, credentials.DedicatedSecretName)
	for _, entry := range c.entries {
		if class, isValid := entry.destinations(); isValid {
			destination, _ := class.For("tenant", "etcd") // checkStore has validated the template.
			names.Insert(destination.CredentialsSecretName)
		}
	}
	for _, objects := range s.backups {
		for _, object := range objects {
			names.Insert(object.CredentialsSecretName)
		}
	}

	var keys []corev1.Secret
	collect := func(secret *corev1.Secret) {
		// Cozystack copies the platform's key also to tenants without an etcd.
		ofTenant := tenants.Has(secret.Namespace) || strings.HasPrefix(secret.Namespace, "tenant-")
		_, problem := backupstrategy.CredentialsProblem(secret.Data)
		if ofTenant && problem == "" && secret.Namespace != c.stores.ControllerNamespace {
			keys = append(keys, *secret)
		}
	}
	for _, name := range sets.List(names) {
		if !backupsv1alpha1.PossibleName(name) {
			continue
		}
		named := client.MatchingFields{"metadata.name": name}
		if err := command.Each(ctx, c, &corev1.SecretList{}, collect, named, client.InNamespace(c.namespace)); err != nil {
			return nil, err
		}
	}
	return keys, nil
}

// checkTenantKeys fails for each key that opens the store. A key that has written to the bucket counts as open until
// the store has refused it.
func (s *privateStore) checkTenantKeys(ctx context.Context, r *result, keys []corev1.Secret, reachable bool) {
	errs := slices.Repeat([]error{store.ErrUnavailable}, len(keys))
	if reachable {
		workqueue.ParallelizeUntil(ctx, parallelRequests, len(keys), func(i int) { errs[i] = s.tryKey(ctx, &keys[i]) })
	}

	for i, key := range keys {
		name := client.ObjectKeyFromObject(&key)
		wroteHere := slices.ContainsFunc(s.backups[key.Namespace], func(o backupstrategy.S3Object) bool {
			return o.CredentialsSecretName == key.Name && !o.Encrypted()
		})
		switch err := errs[i]; {
		case s.HasKey(importer.Credentials{Data: key.Data}):
			r.failf("Secret %s has the key of the private store %s, which opens all tenants' objects. "+
				"Put a new key into the store's Secret %s, and revoke this one.", name, s.root, s.root.CredentialsSecretName)
		case err == nil:
			r.failf("The key in Secret %s opens the private store %s. Revoke its access to that bucket.", name, s.root)
		case isDenial(err):
		case wroteHere:
			r.failf("The key in Secret %s has written to the private store %s, and could not be tried: %s. "+
				"Revoke the key, and delete that Secret.", name, s.root, err)
		case reachable:
			r.warnf("The key in Secret %s could not be tried on %s: %s. Run the check again.", name, s.root, err)
		}
	}
}

// tryKey returns nil if a key may list or read the objects of its own namespace. Any wider key may do that too.
func (s *privateStore) tryKey(ctx context.Context, key *corev1.Secret) error {
	prefix, err := s.class.Prefix(key.Namespace)
	if err != nil {
		return err
	}
	config := s.Config
	config.AccessKeyID = string(key.Data[etcdv1alpha2.AccessKeyIDKey])
	config.SecretAccessKey = string(key.Data[etcdv1alpha2.SecretAccessKeyKey])
	config.CredentialsFrom = "that Secret"
	bucket := s3.New(config)

	err = tryListing(ctx, bucket, prefix)
	own := s.backups[key.Namespace]
	inStore := slices.IndexFunc(own, func(o backupstrategy.S3Object) bool { return strings.HasPrefix(o.Key, prefix) })
	if !errors.Is(err, store.ErrForbidden) || inStore < 0 {
		return err
	}
	if _, err = bucket.Head(ctx, own[inStore].Key); errors.Is(err, store.ErrNotFound) {
		return nil
	}
	return err
}

// isDenial reports whether the store has refused a key. Some stores hide a bucket from the keys of other accounts.
func isDenial(err error) bool {
	return errors.Is(err, store.ErrForbidden) || errors.Is(err, store.ErrUnauthorized) || errors.Is(err, store.ErrBucketNotFound)
}
