package verifier

import (
	"cmp"
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/util/cert"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
)

// rootUser is the user that etcd requires for authentication. The operator creates it.
const rootUser = "root"

// Login describes how the operator logs in to etcd. The zero value skips the check.
type Login struct {
	// SecretName names the Secret with the password.
	SecretName string
	// CertificateSecretName names the Secret with the client certificate, if there is one.
	CertificateSecretName string
	// OwnCertificate means that the operator requests its certificate from cert-manager. Such a certificate cannot be
	// checked in advance.
	OwnCertificate bool
}

// checkLogin checks that the operator can log in to a cluster with the snapshot's users. A restore also restores the
// users, so the cluster's current password has to match the password in the snapshot.
func (v *Verifier) checkLogin(
	ctx context.Context, namespace string, auth artifact.Auth, login Login,
	checkPassword func(user, password string) error,
) error {
	if login.SecretName == "" || !auth.Enabled {
		return nil
	}
	if err := v.CheckCertificate(ctx, namespace, login); err != nil {
		return err
	}

	secret, err := v.readSecret(ctx, namespace, login.SecretName,
		"spec.auth of the EtcdCluster refers to it; create it with the root password from the time of the snapshot")
	if err != nil {
		return err
	}
	user := cmp.Or(string(secret.Data[corev1.BasicAuthUsernameKey]), rootUser)
	password := string(secret.Data[corev1.BasicAuthPasswordKey])
	return checkPassword(user, password)
}

// CheckCertificate checks that the operator can connect to a restored cluster. The operator sends no password until it
// has discovered the cluster, so etcd takes the user from the common name of the client certificate. If etcd rejects
// that user, the operator gives up on the cluster, and a rollback fails in the same way.
func (v *Verifier) CheckCertificate(ctx context.Context, namespace string, login Login) error {
	if login.OwnCertificate {
		return nil
	}

	const advice = "the snapshot has authentication enabled, so the operator needs a client certificate " +
		"with the common name root to discover the restored cluster"
	if login.CertificateSecretName == "" {
		return fault.Terminalf(backupsv1alpha1.ReasonAuthMismatch,
			"%s: spec.tls.client.operatorClientSecretRef is not set", advice)
	}

	secret := &corev1.Secret{}
	key := types.NamespacedName{Namespace: namespace, Name: login.CertificateSecretName}
	if err := v.Reader.Get(ctx, key, secret); err != nil {
		return fmt.Errorf("read Secret %q: %w", login.CertificateSecretName, err)
	}
	chain, err := cert.ParseCertsPEM(secret.Data[corev1.TLSCertKey])
	if err != nil {
		return fmt.Errorf("Secret %q: %s: %w", secret.Name, corev1.TLSCertKey, err)
	}
	if name := chain[0].Subject.CommonName; name != rootUser {
		return fault.Terminalf(backupsv1alpha1.ReasonAuthMismatch,
			"%s: the certificate in Secret %q has %q", advice, secret.Name, name)
	}
	return nil
}
