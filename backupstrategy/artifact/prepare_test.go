package artifact

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/scratch"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/storetest"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/tests/env/snapshots"
)

const million = 1_000_000

// A prepared copy restores, with or without the hash check, to the same keys at a bumped revision. A watch at an old revision fails
// immediately.
func TestPreparedCopiesRestore(t *testing.T) {
	cases := []struct {
		version     string
		content     snapshots.Content
		restoreWith string
		skipHash    bool
	}{
		{snapshots.V36, snapshots.Plain, snapshots.V36, false},
		{snapshots.V36, snapshots.Plain, snapshots.V36New, true},
		{snapshots.V35, snapshots.Plain, snapshots.V35, true},
		{snapshots.V35, snapshots.Plain, snapshots.V35, false},
		{snapshots.V35, snapshots.Plain, snapshots.V36, true}, // the next minor, where that is allowed
		{snapshots.V36, snapshots.Plain, snapshots.V35, true}, // and the minor before
		{snapshots.V36, snapshots.Empty, snapshots.V36, true},
		{snapshots.V36, snapshots.Loose, snapshots.V36, true},
		{snapshots.V35, snapshots.Loose, snapshots.V35, false},
	}
	for _, tc := range cases {
		t.Run(fmt.Sprintf("%s of %s with %s", tc.content.Name, tc.version, tc.restoreWith), func(t *testing.T) {
			w := workspace(t)
			f := load(t, w, snapshots.Take(t, tc.version, tc.content))
			facts, err := database.Inspect(t.Context(), f.Path, database.Options{})
			require.NoError(t, err)
			p, err := Prepare(t.Context(), f, facts, PrepareOptions{Workspace: w, Tools: tools(t), Bump: million})
			require.NoError(t, err)
			requireConsistent(t, p, facts)
			requireServes(t, p, facts, tc.restoreWith, tc.skipHash)
			require.FileExists(t, f.Path, "the snapshot stays unless it may be consumed")
			require.NoDirExists(t, w.Path(dataName))
		})
	}
}

// requireConsistent checks that the copy has valid checksums and the same keys as the snapshot.
func requireConsistent(t *testing.T, p Prepared, facts database.Facts) {
	t.Helper()
	sums, err := HashFile(t.Context(), p.Path)
	require.NoError(t, err)
	require.NoError(t, sums.Check(Record{SizeBytes: p.SizeBytes, Checksum: p.Checksum}))
	got, err := database.Inspect(t.Context(), p.Path, database.Options{})
	require.NoError(t, err)
	require.Equal(t, facts.Keys, got.Keys)
	require.Equal(t, facts.Prefixes, got.Prefixes)
	require.Equal(t, p.Revision, got.Revision)
	require.Equal(t, p.Revision, got.CompactedRevision)
	require.Equal(t, facts.Auth.Enabled, got.Auth.Enabled)
	require.LessOrEqual(t, got.DatabaseBytes, PreparedBytes(facts.DatabaseBytes, facts.InUseBytes)+40*4096, "free pages are left out")
	if facts.Revisions > 0 {
		require.Equal(t, facts.Revision+million, p.Revision, "a bump is an increment")
	}
}

// requireServes restores the copy as the operator's init container does and asks a real server.
func requireServes(t *testing.T, p Prepared, facts database.Facts, version string, skipHash bool) {
	t.Helper()
	s := snapshots.Start(t, version, restore(t, p.Path, version, skipHash))
	all, err := s.Get(t.Context(), "\x00", clientv3.WithFromKey(), clientv3.WithCountOnly())
	require.NoError(t, err)
	require.Equal(t, facts.Keys.Keys, all.Count)
	require.Equal(t, p.Revision, all.Header.Revision)
	resp, err := s.Put(t.Context(), "after", "restore")
	require.NoError(t, err)
	require.Equal(t, p.Revision+1, resp.Header.Revision)

	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	select {
	case answer := <-s.Watch(ctx, "/", clientv3.WithPrefix(), clientv3.WithRev(facts.Revision)):
		require.ErrorIs(t, answer.Err(), rpctypes.ErrCompacted)
	case <-ctx.Done():
		require.Fail(t, "a watch at an old revision hangs")
	}
}

func restore(t *testing.T, snapshot, version string, skipHash bool) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "data")
	args := []string{"snapshot", "restore", snapshot, "--data-dir", dir}
	if skipHash {
		args = append(args, "--skip-hash-check")
	}
	out, err := exec.CommandContext(t.Context(), snapshots.Tool(t, "etcdutl-"+version), args...).CombinedOutput()
	require.NoError(t, err, string(out))
	return dir
}

// Without the bump, a watch at an old revision hangs. This is why the copy is prepared.
func TestWithoutPreparationOldWatchesHang(t *testing.T) {
	path := snapshots.Take(t, snapshots.V36, snapshots.Plain)
	facts, err := database.Inspect(t.Context(), path, database.Options{})
	require.NoError(t, err)
	s := snapshots.Start(t, snapshots.V36, restore(t, path, snapshots.V36, false))
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	for answer := range s.Watch(ctx, "/", clientv3.WithPrefix(), clientv3.WithRev(facts.Revision+10)) {
		require.NotErrorIs(t, answer.Err(), rpctypes.ErrCompacted)
		require.Empty(t, answer.Events)
	}
	require.ErrorIs(t, ctx.Err(), context.DeadlineExceeded, "nothing else ends it")
}

func TestAuthSurvivesPreparation(t *testing.T) {
	w := workspace(t)
	f := load(t, w, snapshots.Take(t, snapshots.V36, snapshots.WithAuth))
	facts, err := database.Inspect(t.Context(), f.Path, database.Options{})
	require.NoError(t, err)
	p, err := Prepare(t.Context(), f, facts, PrepareOptions{Workspace: w, Tools: tools(t), Bump: million})
	require.NoError(t, err)
	s := snapshots.Start(t, snapshots.V36, restore(t, p.Path, snapshots.V36, false))
	_, err = s.Get(t.Context(), "/a/b/c")
	require.ErrorIs(t, err, rpctypes.ErrUserEmpty)
	c, err := clientv3.New(clientv3.Config{Endpoints: s.Endpoints(), Username: "root", Password: snapshots.Password})
	require.NoError(t, err)
	defer func() { _ = c.Close() }()
	got, err := c.Get(t.Context(), "/a/b/c")
	require.NoError(t, err)
	require.Equal(t, int64(1), got.Count)
}

func TestPrepareUploadAndFetchAgain(t *testing.T) {
	w := workspace(t)
	f := load(t, w, snapshots.Take(t, snapshots.V36, snapshots.Plain))
	facts, err := database.Inspect(t.Context(), f.Path, database.Options{})
	require.NoError(t, err)
	p, err := Prepare(t.Context(), f, facts, PrepareOptions{Workspace: w, Tools: tools(t), Bump: 1})
	require.NoError(t, err)
	m := storetest.NewMemory()
	to := PreparedKey(key, "7f4c")
	require.NoError(t, Upload(t.Context(), m, to, "7f4c", p))
	info, err := m.Head(t.Context(), to)
	require.NoError(t, err)
	require.Equal(t, "7f4c", info.Metadata[MetadataOwner])
	require.Equal(t, p.Checksum, info.Metadata[MetadataChecksum], "distinguishes it from a copy with another revision")
	_, err = Fetch(t.Context(), m, to, Record{SizeBytes: p.SizeBytes, Checksum: p.Checksum}, workspace(t))
	require.NoError(t, err)
}

func TestPrepareRefusals(t *testing.T) {
	w := workspace(t)
	f := load(t, w, snapshots.Take(t, snapshots.V36, snapshots.Plain))
	facts, err := database.Inspect(t.Context(), f.Path, database.Options{})
	require.NoError(t, err)
	options := PrepareOptions{Workspace: w, Tools: tools(t), Bump: million}

	t.Run("no tool for the minor", func(t *testing.T) {
		o := options
		o.Minor = "3.4"
		_, err := Prepare(t.Context(), f, facts, o)
		require.Equal(t, backupsv1alpha1.ReasonToolMissing, fault.ReasonOf(err, ""))
		require.ErrorContains(t, err, snapshots.V35)
		o.Minor = ""
		unknown := facts
		unknown.StorageVersion = ""
		unknown.ClusterVersion = ""
		_, err = Prepare(t.Context(), f, unknown, o)
		require.Equal(t, backupsv1alpha1.ReasonToolMissing, fault.ReasonOf(err, ""))
	})
	t.Run("no bump", func(t *testing.T) {
		o := options
		o.Bump = 0
		_, err := Prepare(t.Context(), f, facts, o)
		require.Equal(t, backupsv1alpha1.ReasonPrepareFailed, fault.ReasonOf(err, ""))
	})
	t.Run("scratch", func(t *testing.T) {
		o := options
		small, err := scratch.New(t.TempDir(), PrepareNeed(f.Sums.Size)-1, 1)
		require.NoError(t, err)
		o.Workspace, err = small.Open(t.Context(), 0)
		require.NoError(t, err)
		_, err = Prepare(t.Context(), f, facts, o)
		require.Equal(t, backupsv1alpha1.ReasonScratchTooSmall, fault.ReasonOf(err, ""))
	})
	t.Run("cancelled", func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		_, err := Prepare(ctx, f, facts, options)
		require.ErrorIs(t, err, context.Canceled)
	})
	facts.InUseBytes = facts.DatabaseBytes
	t.Run("etcdutl refuses what the inspection accepts", func(t *testing.T) {
		damaged := f
		damaged.Path = w.Path("damaged.db")
		id := []byte(facts.Members[0].ID)
		notHex := bytes.Repeat([]byte("z"), len(id))
		renamed := bytes.ReplaceAll(snapshots.ReadFile(t, f.Path), id, notHex)
		require.NoError(t, os.WriteFile(damaged.Path, renamed, 0o600))
		_, err := damaged.Inspect(t.Context(), database.Options{})
		require.NoError(t, err)
		_, err = Prepare(t.Context(), damaged, facts, options)
		require.Equal(t, backupsv1alpha1.ReasonPrepareFailed, fault.ReasonOf(err, ""))
		require.ErrorContains(t, err, "exit status")
		require.ErrorContains(t, err, "etcdutl-"+snapshots.V36New)
		require.NoDirExists(t, w.Path(dataName))
	})
	t.Run("the snapshot is above the new revision", func(t *testing.T) {
		o := options
		o.Bump = 1
		older := facts
		older.Revision = 1
		_, err := Prepare(t.Context(), f, older, o)
		require.Equal(t, backupsv1alpha1.ReasonPrepareFailed, fault.ReasonOf(err, ""))
		require.ErrorContains(t, err, "revision 2 is not above")
	})
	p, err := Prepare(t.Context(), f, facts, options)
	require.NoError(t, err, "earlier failures leave the workspace usable")
	requireConsistent(t, p, facts)
	require.Equal(t, "etcdutl-"+snapshots.V36New, p.Etcdutl, "the newest of the minor")
}

func TestToolsWithoutBumpAreSkipped(t *testing.T) {
	dir := t.TempDir()
	for name, mode := range map[string]os.FileMode{
		"etcdutl-3.5.9": 0o700, "etcdutl-3.6.1": 0o600, "etcdutl-3.6.0-rc.1": 0o700, "etcdutl-": 0o700, "etcdutl-3.4.40": 0o700,
	} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), nil, mode))
	}
	for _, minor := range []string{"3.4", "3.5", "3.6", ""} {
		_, err := Tools{Dir: dir}.Etcdutl(minor)
		require.Equal(t, backupsv1alpha1.ReasonToolMissing, fault.ReasonOf(err, ""), minor)
	}
	for _, name := range []string{"etcdutl-3.5.10", "etcdutl-3.6.2", "etcdutl-3.6.12", "etcdutl-3.7.0"} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), nil, 0o700)) //nolint:gosec // tools are executable
	}
	for minor, want := range map[string]string{"3.5": "etcdutl-3.5.10", "3.6": "etcdutl-3.6.12", "3.7": "etcdutl-3.7.0"} {
		got, err := Tools{Dir: dir}.Etcdutl(minor)
		require.NoError(t, err)
		require.Equal(t, want, filepath.Base(got))
	}
}

// A snapshot of a restored cluster can be prepared again, at a higher revision.
func TestSecondRestore(t *testing.T) {
	w := workspace(t)
	f := load(t, w, snapshots.Take(t, snapshots.V36, snapshots.Plain))
	facts, err := database.Inspect(t.Context(), f.Path, database.Options{})
	require.NoError(t, err)
	p, err := Prepare(t.Context(), f, facts, PrepareOptions{Workspace: w, Tools: tools(t), Bump: million})
	require.NoError(t, err)
	s := snapshots.Start(t, snapshots.V36, restore(t, p.Path, snapshots.V36, true))
	require.NoError(t, snapshots.AwaitVersion(t.Context(), s, snapshots.V36))
	_, err = s.Put(t.Context(), "/second/one/k", "v")
	require.NoError(t, err)
	again := snapshots.Of(t, s)
	s.Stop()

	w = workspace(t)
	f = load(t, w, again)
	second, err := database.Inspect(t.Context(), f.Path, database.Options{})
	require.NoError(t, err)
	require.Equal(t, facts.Keys.Keys+1, second.Keys.Keys, "the bump's entry is not counted as a key")
	require.Equal(t, p.Revision+1, second.Revision)
	p, err = Prepare(t.Context(), f, second, PrepareOptions{Workspace: w, Tools: tools(t), Bump: million})
	require.NoError(t, err)
	requireConsistent(t, p, second)
	requireServes(t, p, second, snapshots.V36, false)
}
