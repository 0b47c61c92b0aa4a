// Package stores tests whether an S3 store can hold backups, change logs and mirrors. It runs the product's code for
// these without Kubernetes, and simulates the requests of the etcd-operator. See docs/reference/stores.md.
package stores

import (
	"crypto/rand"
	"os"
	"strings"
	"testing"

	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/s3"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/storetest"
	envs3 "github.com/cozy-etcd/cozy-etcd/tests/env/s3"
	"github.com/cozy-etcd/cozy-etcd/tests/env/snapshots"
)

// partSize is the smallest part that S3 allows, and the size of the operator's parts and ranges.
const partSize = 5 << 20

// target is the store under test.
type target struct {
	*s3.Store
	// operator is configured as the operator's client is.
	operator *awss3.Client
	bucket   string
	// root is the prefix of all keys that this run writes or deletes. It has a random part.
	root string
	// objectLock means that the mirror locks its objects.
	objectLock bool
}

// TestStore tests the store that `make test-stores` names.
func TestStore(t *testing.T) {
	if os.Getenv("TEST_STORE_ENDPOINT") == "" {
		t.Skip("needs a store: make test-stores ENDPOINT=… BUCKET=…")
	}
	config := s3.Config{
		Endpoint:        os.Getenv("TEST_STORE_ENDPOINT"),
		Bucket:          os.Getenv("TEST_STORE_BUCKET"),
		Region:          os.Getenv("TEST_STORE_REGION"),
		ForcePathStyle:  os.Getenv("TEST_STORE_VIRTUAL_HOSTED") != "true",
		AccessKeyID:     os.Getenv("TEST_STORE_ACCESS_KEY_ID"),
		SecretAccessKey: os.Getenv("TEST_STORE_SECRET_ACCESS_KEY"),
	}
	require.NotEmpty(t, config.Bucket, "set BUCKET")
	require.NotEmpty(t, config.AccessKeyID, "export TEST_STORE_ACCESS_KEY_ID")
	require.NotEmpty(t, config.SecretAccessKey, "export TEST_STORE_SECRET_ACCESS_KEY")
	if file := os.Getenv("TEST_STORE_CA_BUNDLE"); file != "" {
		var err error
		config.Roots, err = s3.RootsWith(snapshots.ReadFile(t, file))
		require.NoError(t, err)
	}

	s := newTarget(t, config, os.Getenv("TEST_STORE_PREFIX"))
	s.objectLock = os.Getenv("TEST_STORE_OBJECT_LOCK") == "true"
	s.runSuite(t)
	t.Run("a log in a long listing", s.testLongListing)
}

func TestTheSuiteDeletesItsOwnObjectsAndNoOthers(t *testing.T) {
	options := envs3.Options{Dir: t.TempDir(), Binary: snapshots.Tool(t, "versitygw"), Locks: true}
	server, err := envs3.Start(t.Context(), options)
	require.NoError(t, err)
	t.Cleanup(server.Stop)
	others := []string{"storetest/round", "tenant/backup.db", "tenant/test-stores-earlier/backup.db"}
	for _, key := range others {
		require.NoError(t, server.Put(t.Context(), key, []byte("x"), nil))
	}
	config := s3.Config{
		Endpoint:        server.Endpoint,
		Bucket:          server.Bucket,
		ForcePathStyle:  true,
		AccessKeyID:     server.AccessKey,
		SecretAccessKey: server.SecretKey,
	}

	t.Run("suite", func(t *testing.T) { newTarget(t, config, "tenant").runSuite(t) })

	var remaining []string
	for version, err := range s3.New(config).ListVersions(t.Context(), "") {
		require.NoError(t, err)
		remaining = append(remaining, version.Key)
	}
	require.ElementsMatch(t, others, remaining)
}

// newTarget returns a target with a new root below a prefix. The objects in that root are deleted when the test ends.
func newTarget(t *testing.T, config s3.Config, prefix string) *target {
	if prefix != "" && !strings.HasSuffix(prefix, "/") {
		prefix += "/"
	}
	config.PartSize = partSize
	s := &target{
		Store:    s3.New(config),
		operator: newOperatorClient(config),
		bucket:   config.Bucket,
		root:     prefix + "test-stores-" + strings.ToLower(rand.Text()) + "/",
	}

	for _, err := range s.List(t.Context(), s.root) {
		require.NoError(t, err)
		require.FailNow(t, "the new prefix is not empty", s.root)
	}
	t.Logf("writing below s3://%s/%s", s.bucket, s.root)
	t.Cleanup(func() { s.cleanUp(t) })
	return s
}

// runSuite runs tests that do not depend on each other, so that a store that is unfit for one use shows its fitness for
// the others.
func (s *target) runSuite(t *testing.T) {
	t.Run("contract", func(t *testing.T) { storetest.Run(t, belowRoot{target: s}, partSize+2) })
	t.Run("backup", s.testBackup)
	t.Run("log", s.testLog)
	t.Run("restore", s.testRestore)
	t.Run("private", s.testPrivate)
	t.Run("mirror", s.testMirror)
}
