package source

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net/url"
	"os"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/private"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/s3"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	strategyv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/strategy/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/credentials"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/storeca"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

// fromEnvironment names the origin of credentials that the user has set in environment variables.
const fromEnvironment = "the environment"

// endpointRemedy is the end of an error about an endpoint that cannot be trusted. Its argument is that endpoint.
const endpointRemedy = "If you trust the endpoint that it names, %q, pass it with --endpoint"

const trustAdvice = "pass the store's CA with --ca-bundle"

// backupBucket is the bucket that has a Backup's snapshot and its change log.
type backupBucket struct {
	changelog.Bucket
	snapshotKey string
	// userEndpoint and userCredentials are true if the user gave these values, and false if the strategy did.
	userEndpoint    bool
	userCredentials bool
}

// openBucket returns a client for the bucket of a Backup.
func (o Options) openBucket(
	ctx context.Context, c client.Client, backup *backupsv1alpha1.Backup,
) (*backupBucket, error) {
	// checkEndpoint has already rejected an invalid --endpoint.
	userEndpoint, _ := backupstrategy.CanonicalEndpoint(o.endpoint)
	object, err := locate(ctx, c, backup, userEndpoint)
	if err != nil {
		return nil, err
	}

	roots, err := storeca.ReadRoots(cmp.Or(o.caBundle, os.Getenv("AWS_CA_BUNDLE")))
	if err != nil {
		return nil, command.Errorf(command.ExitUsage, "--ca-bundle or AWS_CA_BUNDLE: %w", err)
	}
	if object.Private {
		bucket, err := o.openPrivate(ctx, c, backup, object.Folder(), roots)
		return &backupBucket{Bucket: bucket, snapshotKey: object.Key, userEndpoint: userEndpoint != ""}, err
	}

	// The credentials and the name of their origin stay empty here, until setCredentials adds them.
	config := location.StoreConfig(object.Folder(), nil, "")
	config.TrustAdvice = trustAdvice
	config.RequireRoots(roots)
	secretRef := client.ObjectKey{Namespace: backup.Namespace, Name: object.CredentialsSecretName}
	if err := setCredentials(ctx, c, secretRef, &config); err != nil {
		return nil, err
	}
	// The namespace's CAs apply only to its own credentials, and --ca-bundle replaces them.
	if config.CredentialsFrom != fromEnvironment && config.Roots == nil {
		if err := storeca.AddNamespaceTrust(ctx, c, secretRef.Namespace, object.TLS, &config); err != nil {
			return nil, fmt.Errorf("%w. Pass them with --ca-bundle instead", err)
		}
	}

	return &backupBucket{
		Bucket:          s3.New(config),
		snapshotKey:     object.Key,
		userEndpoint:    userEndpoint != "",
		userCredentials: config.CredentialsFrom == fromEnvironment,
	}, nil
}

// openPrivate opens a folder of a private store with the Secret in the controller's namespace.
func (o Options) openPrivate(
	ctx context.Context, c client.Reader, backup *backupsv1alpha1.Backup, folder backupstrategy.Destination, roots *x509.CertPool,
) (changelog.Bucket, error) {
	config, keys, err := credentials.ReadPrivate(ctx, c, cmp.Or(o.controllerNamespace, defaultControllerNamespace), folder)
	if apierrors.IsForbidden(err) {
		return nil, errOnlyAdministrators(backup)
	}
	if err != nil {
		return nil, fmt.Errorf("%w. If the controller runs in another namespace, pass --controller-namespace", err)
	}
	config.TrustAdvice = trustAdvice
	config.RequireRoots(roots)
	return private.Store{Store: s3.New(config), Keys: keys}, nil
}

// errOnlyAdministrators tells a user who lacks the Secret of a private store what works without it.
func errOnlyAdministrators(backup *backupsv1alpha1.Backup) error {
	return command.Errorf(command.ExitForbidden, "Backup %q is in a private store, which only administrators can read. "+
		"The commands restore and undelete work without its key, and their --dry-run shows what would return. "+
		"To read objects, ask an administrator for a file from the command export, and pass that file", backup.Name)
}

// remedy returns a sentence to append to an error of the store. It is empty if there is no advice.
func (b *backupBucket) remedy(err error) string {
	if errors.Is(err, store.ErrUnavailable) && !b.userEndpoint {
		return ". If the endpoint is reachable only inside the cluster, " +
			"forward a port to it and pass --endpoint http://127.0.0.1:PORT"
	}
	denied := errors.Is(err, store.ErrUnauthorized) || errors.Is(err, store.ErrForbidden)
	if denied && b.userCredentials {
		return ". Without AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, the strategy's Secret is used"
	}
	return ""
}

// locate returns where the snapshot of a Backup is stored. The endpoint receives requests that are signed with the
// user's credentials. It must therefore never be a value that a tenant can write. locate uses userEndpoint, or else the
// endpoint of the administrator's strategy.
func locate(
	ctx context.Context, c client.Client, backup *backupsv1alpha1.Backup, userEndpoint string,
) (location.Source, error) {
	// This is the location that the Backup itself names, and that a tenant can edit.
	claimed, err := backupstrategy.ClaimedObject(backup)
	if err != nil {
		return location.Source{}, err
	}
	claimedEndpoint, _ := backupstrategy.CanonicalEndpoint(claimed.Endpoint)

	// The Resolver checks that claim against the administrator's strategy.
	object, err := location.Resolver{Client: c, Reader: deps.Uncached{Reader: c}}.WithControlPlanes().Source(ctx, backup)
	if apierrors.IsForbidden(err) {
		if claimed.Encrypted() {
			return object, errOnlyAdministrators(backup)
		}
		// Tenants cannot read strategies. The Backup's own claim is enough if the user chooses the endpoint.
		if userEndpoint == "" {
			return object, command.Errorf(command.ExitForbidden,
				"the location of Backup %q cannot be checked: %w "+endpointRemedy, backup.Name, err, claimedEndpoint)
		}
		object = location.Source{S3Object: claimed}
	} else if err != nil {
		return object, err
	}

	if userEndpoint == "" {
		return object, checkEndpointIsFixed(ctx, c, backup, claimedEndpoint)
	}
	object.Endpoint = userEndpoint
	// A port-forward listens at localhost, and not at BUCKET.localhost. So the bucket has to be named in the path.
	if isLocalhost(userEndpoint) {
		object.ForcePathStyle = true
	}
	return object, nil
}

// checkEndpointIsFixed refuses a Backup whose strategy takes the endpoint from values that the tenant writes.
func checkEndpointIsFixed(
	ctx context.Context, c client.Reader, backup *backupsv1alpha1.Backup, claimedEndpoint string,
) error {
	strategy := &strategyv1alpha1.Etcd{}
	if err := c.Get(ctx, client.ObjectKey{Name: backup.Spec.StrategyRef.Name}, strategy); err != nil {
		return fmt.Errorf("read strategy %q: %w", backup.Spec.StrategyRef.Name, err)
	}
	if !location.HasFixedEndpoints(strategy) {
		return fmt.Errorf("the strategy of Backup %q takes its endpoint from the tenant's values. "+endpointRemedy,
			backup.Name, claimedEndpoint)
	}
	return nil
}

func isLocalhost(endpoint string) bool {
	parsed, err := url.Parse(endpoint)
	return err == nil && parsed.Hostname() == "localhost"
}

// setCredentials takes the credentials from the environment variables of the AWS CLI. If those are not set, it reads
// the strategy's Secret with the user's own permissions.
func setCredentials(ctx context.Context, c client.Reader, secretRef client.ObjectKey, config *s3.Config) error {
	// The Secret's keys have the same names as the environment variables.
	const (
		idKey     = etcdv1alpha2.AccessKeyIDKey
		secretKey = etcdv1alpha2.SecretAccessKeyKey
	)
	data := map[string][]byte{idKey: []byte(os.Getenv(idKey)), secretKey: []byte(os.Getenv(secretKey))}
	inEnvironment := len(data[idKey]) > 0 || len(data[secretKey]) > 0
	if inEnvironment {
		config.CredentialsFrom = fromEnvironment
		config.SessionToken = os.Getenv("AWS_SESSION_TOKEN")
	} else {
		secret := &corev1.Secret{}
		if err := c.Get(ctx, secretRef, secret); err != nil {
			return fmt.Errorf(
				"set %s and %s to credentials for bucket %q. They are not set, and Secret %q cannot be read: %w",
				idKey, secretKey, config.Bucket, secretRef.Name, err)
		}
		data = secret.Data
		config.CredentialsFrom = fmt.Sprintf("Secret %q", secretRef.Name)
	}
	config.AccessKeyID = string(data[idKey])
	config.SecretAccessKey = string(data[secretKey])

	// CredentialsProblem rejects temporary credentials, because the operator cannot use them. The plugin can.
	hasBothKeys := config.AccessKeyID != "" && config.SecretAccessKey != ""
	if hasBothKeys && config.SessionToken != "" {
		return nil
	}
	if name, problem := backupstrategy.CredentialsProblem(data); problem != "" {
		return fmt.Errorf("%s in %s %s", name, config.CredentialsFrom, problem)
	}
	return nil
}
