package s3

import (
	"context"
	"errors"
	"iter"

	"github.com/aws/aws-sdk-go-v2/aws"
	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
)

// largePageKeys is close to the largest page that SeaweedFS accepts. Most stores reduce it to 1,000.
const largePageKeys = 65_000

// listMissingWithoutVersions is listMissing for credentials that may not list versions. It lists the objects again in
// large pages, so that SeaweedFS reads 65 times as far into each directory.
//
// Delete markers accumulate, and would fill a large page too. Nothing would show that. So the listing fails as soon as
// the store is seen to skip an object of a versioned bucket, which happens long before.
func (s *Store) listMissingWithoutVersions(ctx context.Context, c *confirmation) iter.Seq2[store.Listed, error] {
	return func(yield func(store.Listed, error) bool) {
		input := awss3.ListObjectsV2Input{
			Prefix:     &c.prefix,
			StartAfter: nilIfEmpty(c.start()),
			MaxKeys:    aws.Int32(largePageKeys),
		}

		// Of the missing objects, the oldest is the least likely to have been written between the two listings.
		var oldest store.Listed
		for missing, err := range c.onlyMissing(s.listUnconfirmed(ctx, input)) {
			if errors.Is(err, store.ErrRefused) && oldest.Key == "" {
				// A store that refuses large pages is not SeaweedFS.
				return
			}
			if err != nil {
				yield(store.Listed{}, err)
				return
			}
			if oldest.Key == "" || missing.Modified.Before(oldest.Modified) {
				oldest = missing
			}
			if !yield(missing, nil) {
				return
			}
		}

		if oldest.Key == "" {
			return
		}
		if err := s.checkNotSkipped(ctx, c, oldest.Key); err != nil {
			yield(store.Listed{}, err)
		}
	}
}

// checkNotSkipped finds out why a listing has lacked a key. It repeats that listing, and fails if the store again
// leaves out the object, although the object exists. It accepts that for an object without a version, because a bucket
// without versioning has no delete markers.
func (s *Store) checkNotSkipped(ctx context.Context, c *confirmation, key string) error {
	for listed, err := range s.listUnconfirmed(ctx, c.firstRequest()) {
		if err != nil {
			return err
		}
		if listed.Key == key {
			return nil
		}
	}

	info, err := s.Head(ctx, key)
	if errors.Is(err, store.ErrNotFound) {
		return nil
	}
	// If the object belongs to another tenant, the credentials cannot show that it has no version.
	mayNotRead := errors.Is(err, store.ErrForbidden)
	if err != nil && !mayNotRead {
		return err
	}
	if !mayNotRead && info.Version == "" {
		return nil
	}

	return store.Failed(s.describeRequest(verbList, c.prefix), store.ErrForbidden,
		"grant s3:ListBucketVersions, or upgrade the store: it leaves objects out of its listings, "+
			"as SeaweedFS before 4.39 does, and only a listing of versions shows them all")
}
