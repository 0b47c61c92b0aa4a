package s3

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
)

const defaultTrustAdvice = "use a publicly trusted certificate, or add the CA to the CA bundle"

// tlsConfig returns the settings with which the store's certificate is verified.
func (c Config) tlsConfig() *tls.Config {
	roots := c.Roots
	if c.ExtraCAs != "" {
		if roots != nil {
			roots = roots.Clone()
		} else if roots, _ = x509.SystemCertPool(); roots == nil {
			roots = x509.NewCertPool()
		}
		roots.AppendCertsFromPEM([]byte(c.ExtraCAs))
	}
	return &tls.Config{
		MinVersion:         tls.VersionTLS12,
		RootCAs:            roots,
		InsecureSkipVerify: c.SkipVerify, //nolint:gosec // only if the administrator's strategy asks for it
	}
}

// RequireRoots verifies the server with the roots that a user has given, also if SkipVerify was set. Nil changes nothing.
func (c *Config) RequireRoots(roots *x509.CertPool) {
	if roots != nil {
		c.Roots, c.SkipVerify = roots, false
	}
}

// RootsWith returns the system roots plus the certificates of a PEM bundle, for Config.Roots. For an empty bundle it
// returns nil, which means the system roots.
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

// ParseBundle parses a PEM bundle with at least one certificate. Errors quote nothing from the bundle, because it may
// contain a private key by mistake.
func ParseBundle(bundle []byte) ([]*x509.Certificate, error) {
	var certificates []*x509.Certificate
	for block, rest := pem.Decode(bundle); block != nil; block, rest = pem.Decode(rest) {
		certificate, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, fmt.Errorf("PEM block %d of the CA bundle is not a certificate: "+
				"include only CA certificates, and no keys", len(certificates)+1)
		}
		certificates = append(certificates, certificate)
	}

	// pem.Decode silently skips a block that it cannot read, so the blocks are counted.
	if len(certificates) != bytes.Count(bundle, []byte("-----BEGIN")) {
		return nil, errors.New("a PEM block of the CA bundle is truncated or damaged: copy the certificates again")
	}
	if len(certificates) == 0 {
		return nil, errors.New("the CA bundle contains no PEM certificate: " +
			"it must begin with -----BEGIN CERTIFICATE-----")
	}
	return certificates, nil
}
