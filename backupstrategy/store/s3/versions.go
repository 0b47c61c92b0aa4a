package s3

import (
	"context"
	"iter"
	"net/http"

	"github.com/aws/aws-sdk-go-v2/aws"
	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
)

var _ store.Versions = (*Store)(nil)

// ListVersions implements store.Versions.
func (s *Store) ListVersions(ctx context.Context, prefix string) iter.Seq2[store.Listed, error] {
	return func(yield func(store.Listed, error) bool) {
		pages := awss3.NewListObjectVersionsPaginator(s.client, &awss3.ListObjectVersionsInput{Bucket: &s.config.Bucket, Prefix: &prefix})
		for pages.HasMorePages() {
			page, err := pages.NextPage(ctx, s.withReadRetryer)
			if err != nil {
				yield(store.Listed{}, s.convertError(ctx, http.MethodGet, prefix, err))
				return
			}
			for _, v := range page.Versions {
				listed := store.Listed{
					Key: aws.ToString(v.Key), Size: aws.ToInt64(v.Size), Modified: aws.ToTime(v.LastModified), Version: versionID(v.VersionId),
				}
				if !yield(listed, nil) {
					return
				}
			}
		}
	}
}

// versionID drops the ID "null", which S3 gives to every object that is written while versioning is off.
func versionID(id *string) string {
	if aws.ToString(id) == "null" {
		return ""
	}
	return aws.ToString(id)
}

func optional(value string) *string {
	if value == "" {
		return nil
	}
	return &value
}
