package backupjob

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/credentials"
)

// observeCredentials checks the Secret with the S3 credentials. If the platform provides that Secret, it first copies
// it to the job's namespace, or refreshes the copy. The caller must have found the job's EtcdCluster.
func (r *Reconciler) observeCredentials(ctx context.Context, job *backupsv1alpha1.BackupJob, o *observation) error {
	facts := &o.state.Credentials
	facts.Name = o.destination.CredentialsSecretName
	facts.Purpose = "the S3 credentials"
	facts.State = CredentialsMissing
	if o.destination.Private {
		return r.observePrivateCredentials(ctx, o)
	}

	secret := &corev1.Secret{Namespace: job.Namespace, Name: facts.Name}
	if err := o.secrets.Get(ctx, client.ObjectKeyFromObject(secret), secret); client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("read Secret %q: %w", facts.Name, err)
	}
	if err := r.Credentials.RefreshForBackup(ctx, o.secrets, secret, o.destination); err != nil {
		facts.Message = err.Error()
		if fault.ClassOf(err) == fault.Terminal {
			facts.State = CredentialsInvalid
		}
		return nil //nolint:nilerr // reported in the status
	}
	// Get fills secret if it exists, and RefreshForBackup fills it when it writes the copy.
	exists := secret.ResourceVersion != ""
	if !exists {
		return nil
	}

	if key, problem := backupstrategy.CredentialsProblem(secret.Data); problem != "" {
		facts.State = CredentialsInvalid
		facts.Message = fmt.Sprintf("key %s %s", key, problem)
		return nil
	}
	facts.State = CredentialsUsable
	return nil
}

// observePrivateCredentials checks the Secret of a private store, which is in the controller's namespace.
func (r *Reconciler) observePrivateCredentials(ctx context.Context, o *observation) error {
	facts := &o.state.Credentials
	_, _, err := credentials.ReadPrivate(ctx, o.secrets, r.Namespace, o.destination)
	switch {
	case err == nil:
		facts.State = CredentialsUsable
	case fault.ClassOf(err) == fault.Terminal:
		facts.State = CredentialsInvalid
		facts.Message = err.Error()
	default:
		return err
	}
	return nil
}

// observeRootPassword checks the root password Secret of a cluster with spec.auth. No snapshot works without that
// Secret. If authentication is not enabled yet, the operator silently fails to enable it, and the snapshot waits for
// that. If it is enabled, the snapshot's Pod cannot start.
func observeRootPassword(ctx context.Context, job *backupsv1alpha1.BackupJob, o *observation) error {
	auth := o.cluster.Spec.Auth
	authEnabled := auth != nil && auth.Enabled
	if !authEnabled || auth.RootCredentialsSecretRef == nil {
		return nil
	}
	facts := &o.state.Credentials
	facts.Name = auth.RootCredentialsSecretRef.Name
	facts.Purpose = "the etcd root password (spec.auth of the EtcdCluster)"

	secret := &corev1.Secret{}
	if err := o.secrets.Get(ctx, client.ObjectKey{Namespace: job.Namespace, Name: facts.Name}, secret); err != nil {
		facts.State = CredentialsMissing
		return wrapUnlessNotFound(err, "read Secret %q", facts.Name)
	}
	if len(secret.Data[corev1.BasicAuthPasswordKey]) == 0 {
		facts.State = CredentialsInvalid
		facts.Message = "key " + corev1.BasicAuthPasswordKey + " is missing or empty: set it"
	}
	return nil
}
