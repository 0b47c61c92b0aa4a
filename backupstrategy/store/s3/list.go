package s3

import (
	"context"
	"iter"

	"github.com/aws/aws-sdk-go-v2/aws"
	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
)

var (
	_ store.Lister      = (*Store)(nil)
	_ store.AfterLister = (*Store)(nil)
)

// List implements store.Lister.
func (s *Store) List(ctx context.Context, prefix string) iter.Seq2[store.Listed, error] {
	return s.ListAfter(ctx, prefix, "")
}

// ListAfter implements store.AfterLister. Some stores leave objects out of a listing without saying so. ListAfter
// therefore ends with the objects that only a second listing shows.
func (s *Store) ListAfter(ctx context.Context, prefix, after string) iter.Seq2[store.Listed, error] {
	return func(yield func(store.Listed, error) bool) {
		seen := newConfirmation(prefix, after)
		for listed, err := range s.listUnconfirmed(ctx, seen.firstRequest()) {
			if err != nil {
				yield(store.Listed{}, err)
				return
			}
			seen.add(listed.Key)
			if !yield(listed, nil) {
				return
			}
		}

		for missing, err := range s.listMissing(ctx, seen) {
			if !yield(missing, err) {
				return
			}
		}
	}
}

// listUnconfirmed yields the objects that a listing of current objects shows. It stops after an error.
func (s *Store) listUnconfirmed(ctx context.Context, input awss3.ListObjectsV2Input) iter.Seq2[store.Listed, error] {
	return func(yield func(store.Listed, error) bool) {
		for page, err := range s.objectPages(ctx, input) {
			if err != nil {
				yield(store.Listed{}, err)
				return
			}

			for _, object := range page.Contents {
				listed := store.Listed{
					Key:      aws.ToString(object.Key),
					Size:     aws.ToInt64(object.Size),
					Modified: aws.ToTime(object.LastModified),
				}
				if !yield(listed, nil) {
					return
				}
			}
		}
	}
}

// pageStart says where a page of a listing starts. The zero value means that the store has not said where.
type pageStart struct{ token, key, version string }

// visitedPages holds the starts of the pages that a listing has requested. It keeps a faulty store from sending the
// listing round in circles.
type visitedPages map[pageStart]bool

// advance records the start of the next page. It reports false if that start is unknown, or if the listing has already
// requested that page.
func (v visitedPages) advance(next pageStart) bool {
	unknown := next == pageStart{}
	if unknown || v[next] {
		return false
	}
	v[next] = true
	return true
}

// objectPages yields the pages of a listing of current objects. It does not use the SDK's paginator. If a truncated
// page has no token, that paginator mistakes it for the last page.
func (s *Store) objectPages(
	ctx context.Context, input awss3.ListObjectsV2Input,
) iter.Seq2[*awss3.ListObjectsV2Output, error] {
	input.Bucket = &s.config.Bucket
	prefix := aws.ToString(input.Prefix)

	return func(yield func(*awss3.ListObjectsV2Output, error) bool) {
		request := input
		visited := visitedPages{}
		for {
			page, err := s.client.ListObjectsV2(ctx, &request, s.withReadRetryer)
			if err != nil {
				yield(nil, s.convertError(ctx, verbList, prefix, err))
				return
			}
			if !aws.ToBool(page.IsTruncated) {
				yield(page, nil)
				return
			}

			next := nextPageStart(page)
			if !visited.advance(next) {
				yield(nil, s.incompleteListing(prefix))
				return
			}
			if !yield(page, nil) {
				return
			}

			request.ContinuationToken = nilIfEmpty(next.token)
			if next.token == "" {
				request.StartAfter = &next.key
			}
		}
	}
}

// nextPageStart returns the continuation token of a page. Without a token, it returns the page's last key or directory.
func nextPageStart(page *awss3.ListObjectsV2Output) pageStart {
	if token := aws.ToString(page.NextContinuationToken); token != "" {
		return pageStart{token: token}
	}

	var lastKey, lastDirectory string
	if count := len(page.Contents); count > 0 {
		lastKey = aws.ToString(page.Contents[count-1].Key)
	}
	if count := len(page.CommonPrefixes); count > 0 {
		lastDirectory = aws.ToString(page.CommonPrefixes[count-1].Prefix)
	}
	return pageStart{key: max(lastKey, lastDirectory)}
}

// versionPages yields the pages of a listing of versions.
func (s *Store) versionPages(
	ctx context.Context, input awss3.ListObjectVersionsInput,
) iter.Seq2[*awss3.ListObjectVersionsOutput, error] {
	input.Bucket = &s.config.Bucket
	prefix := aws.ToString(input.Prefix)

	return func(yield func(*awss3.ListObjectVersionsOutput, error) bool) {
		request := input
		visited := visitedPages{}
		for {
			page, err := s.client.ListObjectVersions(ctx, &request, s.withReadRetryer)
			if err != nil {
				yield(nil, s.convertError(ctx, verbList, prefix, err))
				return
			}
			if !aws.ToBool(page.IsTruncated) {
				yield(page, nil)
				return
			}

			isFirstPage := len(visited) == 0
			if isFirstPage && isListingOfObjects(page) {
				yield(nil, store.Failed(s.describeRequest(verbList, prefix), store.ErrRefused,
					"the store does not list versions"))
				return
			}

			next := pageStart{key: aws.ToString(page.NextKeyMarker), version: aws.ToString(page.NextVersionIdMarker)}
			if !visited.advance(next) {
				yield(nil, s.incompleteListing(prefix))
				return
			}
			if !yield(page, nil) {
				return
			}

			request.KeyMarker = page.NextKeyMarker
			request.VersionIdMarker = page.NextVersionIdMarker
		}
	}
}

// isListingOfObjects reports whether a truncated page has nothing that belongs to a listing of versions. SeaweedFS
// before 3.94 answers a request for versions with a listing of objects.
func isListingOfObjects(page *awss3.ListObjectVersionsOutput) bool {
	hasVersions := len(page.Versions) > 0 || len(page.DeleteMarkers) > 0
	return !hasVersions && page.NextKeyMarker == nil
}

func (s *Store) incompleteListing(prefix string) error {
	return store.Failed(s.describeRequest(verbList, prefix), store.ErrUnavailable,
		"the listing is incomplete: the store truncated it, and offers no way to continue")
}
