// Package snapshots takes snapshots of real etcd servers and caches them for all tests of a package.
package snapshots

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/tests/env/etcdserver"
	"github.com/cozy-etcd/cozy-etcd/tests/env/servers"
)

// The etcd versions that are built as tools.
const (
	V36    = "3.6.11"
	V36New = "3.6.18"
	V35    = "3.5.37"
)

// Tool returns the path of a built binary, such as etcdutl-3.6.11.
// It skips the test as servers.Need does.
func Tool(t testing.TB, name string) string {
	t.Helper()
	servers.Need(t)
	path, err := filepath.Abs(filepath.Join(servers.Dir(), name))
	require.NoError(t, err)
	require.FileExists(t, path, "run `make tools`")
	return path
}

// Start runs etcd until the test ends. dir may hold data restored from a snapshot.
func Start(t testing.TB, version, dir string) *etcdserver.Server {
	t.Helper()
	s, err := etcdserver.Start(t.Context(), Tool(t, "etcd-"+version), dir)
	require.NoError(t, err)
	t.Cleanup(s.Stop)
	return s
}

var taken struct {
	sync.Mutex
	snapshots map[string][]byte // by version and name of the content
}

// Take returns the path of a snapshot with the given version and content. The test may modify the file.
func Take(t testing.TB, version string, c Content) string {
	t.Helper()
	taken.Lock()
	defer taken.Unlock()
	key := version + " " + c.Name
	if taken.snapshots[key] == nil {
		if taken.snapshots == nil {
			taken.snapshots = map[string][]byte{}
		}
		taken.snapshots[key] = take(t, version, c)
	}
	return write(t, taken.snapshots[key])
}

func take(t testing.TB, version string, c Content) []byte {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	s, err := etcdserver.Start(ctx, Tool(t, "etcd-"+version), filepath.Join(t.TempDir(), "data"))
	require.NoError(t, err)
	defer s.Stop()
	require.NoError(t, AwaitVersion(ctx, s, version))
	require.NoError(t, c.Fill(ctx, s))
	return read(ctx, t, s)
}

// Of takes a snapshot of a running server and returns its path.
func Of(t testing.TB, s *etcdserver.Server) string {
	t.Helper()
	return write(t, read(t.Context(), t, s))
}

func read(ctx context.Context, t testing.TB, s *etcdserver.Server) []byte {
	t.Helper()
	r, err := s.Snapshot(ctx)
	require.NoError(t, err)
	defer func() { _ = r.Close() }()
	b, err := io.ReadAll(r)
	require.NoError(t, err)
	return b
}

func write(t testing.TB, snapshot []byte) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "snapshot.db")
	require.NoError(t, os.WriteFile(path, snapshot, 0o600))
	return path
}

// ReadFile returns the content of a file.
func ReadFile(t testing.TB, path string) []byte {
	t.Helper()
	b, err := os.ReadFile(path)
	require.NoError(t, err)
	return b
}

// Retrail recomputes the trailing SHA-256, so that a modified snapshot passes the checksum test.
func Retrail(snapshot []byte) []byte {
	db := snapshot[:len(snapshot)-len(snapshot)%512]
	sum := sha256.Sum256(db)
	return append(append([]byte(nil), db...), sum[:]...)
}

// AwaitVersion waits until the cluster version is decided and, for 3.6, the storage version is written. A snapshot's
// version is read from these.
func AwaitVersion(ctx context.Context, s *etcdserver.Server, version string) error {
	minor := version[:strings.LastIndexByte(version, '.')+1]
	for {
		agreed, err := agreedVersion(ctx, s)
		if err != nil {
			return err
		}
		status, err := s.Status(ctx, s.Endpoints()[0])
		if err != nil {
			return err
		}
		// 3.5 has no storage version, and 3.6 reports "3.5.0" until it has written its own.
		storageIsCurrent := version == V35 || strings.HasPrefix(status.StorageVersion, minor)
		if strings.HasPrefix(agreed, minor) && storageIsCurrent {
			return nil
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(50 * time.Millisecond):
		}
	}
}

func agreedVersion(ctx context.Context, s *etcdserver.Server) (string, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, s.Endpoints()[0]+"/version", nil)
	if err != nil {
		return "", err
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return "", err
	}
	defer func() { _ = resp.Body.Close() }()
	var v struct {
		Cluster string `json:"etcdcluster"`
	}
	err = json.NewDecoder(resp.Body).Decode(&v)
	return v.Cluster, err
}
