package harness

import (
	"context"
	"crypto"
	"crypto/x509"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"sync"

	certmanagerv1 "github.com/cert-manager/cert-manager/pkg/apis/certmanager/v1"
	"github.com/cert-manager/cert-manager/pkg/util/pki"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/cozy-etcd/cozy-etcd/tests/env"
)

const placeholderNamespace = "placeholder-namespace"

// quickCertificates returns the chart's Certificates for the values of Quick, as YAML. The CAs come first.
var quickCertificates = sync.OnceValues(func() ([]string, error) {
	root, err := env.Root()
	if err != nil {
		return nil, err
	}
	release, err := render(filepath.Join(root, "charts", "etcd"), ReleaseName, placeholderNamespace, Quick(1))
	if err != nil {
		return nil, err
	}
	documents := strings.Split(release.Manifest, "\n---\n")
	return slices.DeleteFunc(documents, func(d string) bool {
		return !strings.Contains(d, "\nkind: Certificate\n")
	}), nil
})

type keyPair struct {
	certificate *x509.Certificate
	pem         []byte
	key         crypto.Signer
}

// issueAhead creates the TLS Secrets of a new tenant with new keys, as an earlier install would have left them.
// cert-manager then only checks them. Its own issuance takes more API writes than the rest of an install.
func (p *Platform) issueAhead(ctx context.Context, namespace string, values map[string]any) error {
	if !p.IssueAhead || !reflect.DeepEqual(values["certificates"], Quick(1)["certificates"]) {
		return nil
	}
	documents, err := quickCertificates()
	if err != nil {
		return err
	}

	issued := map[string]*keyPair{}
	for _, document := range documents {
		c := &certmanagerv1.Certificate{}
		if err := yaml.Unmarshal([]byte(strings.ReplaceAll(document, placeholderNamespace, namespace)), c); err != nil {
			return err
		}
		var secret *corev1.Secret
		issuer := issued[strings.TrimSuffix(c.Spec.IssuerRef.Name, "issuer")+"ca"]
		if issued[c.Name], secret, err = issue(c, issuer); err != nil {
			return err
		}
		if err := p.Client.Create(ctx, secret); err != nil {
			return client.IgnoreAlreadyExists(err) // the namespace did have an earlier install
		}
	}
	return nil
}

// issue signs a Certificate. Without a CA, it is self-signed.
func issue(c *certmanagerv1.Certificate, ca *keyPair) (_ *keyPair, _ *corev1.Secret, err error) {
	pair := &keyPair{}
	if pair.key, err = pki.GeneratePrivateKeyForCertificate(c); err != nil {
		return nil, nil, err
	}
	if pair.certificate, err = pki.CertificateTemplateFromCertificate(c); err != nil {
		return nil, nil, err
	}
	if ca == nil {
		ca = pair
	}
	pair.pem, pair.certificate, err = pki.SignCertificate(pair.certificate, ca.certificate, pair.key.Public(), ca.key)
	if err != nil {
		return nil, nil, err
	}

	key, err := pki.EncodePrivateKey(pair.key, c.Spec.PrivateKey.Encoding)
	return pair, &corev1.Secret{
		Namespace: c.Namespace,
		Name:      c.Spec.SecretName,
		Labels:    map[string]string{certmanagerv1.PartOfCertManagerControllerLabelKey: "true"},
		Annotations: map[string]string{
			certmanagerv1.CertificateNameKey:      c.Name,
			certmanagerv1.IssuerNameAnnotationKey: c.Spec.IssuerRef.Name,
		},
		Type: corev1.SecretTypeTLS,
		Data: map[string][]byte{"ca.crt": ca.pem, corev1.TLSCertKey: pair.pem, corev1.TLSPrivateKeyKey: key},
	}, err
}
