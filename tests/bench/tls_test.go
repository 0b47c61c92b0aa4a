package bench

import (
	"context"
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	cmapi "github.com/cert-manager/cert-manager/pkg/apis/certmanager/v1"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/tests/env/testca"
)

// chartKeyBits is the default of certificates.privateKey.size in charts/etcd.
const chartKeyBits = 4096

// chartTLS is the spec.tls of charts/etcd.
var chartTLS = &etcdv1alpha2.TLSSpec{
	Client: &etcdv1alpha2.ClientTLS{
		ServerSecretRef:         &corev1.LocalObjectReference{Name: "etcd-server-tls"},
		OperatorClientSecretRef: &corev1.LocalObjectReference{Name: "etcd-client-tls"},
	},
	Peer: &etcdv1alpha2.PeerTLS{SecretRef: &corev1.LocalObjectReference{Name: "etcd-peer-tls"}},
}

// issueCertificates gives each namespace the Secrets, Certificates and Issuers that charts/etcd would. It returns the address of a proxy
// that serves TLS with their server certificates, requires a client certificate, and forwards to backend. All certificates share one RSA
// key, because generating thousands would take an hour. The controller cannot profit from that: it keeps no key.
func (g *largePlatform) issueCertificates(b *testing.B, backend string) string {
	b.Helper()
	key, err := rsa.GenerateKey(rand.Reader, chartKeyBits)
	require.NoError(b, err)
	request := func(name string, dnsNames ...string) testca.Request {
		return testca.Request{CommonName: name, DNSNames: dnsNames, From: time.Now(), Until: time.Now().AddDate(1, 0, 0), Key: key}
	}
	ca := testca.NewCA(b, request("etcd-ca"))
	root := ca.Issue(b, request("root"))
	namespaces := (g.applications + perTenant - 1) / perTenant
	servers := map[string]*testca.Certificate{}
	for i := range namespaces {
		namespace := tenantOf(i * perTenant)
		var names []string
		for n := range perTenant {
			names = append(names, "*."+nameOf(n)+"."+namespace+".svc")
		}
		servers[namespace] = ca.Issue(b, request("etcd-server", names...))
	}
	g.each(b, namespaces, func(ctx context.Context, i int) error {
		namespace := tenantOf(i * perTenant)
		var objects []client.Object
		add := func(name, issuer string, c *testca.Certificate) {
			certificate := &cmapi.Certificate{Namespace: namespace, Name: name}
			certificate.Spec.SecretName = name + "-tls"
			certificate.Spec.IssuerRef.Name = issuer
			secret := &corev1.Secret{Namespace: namespace, Name: name + "-tls", Data: c.SecretData()}
			secret.Annotations = map[string]string{cmapi.CertificateNameKey: name, cmapi.IssuerNameAnnotationKey: issuer}
			objects = append(objects, certificate, secret)
		}
		for _, name := range []string{"etcd", "etcd-peer"} {
			issuer := &cmapi.Issuer{Namespace: namespace, Name: name + "-issuer"}
			issuer.Spec.CA = &cmapi.CAIssuer{SecretName: name + "-ca-tls"}
			objects = append(objects, issuer)
			add(name+"-ca", "etcd-selfsigning-issuer", ca)
		}
		add("etcd-server", "etcd-issuer", servers[namespace])
		add("etcd-peer", "etcd-peer-issuer", servers[namespace])
		add("etcd-client", "etcd-issuer", root)
		for _, o := range objects {
			if err := g.Client.Create(ctx, o); err != nil {
				return err
			}
		}
		return nil
	})

	config := &tls.Config{ClientAuth: tls.RequireAndVerifyClientCert, ClientCAs: x509.NewCertPool(), NextProtos: []string{"h2"}}
	config.ClientCAs.AddCert(ca.Certificate)
	config.GetCertificate = func(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
		namespace := strings.Split(hello.ServerName, ".")[2] // MEMBER.CLUSTER.NAMESPACE.svc
		return &tls.Certificate{Certificate: [][]byte{servers[namespace].Raw}, PrivateKey: key}, nil
	}
	listener, err := tls.Listen("tcp", "127.0.0.1:0", config)
	require.NoError(b, err)
	b.Cleanup(func() { _ = listener.Close() })
	go func() {
		for {
			c, err := listener.Accept()
			if err != nil {
				return
			}
			go forward(c, backend)
		}
	}()
	return listener.Addr().String()
}

func forward(front net.Conn, address string) {
	defer func() { _ = front.Close() }()
	back, err := net.Dial("tcp", address)
	if err != nil {
		return
	}
	defer func() { _ = back.Close() }()
	go func() { _, _ = io.Copy(front, back) }()
	_, _ = io.Copy(back, front)
}
