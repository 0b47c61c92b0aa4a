package s3

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
)

// OperatorRangeBytes is the size of the ranges in which the etcd-operator downloads a snapshot. It needs a second
// range, and sends If-Match, only for a larger snapshot.
const OperatorRangeBytes = 5 << 20

// operatorBodyAttempts is how often the operator requests a range whose transfer breaks off.
const operatorBodyAttempts = 4

// DownloadError says how far TryOperatorDownload got.
type DownloadError struct {
	// NoResponse means that the connection failed, or that the store did not respond.
	NoResponse bool
	// SecondRange means that only the second range has failed.
	SecondRange bool
	Err         error
}

func (e *DownloadError) Error() string { return e.Err.Error() }

// Unwrap returns the error of the request.
func (e *DownloadError) Unwrap() error { return e.Err }

// TryOperatorDownload sends the first three requests with which the etcd-operator downloads a snapshot: a HEAD, the
// first range, and a second range with If-Match. If the object fits into one range, the second range is its second
// half. The content is discarded. The result is nil if all requests have succeeded.
func (s *Store) TryOperatorDownload(ctx context.Context, key string) *DownloadError {
	head := &awss3.HeadObjectInput{Bucket: &s.config.Bucket, Key: &key}
	info, headErr := s.client.HeadObject(ctx, head, withOperatorHeaders)
	// A refusal of a HEAD has no body that would explain it, so the GET is sent too.
	if headErr != nil && !needsErrorBody(headErr) {
		return s.downloadError(ctx, http.MethodHead, key, headErr)
	}

	first, err := s.readRange(ctx, key, 0, nil)
	if err != nil {
		return s.downloadError(ctx, http.MethodGet, key, err)
	}
	if headErr != nil {
		return s.downloadError(ctx, http.MethodHead, key, headErr)
	}

	offset := int64(OperatorRangeBytes)
	if size := aws.ToInt64(info.ContentLength); size <= OperatorRangeBytes {
		offset = size / 2
	}
	return s.trySecondRange(ctx, key, offset, aws.ToString(first.ETag))
}

// trySecondRange requests a range on the condition that the object still has the ETag of the first range.
func (s *Store) trySecondRange(ctx context.Context, key string, offset int64, etag string) *DownloadError {
	refused := func(detail string) *DownloadError {
		err := store.Failed(s.describeRequest(http.MethodGet, key), store.ErrRefused, detail)
		return &DownloadError{SecondRange: true, Err: err}
	}

	second, err := s.readRange(ctx, key, offset, nilIfEmpty(etag))
	if hasStatus(err, http.StatusPreconditionFailed) {
		return refused("status 412 for If-Match with the ETag that it has just returned " +
			"(SeaweedFS 3.97 to 3.99 and proxies that rewrite ETags do that: upgrade the store, or correct the proxy)")
	}
	if err != nil {
		failure := s.downloadError(ctx, http.MethodGet, key, err)
		failure.SecondRange = true
		return failure
	}
	if !strings.HasPrefix(aws.ToString(second.ContentRange), fmt.Sprintf("bytes %d-", offset)) {
		return refused(fmt.Sprintf("it ignores the range from byte %d", offset))
	}
	return nil
}

// readRange reads one range, and returns the response without its body. etag may be nil.
func (s *Store) readRange(ctx context.Context, key string, offset int64, etag *string) (*awss3.GetObjectOutput, error) {
	request := &awss3.GetObjectInput{
		Bucket:  &s.config.Bucket,
		Key:     &key,
		Range:   aws.String(fmt.Sprintf("bytes=%d-%d", offset, offset+OperatorRangeBytes-1)),
		IfMatch: etag,
	}
	for attempt := 1; ; attempt++ {
		response, err := s.client.GetObject(ctx, request, withOperatorHeaders)
		if err != nil {
			return nil, err
		}

		// A store that ignores the range sends the whole object.
		_, err = io.Copy(io.Discard, io.LimitReader(response.Body, OperatorRangeBytes))
		_ = response.Body.Close()
		if err == nil {
			return response, nil
		}
		if attempt == operatorBodyAttempts {
			return nil, &brokenTransferError{err}
		}
	}
}

// brokenTransferError is a failure to read the body of a response.
type brokenTransferError struct{ error }

func (s *Store) downloadError(ctx context.Context, verb, key string, err error) *DownloadError {
	_, untrusted := describeTLSError(err)
	_, transferBegan := errors.AsType[*brokenTransferError](err)
	return &DownloadError{
		NoResponse: hasStatus(err, 0) && !untrusted && !transferBegan,
		Err:        s.convertError(ctx, verb, key, err),
	}
}

// withOperatorHeaders undoes this package's workarounds for stores and proxies. The operator has the SDK's defaults: it
// signs Accept-Encoding, and asks for the object's checksum.
func withOperatorHeaders(o *awss3.Options) {
	o.APIOptions = nil
	o.ResponseChecksumValidation = aws.ResponseChecksumValidationWhenSupported
}

// hasStatus reports whether a request has failed with an HTTP status. 0 stands for no response.
func hasStatus(err error, wanted int) bool {
	if err == nil {
		return false
	}
	return parseResponse(err).status == wanted
}
