package s3

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/aws/aws-sdk-go-v2/aws"
	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
)

// maxPurgedVersions limits Purge on a store that acknowledges deletions without performing them. A key normally has
// only a few versions.
const maxPurgedVersions = 100

var (
	_ store.Purger         = (*Store)(nil)
	_ store.VersionChecker = (*Store)(nil)
)

// KeepsVersions implements store.VersionChecker. While versioning is suspended, a new object has the version ID "null",
// which counts as a version here.
func (s *Store) KeepsVersions(ctx context.Context, key string) (bool, error) {
	version, _, err := s.currentVersion(ctx, key)
	if err != nil {
		return false, err
	}
	return version != "", nil
}

// Purge implements store.Purger. It deletes all versions of the key, and aborts the key's interrupted uploads. If the
// store refuses to delete a version, Purge hides the object, and returns a HiddenError.
func (s *Store) Purge(ctx context.Context, key string) error {
	err := s.deleteAllVersions(ctx, key)
	if err != nil && !errors.As(err, new(*store.HiddenError)) {
		return err
	}
	s.abortInterruptedUploads(ctx, key)
	return err
}

// deleteAllVersions deletes the current version of a key until no version is left. That includes delete markers,
// because they may hide versions that an earlier Delete has left. If the store refuses to delete a version, the object
// is hidden instead, and the error is a store.HiddenError.
func (s *Store) deleteAllVersions(ctx context.Context, key string) error {
	for range maxPurgedVersions {
		version, isDeleteMarker, err := s.currentVersion(ctx, key)
		if errors.Is(err, store.ErrNotFound) {
			return nil
		}
		if errors.Is(err, store.ErrForbidden) {
			return s.deleteUnreadable(ctx, key, err)
		}
		if err != nil {
			return err
		}
		if unversioned := version == ""; unversioned {
			return s.Delete(ctx, key)
		}

		err = s.DeleteVersion(ctx, key, version)
		if isRefusal(err) {
			return s.hideObject(ctx, key, version, isDeleteMarker, err)
		}
		if err != nil {
			return err
		}
	}
	return store.Failed(s.describeRequest(http.MethodDelete, key), store.ErrRefused,
		fmt.Sprintf("versions remain after %d were deleted", maxPurgedVersions))
}

// deleteUnreadable deletes an object whose version the credentials may not read. Without s3:ListBucket, that includes a
// missing object. If the store answers with a delete marker, versions may remain, and the error is a HiddenError.
func (s *Store) deleteUnreadable(ctx context.Context, key string, denial error) error {
	addedMarker, err := s.deleteObject(ctx, key, nil)
	if err != nil {
		return err
	}
	if !addedMarker {
		return nil
	}
	cause := fmt.Errorf("the bucket keeps versions, and the object may only be hidden: %w", denial)
	return &store.HiddenError{Err: cause}
}

// hideObject is the fallback when the store has refused to delete the current version. It makes sure that a delete
// marker hides the object, and returns a HiddenError with the refusal.
func (s *Store) hideObject(ctx context.Context, key, version string, alreadyHidden bool, refusal error) error {
	if !alreadyHidden {
		if err := s.Delete(ctx, key); err != nil {
			return err
		}
	}
	cause := fmt.Errorf("the bucket keeps versions, and version %s is only hidden: %w", version, refusal)
	return &store.HiddenError{Err: cause}
}

// currentVersion returns the ID of a key's latest version or delete marker. The ID is empty if the bucket is not
// versioned. The error wraps store.ErrNotFound if the key has neither.
func (s *Store) currentVersion(ctx context.Context, key string) (version string, isDeleteMarker bool, err error) {
	output, headErr := s.sendHead(ctx, key, latestVersion)
	if headErr == nil {
		return aws.ToString(output.VersionId), false, nil
	}
	if marker := deleteMarkerOf(headErr); marker != "" {
		return marker, true, nil
	}

	output, err = s.resolveFailedHead(ctx, key, latestVersion, headErr)
	if err == nil {
		return aws.ToString(output.VersionId), false, nil
	}
	if !errors.Is(err, store.ErrNotFound) {
		return "", false, err
	}
	notFoundErr := err

	marker, err := s.findDeleteMarker(ctx, key)
	if err != nil {
		return "", false, err
	}
	if marker == "" {
		return "", false, notFoundErr
	}
	return marker, true, nil
}

// deleteMarkerOf returns the ID of the delete marker that a 404 response names, or "".
func deleteMarkerOf(err error) string {
	response := httpResponseOf(err)
	if response == nil || response.StatusCode != http.StatusNotFound {
		return ""
	}
	return response.Header.Get("X-Amz-Version-Id")
}

// findDeleteMarker looks for a key's current delete marker in a listing. It is for stores such as versitygw, which do
// not name the marker in the response to a HEAD. It returns "" if there is no marker, or if the store or the
// credentials do not list versions.
func (s *Store) findDeleteMarker(ctx context.Context, key string) (string, error) {
	input := &awss3.ListObjectVersionsInput{Bucket: &s.config.Bucket, Prefix: &key}
	output, err := s.client.ListObjectVersions(ctx, input, s.withReadRetryer)
	if err != nil {
		err = s.convertError(ctx, verbList, key, err)
		if isRefusal(err) || errors.Is(err, store.ErrNotFound) {
			return "", nil
		}
		return "", err
	}

	for _, marker := range output.DeleteMarkers {
		if aws.ToString(marker.Key) == key && aws.ToBool(marker.IsLatest) {
			return aws.ToString(marker.VersionId), nil
		}
	}
	return "", nil
}
