// Package s3 implements package store for S3.
//
// It sends the SDK's checksums only if an operation requires them, because stores other than AWS reject the SDK's
// default trailers. Uploads are protected by the signed sha256 of each body, and by Content-MD5. Every store supports
// Content-MD5, and Object Lock accepts it. The caller must verify downloads against the recorded sha256, and never
// against an ETag.
//
// The store's certificate is verified against the system roots, unless Config.Roots is set. RootsWith adds a CA bundle
// to the system roots.
package s3

import (
	"cmp"
	"context"
	"crypto/x509"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/aws/retry"
	"github.com/aws/aws-sdk-go-v2/credentials"
	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go/logging"
	"github.com/aws/smithy-go/middleware"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
)

// DefaultRegion is used if no region is configured. Stores other than AWS accept any region.
const DefaultRegion = "us-east-1"

const (
	defaultMaxAttempts = 4
	defaultStall       = time.Minute
	defaultPartSize    = 16 << 20
)

// Config identifies a bucket and how to access it.
type Config struct {
	// Endpoint has the form scheme://host[:port].
	Endpoint string
	Bucket   string
	// Region defaults to DefaultRegion.
	Region          string
	ForcePathStyle  bool
	AccessKeyID     string
	SecretAccessKey string
	// SessionToken is set only for temporary credentials.
	SessionToken string
	// CredentialsFrom names the source of the credentials in messages, such as `Secret "x"`. It is optional.
	CredentialsFrom string

	// Roots are the trusted CAs. Nil means the system roots.
	Roots *x509.CertPool
	// ExtraCAs are PEM certificates that only this Store trusts, in addition to Roots. Anything else in it is ignored.
	ExtraCAs string
	// SkipVerify accepts any certificate.
	SkipVerify bool
	// TrustAdvice is the remedy for a certificate from an unknown CA, such as the setting that adds a CA. It is
	// optional.
	TrustAdvice string
	// PartSize is the size of the parts of an upload. A smaller object is written with a single request. It defaults to
	// 16 MiB, and S3 requires at least 5 MiB.
	PartSize int64
	// Stall is the timeout for a response, and for a transfer without progress. It defaults to one minute.
	Stall time.Duration
	// MaxAttempts is the number of attempts for each request. It defaults to 4.
	MaxAttempts int
}

// Store is one bucket.
type Store struct {
	client *awss3.Client
	config Config
	// endpoint is the parsed config.Endpoint. It is empty if that is not a valid URL.
	endpoint url.URL
	// readRetryer replaces the client's retryer for requests that only read.
	readRetryer aws.Retryer
}

var _ store.Store = (*Store)(nil)

// New returns a Store. It sends no request.
func New(c Config) *Store { return newPool(c.Roots, c.Stall, storeIdleTimeout).New(c) }

// Pool holds the connections of several Stores, so that the number of connections does not grow with the number of
// buckets and credentials.
type Pool struct {
	client *http.Client
	roots  *x509.CertPool
	stall  time.Duration
}

// NewPool returns a Pool. Its arguments replace the Roots and Stall of each Config.
func NewPool(roots *x509.CertPool, stall time.Duration) *Pool {
	return newPool(roots, stall, poolIdleTimeout)
}

func newPool(roots *x509.CertPool, stall, idleTimeout time.Duration) *Pool {
	stall = cmp.Or(stall, defaultStall)
	return &Pool{client: newHTTPClient(Config{Roots: roots}.tlsConfig(), stall, idleTimeout), roots: roots, stall: stall}
}

// New returns a Store that uses the Pool's connections. It sends no request. A Store that trusts more than the Pool
// gets connections of its own, so that no other Store sends its requests to a server that it would reject.
func (p *Pool) New(c Config) *Store {
	c.Region = cmp.Or(c.Region, DefaultRegion)
	c.PartSize = cmp.Or(c.PartSize, defaultPartSize)
	c.MaxAttempts = cmp.Or(c.MaxAttempts, defaultMaxAttempts)
	c.Roots = p.roots
	c.Stall = p.stall
	httpClient := p.client
	if c.ExtraCAs != "" || c.SkipVerify {
		httpClient = newHTTPClient(c.tlsConfig(), p.stall, storeIdleTimeout)
	}

	staticCredentials := credentials.NewStaticCredentialsProvider(c.AccessKeyID, c.SecretAccessKey, c.SessionToken)
	client := awss3.New(awss3.Options{
		BaseEndpoint:               aws.String(c.Endpoint),
		Region:                     c.Region,
		UsePathStyle:               c.ForcePathStyle,
		Credentials:                staticCredentials,
		RequestChecksumCalculation: aws.RequestChecksumCalculationWhenRequired,
		ResponseChecksumValidation: aws.ResponseChecksumValidationWhenRequired,
		HTTPClient:                 wholeResponses{client: httpClient, stall: p.stall},
		Logger:                     logging.Nop{},
		Retryer:                    newRetryer(c.MaxAttempts),
		APIOptions:                 []func(*middleware.Stack) error{leaveEncodingUnsigned},
	})

	s := &Store{
		client:      client,
		config:      c,
		readRetryer: newRetryer(c.MaxAttempts, retry.IsErrorRetryableFunc(noRetryOnHeaderTimeout)),
	}
	if endpoint, err := url.Parse(c.Endpoint); err == nil {
		s.endpoint = *endpoint
	}
	return s
}

// Delete implements store.Store.
func (s *Store) Delete(ctx context.Context, key string) error {
	_, err := s.deleteObject(ctx, key, nil)
	return err
}

// deleteObject deletes an object, or only one of its versions if the version is not nil. A missing object or version is
// not an error. It reports whether the store has added or deleted a delete marker.
func (s *Store) deleteObject(ctx context.Context, key string, version *string) (isDeleteMarker bool, err error) {
	input := &awss3.DeleteObjectInput{Bucket: &s.config.Bucket, Key: &key, VersionId: version}
	output, err := s.client.DeleteObject(ctx, input)
	if parseResponse(err).isNotFound() {
		return false, nil
	}
	if err != nil {
		return false, s.convertError(ctx, http.MethodDelete, key, err)
	}
	return aws.ToBool(output.DeleteMarker), nil
}

// describeRequest names a request in messages.
func (s *Store) describeRequest(verb, key string) string {
	return fmt.Sprintf("%s s3://%s/%s at %s", verb, s.config.Bucket, key, s.config.Endpoint)
}

func lowercaseKeys(metadata map[string]string) map[string]string {
	lowercased := make(map[string]string, len(metadata))
	for key, value := range metadata {
		lowercased[strings.ToLower(key)] = value
	}
	return lowercased
}

// nilIfEmpty returns the value for an optional field of a request. The SDK leaves out a field that is nil.
func nilIfEmpty(value string) *string {
	if value == "" {
		return nil
	}
	return &value
}
