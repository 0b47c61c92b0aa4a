package volumereader

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/podtls"
	"github.com/cozy-etcd/cozy-etcd/tests/env/snapshots"
)

// killedMember returns the data directory of a real etcd that was killed at revision 9, and a copy of its database at revision 4.
func killedMember(t *testing.T, version string) (d dataDir, earlier string, clusterID uint64) {
	t.Helper()
	d = dataDir(filepath.Join(t.TempDir(), "data"))
	earlier = filepath.Join(t.TempDir(), "db")
	s := snapshots.Start(t, version, string(d))
	write := func(n int) {
		for i := range n {
			put, err := s.Put(t.Context(), fmt.Sprint("key", i), "value")
			require.NoError(t, err)
			clusterID = put.Header.ClusterId
		}
		_, err := s.Defragment(t.Context(), s.Endpoints()[0]) // which commits the database
		require.NoError(t, err)
	}
	write(3)
	content, err := os.ReadFile(d.databasePath())
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(earlier, content, 0o600))
	write(5)
	s.Stop()
	return d, earlier, clusterID
}

func TestReport(t *testing.T) {
	for _, version := range []string{snapshots.V35, snapshots.V36New} {
		d, earlier, clusterID := killedMember(t, version)
		r := d.report(t.Context())
		require.Equal(t, Report{Revision: 9, RaftIndex: r.RaftIndex, Log: Log{ClusterID: clusterID}}, r, version)

		require.NoError(t, os.Rename(earlier, d.databasePath()))
		r = d.report(t.Context())
		require.EqualValues(t, 4, r.Revision)
		require.EqualValues(t, 5, r.Log.Committed+r.Log.Uncommitted, "%+v", r)
		require.LessOrEqual(t, r.Log.Uncommitted, uint64(1), "etcd writes the commit index with the next entry")

		require.NoError(t, os.RemoveAll(d.walPath()))
		r = d.report(t.Context())
		require.EqualValues(t, 4, r.Revision, "the database is usable without the log")
		require.NotEmpty(t, r.LogProblem)

		require.NoError(t, os.Truncate(d.databasePath(), 3*4096))
		require.Contains(t, d.report(t.Context()).Problem, "truncated")
		require.NoError(t, os.RemoveAll(string(d)))
		require.Equal(t, Report{Problem: NoData}, d.report(t.Context()))
	}
}

func key(t *testing.T) podtls.Identity {
	t.Helper()
	i, err := podtls.NewIdentity()
	require.NoError(t, err)
	return i
}

// serve runs a reader on loopback for one client. The result connects with a key, and expects a key.
func serve(t *testing.T, reader, client podtls.Identity, handler http.Handler) func(with, expects podtls.Identity) endpoint {
	t.Helper()
	server := httptest.NewUnstartedServer(handler)
	config, err := reader.Config(client.Public())
	require.NoError(t, err)
	server.TLS = config
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	t.Cleanup(server.Close)
	return func(with, expects podtls.Identity) endpoint {
		config, err := with.Config(expects.Public())
		require.NoError(t, err)
		return endpoint{address: server.Listener.Addr().String(), config: config}
	}
}

func TestBothSidesAuthenticate(t *testing.T) {
	reader := key(t)
	controller := key(t)
	other := key(t)
	connect := serve(t, reader, controller, newHandler(t.Context(), dataDir(t.TempDir())))
	_, err := connect(controller, reader).openDatabase(t.Context())
	require.ErrorContains(t, err, "no such file")

	_, err = connect(other, reader).openDatabase(t.Context())
	require.ErrorContains(t, err, "bad certificate")
	anonymous := connect(controller, reader)
	anonymous.config.Certificates = nil
	_, err = anonymous.openDatabase(t.Context())
	require.ErrorContains(t, err, "certificate required")
	_, err = connect(controller, other).openDatabase(t.Context())
	require.ErrorContains(t, err, "the peer does not have the expected key")
}

// interrupted calls a function before each write.
type interrupted struct {
	http.ResponseWriter
	before func()
}

func (w interrupted) Write(b []byte) (int, error) {
	w.before()
	return w.ResponseWriter.Write(b)
}

func TestOnlyACopyOfAnUnchangedDatabaseIsAccepted(t *testing.T) {
	d, earlier, _ := killedMember(t, snapshots.V36New)
	reader := key(t)
	controller := key(t)
	copyWhile := func(change func()) ([]byte, error) {
		connect := serve(t, reader, controller, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			d.serveDatabase(interrupted{w, sync.OnceFunc(change)}, r)
		}))
		db, err := connect(controller, reader).openDatabase(t.Context())
		require.NoError(t, err)
		defer func() { _ = db.Close() }()
		var copied bytes.Buffer
		err = db.WriteSnapshot(&copied)
		return copied.Bytes(), err
	}

	snapshot, err := copyWhile(func() {})
	require.NoError(t, err)
	file := filepath.Join(t.TempDir(), "snapshot.db")
	require.NoError(t, os.WriteFile(file, snapshot, 0o600))
	sums, err := artifact.HashFile(t.Context(), file)
	require.NoError(t, err)
	require.NoError(t, sums.Check(artifact.Record{}))
	facts, err := database.Inspect(t.Context(), file, database.Options{})
	require.NoError(t, err)
	require.EqualValues(t, 9, facts.Revision)
	require.Less(t, len(snapshot), 1<<20, "the space that etcd has allocated in advance is left out")

	partial, err := copyWhile(func() { _ = os.Rename(earlier, d.databasePath()) })
	require.ErrorIs(t, err, errChanged)
	require.Len(t, partial, len(snapshot)-sha256.Size)
}
