// Package s3 runs a real S3 server as a child process and provides helpers to access its buckets.
package s3

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/cozy-etcd/cozy-etcd/tests/env/ports"
	"github.com/cozy-etcd/cozy-etcd/tests/env/process"
)

// Options configures the server and its first bucket.
type Options struct {
	Dir    string // working directory
	Binary string // path of versitygw
	Bucket string // created at start; default "backups"
	Locks  bool   // buckets keep versions, and their objects may be locked
	Users  bool   // there is a second account, for Server.WithoutDelete
}

// Server is a running S3 server. Path-style addressing only.
type Server struct {
	Endpoint  string // http://127.0.0.1:port
	AccessKey string
	SecretKey string
	Region    string
	Bucket    string

	child *process.Process
	port  int
	locks bool
}

// Start runs the server and creates its first bucket. A failed start leaves nothing running.
func Start(ctx context.Context, o Options) (*Server, error) {
	port, err := ports.Free()
	if err != nil {
		return nil, err
	}
	s := &Server{
		Endpoint:  "http://" + ports.Join(port),
		AccessKey: "env-access",
		SecretKey: "env-secret-key",
		Region:    "us-east-1",
		Bucket:    o.Bucket,
		port:      port,
		locks:     o.Locks,
	}
	if s.Bucket == "" {
		s.Bucket = "backups"
	}
	if err := s.start(ctx, o); err != nil {
		s.Stop()
		return nil, err
	}
	return s, nil
}

func (s *Server) start(ctx context.Context, o Options) error {
	data := filepath.Join(o.Dir, "s3-data")
	meta := filepath.Join(o.Dir, "s3-meta")
	for _, dir := range []string{data, meta} {
		if err := os.MkdirAll(dir, 0o700); err != nil {
			return err
		}
	}

	// Metadata is stored in a separate directory, because not every temporary file system supports extended attributes.
	backEnd := []string{"posix", "--sidecar", meta}
	if o.Locks {
		versions := filepath.Join(o.Dir, "s3-versions")
		if err := os.MkdirAll(versions, 0o700); err != nil {
			return err
		}
		backEnd = append(backEnd, "--versioning-dir", versions)
	}

	args := []string{"--port", ports.Join(s.port), "--region", s.Region, "--health", "/health"}
	if o.Users {
		users := filepath.Join(o.Dir, "s3-users")
		if err := writeUsers(users); err != nil {
			return err
		}
		args = append(args, "--iam-dir", users)
	}

	var err error
	s.child, err = process.Start(ctx, process.Spec{
		Name:  "versitygw",
		Path:  o.Binary,
		Dir:   o.Dir,
		Env:   []string{"ROOT_ACCESS_KEY_ID=" + s.AccessKey, "ROOT_SECRET_ACCESS_KEY=" + s.SecretKey},
		Args:  append(append(args, backEnd...), data),
		Ready: process.AnswersOK(http.DefaultClient, s.Endpoint+"/health"),
	})
	if err != nil {
		return err
	}
	return s.CreateBucket(ctx, s.Bucket)
}

// Stop stops the server. It is safe to call more than once, and on a server that never started.
func (s *Server) Stop() {
	if s.child != nil {
		s.child.Kill()
	}
	ports.Release(s.port)
	s.port = 0 // the port may be reserved again, so do not release it twice
}

// Client returns an SDK client with the server's credentials.
func (s *Server) Client() *awss3.Client { return s.ClientAt(s.Endpoint) }

// ClientAt returns a client for another endpoint of the same server, such as a Proxy.
func (s *Server) ClientAt(endpoint string) *awss3.Client {
	return awss3.New(awss3.Options{
		BaseEndpoint: aws.String(endpoint),
		Region:       s.Region,
		UsePathStyle: true,
		Credentials:  credentials.NewStaticCredentialsProvider(s.AccessKey, s.SecretKey, ""),
	})
}

// CreateBucket creates a bucket.
func (s *Server) CreateBucket(ctx context.Context, name string) error {
	input := &awss3.CreateBucketInput{Bucket: &name, ObjectLockEnabledForBucket: &s.locks}
	if _, err := s.Client().CreateBucket(ctx, input); err != nil {
		return fmt.Errorf("create bucket %s: %w", name, err)
	}
	return nil
}

// List returns the sorted keys under a prefix in the first bucket.
func (s *Server) List(ctx context.Context, prefix string) ([]string, error) {
	var keys []string
	pages := awss3.NewListObjectsV2Paginator(s.Client(), &awss3.ListObjectsV2Input{Bucket: &s.Bucket, Prefix: &prefix})
	for pages.HasMorePages() {
		page, err := pages.NextPage(ctx)
		if err != nil {
			return nil, fmt.Errorf("list %s/%s: %w", s.Bucket, prefix, err)
		}
		for _, o := range page.Contents {
			keys = append(keys, aws.ToString(o.Key))
		}
	}
	return keys, nil
}

// Get returns the content of an object in the first bucket.
func (s *Server) Get(ctx context.Context, key string) ([]byte, error) {
	out, err := s.Client().GetObject(ctx, &awss3.GetObjectInput{Bucket: &s.Bucket, Key: &key})
	if err != nil {
		return nil, fmt.Errorf("get %s/%s: %w", s.Bucket, key, err)
	}
	defer func() { _ = out.Body.Close() }()
	return io.ReadAll(out.Body)
}

// Put writes an object of the first bucket, with user metadata if any.
func (s *Server) Put(ctx context.Context, key string, content []byte, metadata map[string]string) error {
	_, err := s.Client().PutObject(ctx, &awss3.PutObjectInput{
		Bucket:   &s.Bucket,
		Key:      &key,
		Body:     bytes.NewReader(content),
		Metadata: metadata,
	})
	if err != nil {
		return fmt.Errorf("put %s/%s: %w", s.Bucket, key, err)
	}
	return nil
}

// Delete removes an object from the first bucket. A missing object is not an error.
func (s *Server) Delete(ctx context.Context, key string) error {
	if _, err := s.Client().DeleteObject(ctx, &awss3.DeleteObjectInput{Bucket: &s.Bucket, Key: &key}); err != nil {
		return fmt.Errorf("delete %s/%s: %w", s.Bucket, key, err)
	}
	return nil
}

// Exists reports whether the object exists in the first bucket.
func (s *Server) Exists(ctx context.Context, key string) (bool, error) {
	_, err := s.Client().HeadObject(ctx, &awss3.HeadObjectInput{Bucket: &s.Bucket, Key: &key})
	if _, ok := errors.AsType[*types.NotFound](err); ok {
		return false, nil
	}
	return err == nil, err
}

// Key returns the key of an s3:// URI in the first bucket. ok is false for another bucket.
func (s *Server) Key(uri string) (key string, ok bool) {
	return strings.CutPrefix(uri, "s3://"+s.Bucket+"/")
}
