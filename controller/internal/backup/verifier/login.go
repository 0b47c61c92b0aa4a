package verifier

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/util/cert"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// rootUser is the user that etcd requires for authentication. The operator creates it.
const rootUser = "root"

// maxRootUsersBytes limits the list of users in a message.
const maxRootUsersBytes = 200

// Login describes how the operator logs in to etcd.
type Login struct {
	// SkipCheck means that the login is known to work.
	SkipCheck bool
	// SecretName names the Secret with the password. It is empty without spec.auth.
	SecretName string
	// CertificateSecretName names the Secret with the client certificate, if there is one.
	CertificateSecretName string
	// OwnCertificate means that the operator requests its certificates from cert-manager.
	OwnCertificate bool
	// RequestedName is the common name of the client certificate that the operator requests, if it requests one.
	RequestedName string
}

// checkLogin checks that the operator can log in to a cluster with the snapshot's users. A restore also restores the
// users, so the cluster's current password has to match the password in the snapshot.
func (v *Verifier) checkLogin(
	ctx context.Context, namespace string, auth database.Auth, login Login,
	checkPassword func(user, password string) error,
) error {
	if login.SkipCheck || !auth.Enabled {
		return nil
	}
	if login.SecretName == "" {
		return v.checkCertificateUser(ctx, namespace, auth, login)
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

// checkCertificateUser checks that the operator can manage the restored cluster without a password. etcd takes the user
// from the common name of the client certificate, and changes of membership need the role root.
func (v *Verifier) checkCertificateUser(ctx context.Context, namespace string, auth database.Auth, login Login) error {
	rootUsers := text.Truncate(strings.Join(auth.RootUsers, ", "), maxRootUsersBytes)
	advice := "the snapshot has authentication enabled, so the operator needs a client certificate " +
		"whose common name is a user with the role root there (" + rootUsers + ")"
	return v.checkCommonName(ctx, namespace, login, auth.RootUsers, advice)
}

// CheckCertificate checks that the operator can connect to a restored cluster with spec.auth. The operator sends no
// password until it has discovered the cluster, so etcd takes the user from the common name of the client certificate.
// If etcd rejects that user, the operator gives up on the cluster, and a rollback fails in the same way.
func (v *Verifier) CheckCertificate(ctx context.Context, namespace string, login Login) error {
	if login.OwnCertificate {
		return nil
	}
	const advice = "the snapshot has authentication enabled, so the operator needs a client certificate " +
		"with the common name root to discover the restored cluster"
	return v.checkCommonName(ctx, namespace, login, []string{rootUser}, advice)
}

// checkCommonName checks that the operator's client certificate names one of the users. A refusal begins with advice.
func (v *Verifier) checkCommonName(
	ctx context.Context, namespace string, login Login, users []string, advice string,
) error {
	mismatch := func(format string, args ...any) error {
		return fault.Terminalf(backupsv1alpha1.ReasonAuthMismatch, "%s: %s", advice, fmt.Sprintf(format, args...))
	}
	if login.RequestedName != "" {
		if !slices.Contains(users, login.RequestedName) {
			return mismatch("with spec.tls.client.certManager, it has %q", login.RequestedName)
		}
		return nil
	}
	if login.CertificateSecretName == "" {
		return mismatch("spec.tls.client.operatorClientSecretRef is not set")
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
	if name := chain[0].Subject.CommonName; !slices.Contains(users, name) {
		return mismatch("the certificate in Secret %q has %q", secret.Name, name)
	}
	return nil
}
