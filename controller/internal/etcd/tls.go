package etcd

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/util/cert"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
)

// caKey is the key under which cert-manager stores the CA in a Secret.
const caKey = "ca.crt"

// ClientTLS is the client configuration that is derived from a cluster's Secrets.
type ClientTLS struct {
	// TLS is nil for a cluster without client TLS.
	TLS *tls.Config
	// Secret holds the server certificate. Certificate is the cert-manager object that issues it, if known.
	Secret, Certificate string

	server []*x509.Certificate // the server's chain, leaf first; empty if it cannot be parsed
}

// certificateName is the annotation that cert-manager sets on its Secrets.
const certificateName = "cert-manager.io/certificate-name"

// LoadClientTLS builds a client configuration from the Secrets in the cluster's spec. The roots are the ca.crt of the server Secret,
// which members also use to verify clients. The certificate is the operator's, if it has one. Only those Secrets are read, so reader
// should be uncached.
func LoadClientTLS(ctx context.Context, reader client.Reader, cluster *etcdv1alpha2.EtcdCluster) (ClientTLS, error) {
	if cluster.ServerSecret() == "" {
		return ClientTLS{}, nil
	}
	server, err := secretOf(ctx, reader, cluster.Namespace, cluster.ServerSecret())
	if err != nil {
		return ClientTLS{}, err
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(server.Data[caKey]) {
		return ClientTLS{}, fmt.Errorf("Secret %s/%s: %s contains no certificate", server.Namespace, server.Name, caKey)
	}
	access := ClientTLS{
		TLS:    &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: roots},
		Secret: server.Name, Certificate: server.Annotations[certificateName],
	}
	if chain, err := cert.ParseCertsPEM(server.Data[corev1.TLSCertKey]); err == nil {
		access.server = chain
	}
	if cluster.OperatorClientSecret() == "" {
		return access, nil
	}
	own, err := secretOf(ctx, reader, cluster.Namespace, cluster.OperatorClientSecret())
	if err != nil {
		return access, err
	}
	pair, err := tls.X509KeyPair(own.Data[corev1.TLSCertKey], own.Data[corev1.TLSPrivateKeyKey])
	if err != nil {
		return access, fmt.Errorf("Secret %s/%s: %s and %s are not a valid key pair: %w",
			own.Namespace, own.Name, corev1.TLSCertKey, corev1.TLSPrivateKeyKey, err)
	}
	access.TLS.Certificates = []tls.Certificate{pair}
	return access, nil
}

// VerifyServer returns an error if the Secrets show that a client that dials host would reject the server certificate. Members may still
// serve the previous certificate for a minute after the Secret has changed.
func (a ClientTLS) VerifyServer(host string) error {
	if len(a.server) == 0 {
		return nil
	}
	chain := x509.NewCertPool()
	for _, c := range a.server[1:] {
		chain.AddCert(c)
	}
	if _, err := a.server[0].Verify(x509.VerifyOptions{DNSName: host, Roots: a.TLS.RootCAs, Intermediates: chain}); err != nil {
		return fmt.Errorf("the server certificate in Secret %q is rejected by clients that connect to %s: %w", a.Secret, host, err)
	}
	return nil
}

// VerifyClient returns an error if the Secrets show that members would reject a client certificate. It is nil if they require none.
func (a ClientTLS) VerifyClient(client tls.Certificate) error {
	if len(a.TLS.Certificates) == 0 || client.Leaf == nil {
		return nil
	}
	options := x509.VerifyOptions{Roots: a.TLS.RootCAs, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}}
	if _, err := client.Leaf.Verify(options); err != nil {
		return fmt.Errorf("%s in Secret %q did not sign the client's certificate: %w", caKey, a.Secret, err)
	}
	return nil
}

func secretOf(ctx context.Context, reader client.Reader, namespace, name string) (*corev1.Secret, error) {
	secret := &corev1.Secret{}
	if err := reader.Get(ctx, client.ObjectKey{Namespace: namespace, Name: name}, secret); err != nil {
		return nil, fmt.Errorf("read Secret %s/%s: %w", namespace, name, err)
	}
	return secret, nil
}

// CheckMemberSecrets returns a terminal fault if a member that starts now could not use the TLS Secrets in the cluster's spec. Each must
// exist, and its certificate must be signed by its ca.crt. Running members keep what they have already loaded.
func CheckMemberSecrets(ctx context.Context, reader client.Reader, cluster *etcdv1alpha2.EtcdCluster, now time.Time) error {
	spec := cluster.Spec.TLS
	if spec == nil {
		return nil
	}
	if spec.Client != nil && spec.Client.ServerSecretRef != nil {
		err := checkMemberSecret(ctx, reader, cluster.Namespace, "spec.tls.client.serverSecretRef", spec.Client.ServerSecretRef.Name, now)
		if err != nil {
			return err
		}
		if err := checkOperatorSecret(ctx, reader, cluster.Namespace, spec.Client, now); err != nil {
			return err
		}
	}
	if spec.Peer != nil && spec.Peer.SecretRef != nil {
		return checkMemberSecret(ctx, reader, cluster.Namespace, "spec.tls.peer.secretRef", spec.Peer.SecretRef.Name, now)
	}
	return nil
}

func checkMemberSecret(ctx context.Context, reader client.Reader, namespace, field, name string, now time.Time) error {
	return checkSecret(ctx, reader, namespace, name, nil, now,
		fmt.Sprintf("%s: no new member could start or be trusted with Secret %q", field, name))
}

// checkOperatorSecret checks that a member that starts now accepts the operator, which otherwise could never reach the cluster. Such a
// member trusts the current CA in the server Secret, while running members may have loaded another.
func checkOperatorSecret(ctx context.Context, reader client.Reader, namespace string, spec *etcdv1alpha2.ClientTLS, now time.Time) error {
	if spec.OperatorClientSecretRef == nil {
		return nil
	}
	server, err := secretOf(ctx, reader, namespace, spec.ServerSecretRef.Name)
	if err != nil {
		return err
	}
	name := spec.OperatorClientSecretRef.Name
	return checkSecret(ctx, reader, namespace, name, server, now, fmt.Sprintf("spec.tls.client.operatorClientSecretRef: "+
		"new members would refuse the etcd operator with Secret %q, because they trust the CA in Secret %q", name, server.Name))
}

// checkSecret returns a terminal fault that starts with effect if a Secret is missing or invalid. Its CA is in issuer, or else in itself.
func checkSecret(
	ctx context.Context, reader client.Reader, namespace, name string, issuer *corev1.Secret, now time.Time, effect string,
) error {
	secret, err := secretOf(ctx, reader, namespace, name)
	if client.IgnoreNotFound(err) != nil {
		return err
	}
	if err == nil {
		err = checkChain(secret.Data, cmp.Or(issuer, secret).Data[caKey], now)
	}
	if err == nil {
		return nil
	}
	return fault.Terminalf(backupsv1alpha1.ReasonMemberSecretInvalid, "%s: %w; reissue its certificate", effect, err)
}

// checkChain verifies the certificate in a Secret's data against its key and a CA.
func checkChain(data map[string][]byte, ca []byte, now time.Time) error {
	pair, err := tls.X509KeyPair(data[corev1.TLSCertKey], data[corev1.TLSPrivateKeyKey])
	if err != nil {
		return fmt.Errorf("%s and %s are not a valid key pair: %w", corev1.TLSCertKey, corev1.TLSPrivateKeyKey, err)
	}
	roots, chain := x509.NewCertPool(), x509.NewCertPool()
	if !roots.AppendCertsFromPEM(ca) {
		return fmt.Errorf("%s contains no certificate", caKey)
	}
	for _, raw := range pair.Certificate[1:] {
		if c, err := x509.ParseCertificate(raw); err == nil {
			chain.AddCert(c)
		}
	}
	_, err = pair.Leaf.Verify(x509.VerifyOptions{
		Roots: roots, Intermediates: chain, CurrentTime: now, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny},
	})
	return err
}
