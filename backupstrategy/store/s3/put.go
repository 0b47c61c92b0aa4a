package s3

import (
	"context"
	"crypto/md5" //nolint:gosec // Content-MD5 is an S3 integrity header, not a security measure
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"golang.org/x/sync/errgroup"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
)

const (
	maxParts     = 10_000
	abortTimeout = 30 * time.Second
	// assemblyTimeout is how long a store may take to assemble the parts of an object.
	assemblyTimeout = 10 * time.Minute
	// writeCheckSuffix keeps the byte that Takes may store from being mistaken for the object that the caller will write.
	writeCheckSuffix = ".write-check"
)

// Put implements store.Store. It streams each part from the caller's body without buffering it. The SDK's upload managers are not used:
// they buffer parts, have their own checksum setting, and cannot send Content-MD5.
func (s *Store) Put(ctx context.Context, key string, c store.Content) error {
	if c.Size <= s.config.PartSize {
		if err := s.putOne(ctx, key, c, store.Lock{}); err != nil {
			return s.convertError(ctx, http.MethodPut, key, err)
		}
		return nil
	}
	hasSize := func(info store.Info) bool { return info.Size == c.Size }
	err := s.multipart(ctx, key, c.Metadata, store.Lock{}, func(upload *string) ([]types.CompletedPart, error) {
		return s.putParts(ctx, key, upload, c)
	})
	if err != nil && (!isUploadGone(err) || !s.alreadyStored(ctx, key, c.Metadata, hasSize)) {
		return s.convertError(ctx, http.MethodPut, key, err)
	}
	_, err = s.waitUntilReadable(ctx, key, hasSize)
	return err
}

// waitUntilReadable waits until a multipart upload can be read. If assembly outlasts the completion request, that request is retried, and
// versitygw acknowledges the retry while it is still working on the first.
func (s *Store) waitUntilReadable(ctx context.Context, key string, isUpload func(store.Info) bool) (store.Info, error) {
	for end := time.Now().Add(assemblyTimeout); ; {
		info, err := s.Head(ctx, key)
		switch {
		case err == nil && isUpload(info):
			return info, nil
		case err != nil && !errors.Is(err, store.ErrNotFound):
			return store.Info{}, err
		case time.Now().After(end):
			return store.Info{}, store.Failed(s.describeRequest(http.MethodPut, key), store.ErrUnavailable,
				fmt.Sprintf("all parts were accepted, but the object is still missing after %s", assemblyTimeout))
		}
		select {
		case <-ctx.Done():
		case <-time.After(time.Second):
		}
	}
}

// Takes checks that an object could be written, without storing one. It sends a wrong checksum, which stores reject only after they have
// checked permissions, policies and quotas. If a store ignores the checksum, the object is deleted again, so the key must be unused.
// If the response does not clearly blame the checksum, a real write decides.
func (s *Store) Takes(ctx context.Context, key string) error {
	sum, err := contentMD5(strings.NewReader("another body"))
	if err != nil {
		return err
	}
	once := func(o *awss3.Options) { o.Retryer = aws.NopRetryer{} }
	_, err = s.client.PutObject(ctx, &awss3.PutObjectInput{
		Bucket: &s.config.Bucket, Key: &key, Body: strings.NewReader("x"), ContentMD5: &sum,
	}, once)
	if err == nil {
		return s.Delete(ctx, key)
	}
	status, code, _ := parseResponse(err)
	if code == codeBadDigest {
		return nil
	}
	if status == 0 {
		return s.convertError(ctx, http.MethodPut, key, err)
	}
	return s.writeAndPurge(ctx, key+writeCheckSuffix)
}

// writeAndPurge stores one byte and deletes it again. The byte remains if the store refuses to delete it.
func (s *Store) writeAndPurge(ctx context.Context, key string) error {
	if err := s.Put(ctx, key, store.Content{Body: strings.NewReader("x"), Size: 1}); err != nil {
		return err
	}
	if err := s.purge(ctx, key); !isRefusal(err) {
		return err
	}
	return nil
}

func (s *Store) putOne(ctx context.Context, key string, c store.Content, lock store.Lock) error {
	body := io.NewSectionReader(c.Body, 0, c.Size)
	sum, err := contentMD5(body)
	if err != nil {
		return err
	}
	mode, until := lockHeaders(lock)
	_, err = s.client.PutObject(ctx, &awss3.PutObjectInput{
		Bucket: &s.config.Bucket, Key: &key, Body: body, ContentLength: &c.Size, ContentMD5: &sum, Metadata: c.Metadata,
		ObjectLockMode: mode, ObjectLockRetainUntilDate: until,
	})
	return err
}

// multipart starts a multipart upload, lets send upload the parts, and completes or aborts it.
func (s *Store) multipart(
	ctx context.Context, key string, metadata map[string]string, lock store.Lock, send func(upload *string) ([]types.CompletedPart, error),
) error {
	mode, until := lockHeaders(lock)
	started, err := s.client.CreateMultipartUpload(ctx, &awss3.CreateMultipartUploadInput{
		Bucket: &s.config.Bucket, Key: &key, Metadata: metadata, ObjectLockMode: mode, ObjectLockRetainUntilDate: until,
	})
	if err != nil {
		return err
	}
	parts, err := send(started.UploadId)
	if err == nil {
		_, err = s.client.CompleteMultipartUpload(ctx, &awss3.CompleteMultipartUploadInput{
			Bucket: &s.config.Bucket, Key: &key, UploadId: started.UploadId, MultipartUpload: &types.CompletedMultipartUpload{Parts: parts},
		})
	}
	if err != nil {
		s.abort(ctx, key, started.UploadId)
	}
	return err
}

func (s *Store) putParts(ctx context.Context, key string, upload *string, c store.Content) ([]types.CompletedPart, error) {
	size := partSize(c.Size, s.config.PartSize)
	parts := make([]types.CompletedPart, (c.Size+size-1)/size)
	group, groupCtx := errgroup.WithContext(ctx)
	group.SetLimit(defaultUploads)
	for i := range parts {
		group.Go(func() error {
			offset := int64(i) * size
			section := io.NewSectionReader(c.Body, offset, min(size, c.Size-offset))
			number := int32(i + 1) //nolint:gosec // at most maxParts
			etag, err := s.putPart(groupCtx, key, upload, number, section)
			parts[i] = types.CompletedPart{ETag: etag, PartNumber: &number}
			return err
		})
	}
	return parts, group.Wait()
}

func isUploadGone(err error) bool {
	_, code, _ := parseResponse(err)
	return code == codeNoSuchUpload
}

// alreadyStored reports whether the content is already stored. If the response to a completion request is lost, the retry finds no upload.
// Only metadata distinguishes the content from an earlier object, so it must differ whenever the content does.
func (s *Store) alreadyStored(ctx context.Context, key string, metadata map[string]string, isUpload func(store.Info) bool) bool {
	info, err := s.Head(ctx, key)
	return err == nil && len(metadata) > 0 && hasMetadata(info, metadata) && isUpload(info)
}

// hasMetadata ignores further metadata, which some stores add.
func hasMetadata(info store.Info, metadata map[string]string) bool {
	for key, value := range lowercaseKeys(metadata) {
		if info.Metadata[key] != value {
			return false
		}
	}
	return true
}

func (s *Store) putPart(ctx context.Context, key string, upload *string, number int32, body *io.SectionReader) (etag *string, err error) {
	sum, err := contentMD5(body)
	if err != nil {
		return nil, err
	}
	out, err := s.client.UploadPart(ctx, &awss3.UploadPartInput{
		Bucket: &s.config.Bucket, Key: &key, UploadId: upload, PartNumber: &number, Body: body,
		ContentLength: aws.Int64(body.Size()), ContentMD5: &sum,
	})
	if err != nil {
		return nil, err
	}
	return out.ETag, nil
}

// abort frees the parts of a failed upload, even if the caller's context is done, because nothing else would clean them up.
func (s *Store) abort(ctx context.Context, key string, upload *string) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), abortTimeout)
	defer cancel()
	_, _ = s.client.AbortMultipartUpload(ctx, &awss3.AbortMultipartUploadInput{Bucket: &s.config.Bucket, Key: &key, UploadId: upload})
}

// partSize increases the wanted size in steps of 1 MiB until the object fits S3's limit on the number of parts.
func partSize(object, wanted int64) int64 {
	const step = 1 << 20
	minimum := (object + maxParts - 1) / maxParts
	if minimum <= wanted {
		return wanted
	}
	return (minimum + step - 1) / step * step
}

func contentMD5(body io.ReadSeeker) (string, error) {
	h := md5.New() //nolint:gosec // see the import
	if _, err := io.Copy(h, body); err != nil {
		return "", &localError{err}
	}
	if _, err := body.Seek(0, io.SeekStart); err != nil {
		return "", &localError{err}
	}
	return base64.StdEncoding.EncodeToString(h.Sum(nil)), nil
}
