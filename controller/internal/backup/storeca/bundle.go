// Package storeca makes the controller and the etcd-operator's Pods trust a primary store that has a private CA.
//
// A strategy can name the CA in a Secret of each namespace, which needs operator v0.6.0. The administrator's bundle
// works with any operator, whose AWS SDK reads AWS_CA_BUNDLE. An admission policy of the controller's
// chart sets that variable, and mounts a ConfigMap of the Pod's namespace. The containers that need the CA are called
// agents: one uploads a snapshot, and the other downloads a snapshot for a restore.
//
//   - bundle.go reads the administrator's CAs, and finds out whether a store needs them.
//   - policy.go finds the admission policy, and tests it with a dry run.
//   - strategy.go applies a strategy's caSecretRef and insecureSkipTLSVerify.
//   - trust.go writes the ConfigMap, and refuses snapshots and restores whose Pod would not trust the store.
package storeca

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"

	nss "golang.org/x/crypto/x509roots/fallback/bundle"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/s3"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
)

const (
	// maxBundleBytes leaves space for the public roots in a ConfigMap, which holds 1 MiB.
	maxBundleBytes = 512 << 10
	// probeTimeout bounds the request to the store, which runs inside a reconcile.
	probeTimeout = 5 * time.Second
	// certificateType is the type of a PEM block that holds a certificate.
	certificateType = "CERTIFICATE"
)

// readFile returns the certificates of a PEM file, and a pool that has these certificates and the system roots.
func readFile(file string) ([]*x509.Certificate, *x509.CertPool, error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, nil, fmt.Errorf("read the CA bundle: %w", err)
	}
	private, err := s3.ParseBundle(text)
	if err != nil {
		return nil, nil, fmt.Errorf("CA bundle %s: %w", file, err)
	}
	roots, err := s3.RootsWith(text)
	return private, roots, err
}

// ReadRoots returns the system roots and the CAs in a PEM file. Without a file name it returns nil, which means the
// system roots.
func ReadRoots(file string) (*x509.CertPool, error) {
	if file == "" {
		return nil, nil
	}
	_, roots, err := readFile(file)
	return roots, err
}

// Bundle is the administrator's CAs and the public roots.
type Bundle struct {
	// mounted is the file that the operator's Pods get. It has the public roots too, because AWS_CA_BUNDLE replaces
	// the roots of the image.
	mounted string
	// podRoots has the certificates of mounted, which are all that such a Pod trusts.
	podRoots *x509.CertPool
	// privatePEM has the administrator's CAs.
	privatePEM []byte
	// publicRoots has the DER encoding of each public root.
	publicRoots sets.Set[string]
}

// Load reads the administrator's CAs from a PEM file. Without a file name it returns nil.
func Load(file string) (*Bundle, error) {
	if file == "" {
		return nil, nil
	}
	private, _, err := readFile(file)
	if err != nil {
		return nil, err
	}

	var public [][]byte
	for root := range nss.Roots() {
		public = append(public, root.Certificate)
	}
	return newBundle(private, public)
}

// newBundle combines the administrator's CAs with the public roots, which are in DER.
func newBundle(private []*x509.Certificate, public [][]byte) (*Bundle, error) {
	var privatePEM []byte
	for _, certificate := range private {
		privatePEM = append(privatePEM, encodeCertificate(certificate.Raw)...)
	}
	if len(privatePEM) > maxBundleBytes {
		return nil, fmt.Errorf("the CA bundle has %d bytes, and at most %d are allowed: keep only the store's CAs",
			len(privatePEM), maxBundleBytes)
	}

	mounted := slices.Clone(privatePEM)
	mounted = append(mounted, "# Mozilla's root certificates (MPL-2.0, https://mozilla.org/MPL/2.0/)\n"...)
	publicRoots := sets.New[string]()
	for _, der := range public {
		publicRoots.Insert(string(der))
		mounted = append(mounted, encodeCertificate(der)...)
	}

	podRoots := x509.NewCertPool()
	podRoots.AppendCertsFromPEM(mounted)
	return &Bundle{mounted: string(mounted), podRoots: podRoots, privatePEM: privatePEM, publicRoots: publicRoots}, nil
}

func encodeCertificate(der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: certificateType, Bytes: der})
}

// PEM returns the CAs that the controller trusts for the primary store, in addition to the system roots. It returns nil
// for a nil Bundle.
func (b *Bundle) PEM() []byte {
	if b == nil {
		return nil
	}
	return b.privatePEM
}

// neededBy reports whether a store is trusted only through a private CA. It sends one request, without credentials, and
// trusts exactly what a Pod with the bundle trusts. The error is terminal if such a Pod would reject the certificate.
func (b *Bundle) neededBy(ctx context.Context, store backupstrategy.Destination) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()

	request, err := http.NewRequestWithContext(ctx, http.MethodHead, bucketURL(store), nil)
	if err != nil {
		return false, fmt.Errorf("check the store's certificate: %w", err)
	}
	client := &http.Client{
		CheckRedirect: onlyToHTTPS,
		Transport: &http.Transport{
			Proxy:             http.ProxyFromEnvironment,
			DisableKeepAlives: true,
			TLSClientConfig:   &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: b.podRoots},
		},
	}

	response, err := client.Do(request)
	if rejected, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return false, fault.Terminalf(backupsv1alpha1.ReasonStoreUntrusted,
			"the etcd-operator's Pods would reject the certificate of %s: %w. "+
				"Correct that certificate, or add its CA to store.caBundle of the chart etcd-controller",
			store.Endpoint, rejected.Err)
	}
	if err != nil {
		return false, fault.Transientf(backupsv1alpha1.ReasonStoreUnavailable, "check the store's certificate: %w", err)
	}
	defer func() { _ = response.Body.Close() }()

	if response.TLS == nil {
		return false, nil
	}
	publiclyTrusted := slices.ContainsFunc(response.TLS.VerifiedChains, b.endsAtPublicRoot)
	return !publiclyTrusted, nil
}

func (b *Bundle) endsAtPublicRoot(chain []*x509.Certificate) bool {
	root := chain[len(chain)-1]
	return b.publicRoots.Has(string(root.Raw))
}

// bucketURL returns the URL of the bucket as the AWS SDK builds it. The host name matters, because it selects the
// certificate.
func bucketURL(store backupstrategy.Destination) string {
	endpoint, err := url.Parse(store.Endpoint)
	if err != nil {
		return store.Endpoint // The request will report the invalid URL.
	}

	hostIsIP := net.ParseIP(endpoint.Hostname()) != nil
	// A wildcard certificate does not cover a bucket name with a dot as a subdomain.
	dottedBucketOverTLS := endpoint.Scheme == "https" && strings.Contains(store.Bucket, ".")
	usesPathStyle := store.ForcePathStyle || hostIsIP || dottedBucketOverTLS
	if usesPathStyle {
		return endpoint.JoinPath(url.PathEscape(store.Bucket)).String()
	}

	endpoint.Host = store.Bucket + "." + endpoint.Host
	return endpoint.String()
}

// onlyToHTTPS follows the one redirect that keeps an S3 signature valid: from http to https on the same host.
func onlyToHTTPS(request *http.Request, via []*http.Request) error {
	from := via[len(via)-1].URL
	upgradesToHTTPS := from.Scheme == "http" && request.URL.Scheme == "https"
	sameHost := from.Hostname() == request.URL.Hostname()
	if upgradesToHTTPS && sameHost {
		return nil
	}
	return http.ErrUseLastResponse
}
