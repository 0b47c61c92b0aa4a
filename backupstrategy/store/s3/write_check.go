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

// writeCheckSuffix is appended to the caller's key when a write check stores a one-byte object. So that object cannot
// be mistaken for the one that the caller will write.
const writeCheckSuffix = ".write-check"

// Takes checks that the store would accept an upload to a key, without storing an object. It sends a wrong checksum,
// which stores reject only after they have checked permissions, policies and quotas.
//
// If a store ignores the checksum, Takes deletes the object again, so the key must be unused. If the store rejects the
// upload without clearly blaming the checksum, Takes writes one byte with a correct checksum, and deletes it again.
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
		return s.purgeCheckByte(ctx, key)
	}

	response := parseResponse(err)
	// The store got as far as the checksum, so it would have accepted a correct upload.
	if response.code == codeBadDigest {
		return nil
	}
	if !response.received() {
		return s.convertError(ctx, http.MethodPut, key, err)
	}

	checkKey := key + writeCheckSuffix
	if err := s.Put(ctx, checkKey, store.Content{Body: strings.NewReader("x"), Size: 1}); err != nil {
		return err
	}
	return s.purgeCheckByte(ctx, checkKey)
}

// TakesFromOperator is Takes for the operator's snapshot Job. That Job sends no checksum, and signs the header
// Accept-Encoding. It stores one byte in that way, and deletes it again. If the store rejects only such an upload, the
// error wraps store.ErrChecksumRequired or store.ErrEncodingRewritten.
func (s *Store) TakesFromOperator(ctx context.Context, key string) error {
	if err := s.Takes(ctx, key); err != nil {
		return err
	}

	checkKey := key + writeCheckSuffix
	asOperator, err := s.tryUpload(ctx, checkKey, uploadStyle{signsEncoding: true})
	if err != nil {
		return err
	}
	if asOperator == nil {
		return nil
	}

	// Each further upload differs from the one before in one respect. The first that succeeds shows the cause.
	withChecksum, err := s.tryUpload(ctx, checkKey, uploadStyle{signsEncoding: true, sendsChecksum: true})
	if err != nil {
		return err
	}
	if withChecksum == nil {
		return fmt.Errorf("%w (%s)", store.ErrChecksumRequired, asOperator.answer)
	}

	asController, err := s.tryUpload(ctx, checkKey, uploadStyle{sendsChecksum: true})
	if err != nil {
		return err
	}
	if asController == nil {
		return fmt.Errorf("%w (%s)", store.ErrEncodingRewritten, withChecksum.answer)
	}
	return asController.err
}

// uploadStyle has the respects in which the operator's uploads differ from the controller's.
type uploadStyle struct{ signsEncoding, sendsChecksum bool }

// rejection is a store's final refusal of an upload.
type rejection struct {
	// answer is the status, the code and the message of the response.
	answer string
	err    error
}

// tryUpload stores one byte, and deletes it again. The rejection is nil if the store has accepted the byte. An error
// means that the attempt shows nothing, as during an outage.
func (s *Store) tryUpload(ctx context.Context, key string, style uploadStyle) (*rejection, error) {
	body := strings.NewReader("x")
	input := &awss3.PutObjectInput{Bucket: &s.config.Bucket, Key: &key, Body: body}
	if style.sendsChecksum {
		checksum, err := contentMD5(body)
		if err != nil {
			return nil, err
		}
		input.ContentMD5 = &checksum
	}
	var options []func(*awss3.Options)
	if style.signsEncoding {
		options = append(options, awss3.WithAPIOptions(signEncoding))
	}

	_, err := s.client.PutObject(ctx, input, options...)
	if err == nil {
		return nil, s.purgeCheckByte(ctx, key)
	}
	converted := s.convertError(ctx, http.MethodPut, key, err)
	if isRefusal(converted) || errors.Is(converted, store.ErrUnauthorized) {
		return &rejection{answer: s.describeResponse(parseResponse(err)), err: converted}, nil
	}
	return nil, converted
}

// purgeCheckByte deletes the byte that a check has stored. If the store refuses the deletion, the byte remains, and
// that is not an error.
func (s *Store) purgeCheckByte(ctx context.Context, key string) error {
	err := s.deleteAllVersions(ctx, key)
	if isRefusal(err) {
		return nil
	}
	return err
}
