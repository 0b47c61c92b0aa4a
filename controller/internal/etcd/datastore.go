package etcd

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"

	"sigs.k8s.io/controller-runtime/pkg/client"

	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
)

// WithDataStoreLogin returns the target with the CA, client certificate and user of a Kamaji DataStore. It reads only the Secrets that
// the DataStore names, so reader should be uncached.
func WithDataStoreLogin(ctx context.Context, reader client.Reader, store *kamajiv1alpha1.DataStore, target Target) (Target, error) {
	d := dataStore{reader: reader, store: store}
	spec := store.Spec.TLSConfig
	if spec == nil || spec.ClientCertificate == nil {
		return target, fmt.Errorf("DataStore %s: spec.tlsConfig.clientCertificate is not set: Kamaji cannot log in without it", store.Name)
	}
	roots := x509.NewCertPool()
	ca := d.content(ctx, "tlsConfig.certificateAuthority.certificate", spec.CertificateAuthority.Certificate)
	if d.err == nil && !roots.AppendCertsFromPEM(ca) {
		return target, fmt.Errorf("DataStore %s: spec.tlsConfig.certificateAuthority.certificate%s contains no PEM certificate",
			store.Name, secretSuffix(spec.CertificateAuthority.Certificate))
	}
	certificate := d.content(ctx, "tlsConfig.clientCertificate.certificate", spec.ClientCertificate.Certificate)
	key := d.content(ctx, "tlsConfig.clientCertificate.privateKey", spec.ClientCertificate.PrivateKey)
	if basic := store.Spec.BasicAuth; basic != nil {
		target.User = string(d.content(ctx, "basicAuth.username", basic.Username))
		target.Password = string(d.content(ctx, "basicAuth.password", basic.Password))
	}
	if d.err != nil {
		return target, d.err
	}
	pair, err := tls.X509KeyPair(certificate, key)
	if err != nil {
		return target, fmt.Errorf("DataStore %s: spec.tlsConfig.clientCertificate%s is not a valid key pair: %w",
			store.Name, secretSuffix(spec.ClientCertificate.Certificate), err)
	}
	target.TLS = &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: roots, Certificates: []tls.Certificate{pair}}
	return target, nil
}

// dataStore collects errors, so that one message lists everything that is missing.
type dataStore struct {
	reader client.Reader
	store  *kamajiv1alpha1.DataStore
	err    error
}

func (d *dataStore) content(ctx context.Context, field string, ref kamajiv1alpha1.ContentRef) []byte {
	if len(ref.Content) > 0 || ref.SecretReference == nil {
		return ref.Content
	}
	s := ref.SecretReference
	secret, err := secretOf(ctx, d.reader, s.Namespace, s.Name)
	if err == nil && len(secret.Data[s.KeyPath]) == 0 {
		err = fmt.Errorf("Secret %s/%s has no value for key %s", s.Namespace, s.Name, s.KeyPath)
	}
	if err != nil {
		d.err = errors.Join(d.err, fmt.Errorf("DataStore %s: spec.%s: %w", d.store.Name, field, err))
		return nil
	}
	return secret.Data[s.KeyPath]
}

func secretSuffix(ref kamajiv1alpha1.ContentRef) string {
	if s := ref.SecretReference; s != nil && len(ref.Content) == 0 {
		return fmt.Sprintf(", Secret %s/%s,", s.Namespace, s.Name)
	}
	return ""
}
