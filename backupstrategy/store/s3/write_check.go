package s3

import (
	"context"
	"net/http"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
)

// writeCheckSuffix is appended to the key of the byte that Takes may store, so that this byte is not mistaken for the
// object that the caller will write.
const writeCheckSuffix = ".write-check"

// Takes checks that an object could be written, without storing an object. It sends a wrong checksum, which stores
// reject only after they have checked permissions, policies and quotas.
//
// If a store ignores the checksum, Takes deletes the object again, so the key must be unused. If the response does not
// clearly blame the checksum, a real write decides.
func (s *Store) Takes(ctx context.Context, key string) error {
	wrongChecksum, err := contentMD5(strings.NewReader("another body"))
	if err != nil {
		return err
	}

	withoutRetries := func(options *awss3.Options) { options.Retryer = aws.NopRetryer{} }
	_, err = s.client.PutObject(ctx, &awss3.PutObjectInput{
		Bucket:     &s.config.Bucket,
		Key:        &key,
		Body:       strings.NewReader("x"),
		ContentMD5: &wrongChecksum,
	}, withoutRetries)
	if err == nil {
		return s.Delete(ctx, key)
	}

	response := parseResponse(err)
	if response.code == codeBadDigest {
		return nil
	}
	if !response.received() {
		return s.convertError(ctx, http.MethodPut, key, err)
	}
	return s.writeAndPurge(ctx, key+writeCheckSuffix)
}

// writeAndPurge stores one byte and deletes it again. If the store refuses the deletion, the byte remains, and that is
// not an error.
func (s *Store) writeAndPurge(ctx context.Context, key string) error {
	if err := s.Put(ctx, key, store.Content{Body: strings.NewReader("x"), Size: 1}); err != nil {
		return err
	}

	err := s.deleteAllVersions(ctx, key)
	if isRefusal(err) {
		return nil
	}
	return err
}
