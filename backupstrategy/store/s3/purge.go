package s3

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/aws/aws-sdk-go-v2/aws"
	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
)

// maxVersions limits Purge on a store that acknowledges deletions without performing them. A key has only a few versions.
const maxVersions = 100

var (
	_ store.Purger         = (*Store)(nil)
	_ store.VersionChecker = (*Store)(nil)
)

// KeepsVersions implements store.VersionChecker. While versioning is suspended, the version of a new object is "null".
func (s *Store) KeepsVersions(ctx context.Context, key string) (bool, error) {
	version, _, err := s.currentVersion(ctx, key)
	return version != "", err
}

// Purge implements store.Purger. It deletes the current version of the key until none is left, including delete markers, which may hide
// versions from an earlier Delete. If a version cannot be deleted, it hides the object and returns a HiddenError.
func (s *Store) Purge(ctx context.Context, key string) error {
	err := s.purge(ctx, key)
	if err == nil || errors.As(err, new(*store.HiddenError)) {
		s.abortUploads(ctx, key)
	}
	return err
}

// abortUploads aborts interrupted multipart uploads of the key, whose parts use space but appear in no object listing. It is best effort,
// because the store or the permissions may not allow it.
func (s *Store) abortUploads(ctx context.Context, key string) {
	out, err := s.client.ListMultipartUploads(ctx, &awss3.ListMultipartUploadsInput{Bucket: &s.config.Bucket, Prefix: &key})
	if err != nil {
		return
	}
	for _, upload := range out.Uploads {
		if aws.ToString(upload.Key) == key {
			s.abort(ctx, key, upload.UploadId)
		}
	}
}

func (s *Store) purge(ctx context.Context, key string) error {
	for range maxVersions {
		version, hidden, err := s.currentVersion(ctx, key)
		switch {
		case errors.Is(err, store.ErrNotFound):
			return nil
		case errors.Is(err, store.ErrForbidden):
			return s.Delete(ctx, key) // without s3:ListBucket, a missing object looks like this
		case err != nil:
			return err
		case version == "":
			return s.Delete(ctx, key)
		}
		_, err = s.client.DeleteObject(ctx, &awss3.DeleteObjectInput{Bucket: &s.config.Bucket, Key: &key, VersionId: &version})
		if err == nil || isNotFound(err) {
			continue
		}
		if !hidden {
			if err := s.Delete(ctx, key); err != nil {
				return err
			}
		}
		err = s.convertError(ctx, http.MethodDelete, key, err)
		return &store.HiddenError{Err: fmt.Errorf("the bucket keeps versions, and version %s is only hidden: %w", version, err)}
	}
	return store.Failed(s.describeRequest(http.MethodDelete, key), store.ErrRefused,
		fmt.Sprintf("versions remain after %d were deleted", maxVersions))
}

// currentVersion returns the ID of the latest version or delete marker. It is empty if the bucket is not versioned.
func (s *Store) currentVersion(ctx context.Context, key string) (version string, hidden bool, err error) {
	out, err := s.client.HeadObject(ctx, &awss3.HeadObjectInput{Bucket: &s.config.Bucket, Key: &key}, s.withReadRetryer)
	if err == nil {
		return aws.ToString(out.VersionId), false, nil
	}
	var response *smithyhttp.ResponseError
	if errors.As(err, &response) && response.Response != nil && response.Response.StatusCode == http.StatusNotFound {
		marker := response.Response.Header.Get("X-Amz-Version-Id")
		if marker == "" {
			marker = s.findDeleteMarker(ctx, key)
		}
		if marker != "" {
			return marker, true, nil
		}
	}
	_, err = s.Head(ctx, key) // Head classifies the error
	return "", false, err
}

// findDeleteMarker is for stores that omit the marker from HEAD, such as versitygw. It returns "" if there is none or listing fails.
func (s *Store) findDeleteMarker(ctx context.Context, key string) string {
	out, err := s.client.ListObjectVersions(ctx, &awss3.ListObjectVersionsInput{Bucket: &s.config.Bucket, Prefix: &key}, s.withReadRetryer)
	if err != nil {
		return ""
	}
	for _, m := range out.DeleteMarkers {
		if aws.ToString(m.Key) == key && aws.ToBool(m.IsLatest) {
			return aws.ToString(m.VersionId)
		}
	}
	return ""
}
