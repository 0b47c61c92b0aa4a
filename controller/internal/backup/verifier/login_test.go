package verifier

import (
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/util/cert"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
)

// The operator needs this Secret to log in. The restored member does not.
func TestMissingRootPasswordSecretIsReported(t *testing.T) {
	v := &Verifier{Reader: fake.NewClientBuilder().Build()}
	err := v.checkLogin(t.Context(), "tenant", database.Auth{Enabled: true}, Login{SecretName: "login", OwnCertificate: true}, nil)
	require.ErrorContains(t, err, `Secret "login" was not found in this namespace: spec.auth of the EtcdCluster refers to it; `+
		"create it with the root password from the time of the snapshot")
	require.Equal(t, backupsv1alpha1.ReasonCredentialsSecretInvalid, fault.ReasonOf(err, ""))
}

func TestWithoutSpecAuthTheCertificateMustNameAUserWithTheRoleRoot(t *testing.T) {
	pem, _, err := cert.GenerateSelfSignedCertKey("operator", nil, nil)
	require.NoError(t, err)
	chain, err := cert.ParseCertsPEM(pem)
	require.NoError(t, err)
	user := chain[0].Subject.CommonName
	v := &Verifier{Reader: fake.NewClientBuilder().WithObjects(&corev1.Secret{
		Namespace: "tenant", Name: "client", Data: map[string][]byte{corev1.TLSCertKey: pem},
	}).Build()}
	fromSecret := Login{CertificateSecretName: "client"}
	requested := Login{OwnCertificate: true, RequestedName: "etcd-operator-client"}

	for _, c := range []struct {
		name      string
		login     Login
		rootUsers []string
		wantErr   string
	}{
		{"the user has the role", fromSecret, []string{"root", user}, ""},
		{"the user lacks the role", fromSecret, []string{"root"}, `role root there (root): the certificate in Secret "client" has "operator`},
		{"no certificate", Login{}, []string{"root"}, "spec.tls.client.operatorClientSecretRef is not set"},
		{"cert-manager without a client certificate", Login{OwnCertificate: true}, []string{"root"}, "operatorClientSecretRef is not set"},
		{"the requested user has the role", requested, []string{"etcd-operator-client", "root"}, ""},
		{"the requested user lacks the role", requested, []string{"root"}, `it has "etcd-operator-client"`},
	} {
		t.Run(c.name, func(t *testing.T) {
			auth := database.Auth{Enabled: true, Users: []string{"root", user, "etcd-operator-client"}, RootUsers: c.rootUsers}
			err := v.checkLogin(t.Context(), "tenant", auth, c.login, nil)
			if c.wantErr == "" {
				require.NoError(t, err)
				return
			}
			require.ErrorContains(t, err, c.wantErr)
			require.Equal(t, backupsv1alpha1.ReasonAuthMismatch, fault.ReasonOf(err, ""))
		})
	}
}

// A restore also restores the authentication settings, and the operator has to connect before it sends a password.
func TestOperatorCertificateMustBeForRoot(t *testing.T) {
	secret := func(name, user string) client.Object {
		pem, _, err := cert.GenerateSelfSignedCertKey(user, nil, nil)
		require.NoError(t, err)
		return &corev1.Secret{Namespace: "tenant", Name: name, Data: map[string][]byte{corev1.TLSCertKey: pem}}
	}
	root := &corev1.Secret{
		Namespace: "tenant", Name: "login", Data: map[string][]byte{corev1.BasicAuthPasswordKey: []byte("p")},
	}
	v := &Verifier{Reader: fake.NewClientBuilder().WithObjects(root, secret("other", "operator")).Build()}
	on := database.Auth{Enabled: true}
	for _, c := range []struct {
		name    string
		auth    database.Auth
		login   Login
		wantErr string
	}{
		{"no certificate", on, Login{SecretName: "login"}, "spec.tls.client.operatorClientSecretRef is not set"},
		{
			"another common name", on, Login{SecretName: "login", CertificateSecretName: "other"}, `the certificate in Secret "other" has "operator`,
		},
		{"a cert-manager certificate is not checked", on, Login{SecretName: "login", OwnCertificate: true}, `no user "root"`},
		{"auth off in the snapshot", database.Auth{}, Login{SecretName: "login"}, ""},
		{"a login that is known to work", on, Login{SkipCheck: true}, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			err := v.checkLogin(t.Context(), "tenant", c.auth, c.login, c.auth.CheckPassword)
			if c.wantErr == "" {
				require.NoError(t, err)
				return
			}
			require.ErrorContains(t, err, c.wantErr)
			require.Equal(t, backupsv1alpha1.ReasonAuthMismatch, fault.ReasonOf(err, ""))
		})
	}
}
