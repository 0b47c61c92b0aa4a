package etcd

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/util/cert"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
)

// Keys of a TLS Secret. The CA's is cert-manager's name for it.
const caKey = "ca.crt"

// Access is what the Secrets of a cluster give to a client.
type Access struct {
	// TLS is nil for a cluster without client TLS.
	TLS *tls.Config
	// Secret holds the server's certificate, and Certificate is cert-manager's object that fills it; empty where nobody says so.
	Secret, Certificate string

	server []*x509.Certificate // its own first; none where they cannot be read
}

// certificateName is how cert-manager marks the Secrets that it fills.
const certificateName = "cert-manager.io/certificate-name"

// AccessTo builds a client's TLS from the Secrets that the cluster's spec names: roots from ca.crt of the server's Secret, which is the trust of clients too,
// and a certificate from the operator's client Secret where there is one. It reads exactly those Secrets, so reader should be uncached.
func AccessTo(ctx context.Context, reader client.Reader, cluster *etcdv1alpha2.EtcdCluster) (Access, error) {
	if cluster.ServerSecret() == "" {
		return Access{}, nil
	}
	server, err := secretOf(ctx, reader, cluster.Namespace, cluster.ServerSecret())
	if err != nil {
		return Access{}, err
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(server.Data[caKey]) {
		return Access{}, fmt.Errorf("Secret %s/%s: %s holds no certificate", server.Namespace, server.Name, caKey)
	}
	access := Access{TLS: &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: roots}, Secret: server.Name, Certificate: server.Annotations[certificateName]}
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
		return access, fmt.Errorf("Secret %s/%s: %s and %s are no key pair: %w", own.Namespace, own.Name, corev1.TLSCertKey, corev1.TLSPrivateKeyKey, err)
	}
	access.TLS.Certificates = []tls.Certificate{pair}
	return access, nil
}

// Refused tells why a client that dials a host refuses the server, as far as the Secrets show that; nil where they show nothing against it. Members may still
// serve with an older certificate for a minute after the Secret has changed.
func (a Access) Refused(host string) error {
	if len(a.server) == 0 {
		return nil
	}
	chain := x509.NewCertPool()
	for _, c := range a.server[1:] {
		chain.AddCert(c)
	}
	if _, err := a.server[0].Verify(x509.VerifyOptions{DNSName: host, Roots: a.TLS.RootCAs, Intermediates: chain}); err != nil {
		return fmt.Errorf("the server certificate in Secret %q is refused by whoever dials %s: %w", a.Secret, host, err)
	}
	return nil
}

// TurnsAway tells why members refuse a client's certificate, as far as the Secrets show that; nil where they ask for none.
func (a Access) TurnsAway(client tls.Certificate) error {
	if len(a.TLS.Certificates) == 0 || client.Leaf == nil {
		return nil
	}
	if _, err := client.Leaf.Verify(x509.VerifyOptions{Roots: a.TLS.RootCAs, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}}); err != nil {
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

// CheckMemberSecrets tells, as a terminal fault, why a member that starts now could not use the certificates in the Secrets that the cluster's spec names: its
// Pod needs them to exist, and its peers and clients trust what ca.crt beside them signed. Members that run keep what they have read.
func CheckMemberSecrets(ctx context.Context, reader client.Reader, cluster *etcdv1alpha2.EtcdCluster, now time.Time) error {
	spec := cluster.Spec.TLS
	if spec == nil {
		return nil
	}
	if spec.Client != nil && spec.Client.ServerSecretRef != nil {
		if err := checkMemberSecret(ctx, reader, cluster.Namespace, "spec.tls.client.serverSecretRef", spec.Client.ServerSecretRef.Name, now); err != nil {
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
	secret, err := secretOf(ctx, reader, namespace, name)
	if err != nil && !apierrors.IsNotFound(err) {
		return err
	}
	if err == nil {
		err = checkChain(secret.Data, now)
	}
	if err == nil {
		return nil
	}
	return fault.Terminalf(backupsv1alpha1.ReasonMemberSecretInvalid,
		"%s: no new member could start or be trusted with Secret %q: %w; have its certificate issued again", field, name, err)
}

// checkOperatorSecret sees that members that start now let the operator in, which otherwise never finds the cluster: they trust the authority that lies beside the
// server's certificate by then, and those that run may have read another.
func checkOperatorSecret(ctx context.Context, reader client.Reader, namespace string, spec *etcdv1alpha2.ClientTLS, now time.Time) error {
	if spec.OperatorClientSecretRef == nil {
		return nil
	}
	server, err := secretOf(ctx, reader, namespace, spec.ServerSecretRef.Name)
	if err != nil {
		return err
	}
	own, err := secretOf(ctx, reader, namespace, spec.OperatorClientSecretRef.Name)
	if err != nil && !apierrors.IsNotFound(err) {
		return err
	}
	if err == nil {
		err = checkChain(map[string][]byte{
			caKey: server.Data[caKey], corev1.TLSCertKey: own.Data[corev1.TLSCertKey], corev1.TLSPrivateKeyKey: own.Data[corev1.TLSPrivateKeyKey],
		}, now)
	}
	if err == nil {
		return nil
	}
	return fault.Terminalf(backupsv1alpha1.ReasonMemberSecretInvalid,
		"spec.tls.client.operatorClientSecretRef: new members would refuse the etcd operator with Secret %q, as they trust the authority in Secret %q: %w; have its certificate issued again",
		spec.OperatorClientSecretRef.Name, server.Name, err)
}

// checkChain holds a certificate against its key and the authority that lies beside it.
func checkChain(data map[string][]byte, now time.Time) error {
	pair, err := tls.X509KeyPair(data[corev1.TLSCertKey], data[corev1.TLSPrivateKeyKey])
	if err != nil {
		return fmt.Errorf("%s and %s are no key pair: %w", corev1.TLSCertKey, corev1.TLSPrivateKeyKey, err)
	}
	roots, chain := x509.NewCertPool(), x509.NewCertPool()
	if !roots.AppendCertsFromPEM(data[caKey]) {
		return fmt.Errorf("%s holds no certificate", caKey)
	}
	for _, raw := range pair.Certificate[1:] {
		if c, err := x509.ParseCertificate(raw); err == nil {
			chain.AddCert(c)
		}
	}
	_, err = pair.Leaf.Verify(x509.VerifyOptions{Roots: roots, Intermediates: chain, CurrentTime: now, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny}})
	return err
}
