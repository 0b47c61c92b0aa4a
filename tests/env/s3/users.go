package s3

import (
	"context"
	"fmt"
	"os"
	"path/filepath"

	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"
)

const (
	userAccessKey = "env-writer"
	userSecretKey = "env-writer-secret-key"
)

func writeUsers(dir string) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	users := fmt.Appendf(nil,
		`{"accessAccounts":{%[1]q:{"access":%[1]q,"secret":%q,"role":"user"}}}`, userAccessKey, userSecretKey)
	return os.WriteFile(filepath.Join(dir, "users.json"), users, 0o600)
}

// WithoutDelete returns credentials that may list, read, write and lock in the first bucket, and nothing else. It
// requires Options.Users.
func (s *Server) WithoutDelete(ctx context.Context) (accessKey, secretKey string, err error) {
	policy := fmt.Sprintf(`{"Version":"2012-10-17","Statement":[
		{"Effect":"Allow","Principal":%[1]q,"Resource":"arn:aws:s3:::%[2]s",
		 "Action":["s3:ListBucket","s3:ListBucketVersions"]},
		{"Effect":"Allow","Principal":%[1]q,"Resource":"arn:aws:s3:::%[2]s/*",
		 "Action":["s3:GetObject","s3:GetObjectVersion","s3:PutObject",
		           "s3:GetObjectRetention","s3:PutObjectRetention"]}]}`,
		userAccessKey, s.Bucket)
	input := &awss3.PutBucketPolicyInput{Bucket: &s.Bucket, Policy: &policy}
	if _, err := s.Client().PutBucketPolicy(ctx, input); err != nil {
		return "", "", fmt.Errorf("set the policy of bucket %s: %w", s.Bucket, err)
	}
	return userAccessKey, userSecretKey, nil
}
