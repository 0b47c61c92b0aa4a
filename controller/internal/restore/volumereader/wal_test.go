package volumereader

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"
)

func marshal(t *testing.T, m proto.Message) []byte {
	t.Helper()
	data, err := proto.Marshal(m)
	require.NoError(t, err)
	return data
}

// batch is one write to the log. Each letter of kinds is an entry: a put, an election, a login, or a list of alarms.
type batch struct {
	first  uint64
	kinds  string
	commit uint64
}

var value = bytes.Repeat([]byte("v"), 1500)

// writeLog writes a log with etcd's library, in files of a few entries each.
func writeLog(t *testing.T, batches ...batch) (dir string) {
	t.Helper()
	size := wal.SegmentSizeBytes
	wal.SegmentSizeBytes = 4096
	defer func() { wal.SegmentSizeBytes = size }()
	data := map[rune][]byte{
		'p': marshal(t, &etcdserverpb.InternalRaftRequest{Put: &etcdserverpb.PutRequest{Key: []byte("k"), Value: value}}),
		'l': marshal(t, &etcdserverpb.InternalRaftRequest{Authenticate: &etcdserverpb.InternalAuthenticateRequest{Name: "root"}}),
		'u': marshal(t, &etcdserverpb.InternalRaftRequest{AuthUserGet: &etcdserverpb.AuthUserGetRequest{Name: "root"}}),
		'U': marshal(t, &etcdserverpb.InternalRaftRequest{AuthUserList: &etcdserverpb.AuthUserListRequest{}}),
		'r': marshal(t, &etcdserverpb.InternalRaftRequest{AuthRoleGet: &etcdserverpb.AuthRoleGetRequest{Role: "root"}}),
		'R': marshal(t, &etcdserverpb.InternalRaftRequest{AuthRoleList: &etcdserverpb.AuthRoleListRequest{}}),
		'a': marshal(t, &etcdserverpb.InternalRaftRequest{Alarm: &etcdserverpb.AlarmRequest{Action: etcdserverpb.AlarmRequest_GET}}),
	}
	dir = filepath.Join(t.TempDir(), "wal")
	w, err := wal.Create(zap.NewNop(), dir, marshal(t, &etcdserverpb.Metadata{ClusterID: new(uint64(7))}))
	require.NoError(t, err)
	w.SetUnsafeNoFsync()
	for _, b := range batches {
		var entries []*raftpb.Entry
		for i, kind := range b.kinds {
			entries = append(entries, &raftpb.Entry{Term: new(uint64(1)), Index: new(b.first + uint64(i)), Data: data[kind]})
		}
		require.NoError(t, w.Save(&raftpb.HardState{Term: new(uint64(1)), Commit: &b.commit}, entries))
	}
	require.NoError(t, w.Close())
	return dir
}

func TestEntriesThatOnlyTheLogHas(t *testing.T) {
	for name, c := range map[string]struct {
		batches                         []batch
		applied, committed, uncommitted uint64
	}{
		"all are applied":                   {[]batch{{1, "ppp", 3}}, 3, 0, 0},
		"two are not applied":               {[]batch{{1, "ppp", 3}}, 1, 2, 0},
		"one is not known to be committed":  {[]batch{{1, "ppp", 2}}, 1, 1, 1},
		"the commit index was not synced":   {[]batch{{1, "pppp", 1}}, 3, 0, 1},
		"they change no data":               {[]batch{{1, "pelapel", 6}}, 1, 1, 0},
		"they only read users and roles":    {[]batch{{1, "puUrR", 5}}, 1, 0, 0},
		"a new leader has replaced entries": {[]batch{{1, "peppp", 1}, {2, "pe", 2}}, 1, 1, 0},
		"they are in several files":         {[]batch{{1, "pppp", 0}, {5, "pppp", 4}, {9, "pppp", 8}, {13, "p", 12}}, 6, 6, 1},
	} {
		log, err := readLog(writeLog(t, c.batches...), c.applied)
		require.NoError(t, err, name)
		require.Equal(t, Log{ClusterID: 7, Committed: c.committed, Uncommitted: c.uncommitted}, log, name)
	}
}

func TestDamagedLog(t *testing.T) {
	dir := writeLog(t, batch{1, "pppp", 4}, batch{5, "p", 5}, batch{6, "p", 6})
	files, err := filepath.Glob(filepath.Join(dir, "*.wal"))
	require.NoError(t, err)
	require.Len(t, files, 2)
	overwrite := func(file string, with []byte) {
		content, err := os.ReadFile(file)
		require.NoError(t, err)
		copy(content[bytes.LastIndex(content, value):], with)
		require.NoError(t, os.WriteFile(file, content, 0o600))
	}

	overwrite(files[1], make([]byte, len(value)))
	log, err := readLog(dir, 2)
	require.NoError(t, err, "a power cut may tear the last record")
	require.EqualValues(t, 3, log.Committed)

	overwrite(files[0], []byte("x"))
	_, err = readLog(dir, 2)
	require.ErrorIs(t, err, wal.ErrCRCMismatch)
	_, err = readLog(dir, 5)
	require.NoError(t, err, "the database has all entries of the damaged file")
}
