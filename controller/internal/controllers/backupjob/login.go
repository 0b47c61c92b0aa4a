package backupjob

import (
	"context"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

// observeLogin looks at the Secret with the password of etcd's root, where the cluster has spec.auth. Without it the operator neither turns authentication on, for which
// each snapshot waits, nor says a word of it; and once authentication is on, the snapshot's Pod does not start.
func observeLogin(ctx context.Context, job *backupsv1alpha1.BackupJob, o *observation) error {
	auth := o.cluster.Spec.Auth
	if auth == nil || !auth.Enabled || auth.RootCredentialsSecretRef == nil {
		return nil
	}
	f := &o.seen.Credentials
	f.Name, f.Holds = auth.RootCredentialsSecretRef.Name, "the password of etcd's root (spec.auth of the EtcdCluster)"
	secret := &corev1.Secret{}
	if err := o.secrets.Get(ctx, client.ObjectKey{Namespace: job.Namespace, Name: f.Name}, secret); err != nil {
		f.State = CredentialsMissing
		return ignoreNotFound(err, "read Secret %q", f.Name)
	}
	if len(secret.Data[corev1.BasicAuthPasswordKey]) == 0 {
		f.State, f.Message = CredentialsInvalid, "key "+corev1.BasicAuthPasswordKey+" is missing or empty: set it"
	}
	return nil
}
