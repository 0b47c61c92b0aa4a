package etcd

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
)

// CheckMemberSecrets returns a terminal fault if a member that starts now could not use the TLS Secrets in the
// cluster's spec. Each Secret must exist, and its certificate must be signed by its ca.crt. The operator's certificate
// must be signed by the ca.crt of the server Secret instead. Running members do not notice a broken Secret, because
// they keep what they have already loaded.
func CheckMemberSecrets(
	ctx context.Context, reader client.Reader, cluster *etcdv1alpha2.EtcdCluster, now time.Time,
) error {
	spec := cluster.Spec.TLS
	if spec == nil {
		return nil
	}
	checker := secretChecker{reader: reader, namespace: cluster.Namespace, now: now}

	if spec.Client != nil && spec.Client.ServerSecretRef != nil {
		err := checker.checkMemberSecret(ctx, "spec.tls.client.serverSecretRef", spec.Client.ServerSecretRef.Name)
		if err != nil {
			return err
		}
		if err := checker.checkOperatorSecret(ctx, spec.Client); err != nil {
			return err
		}
	}
	if spec.Peer != nil && spec.Peer.SecretRef != nil {
		return checker.checkMemberSecret(ctx, "spec.tls.peer.secretRef", spec.Peer.SecretRef.Name)
	}
	return nil
}

// secretChecker checks the TLS Secrets in one namespace, at one point in time.
type secretChecker struct {
	reader    client.Reader
	namespace string
	now       time.Time
}

// checkMemberSecret checks a Secret that members load. field is the field of the spec that names the Secret.
func (c secretChecker) checkMemberSecret(ctx context.Context, field, name string) error {
	consequence := fmt.Sprintf("%s: no new member could start or be trusted with Secret %q", field, name)
	var useOwnCA *corev1.Secret
	return c.checkSecret(ctx, name, useOwnCA, consequence)
}

// checkOperatorSecret checks that a new member would accept the operator's certificate. Otherwise the operator could
// not reach that member. A new member trusts the CA that is in the server Secret now, while running members may have
// loaded another CA.
func (c secretChecker) checkOperatorSecret(ctx context.Context, spec *etcdv1alpha2.ClientTLS) error {
	if spec.OperatorClientSecretRef == nil {
		return nil
	}
	server, err := readSecret(ctx, c.reader, c.namespace, spec.ServerSecretRef.Name)
	if err != nil {
		return err
	}

	name := spec.OperatorClientSecretRef.Name
	consequence := fmt.Sprintf("spec.tls.client.operatorClientSecretRef: "+
		"new members would refuse the etcd operator with Secret %q, because they trust the CA in Secret %q",
		name, server.Name)
	return c.checkSecret(ctx, name, server, consequence)
}

// checkSecret returns a terminal fault if a Secret is missing or invalid. The message starts with the consequence. The
// certificate is verified with the CA in caSecret, or with the Secret's own CA if caSecret is nil.
func (c secretChecker) checkSecret(
	ctx context.Context, name string, caSecret *corev1.Secret, consequence string,
) error {
	secret, err := readSecret(ctx, c.reader, c.namespace, name)
	if apierrors.IsNotFound(err) {
		return invalidSecretFault(consequence, err)
	}
	if err != nil {
		return err
	}

	ca := cmp.Or(caSecret, secret).Data[caKey]
	if err := checkChain(secret.Data, ca, c.now); err != nil {
		return invalidSecretFault(consequence, err)
	}
	return nil
}

func invalidSecretFault(consequence string, cause error) error {
	return fault.Terminalf(backupsv1alpha1.ReasonMemberSecretInvalid,
		"%s: %w; reissue its certificate", consequence, cause)
}

// checkChain verifies the certificate in a Secret's data against its key and a CA.
func checkChain(data map[string][]byte, ca []byte, now time.Time) error {
	pair, err := tls.X509KeyPair(data[corev1.TLSCertKey], data[corev1.TLSPrivateKeyKey])
	if err != nil {
		return fmt.Errorf("%s and %s are not a valid key pair: %w", corev1.TLSCertKey, corev1.TLSPrivateKeyKey, err)
	}

	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(ca) {
		return fmt.Errorf("%s contains no certificate", caKey)
	}
	intermediates := x509.NewCertPool()
	for _, raw := range pair.Certificate[1:] {
		if certificate, err := x509.ParseCertificate(raw); err == nil {
			intermediates.AddCert(certificate)
		}
	}

	_, err = pair.Leaf.Verify(x509.VerifyOptions{
		Roots:         roots,
		Intermediates: intermediates,
		CurrentTime:   now,
		KeyUsages:     []x509.ExtKeyUsage{x509.ExtKeyUsageAny},
	})
	return err
}
