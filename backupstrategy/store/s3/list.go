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

// ListAfter implements store.AfterLister.
func (s *Store) ListAfter(ctx context.Context, prefix, after string) iter.Seq2[store.Listed, error] {
	return func(yield func(store.Listed, error) bool) {
		for page, err := range s.objectPages(ctx, awss3.ListObjectsV2Input{Prefix: &prefix, StartAfter: optional(after)}) {
			if err != nil {
				yield(store.Listed{}, err)
				return
			}
			for _, o := range page.Contents {
				listed := store.Listed{Key: aws.ToString(o.Key), Size: aws.ToInt64(o.Size), Modified: aws.ToTime(o.LastModified)}
				if !yield(listed, nil) {
					return
				}
			}
		}
	}
}

// position is where a page of a listing starts. The zero value is unknown.
type position struct{ token, key, version string }

// positions holds those that a listing has passed.
type positions map[position]bool

// advance records the start of the next page. It reports false if that is unknown, or if the listing has been there before.
func (p positions) advance(next position) bool {
	if next == (position{}) || p[next] {
		return false
	}
	p[next] = true
	return true
}

// objectPages yields the pages of a listing of current objects. The SDK's paginator is not used, because it takes a
// truncated page without a token for the last one.
func (s *Store) objectPages(ctx context.Context, in awss3.ListObjectsV2Input) iter.Seq2[*awss3.ListObjectsV2Output, error] {
	in.Bucket = &s.config.Bucket
	prefix := aws.ToString(in.Prefix)
	return func(yield func(*awss3.ListObjectsV2Output, error) bool) {
		request := in
		passed := positions{}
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
			next := positionAfter(page)
			if !passed.advance(next) {
				yield(nil, s.incompleteListing(prefix))
				return
			}
			if !yield(page, nil) {
				return
			}
			request.ContinuationToken = optional(next.token)
			if next.token == "" {
				request.StartAfter = &next.key
			}
		}
	}
}

// positionAfter returns the continuation token of a page, or else its last key or directory.
func positionAfter(page *awss3.ListObjectsV2Output) position {
	if token := aws.ToString(page.NextContinuationToken); token != "" {
		return position{token: token}
	}
	var last string
	if n := len(page.Contents); n > 0 {
		last = aws.ToString(page.Contents[n-1].Key)
	}
	if n := len(page.CommonPrefixes); n > 0 {
		last = max(last, aws.ToString(page.CommonPrefixes[n-1].Prefix))
	}
	return position{key: last}
}

// versionPages yields the pages of a listing of the versions and directories directly under a prefix.
func (s *Store) versionPages(ctx context.Context, prefix string) iter.Seq2[*awss3.ListObjectVersionsOutput, error] {
	return func(yield func(*awss3.ListObjectVersionsOutput, error) bool) {
		request := awss3.ListObjectVersionsInput{Bucket: &s.config.Bucket, Prefix: &prefix, Delimiter: aws.String("/")}
		passed := positions{}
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
			next := position{key: aws.ToString(page.NextKeyMarker), version: aws.ToString(page.NextVersionIdMarker)}
			if !passed.advance(next) {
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

func (s *Store) incompleteListing(prefix string) error {
	return store.Failed(s.describeRequest(verbList, prefix), store.ErrUnavailable,
		"the listing is incomplete: the store truncated it, and offers no way to continue")
}
