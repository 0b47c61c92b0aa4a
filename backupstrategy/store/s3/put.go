package s3

import (
	"context"
	"crypto/md5" //nolint:gosec // Content-MD5 is an S3 integrity header, not a security measure
	"encoding/base64"
	"io"
	"net/http"

	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"golang.org/x/sync/errgroup"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
)

// concurrentParts is the number of parts that Put uploads at once.
const concurrentParts = 4

// Put implements store.Store. It streams each part from the caller's body without buffering it. It does not use the
// SDK's upload managers, because they buffer parts, have their own checksum setting, and cannot send Content-MD5.
func (s *Store) Put(ctx context.Context, key string, c store.Content) error {
	var noLock store.Lock
	if c.Size <= s.config.PartSize {
		if err := s.putInOneRequest(ctx, key, c, noLock); err != nil {
			return s.convertError(ctx, http.MethodPut, key, err)
		}
		return nil
	}

	hasSize := func(info store.Info) bool { return info.Size == c.Size }
	sendParts := func(uploadID *string) ([]types.CompletedPart, error) { return s.putParts(ctx, key, uploadID, c) }

	if err := s.runMultipartUpload(ctx, key, c.Metadata, noLock, sendParts); err != nil {
		if !s.completedDespiteError(ctx, key, c.Metadata, hasSize, err) {
			return s.convertError(ctx, http.MethodPut, key, err)
		}
	}
	_, err := s.waitUntilReadable(ctx, key, hasSize)
	return err
}

// putInOneRequest writes an object without a multipart upload. Its error is not converted yet, so the caller must pass
// it to convertError.
func (s *Store) putInOneRequest(ctx context.Context, key string, content store.Content, lock store.Lock) error {
	body := io.NewSectionReader(content.Body, 0, content.Size)
	checksum, err := contentMD5(body)
	if err != nil {
		return err
	}

	lockMode, lockedUntil := lockHeaders(lock)
	_, err = s.client.PutObject(ctx, &awss3.PutObjectInput{
		Bucket:                    &s.config.Bucket,
		Key:                       &key,
		Body:                      body,
		ContentLength:             &content.Size,
		ContentMD5:                &checksum,
		Metadata:                  content.Metadata,
		ObjectLockMode:            lockMode,
		ObjectLockRetainUntilDate: lockedUntil,
	})
	return err
}

// putParts uploads the content as the parts of a multipart upload, several at once.
func (s *Store) putParts(
	ctx context.Context, key string, uploadID *string, content store.Content,
) ([]types.CompletedPart, error) {
	size := partSize(content.Size, s.config.PartSize)
	parts := make([]types.CompletedPart, divideRoundingUp(content.Size, size))

	group, groupCtx := errgroup.WithContext(ctx)
	group.SetLimit(concurrentParts)
	for i := range parts {
		group.Go(func() error {
			offset := int64(i) * size
			section := io.NewSectionReader(content.Body, offset, min(size, content.Size-offset))
			number := int32(i + 1) //nolint:gosec // at most maxParts

			etag, err := s.putPart(groupCtx, key, uploadID, number, section)
			if err != nil {
				return err
			}
			parts[i] = types.CompletedPart{ETag: etag, PartNumber: &number}
			return nil
		})
	}
	if err := group.Wait(); err != nil {
		return nil, err
	}
	return parts, nil
}

// partSize returns the wanted size of a part, unless the object would then exceed S3's limit on the number of parts. In
// that case it returns the smallest sufficient number of whole MiB.
func partSize(objectSize, wanted int64) int64 {
	const mebibyte = 1 << 20

	minimum := divideRoundingUp(objectSize, maxParts)
	if minimum <= wanted {
		return wanted
	}
	return divideRoundingUp(minimum, mebibyte) * mebibyte
}

func divideRoundingUp(dividend, divisor int64) int64 { return (dividend + divisor - 1) / divisor }

// contentMD5 returns the value of the header Content-MD5 for a body, and rewinds the body.
func contentMD5(body io.ReadSeeker) (string, error) {
	hash := md5.New() //nolint:gosec // see the import
	if _, err := io.Copy(hash, body); err != nil {
		return "", &localError{error: err}
	}
	if _, err := body.Seek(0, io.SeekStart); err != nil {
		return "", &localError{error: err}
	}
	return base64.StdEncoding.EncodeToString(hash.Sum(nil)), nil
}
