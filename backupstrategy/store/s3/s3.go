// Package s3 implements package store for S3.
//
// It sends SDK checksums only if an operation requires them, because stores other than AWS reject the SDK's default trailers. Uploads are
// protected by the signed sha256 of each body and by Content-MD5, which every store supports and Object Lock accepts. The caller must
// verify downloads against the recorded sha256, never against an ETag.
//
// The store's certificate is verified against the system roots, unless Config.Roots is set: see RootsWith.
package s3

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/aws/ratelimit"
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
	defaultAttempts = 4
	maxBackoff      = 5 * time.Second
	dialTimeout     = 10 * time.Second
	defaultStall    = time.Minute
	defaultPart     = 16 << 20
	defaultUploads  = 4
)

// Config identifies a bucket and how to access it.
type Config struct {
	Endpoint        string // scheme://host[:port]
	Bucket          string
	Region          string // empty means DefaultRegion
	ForcePathStyle  bool
	AccessKeyID     string
	SecretAccessKey string
	SessionToken    string // only for temporary credentials
	CredentialsFrom string // optional source of the credentials for messages, such as `Secret "x"`

	Roots       *x509.CertPool // nil means the system roots
	TrustAdvice string         // optional remedy for a certificate from an unknown CA, such as the setting that adds one
	PartSize    int64          // smaller objects use a single request; 0 means 16 MiB, and S3 requires at least 5 MiB
	Stall       time.Duration  // timeout for a response, and for a transfer without progress; 0 means one minute
	MaxAttempts int            // per request; 0 means 4
}

// Store is one bucket.
type Store struct {
	client      *awss3.Client
	config      Config
	endpoint    url.URL // empty if config.Endpoint is invalid
	readRetryer aws.Retryer
}

var _ store.Store = (*Store)(nil)

// New returns a Store. It sends no request.
func New(c Config) *Store { return newPool(c.Roots, c.Stall, storeIdleTimeout).New(c) }

// Pool holds the connections of several Stores, so that their number does not grow with that of buckets and credentials.
type Pool struct {
	client *http.Client
	roots  *x509.CertPool
	stall  time.Duration
}

// NewPool returns a Pool. Its arguments replace the Roots and Stall of each Config.
func NewPool(roots *x509.CertPool, stall time.Duration) *Pool {
	return newPool(roots, stall, poolIdleTimeout)
}

func newPool(roots *x509.CertPool, stall, idle time.Duration) *Pool {
	stall = cmp.Or(stall, defaultStall)
	return &Pool{client: httpClient(Config{Roots: roots, Stall: stall}, idle), roots: roots, stall: stall}
}

// New returns a Store that uses the Pool's connections. It sends no request.
func (p *Pool) New(c Config) *Store {
	c.Region, c.PartSize = cmp.Or(c.Region, DefaultRegion), cmp.Or(c.PartSize, defaultPart)
	c.Roots, c.Stall, c.MaxAttempts = p.roots, p.stall, cmp.Or(c.MaxAttempts, defaultAttempts)
	s := &Store{config: c, readRetryer: retryer(c, retry.IsErrorRetryableFunc(noRetryOnHeaderTimeout)), client: awss3.New(awss3.Options{
		BaseEndpoint:               aws.String(c.Endpoint),
		Region:                     c.Region,
		UsePathStyle:               c.ForcePathStyle,
		Credentials:                credentials.NewStaticCredentialsProvider(c.AccessKeyID, c.SecretAccessKey, c.SessionToken),
		RequestChecksumCalculation: aws.RequestChecksumCalculationWhenRequired,
		ResponseChecksumValidation: aws.ResponseChecksumValidationWhenRequired,
		HTTPClient:                 p.client,
		Logger:                     logging.Nop{},
		Retryer:                    retryer(c),
		APIOptions:                 []func(*middleware.Stack) error{leaveEncodingUnsigned},
	})}
	if endpoint, err := url.Parse(c.Endpoint); err == nil {
		s.endpoint = *endpoint
	}
	return s
}

func retryer(c Config, first ...retry.IsErrorRetryable) aws.Retryer {
	return retry.NewStandard(func(o *retry.StandardOptions) {
		o.MaxAttempts, o.MaxBackoff = c.MaxAttempts, maxBackoff
		// During a long outage, the SDK's shared retry budget would replace the real error with a quota error.
		o.RateLimiter = ratelimit.None
		o.Retryables = append(append(first, retry.IsErrorRetryableFunc(isRetryable)), o.Retryables...)
	})
}

// noRetryOnHeaderTimeout stops retrying reads from a store that accepts requests but never responds. Callers retry on their own, and
// meanwhile release their slot and report what they are waiting for.
func noRetryOnHeaderTimeout(err error) aws.Ternary {
	// net/http does not export this error.
	if status, _, _ := parseResponse(err); status == 0 && strings.Contains(err.Error(), "timeout awaiting response headers") {
		return aws.FalseTernary
	}
	return aws.UnknownTernary
}

func (s *Store) withReadRetryer(o *awss3.Options) { o.Retryer = s.readRetryer }

// isRetryable stops retries of permanent errors, and retries some that the SDK treats as final, such as a 429 or a part damaged in transit.
// A large upload that restarted for each of them might never finish.
func isRetryable(err error) aws.Ternary {
	if _, untrusted := describeTLSError(err); untrusted {
		return aws.FalseTernary
	}
	status, code, _ := parseResponse(err)
	if code == codeNoSuchUpload {
		return aws.FalseTernary // the upload is gone
	}
	if status != 0 {
		if _, sentinel := classify("", status, code); errors.Is(sentinel, store.ErrUnavailable) {
			return aws.TrueTernary
		}
	}
	return aws.UnknownTernary
}

// Get implements store.Reader.
func (s *Store) Get(ctx context.Context, key string, r store.Range) (io.ReadCloser, error) {
	in := &awss3.GetObjectInput{VersionId: optional(r.Version)}
	if r.Offset > 0 {
		in.Range = aws.String(fmt.Sprintf("bytes=%d-", r.Offset))
	}
	// The body outlives this call, so its context is cancelled by the body.
	bodyCtx, cancel := context.WithCancelCause(ctx)
	out, err := s.get(bodyCtx, key, in)
	if err != nil {
		cancel(nil)
		return nil, s.convertReadError(ctx, http.MethodGet, key, r.Version, err)
	}
	content := newBody(ctx, cancel, s, key, r.Offset, out.Body)
	if r.Offset > 0 && !strings.HasPrefix(aws.ToString(out.ContentRange), fmt.Sprintf("bytes %d-", r.Offset)) {
		_ = content.Close()
		return nil, store.Failed(s.describeRequest(http.MethodGet, key), store.ErrRefused,
			fmt.Sprintf("it ignores the range from byte %d", r.Offset))
	}
	if got := aws.ToString(out.ETag); etagsDiffer(r.ETag, got) {
		_ = content.Close()
		return nil, store.Failed(s.describeRequest(http.MethodGet, key), store.ErrChanged,
			fmt.Sprintf("its ETag was %s and is %s", r.ETag, s.redact(got)))
	}
	return content, nil
}

// etagsDiffer compares ETags on the client. If-Match is not used, because SeaweedFS 3.97 to 3.99 rejects its own ETag for objects that were
// uploaded in chunks. Weak ETags, which compressing proxies produce, are not compared.
func etagsDiffer(wanted, got string) bool {
	for _, tag := range []string{wanted, got} {
		if tag == "" || strings.HasPrefix(tag, "W/") {
			return false
		}
	}
	return strings.Trim(wanted, `"`) != strings.Trim(got, `"`)
}

func (s *Store) get(ctx context.Context, key string, in *awss3.GetObjectInput) (*awss3.GetObjectOutput, error) {
	in.Bucket, in.Key = &s.config.Bucket, &key
	return s.client.GetObject(ctx, in, s.withReadRetryer)
}

// Delete implements store.Store.
func (s *Store) Delete(ctx context.Context, key string) error {
	_, err := s.client.DeleteObject(ctx, &awss3.DeleteObjectInput{Bucket: &s.config.Bucket, Key: &key})
	if err == nil || isNotFound(err) {
		return nil
	}
	return s.convertError(ctx, http.MethodDelete, key, err)
}

func (s *Store) describeRequest(verb, key string) string {
	return fmt.Sprintf("%s s3://%s/%s at %s", verb, s.config.Bucket, key, s.config.Endpoint)
}

func lowercaseKeys(m map[string]string) map[string]string {
	out := make(map[string]string, len(m))
	for k, v := range m {
		out[strings.ToLower(k)] = v
	}
	return out
}
