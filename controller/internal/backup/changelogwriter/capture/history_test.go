package capture

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog/changelogtest"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/tests/env/snapshots"
)

// history writes random changes to a real etcd while real captures come and go, and notes what etcd itself served.
type history struct {
	*rig
	version string
	random  *rand.Rand

	writers   []runningWriter
	overlap   bool // whether a running writer has ever run beside another
	leases    []clientv3.LeaseID
	compacted int64
	gaps      int
	merged    int

	revision int64
	states   map[int64]keyStates
	moments  []moment
	bases    []takenBase
}

type runningWriter struct {
	*mortal
	stop func()
}

// keyStates describes each key that a restore must bring back.
type keyStates map[string]string

func (s keyStates) add(kv *mvccpb.KeyValue) {
	if key := string(kv.Key); !strings.HasPrefix(key, "/a/leases/") {
		s[key] = fmt.Sprintf("%q created %d modified %d version %d lease %d", kv.Value, kv.CreateRevision, kv.ModRevision, kv.Version, kv.Lease)
	}
}

// moment is a time, and what is known about it without relying on the speed of anything.
type moment struct {
	at time.Time
	// etcd was between these revisions.
	atLeast, atMost int64
	// log was open with its head at stored, and so many writers were running.
	log     string
	stored  int64
	writers int
	overlap bool
}

type takenBase struct {
	changelog.Base
	path string
}

func newHistory(t *testing.T, version string, seed uint64) *history {
	s := &server{t: t, Server: snapshots.Start(t, version, filepath.Join(t.TempDir(), "data"))}
	require.NoError(t, snapshots.AwaitVersion(t.Context(), s.Server, version))
	return &history{rig: newRig(t, s, often), version: version, random: rand.New(rand.NewPCG(seed, 0)), states: map[int64]keyStates{}}
}

// generate takes a number of random steps. Each kind of step occurs in proportion to its weight.
func (h *history) generate(steps int) {
	var deck []func()
	for _, kind := range []struct {
		weight int
		step   func()
	}{
		{30, h.write}, {20, h.transaction}, {4, h.grant}, {2, h.revoke}, {3, h.compactBehindHead}, {6, h.changeWriters}, {2, h.killWriter},
		{8, h.catchUp}, {2, h.merge}, {1, h.takeBase},
	} {
		for range kind.weight {
			deck = append(deck, kind.step)
		}
	}
	h.transaction()
	h.startWriter()
	h.await("a log is open", func(logs changelogstate.Logs) bool { return logs.Open != nil })
	h.takeBase()
	expiring, err := h.etcd.Grant(h.t.Context(), 2)
	require.NoError(h.t, err)
	h.leases = append(h.leases, expiring.ID)
	h.do(clientv3.OpPut("/a/expires", "x", clientv3.WithLease(expiring.ID)))
	gapAt := steps/3 + h.random.IntN(steps/3)
	for i := range steps {
		if i == gapAt {
			h.gap()
		}
		deck[h.random.IntN(len(deck))]()
		h.noteMoment()
	}
	h.await("a lease has expired", func(changelogstate.Logs) bool {
		response, err := h.etcd.Get(h.t.Context(), "/a/expires")
		require.NoError(h.t, err)
		return response.Count == 0
	})
	h.takeBase()
	h.startWriter()
	h.catchUp()
	h.stopWriters()
	h.observe()
	h.merge()
}

// observe asks etcd for its state at each new revision. An expiring lease can add one at any time.
func (h *history) observe() {
	current, err := h.etcd.Get(h.t.Context(), "none")
	require.NoError(h.t, err)
	for ; h.revision < current.Header.Revision; h.revision++ {
		all, err := h.etcd.Get(h.t.Context(), "", clientv3.WithFromKey(), clientv3.WithRev(h.revision+1))
		require.NoError(h.t, err)
		state := keyStates{}
		for _, kv := range all.Kvs {
			if kv.Lease == 0 {
				state.add(kv)
			}
		}
		h.states[h.revision+1] = state
	}
}

func (h *history) noteMoment() {
	h.observe()
	head := h.head()
	m := moment{atLeast: h.revision, log: head.LogID, stored: head.Revision, writers: len(h.writers), overlap: h.overlap, at: time.Now()}
	h.observe()
	m.atMost = h.revision
	h.moments = append(h.moments, m)
}

func (h *history) head() changelog.Head {
	open := h.heads.get().Logs.Open
	require.NotNil(h.t, open, "the log has ended")
	return open.Head
}

// folders do not overlap, because a transaction may write a key only once. An API server writes /a/leases/.
var folders = []string{"/a/pods/x/", "/a/pods/y/", "/a/leases/x/", "/b/secrets/x/", "/b/leases/y/", "flat-\xff"}

func (h *history) change(folder string) clientv3.Op {
	key := fmt.Sprint(folder, h.random.IntN(6))
	value := strings.Repeat(fmt.Sprint(h.random.IntN(1000)), h.random.IntN(4))
	if folder == "/a/leases/x/" {
		value = serverValue + value
	}
	switch n := h.random.IntN(20); {
	case n < 1:
		return clientv3.OpDelete(folder, clientv3.WithPrefix())
	case n < 2:
		return clientv3.OpDelete(key, clientv3.WithRange(folder+"4"))
	case n < 5:
		return clientv3.OpDelete(key)
	case n < 9 && len(h.leases) > 0:
		return clientv3.OpPut(key, value, clientv3.WithLease(h.leases[h.random.IntN(len(h.leases))]))
	case n < 10:
		return clientv3.OpPut(key, strings.Repeat(value, 1000)) // several pages
	}
	return clientv3.OpPut(key, value)
}

func (h *history) do(op clientv3.Op) {
	if _, err := h.etcd.Do(h.t.Context(), op); !errors.Is(err, rpctypes.ErrLeaseNotFound) {
		require.NoError(h.t, err)
	}
}

func (h *history) write() { h.do(h.change(folders[h.random.IntN(len(folders))])) }

func (h *history) transaction() {
	var ops []clientv3.Op
	for _, i := range h.random.Perm(len(folders))[:2+h.random.IntN(len(folders)-1)] {
		ops = append(ops, h.change(folders[i]))
	}
	h.do(clientv3.OpTxn(nil, ops, nil))
}

// grant adds a lease. Writes use only the newest three, because most others have expired.
func (h *history) grant() {
	lease, err := h.etcd.Grant(h.t.Context(), []int64{1, 3600}[h.random.IntN(2)])
	require.NoError(h.t, err)
	h.leases = append(h.leases[max(len(h.leases)-2, 0):], lease.ID)
}

func (h *history) revoke() {
	if len(h.leases) < 2 {
		return
	}
	last := len(h.leases) - 1
	if _, err := h.etcd.Revoke(h.t.Context(), h.leases[last]); !errors.Is(err, rpctypes.ErrLeaseNotFound) {
		require.NoError(h.t, err)
	}
	h.leases = h.leases[:last]
}

func (h *history) compactBehindHead() { h.compactAt(h.head().Revision) }

func (h *history) compactAt(revision int64) {
	if h.observe(); revision > h.compacted {
		_, err := h.etcd.Compact(h.t.Context(), revision)
		require.NoError(h.t, err)
		h.compacted = revision
	}
}

func (h *history) startWriter() {
	m := &mortal{rig: h.rig, Directory: h.dir}
	m.left.Store(math.MaxInt32)
	h.overlap = len(h.writers) > 0
	h.writers = append(h.writers, runningWriter{m, h.run(&Capture{Heads: m, Access: m, Budget: h.budget})})
}

func (h *history) stopOldestWriter() {
	h.writers[0].stop()
	h.writers = h.writers[1:]
	h.overlap = h.overlap && len(h.writers) > 0
}

func (h *history) stopWriters() {
	for len(h.writers) > 0 {
		h.stopOldestWriter()
	}
}

// changeWriters leaves up to two writers running.
func (h *history) changeWriters() {
	if h.random.IntN(2) >= len(h.writers) {
		h.startWriter()
	} else {
		h.stopOldestWriter()
	}
}

// killWriter stops a writer that either loses its buffer, or stores it without moving the head.
func (h *history) killWriter() {
	if len(h.writers) > 0 {
		h.write()
		h.writers[0].left.Store(h.random.Int32N(3))
		h.stopOldestWriter()
	}
}

func (h *history) catchUp() {
	if h.observe(); len(h.writers) > 0 {
		h.awaitHead(h.revision)
	}
}

// gap compacts revisions that no writer has seen.
func (h *history) gap() {
	h.startWriter()
	h.takeBase()
	h.catchUp()
	h.stopWriters()
	ended := h.head().LogID
	h.put("/a/unseen", "1")
	h.compactAt(h.put("/a/unseen", "2"))
	h.gaps++
	h.startWriter()
	h.await("another log is open", func(logs changelogstate.Logs) bool { return logs.Open != nil && logs.Open.ID() != ended })
	h.takeBase()
}

func (h *history) merge() {
	signer := changelogtest.Signer()
	removed, err := changelogtest.Merge(h.t.Context(), h.dir, signer, signer.Keys(), h.head())
	require.NoError(h.t, err)
	h.merged += removed
}

func (h *history) takeBase() {
	ctx := h.t.Context()
	path := snapshots.Of(h.t, h.etcd.Server)
	sums, err := artifact.HashFile(ctx, path)
	require.NoError(h.t, err)
	facts, err := database.Inspect(ctx, path, database.Options{})
	require.NoError(h.t, err)
	h.bases = append(h.bases, takenBase{path: path,
		Identity: h.head().Identity, Checksum: sums.Checksum(), Revision: max(facts.Revision, facts.CompactedRevision), TakenBy: time.Now()})
}

// includes reports whether the state at a revision has everything that happened up to another.
func (h *history) includes(revision, other int64) bool {
	for ; revision < other; revision++ {
		if !maps.Equal(h.states[revision], h.states[revision+1]) {
			return false
		}
	}
	return true
}
