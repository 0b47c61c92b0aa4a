package mirror_test

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"io"
	"math/rand/v2"
	"testing"
	"time"

	"filippo.io/age"
	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/mirror"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/sealing/sealingtest"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/s3"
	envs3 "github.com/cozy-etcd/cozy-etcd/tests/env/s3"
	"github.com/cozy-etcd/cozy-etcd/tests/env/snapshots"
)

const part = 5 << 20

var created = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

// site is a mirror on a real S3 server, which it reaches through a proxy with a private CA.
type site struct {
	mirror.Bucket
	server *envs3.Server
	proxy  *envs3.Proxy
	config s3.Config
	key    *age.X25519Identity
}

func newSite(t *testing.T, o envs3.Options) *site {
	t.Helper()
	o.Dir = t.TempDir()
	o.Binary = snapshots.Tool(t, "versitygw")
	server, err := envs3.Start(t.Context(), o)
	require.NoError(t, err)
	t.Cleanup(server.Stop)
	proxy, err := envs3.StartTLSProxy(server.Endpoint)
	require.NoError(t, err)
	t.Cleanup(proxy.Stop)
	roots, err := s3.RootsWith(proxy.CA)
	require.NoError(t, err)
	config := s3.Config{
		Endpoint: proxy.Endpoint, Bucket: server.Bucket, ForcePathStyle: true, Roots: roots,
		AccessKeyID: server.AccessKey, SecretAccessKey: server.SecretKey, PartSize: part, MaxAttempts: 1,
	}
	if o.Users {
		config.AccessKeyID, config.SecretAccessKey, err = server.WithoutDelete(t.Context())
		require.NoError(t, err)
	}
	return &site{Store: s3.New(config), Prefix: "/copies/", server: server, proxy: proxy, config: config, key: newKey(t)}
}

func newKey(t *testing.T) *age.X25519Identity {
	t.Helper()
	key, err := sealingtest.ClassicKey()
	require.NoError(t, err)
	return key
}

func checksumOf(content []byte) string { return fmt.Sprintf("sha256:%x", sha256.Sum256(content)) }

// noise returns bytes that do not compress.
func noise(size int) []byte {
	content := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{}).Read(content)
	return content
}

func (s *site) request(t *testing.T, uid string, content []byte) mirror.Request {
	t.Helper()
	name, err := mirror.NewName(mirror.Origin{
		Namespace: "tenant-a", Application: "etcd", Lineage: "first", UID: uid, Checksum: checksumOf(content), Created: created,
	})
	require.NoError(t, err)
	return mirror.Request{
		Name: name, Snapshot: bytes.NewReader(content), SizeBytes: int64(len(content)), Checksum: checksumOf(content),
		Backup:   backupstrategy.Manifest{Kind: backupstrategy.ManifestKind, APIVersion: backupstrategy.ManifestAPIVersion, Name: "nightly"},
		Recovery: []byte(`{"key":"the control plane's private key"}`), Recipients: []age.Recipient{s.key.Recipient()},
	}
}

func (s *site) write(t *testing.T, uid string, content []byte) mirror.Stored {
	t.Helper()
	stored, err := s.Write(t.Context(), s.request(t, uid, content))
	require.NoError(t, err)
	return stored
}

// read returns as much of a copy's snapshot as the reader releases.
func (s *site) read(t *testing.T, stored mirror.Stored) ([]byte, error) {
	t.Helper()
	identities := []age.Identity{s.key}
	m, err := s.Open(t.Context(), stored.Name, stored.Manifest.Version, identities)
	if err != nil {
		return nil, err
	}
	r := s.Read(t.Context(), m, identities)
	defer func() { _ = r.Close() }()
	return io.ReadAll(r)
}

func (s *site) requireIntact(t *testing.T, stored mirror.Stored, content []byte) {
	t.Helper()
	require.NoError(t, s.Check(t.Context(), stored))
	got, err := s.read(t, stored)
	require.NoError(t, err)
	require.Equal(t, checksumOf(content), checksumOf(got))
}

func (s *site) get(t *testing.T, key string) []byte {
	t.Helper()
	content, err := s.server.Get(t.Context(), key)
	require.NoError(t, err)
	return content
}

func (s *site) put(t *testing.T, key string, content []byte) {
	t.Helper()
	require.NoError(t, s.server.Put(t.Context(), key, content, nil))
}
