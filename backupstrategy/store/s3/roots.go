package s3

import (
	"bytes"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
)

const defaultTrustAdvice = "use a publicly trusted certificate, or add the CA to the CA bundle"

// RootsWith returns the system roots plus the certificates of a PEM bundle, for Config.Roots. An empty bundle gives nil, which means the
// system roots.
func RootsWith(bundle []byte) (*x509.CertPool, error) {
	if len(bytes.TrimSpace(bundle)) == 0 {
		return nil, nil
	}
	certificates, err := ParseBundle(bundle)
	if err != nil {
		return nil, err
	}
	roots, err := x509.SystemCertPool()
	if err != nil {
		return nil, fmt.Errorf("read the system's CA certificates: %w", err)
	}
	for _, certificate := range certificates {
		roots.AddCert(certificate)
	}
	return roots, nil
}

// ParseBundle parses a PEM bundle with at least one certificate. Errors quote nothing from it, because it may contain a key by mistake.
func ParseBundle(bundle []byte) ([]*x509.Certificate, error) {
	var all []*x509.Certificate
	for block, rest := pem.Decode(bundle); block != nil; block, rest = pem.Decode(rest) {
		certificate, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, fmt.Errorf("PEM block %d of the CA bundle is not a certificate: include only CA certificates, and no keys", len(all)+1)
		}
		all = append(all, certificate)
	}
	switch {
	case len(all) != bytes.Count(bundle, []byte("-----BEGIN")): // pem.Decode skips what it cannot read
		return nil, errors.New("a PEM block of the CA bundle is truncated or damaged: copy the certificates again")
	case len(all) == 0:
		return nil, errors.New("the CA bundle contains no PEM certificate: it must begin with -----BEGIN CERTIFICATE-----")
	}
	return all, nil
}
