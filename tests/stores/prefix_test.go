package stores

import (
	"context"
	"errors"
	"io"
	"iter"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/stretchr/testify/assert"
	"golang.org/x/sync/errgroup"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
)

// parallelRequests limits the requests that the tests make at once.
const parallelRequests = 8

// belowRoot moves the fixed keys of the contract tests below the target's root. It does not embed the target, so that
// no other method can reach the rest of the bucket.
type belowRoot struct{ target *target }

func (b belowRoot) Head(ctx context.Context, key string) (store.Info, error) {
	return b.target.Head(ctx, b.target.root+key)
}

func (b belowRoot) Get(ctx context.Context, key string, r store.Range) (io.ReadCloser, error) {
	return b.target.Get(ctx, b.target.root+key, r)
}

func (b belowRoot) Put(ctx context.Context, key string, content store.Content) error {
	return b.target.Put(ctx, b.target.root+key, content)
}

func (b belowRoot) Delete(ctx context.Context, key string) error {
	return b.target.Delete(ctx, b.target.root+key)
}

func (b belowRoot) List(ctx context.Context, prefix string) iter.Seq2[store.Listed, error] {
	return b.withoutRoot(b.target.List(ctx, b.target.root+prefix))
}

func (b belowRoot) ListAfter(ctx context.Context, prefix, after string) iter.Seq2[store.Listed, error] {
	return b.withoutRoot(b.target.ListAfter(ctx, b.target.root+prefix, b.target.root+after))
}

func (b belowRoot) ListDirectories(ctx context.Context, prefix string, versions bool) ([]string, error) {
	directories, err := b.target.ListDirectories(ctx, b.target.root+prefix, versions)
	for i, directory := range directories {
		directories[i] = strings.TrimPrefix(directory, b.target.root)
	}
	return directories, err
}

func (b belowRoot) withoutRoot(listing iter.Seq2[store.Listed, error]) iter.Seq2[store.Listed, error] {
	return func(yield func(store.Listed, error) bool) {
		for listed, err := range listing {
			listed.Key = strings.TrimPrefix(listed.Key, b.target.root)
			if !yield(listed, err) {
				return
			}
		}
	}
}

// storedVersion is a version or a delete marker. Its ID is nil if the store does not list versions.
type storedVersion struct {
	key string
	id  *string
}

// cleanUp deletes all versions and delete markers below the root, and reports those that the store keeps.
func (s *target) cleanUp(t *testing.T) {
	ctx := context.WithoutCancel(t.Context())

	// A listing can miss entries that the next one shows, so this repeats for as long as it gets further.
	var previous []storedVersion
	for {
		versions := s.listEverything(ctx, t)
		if len(versions) == 0 {
			return
		}
		if len(versions) == len(previous) {
			t.Logf("the store keeps %d locked or hidden versions: delete s3://%s/%s later",
				len(versions), s.bucket, s.root)
			return
		}
		previous = versions

		byKey := map[string][]storedVersion{}
		for _, version := range versions {
			if assert.True(t, strings.HasPrefix(version.key, s.root), "the store lists %s", version.key) {
				byKey[version.key] = append(byKey[version.key], version)
			}
		}

		// The versions of one key are deleted one after another. After concurrent deletions, versitygw can keep a
		// version that no request deletes.
		var deletions errgroup.Group
		deletions.SetLimit(parallelRequests)
		for _, versionsOfKey := range byKey {
			deletions.Go(func() error { return s.deleteVersions(ctx, versionsOfKey) })
		}
		// The next listing shows what could not be deleted.
		_ = deletions.Wait()
	}
}

func (s *target) deleteVersions(ctx context.Context, versions []storedVersion) error {
	var errs []error
	for _, version := range versions {
		input := &awss3.DeleteObjectInput{Bucket: &s.bucket, Key: &version.key, VersionId: version.id}
		_, err := s.operator.DeleteObject(ctx, input)
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// listEverything lists the versions and delete markers below the root or, if the store refuses that, the objects.
func (s *target) listEverything(ctx context.Context, t *testing.T) []storedVersion {
	versions, err := s.listVersions(ctx)
	if err == nil {
		return versions
	}

	var objects []storedVersion
	for listed, err := range s.List(ctx, s.root) {
		if assert.NoError(t, err) {
			objects = append(objects, storedVersion{key: listed.Key})
		}
	}
	return objects
}

func (s *target) listVersions(ctx context.Context) ([]storedVersion, error) {
	var versions []storedVersion
	input := &awss3.ListObjectVersionsInput{Bucket: &s.bucket, Prefix: &s.root}
	pages := awss3.NewListObjectVersionsPaginator(s.operator, input)
	for pages.HasMorePages() {
		page, err := pages.NextPage(ctx)
		if err != nil {
			return nil, err
		}
		for _, version := range page.Versions {
			versions = append(versions, storedVersion{key: aws.ToString(version.Key), id: version.VersionId})
		}
		for _, marker := range page.DeleteMarkers {
			versions = append(versions, storedVersion{key: aws.ToString(marker.Key), id: marker.VersionId})
		}
	}
	return versions, nil
}
