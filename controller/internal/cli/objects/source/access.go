package source

import (
	"context"
	"fmt"
	"net/url"
	"os"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/s3"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	strategyv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/strategy/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
)

const fromEnvironment = "the environment"

// locate returns the object of a Backup. Its endpoint is the user's or the administrator's, never one that a tenant can write, because
// it receives requests that are signed with the user's credentials.
func locate(ctx context.Context, c client.Client, b *backupsv1alpha1.Backup, endpoint string) (location.Source, error) {
	claimed, err := backupstrategy.RestoreSource(b)
	if err != nil {
		return location.Source{}, err
	}
	const remedy = "If you trust the endpoint that it names, %q, pass it with --endpoint"
	named, _ := backupstrategy.CanonicalEndpoint(claimed.Endpoint)
	object, err := location.Resolver{Client: c, Reader: c}.Source(ctx, b)
	switch {
	case apierrors.IsForbidden(err) && endpoint == "":
		return object, command.Errorf(command.ExitForbidden, "the location of Backup %q cannot be checked: %w "+remedy, b.Name, err, named)
	case apierrors.IsForbidden(err):
		object = location.Source{S3Object: claimed} // tenants cannot read strategies
	case err != nil:
		return object, err
	case endpoint == "":
		strategy := &strategyv1alpha1.Etcd{}
		if err := c.Get(ctx, client.ObjectKey{Name: b.Spec.StrategyRef.Name}, strategy); err != nil {
			return object, fmt.Errorf("read strategy %q: %w", b.Spec.StrategyRef.Name, err)
		}
		if !location.HasFixedEndpoints(strategy) {
			return object, fmt.Errorf("the strategy of Backup %q takes its endpoint from the tenant's values. "+remedy, b.Name, named)
		}
		return object, nil
	}
	object.Endpoint = endpoint
	if u, err := url.Parse(endpoint); err == nil && u.Hostname() == "localhost" {
		object.ForcePathStyle = true // BUCKET.localhost is not the port-forward
	}
	return object, nil
}

// setCredentials uses the environment variables of the AWS CLI, or else the strategy's Secret, which it reads as the user.
func setCredentials(ctx context.Context, c client.Reader, secret client.ObjectKey, config *s3.Config) error {
	const idKey, secretKey = etcdv1alpha2.AccessKeyIDKey, etcdv1alpha2.SecretAccessKeyKey
	data := map[string][]byte{idKey: []byte(os.Getenv(idKey)), secretKey: []byte(os.Getenv(secretKey))}
	if len(data[idKey])+len(data[secretKey]) > 0 {
		config.CredentialsFrom, config.SessionToken = fromEnvironment, os.Getenv("AWS_SESSION_TOKEN")
	} else {
		s := &corev1.Secret{}
		if err := c.Get(ctx, secret, s); err != nil {
			return fmt.Errorf("set %s and %s to credentials for bucket %q. They are not set, and Secret %q cannot be read: %w",
				idKey, secretKey, config.Bucket, secret.Name, err)
		}
		data, config.CredentialsFrom = s.Data, fmt.Sprintf("Secret %q", secret.Name)
	}
	config.AccessKeyID, config.SecretAccessKey = string(data[idKey]), string(data[secretKey])
	if config.SessionToken != "" && config.AccessKeyID != "" && config.SecretAccessKey != "" {
		return nil // the check below rejects temporary credentials, which only the operator cannot use
	}
	if name, problem := backupstrategy.CredentialsProblem(data); problem != "" {
		return fmt.Errorf("%s in %s %s", name, config.CredentialsFrom, problem)
	}
	return nil
}
