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
// versions from an earlier Delete. If the store refuses to delete a version, it hides the object and returns a HiddenError.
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
		err = s.DeleteVersion(ctx, key, version)
		if err == nil {
			continue
		}
		if !isRefusal(err) {
			return err
		}
		if !hidden {
			if err := s.Delete(ctx, key); err != nil {
				return err
			}
		}
		return &store.HiddenError{Err: fmt.Errorf("the bucket keeps versions, and version %s is only hidden: %w", version, err)}
	}
	return store.Failed(s.describeRequest(http.MethodDelete, key), store.ErrRefused,
		fmt.Sprintf("versions remain after %d were deleted", maxVersions))
}

// currentVersion returns the ID of the latest version or delete marker. It is empty if the bucket is not versioned.
func (s *Store) currentVersion(ctx context.Context, key string) (version string, hidden bool, err error) {
	out, failure := s.sendHead(ctx, key, "")
	if failure == nil {
		return aws.ToString(out.VersionId), false, nil
	}
	if marker := deleteMarkerOf(failure); marker != "" {
		return marker, true, nil
	}
	out, err = s.resolveFailedHead(ctx, key, "", failure)
	if err == nil {
		return aws.ToString(out.VersionId), false, nil
	}
	if !errors.Is(err, store.ErrNotFound) {
		return "", false, err
	}
	marker, listErr := s.findDeleteMarker(ctx, key)
	if listErr != nil {
		return "", false, listErr
	}
	if marker == "" {
		return "", false, err
	}
	return marker, true, nil
}

// deleteMarkerOf returns the ID of the delete marker that a 404 names, if any.
func deleteMarkerOf(err error) string {
	response, ok := errors.AsType[*smithyhttp.ResponseError](err)
	if !ok || response.Response == nil || response.Response.StatusCode != http.StatusNotFound {
		return ""
	}
	return response.Response.Header.Get("X-Amz-Version-Id")
}

// findDeleteMarker is for stores that omit the marker from HEAD, such as versitygw. It returns "" if there is none, or if the store or the
// credentials do not list versions.
func (s *Store) findDeleteMarker(ctx context.Context, key string) (string, error) {
	out, err := s.client.ListObjectVersions(ctx, &awss3.ListObjectVersionsInput{Bucket: &s.config.Bucket, Prefix: &key}, s.withReadRetryer)
	if err != nil {
		err = s.convertError(ctx, verbList, key, err)
		if isRefusal(err) || errors.Is(err, store.ErrNotFound) {
			return "", nil
		}
		return "", err
	}
	for _, m := range out.DeleteMarkers {
		if aws.ToString(m.Key) == key && aws.ToBool(m.IsLatest) {
			return aws.ToString(m.VersionId), nil
		}
	}
	return "", nil
}
