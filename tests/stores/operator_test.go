package stores

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"slices"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/credentials"
	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/s3"
)

// This file simulates the S3 requests of the operator's agents, which the product cannot configure.

// newOperatorClient returns a client that sends no checksums, and signs the header Accept-Encoding.
func newOperatorClient(config s3.Config) *awss3.Client {
	trustRoots := func(transport *http.Transport) {
		transport.TLSClientConfig = &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: config.Roots}
	}
	keys := credentials.NewStaticCredentialsProvider(config.AccessKeyID, config.SecretAccessKey, "")
	return awss3.New(awss3.Options{
		BaseEndpoint:               &config.Endpoint,
		Region:                     cmp.Or(config.Region, s3.DefaultRegion),
		UsePathStyle:               config.ForcePathStyle,
		Credentials:                keys,
		RequestChecksumCalculation: aws.RequestChecksumCalculationWhenRequired,
		ResponseChecksumValidation: aws.ResponseChecksumValidationWhenSupported,
		HTTPClient:                 awshttp.NewBuildableClient().WithTransportOptions(trustRoots),
	})
}

// uploadAsOperator checks that the key is unused, and uploads the content in parts.
func (s *target) uploadAsOperator(t *testing.T, key string, content []byte) {
	ctx := t.Context()
	_, err := s.operator.HeadObject(ctx, &awss3.HeadObjectInput{Bucket: &s.bucket, Key: &key})
	var response *awshttp.ResponseError
	require.ErrorAs(t, err, &response)
	require.Equal(t, http.StatusNotFound, response.HTTPStatusCode(), "the operator needs a 404 for a missing key")

	upload, err := s.operator.CreateMultipartUpload(ctx, &awss3.CreateMultipartUploadInput{Bucket: &s.bucket, Key: &key})
	require.NoError(t, err)
	defer func() {
		// This fails harmlessly if the upload was completed.
		input := &awss3.AbortMultipartUploadInput{Bucket: &s.bucket, Key: &key, UploadId: upload.UploadId}
		_, _ = s.operator.AbortMultipartUpload(ctx, input)
	}()

	var parts []types.CompletedPart
	for body := range slices.Chunk(content, partSize) {
		number := int32(len(parts) + 1)
		part, err := s.operator.UploadPart(ctx, &awss3.UploadPartInput{
			Bucket:     &s.bucket,
			Key:        &key,
			UploadId:   upload.UploadId,
			PartNumber: &number,
			Body:       bytes.NewReader(body),
		})
		require.NoError(t, err)
		parts = append(parts, types.CompletedPart{ETag: part.ETag, PartNumber: &number})
	}

	_, err = s.operator.CompleteMultipartUpload(ctx, &awss3.CompleteMultipartUploadInput{
		Bucket:          &s.bucket,
		Key:             &key,
		UploadId:        upload.UploadId,
		MultipartUpload: &types.CompletedMultipartUpload{Parts: parts},
	})
	require.NoError(t, err)
}

// downloadAsOperator downloads an object in ranges. From the second range on, it sends If-Match.
func (s *target) downloadAsOperator(t *testing.T, key string, size int64) []byte {
	var content bytes.Buffer
	var etag *string
	for offset := int64(0); offset < size; offset += partSize {
		part, err := s.operator.GetObject(t.Context(), &awss3.GetObjectInput{
			Bucket:  &s.bucket,
			Key:     &key,
			Range:   aws.String(fmt.Sprintf("bytes=%d-%d", offset, offset+partSize-1)),
			IfMatch: etag,
		})
		require.NoError(t, err)
		_, err = io.Copy(&content, part.Body)
		require.NoError(t, err)
		require.NoError(t, part.Body.Close())
		etag = part.ETag
	}
	return content.Bytes()
}
