package s3

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
)

// Get implements store.Reader.
func (s *Store) Get(ctx context.Context, key string, r store.Range) (io.ReadCloser, error) {
	input := &awss3.GetObjectInput{VersionId: nilIfEmpty(r.Version)}
	if r.End > 0 {
		input.Range = aws.String(fmt.Sprintf("bytes=%d-%d", r.Offset, r.End-1))
	} else if r.Offset > 0 {
		input.Range = aws.String(fmt.Sprintf("bytes=%d-", r.Offset))
	}

	// The response outlives this call. The returned body cancels the request when it stalls or is closed.
	requestCtx, cancelRequest := context.WithCancelCause(ctx)
	output, err := s.sendGet(requestCtx, key, input)
	if err != nil {
		cancelRequest(nil)
		if objectIsEmpty := r.Offset == 0 && parseResponse(err).status == http.StatusRequestedRangeNotSatisfiable; objectIsEmpty {
			return http.NoBody, nil
		}
		return nil, s.convertReadError(ctx, http.MethodGet, key, r.Version, err)
	}
	body := newDownloadBody(ctx, cancelRequest, s, key, r.Offset, output.Body)

	if err := s.checkGetResponse(key, r, output); err != nil {
		_ = body.Close()
		return nil, err
	}
	return body, nil
}

func (s *Store) sendGet(ctx context.Context, key string, input *awss3.GetObjectInput) (*awss3.GetObjectOutput, error) {
	input.Bucket = &s.config.Bucket
	input.Key = &key
	return s.client.GetObject(ctx, input, s.withReadRetryer)
}

// checkGetResponse checks that a response starts at the wanted offset, and has the wanted ETag.
func (s *Store) checkGetResponse(key string, wanted store.Range, output *awss3.GetObjectOutput) error {
	if wanted.Offset > 0 {
		startsAtOffset := strings.HasPrefix(aws.ToString(output.ContentRange), fmt.Sprintf("bytes %d-", wanted.Offset))
		if !startsAtOffset {
			return store.Failed(s.describeRequest(http.MethodGet, key), store.ErrRefused,
				fmt.Sprintf("it ignores the range from byte %d", wanted.Offset))
		}
	}

	if etag := aws.ToString(output.ETag); etagsDiffer(wanted.ETag, etag) {
		return store.Failed(s.describeRequest(http.MethodGet, key), store.ErrChanged,
			fmt.Sprintf("its ETag was %s and is %s", wanted.ETag, s.redact(etag)))
	}
	return nil
}

// etagsDiffer compares ETags on the client. If-Match is not used, because SeaweedFS 3.97 to 3.99 rejects its own ETag
// for objects that were uploaded in chunks.
func etagsDiffer(wanted, got string) bool {
	if !isStrongETag(wanted) || !isStrongETag(got) {
		return false
	}
	return strings.Trim(wanted, `"`) != strings.Trim(got, `"`)
}

// isStrongETag reports whether an ETag can be compared. Proxies that compress responses produce weak ETags.
func isStrongETag(etag string) bool {
	return etag != "" && !strings.HasPrefix(etag, "W/")
}
