package s3

import (
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/aws/ratelimit"
	"github.com/aws/aws-sdk-go-v2/aws/retry"
	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
)

const maxBackoff = 5 * time.Second

// newRetryer returns the SDK's standard retryer with further checks. The first check with a definite answer decides
// whether an error is retried. The order is: the given checks, then isRetryable, then the SDK's own checks.
func newRetryer(maxAttempts int, firstChecks ...retry.IsErrorRetryable) aws.Retryer {
	commonChecks := []retry.IsErrorRetryable{retry.IsErrorRetryableFunc(isRetryable)}

	return retry.NewStandard(func(options *retry.StandardOptions) {
		options.MaxAttempts = maxAttempts
		options.MaxBackoff = maxBackoff
		// During a long outage, the SDK's shared retry budget would replace the real error with a quota error.
		options.RateLimiter = ratelimit.None
		options.Retryables = slices.Concat(firstChecks, commonChecks, options.Retryables)
	})
}

// withReadRetryer is the option for a request that only reads.
func (s *Store) withReadRetryer(options *awss3.Options) { options.Retryer = s.readRetryer }

// noRetryOnHeaderTimeout keeps the SDK from retrying a read if the store accepted the request but never responded. The
// callers retry on their own. Meanwhile they can release their slot, and report what they are waiting for.
func noRetryOnHeaderTimeout(err error) aws.Ternary {
	if parseResponse(err).received() {
		return aws.UnknownTernary
	}
	// The text is compared because net/http does not export this error.
	if strings.Contains(err.Error(), "timeout awaiting response headers") {
		return aws.FalseTernary
	}
	return aws.UnknownTernary
}

// isRetryable stops the retries of permanent errors. It also retries some errors that the SDK treats as final, such as
// a 429 or a part that was damaged in transit. Otherwise each such error would restart a large upload, which might then
// never finish.
func isRetryable(err error) aws.Ternary {
	if _, untrusted := describeTLSError(err); untrusted {
		return aws.FalseTernary
	}
	if isUploadGone(err) {
		return aws.FalseTernary
	}

	response := parseResponse(err)
	if !response.received() {
		return aws.UnknownTernary
	}
	// The verb affects only the advice, which is not needed here.
	const anyVerb = ""
	if _, sentinel := classify(anyVerb, response); errors.Is(sentinel, store.ErrUnavailable) {
		return aws.TrueTernary
	}
	return aws.UnknownTernary
}
