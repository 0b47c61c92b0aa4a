package s3

import (
	"cmp"
	"context"
	"time"

	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/aws/smithy-go/middleware"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
)

var _ store.Locker = (*Store)(nil)

// LockVersion implements store.Locker.
func (s *Store) LockVersion(ctx context.Context, key, version string, lock store.Lock) error {
	mode, until := lockHeaders(lock)
	_, err := s.client.PutObjectRetention(ctx, &awss3.PutObjectRetentionInput{
		Bucket:    &s.config.Bucket,
		Key:       &key,
		VersionId: &version,
		Retention: &types.ObjectLockRetention{Mode: types.ObjectLockRetentionMode(mode), RetainUntilDate: until},
	}, awss3.WithAPIOptions(useContentMD5))
	if err != nil {
		return s.convertError(ctx, verbLock, key, err)
	}
	return nil
}

// lockHeaders returns the values of the Object Lock headers, which are empty for no lock.
func lockHeaders(lock store.Lock) (types.ObjectLockMode, *time.Time) {
	if lock.Until.IsZero() {
		return "", nil
	}
	mode := cmp.Or(lock.Mode, store.LockCompliance)
	until := lock.Until.UTC().Truncate(time.Second)
	return types.ObjectLockMode(mode), &until
}

// useContentMD5 is for an operation that requires a checksum. It sends Content-MD5 instead of the SDK's checksum, which
// not every store knows.
func useContentMD5(stack *middleware.Stack) error {
	// The errors are ignored. If a later SDK renames these steps, the request carries both checksums.
	_, _ = stack.Initialize.Remove("AWSChecksum:SetupInputContext")
	_, _ = stack.Finalize.Remove("AWSChecksum:ComputeInputPayloadChecksum")
	return smithyhttp.AddContentChecksumMiddleware(stack)
}

// DeleteVersion implements store.Locker.
func (s *Store) DeleteVersion(ctx context.Context, key, version string) error {
	_, err := s.deleteObject(ctx, key, &version)
	return err
}
