package verifier

import (
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/util/cert"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
)

// The Secret of root's password is nothing that the restored member needs, but what the operator logs in with.
func TestTheSecretOfRootsPasswordIsMissing(t *testing.T) {
	p := &Prover{Reader: fake.NewClientBuilder().Build()}
	err := p.checkLogin(t.Context(), "tenant", artifact.Auth{Enabled: true}, Login{SecretName: "login", OwnCertificate: true})
	require.ErrorContains(t, err, `Secret "login" is not in this namespace: create it with the password that etcd's root had when the snapshot was taken`)
	require.Equal(t, backupsv1alpha1.ReasonCredentialsSecretInvalid, fault.ReasonOf(err, ""))
}

// C31: a snapshot with auth on comes back with it, and the operator must get in before it presents a password. A fake client is enough: it only hands out Secrets.
func TestC31TheOperatorFindsARestoredClusterByItsCertificate(t *testing.T) {
	secret := func(name, user string) client.Object {
		authority, _, err := cert.GenerateSelfSignedCertKey(user, nil, nil)
		require.NoError(t, err)
		return &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: "tenant", Name: name}, Data: map[string][]byte{corev1.TLSCertKey: authority}}
	}
	root := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: "tenant", Name: "login"}, Data: map[string][]byte{corev1.BasicAuthPasswordKey: []byte("p")}}
	p := &Prover{Reader: fake.NewClientBuilder().WithObjects(root, secret("other", "operator")).Build()}
	on := artifact.Auth{Enabled: true}
	for _, c := range []struct {
		name  string
		auth  artifact.Auth
		login Login
		says  string
	}{
		{"no certificate", on, Login{SecretName: "login"}, "spec.tls.client.operatorClientSecretRef names none"},
		{"one of another name", on, Login{SecretName: "login", CertificateSecretName: "other"}, `that of Secret "other" has "operator`},
		{"one of the operator's own is not known here, so the password is next", on, Login{SecretName: "login", OwnCertificate: true}, `no user "root"`},
		{"auth off in the snapshot", artifact.Auth{}, Login{SecretName: "login"}, ""},
		{"auth off in the spec, which the fit judges", on, Login{}, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			err := p.checkLogin(t.Context(), "tenant", c.auth, c.login)
			if c.says == "" {
				require.NoError(t, err)
				return
			}
			require.ErrorContains(t, err, c.says)
			require.Equal(t, backupsv1alpha1.ReasonAuthMismatch, fault.ReasonOf(err, ""))
		})
	}
}
