package s3

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
)

// Head implements store.Reader. A rejected HEAD has no body, so Head then requests the first byte to learn the cause.
func (s *Store) Head(ctx context.Context, key string) (store.Info, error) {
	return s.HeadVersion(ctx, key, "")
}

// HeadVersion implements store.Versions.
func (s *Store) HeadVersion(ctx context.Context, key, version string) (store.Info, error) {
	out, err := s.sendHead(ctx, key, version)
	if err != nil {
		out, err = s.resolveFailedHead(ctx, key, version, err)
	}
	if err != nil {
		return store.Info{}, err
	}
	if out.ETag == nil && strings.HasPrefix(aws.ToString(out.ContentType), "text/html") {
		// A login page responds to every request, and its size would make a good backup look truncated.
		return store.Info{}, store.Failed(s.describeRequest(http.MethodHead, key), store.ErrRefused, "a web page ("+notS3+")")
	}
	return store.Info{
		Size:        aws.ToInt64(out.ContentLength),
		ETag:        aws.ToString(out.ETag),
		Modified:    aws.ToTime(out.LastModified),
		Metadata:    lowercaseKeys(out.Metadata),
		Version:     versionID(out.VersionId),
		LockedUntil: aws.ToTime(out.ObjectLockRetainUntilDate),
	}, nil
}

func (s *Store) sendHead(ctx context.Context, key, version string) (*awss3.HeadObjectOutput, error) {
	in := &awss3.HeadObjectInput{Bucket: &s.config.Bucket, Key: &key, VersionId: optional(version)}
	return s.client.HeadObject(ctx, in, s.withReadRetryer)
}

// resolveFailedHead converts the SDK's error for a HEAD. If the object can be read after all, as when it was written a
// moment later, the HEAD is repeated.
func (s *Store) resolveFailedHead(ctx context.Context, key, version string, failure error) (*awss3.HeadObjectOutput, error) {
	if !needsErrorBody(failure) {
		return nil, s.convertError(ctx, http.MethodHead, key, failure)
	}
	if err := s.getFirstByte(ctx, key, version); err != nil {
		return nil, s.convertReadError(ctx, http.MethodHead, key, version, err)
	}
	out, err := s.sendHead(ctx, key, version)
	if err == nil {
		return out, nil
	}
	if status, _, _ := parseResponse(err); status == http.StatusNotFound {
		return nil, store.Failed(s.describeRequest(http.MethodHead, key), store.ErrUnavailable,
			"status 404, although a GET finds the object")
	}
	return nil, s.convertError(ctx, http.MethodHead, key, err)
}

// getFirstByte returns nil if the object can be read, and otherwise the SDK's error.
func (s *Store) getFirstByte(ctx context.Context, key, version string) error {
	out, err := s.get(ctx, key, &awss3.GetObjectInput{Range: aws.String("bytes=0-0"), VersionId: optional(version)})
	if status, _, _ := parseResponse(err); status == http.StatusRequestedRangeNotSatisfiable {
		return nil // the object is empty
	}
	if err != nil {
		return err
	}
	_ = out.Body.Close()
	return nil
}

// convertReadError is convertError for a HEAD or GET. After a denial, a listing decides whether the key exists, because
// Ceph denies the reading of a missing key to credentials that may list only a prefix.
func (s *Store) convertReadError(ctx context.Context, verb, key, version string, failure error) error {
	converted := s.convertError(ctx, verb, key, failure)
	if version != "" || !errors.Is(converted, store.ErrForbidden) {
		return converted
	}
	exists, err := s.isListed(ctx, key)
	switch {
	case isRefusal(err):
		return fmt.Errorf("%w. If the object does not exist, the credentials lack s3:ListBucket, "+
			"which S3 requires to report that", converted)
	case err != nil:
		return err
	case exists:
		return converted
	}
	missing := store.Failed(s.describeRequest(verb, key), store.ErrNotFound, "")
	return fmt.Errorf("%w (%w)", missing, store.ErrMissingKeyDenied)
}

func (s *Store) isListed(ctx context.Context, key string) (bool, error) {
	for listed, err := range s.List(ctx, key) {
		if err != nil {
			return false, err
		}
		if listed.Key == key {
			return true, nil
		}
	}
	return false, nil
}
