package mirror_test

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/mirror"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/sealing"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/storetest"
	envs3 "github.com/cozy-etcd/cozy-etcd/tests/env/s3"
	"github.com/cozy-etcd/cozy-etcd/tests/env/snapshots"
)

func TestCopyOfARealSnapshot(t *testing.T) {
	s := newSite(t, envs3.Options{})
	ctx := t.Context()
	etcd := snapshots.Start(t, snapshots.V36, filepath.Join(t.TempDir(), "data"))
	secrets := map[string]string{}
	for i := range 50 {
		key := fmt.Sprintf("/registry/secrets/default/password-%d", i)
		secrets[key] = string(noise(50 * 4096)[i*4096:][:4096]) // which compression alone would not hide
		_, err := etcd.Put(ctx, key, secrets[key])
		require.NoError(t, err)
	}
	snapshot := snapshots.ReadFile(t, snapshots.Of(t, etcd))
	stored := s.write(t, "u", snapshot)

	t.Run("no key name or value is in the mirror", func(t *testing.T) {
		keys, err := s.server.List(ctx, "")
		require.NoError(t, err)
		require.Equal(t, []string{s.DataKey(stored.Name), s.ManifestKey(stored.Name)}, keys)
		var mirrored []byte
		for _, key := range keys {
			info, err := s.Store.Head(ctx, key)
			require.NoError(t, err)
			mirrored = fmt.Appendf(mirrored, "%s %v %s", key, info.Metadata, s.get(t, key))
		}
		for key, value := range secrets {
			for _, text := range []string{key, value[:16], "/registry/"} {
				require.True(t, bytes.Contains(snapshot, []byte(text)))
				require.False(t, bytes.Contains(mirrored, []byte(text)), key)
			}
		}
		for _, text := range []string{"private key", "nightly", checksumOf(snapshot)} {
			require.False(t, bytes.Contains(mirrored, []byte(text)), "%s is from the manifest", text)
		}
	})

	t.Run("the manual's commands restore it", func(t *testing.T) {
		if _, err := exec.LookPath("zstd"); err != nil {
			t.Skip("needs the zstd program")
		}
		dir := t.TempDir()
		bin := t.TempDir()
		out, err := exec.CommandContext(ctx, "go", "build", "-o", bin, "filippo.io/age/cmd/age").CombinedOutput()
		require.NoError(t, err, "%s", out)
		require.NoError(t, os.Symlink(snapshots.Tool(t, "etcdutl-"+snapshots.V36), filepath.Join(bin, "etcdutl")))
		for name, content := range map[string][]byte{
			"key.txt":         []byte(s.key.String()),
			"copy.json.age":   s.get(t, s.ManifestKey(stored.Name)),
			"copy.db.zst.age": s.get(t, s.DataKey(stored.Name)),
		} {
			require.NoError(t, os.WriteFile(filepath.Join(dir, name), content, 0o600))
		}
		page := snapshots.ReadFile(t, "../../docs/reference/stored-formats.md")
		commands := regexp.MustCompile("(?s)# Restore a copy without cozy-etcd\n.*?```sh\n(.*?)```").FindSubmatch(page)
		require.NotNil(t, commands, "the manual has no commands that restore a copy")
		shell := exec.CommandContext(ctx, "bash", "-ec", string(commands[1]))
		shell.Dir = dir
		shell.Env = append(os.Environ(), "PATH="+bin+string(os.PathListSeparator)+os.Getenv("PATH"))
		out, err = shell.CombinedOutput()
		require.NoError(t, err, "%s", out)
		require.Contains(t, string(out), "the checksum matches")

		response, err := snapshots.Start(t, snapshots.V36, filepath.Join(dir, "restored")).Get(ctx, "/", clientv3.WithPrefix())
		require.NoError(t, err)
		restored := map[string]string{}
		for _, kv := range response.Kvs {
			restored[string(kv.Key)] = string(kv.Value)
		}
		require.Equal(t, secrets, restored)
	})
}

// testdata/v1 holds a copy as the first release with mirrors wrote it, and a key that protects nothing else.
func TestAStoredCopyStillOpens(t *testing.T) {
	ctx := t.Context()
	b := mirror.Bucket{Store: storetest.NewMemory()}
	name, err := mirror.ParseName("tenant-a/etcd/first/20260301T120000Z-b58780bb86063b11")
	require.NoError(t, err)
	for _, suffix := range []string{mirror.DataSuffix, mirror.ManifestSuffix} {
		require.NoError(t, b.Store.Put(ctx, name.String()+suffix, storetest.Content(snapshots.ReadFile(t, "testdata/v1/copy"+suffix))))
	}
	identities, err := sealing.Identities(bytes.NewReader(snapshots.ReadFile(t, "testdata/v1/test-identity.txt")))
	require.NoError(t, err)
	m, err := b.Open(ctx, name, "", identities)
	require.NoError(t, err)
	require.Equal(t, "nightly", m.Backup.Name)
	require.JSONEq(t, `{"key":"the control plane's private key"}`, string(m.Recovery))
	r := b.Read(ctx, m, identities)
	defer func() { _ = r.Close() }()
	content, err := io.ReadAll(r)
	require.NoError(t, err)
	require.Equal(t, bytes.Repeat([]byte("snapshot "), 1000), content)

	again := (&site{key: newKey(t)}).request(t, "u", content)
	require.Equal(t, name, again.Name, "a Backup keeps the name of its copy")
}
