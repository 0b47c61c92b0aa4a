package s3

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
)

const (
	// maxParts is S3's limit on the number of parts in one upload.
	maxParts     = 10_000
	abortTimeout = 30 * time.Second
	// assemblyTimeout is how long a store may take to assemble the parts of an object.
	assemblyTimeout      = 10 * time.Minute
	assemblyPollInterval = time.Second
)

// runMultipartUpload starts a multipart upload, lets sendParts upload the parts, and completes the upload. After a
// failure it aborts the upload. Its error is not converted yet, so the caller must pass it to convertError.
func (s *Store) runMultipartUpload(
	ctx context.Context, key string, metadata map[string]string, lock store.Lock,
	sendParts func(uploadID *string) ([]types.CompletedPart, error),
) error {
	lockMode, lockedUntil := lockHeaders(lock)
	started, err := s.client.CreateMultipartUpload(ctx, &awss3.CreateMultipartUploadInput{
		Bucket:                    &s.config.Bucket,
		Key:                       &key,
		Metadata:                  metadata,
		ObjectLockMode:            lockMode,
		ObjectLockRetainUntilDate: lockedUntil,
	})
	if err != nil {
		return err
	}

	parts, err := sendParts(started.UploadId)
	if err != nil {
		s.abortUpload(ctx, key, started.UploadId)
		return err
	}

	_, err = s.client.CompleteMultipartUpload(ctx, &awss3.CompleteMultipartUploadInput{
		Bucket:          &s.config.Bucket,
		Key:             &key,
		UploadId:        started.UploadId,
		MultipartUpload: &types.CompletedMultipartUpload{Parts: parts},
	})
	if err != nil {
		s.abortUpload(ctx, key, started.UploadId)
		return err
	}
	return nil
}

func (s *Store) putPart(
	ctx context.Context, key string, uploadID *string, number int32, body *io.SectionReader,
) (etag *string, err error) {
	checksum, err := contentMD5(body)
	if err != nil {
		return nil, err
	}

	output, err := s.client.UploadPart(ctx, &awss3.UploadPartInput{
		Bucket:        &s.config.Bucket,
		Key:           &key,
		UploadId:      uploadID,
		PartNumber:    &number,
		Body:          body,
		ContentLength: aws.Int64(body.Size()),
		ContentMD5:    &checksum,
	})
	if err != nil {
		return nil, err
	}
	return output.ETag, nil
}

// completedDespiteError reports whether an upload that has returned an error has stored its object after all. If the
// response to the completion request is lost, the retry of that request finds no upload, although the object exists.
//
// Only the metadata distinguishes the new object from an earlier object with the same key. The metadata must therefore
// differ whenever the content does, and an upload without metadata never counts as completed.
func (s *Store) completedDespiteError(
	ctx context.Context, key string, metadata map[string]string, isUploadedObject func(store.Info) bool,
	uploadErr error,
) bool {
	if !isUploadGone(uploadErr) {
		return false
	}
	info, err := s.Head(ctx, key)
	if err != nil {
		return false
	}

	identifiedByMetadata := len(metadata) > 0 && hasMetadata(info, metadata)
	return identifiedByMetadata && isUploadedObject(info)
}

// hasMetadata reports whether an object has the given metadata. It ignores further metadata, which some stores add.
func hasMetadata(info store.Info, metadata map[string]string) bool {
	for key, value := range lowercaseKeys(metadata) {
		if info.Metadata[key] != value {
			return false
		}
	}
	return true
}

// waitUntilReadable waits until the object of a completed upload can be read. If the assembly of the parts outlasts the
// completion request, that request is retried. versitygw then acknowledges the retry while it is still assembling.
func (s *Store) waitUntilReadable(
	ctx context.Context, key string, isUploadedObject func(store.Info) bool,
) (store.Info, error) {
	deadline := time.Now().Add(assemblyTimeout)
	for {
		info, err := s.Head(ctx, key)
		if err != nil && !errors.Is(err, store.ErrNotFound) {
			return store.Info{}, err
		}
		exists := err == nil
		if exists && isUploadedObject(info) {
			return info, nil
		}
		if time.Now().After(deadline) {
			return store.Info{}, store.Failed(s.describeRequest(http.MethodPut, key), store.ErrUnavailable,
				fmt.Sprintf("all parts were accepted, but the object is still missing after %s", assemblyTimeout))
		}

		// If the context is done, the next Head returns that as its error.
		select {
		case <-ctx.Done():
		case <-time.After(assemblyPollInterval):
		}
	}
}

// abortUpload frees the parts of a failed upload. It does so even if the caller's context is done, because nothing else
// would clean them up.
func (s *Store) abortUpload(ctx context.Context, key string, uploadID *string) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), abortTimeout)
	defer cancel()

	input := &awss3.AbortMultipartUploadInput{Bucket: &s.config.Bucket, Key: &key, UploadId: uploadID}
	_, _ = s.client.AbortMultipartUpload(ctx, input)
}

// abortInterruptedUploads aborts all multipart uploads of a key. Their parts use space, but appear in no listing of
// objects. It ignores errors, because the store or the permissions may not allow these requests.
func (s *Store) abortInterruptedUploads(ctx context.Context, key string) {
	input := &awss3.ListMultipartUploadsInput{Bucket: &s.config.Bucket, Prefix: &key}
	output, err := s.client.ListMultipartUploads(ctx, input)
	if err != nil {
		return
	}
	for _, upload := range output.Uploads {
		if aws.ToString(upload.Key) == key {
			s.abortUpload(ctx, key, upload.UploadId)
		}
	}
}
