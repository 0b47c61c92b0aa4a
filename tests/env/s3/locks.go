package s3

import (
	"context"
	"fmt"

	"github.com/aws/aws-sdk-go-v2/aws"
	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
)

// Versions returns the IDs of all versions of an object in the first bucket, including delete markers.
func (s *Server) Versions(ctx context.Context, key string) ([]string, error) {
	out, err := s.Client().ListObjectVersions(ctx, &awss3.ListObjectVersionsInput{Bucket: &s.Bucket, Prefix: &key})
	if err != nil {
		return nil, fmt.Errorf("list versions of %s/%s: %w", s.Bucket, key, err)
	}
	var ids []string
	for _, v := range out.Versions {
		if aws.ToString(v.Key) == key {
			ids = append(ids, aws.ToString(v.VersionId))
		}
	}
	for _, m := range out.DeleteMarkers {
		if aws.ToString(m.Key) == key {
			ids = append(ids, aws.ToString(m.VersionId))
		}
	}
	return ids, nil
}

// Hold sets or clears a legal hold on every version of an object in the first bucket. It requires Options.Locks.
func (s *Server) Hold(ctx context.Context, key string, on bool) error {
	out, err := s.Client().ListObjectVersions(ctx, &awss3.ListObjectVersionsInput{Bucket: &s.Bucket, Prefix: &key})
	if err != nil {
		return fmt.Errorf("list versions of %s/%s: %w", s.Bucket, key, err)
	}
	hold := &types.ObjectLockLegalHold{Status: types.ObjectLockLegalHoldStatusOff}
	if on {
		hold.Status = types.ObjectLockLegalHoldStatusOn
	}
	for _, v := range out.Versions {
		input := &awss3.PutObjectLegalHoldInput{Bucket: &s.Bucket, Key: v.Key, VersionId: v.VersionId, LegalHold: hold}
		if _, err := s.Client().PutObjectLegalHold(ctx, input); err != nil {
			return fmt.Errorf("hold %s/%s: %w", s.Bucket, key, err)
		}
	}
	return nil
}
