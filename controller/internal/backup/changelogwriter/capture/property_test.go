package capture

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/protobuf/proto"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/overlay"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/scratch"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog/changelogtest"
	"github.com/cozy-etcd/cozy-etcd/tests/env/snapshots"
)

const (
	historySteps   = 600
	historyTargets = 100 // revisions, and as many times
)

// HISTORY_SEED (default 1) chooses the steps. How they interleave with the writers and with expiring leases differs between runs.
func TestRestoredStateIsEtcdsOwn(t *testing.T) {
	seed, err := strconv.ParseUint(cmp.Or(os.Getenv("HISTORY_SEED"), "1"), 10, 63)
	require.NoError(t, err, "HISTORY_SEED")
	for i, version := range []string{snapshots.V35, snapshots.V36} {
		t.Run(fmt.Sprintf("etcd %s seed %d", version, seed), func(t *testing.T) {
			h := newHistory(t, version, 2*seed+uint64(i))
			h.generate(historySteps)
			require.Len(t, h.heads.get().Logs.Ended, h.gaps, "restarts and compactions behind the head cause no gap")
			require.Positive(t, h.merged)
			h.checkRevisions()
			h.checkTimes()
			h.checkAudits()
			h.checkInEtcd()
		})
	}
}

func (h *history) headOf(base takenBase) changelog.Head {
	log, found := h.heads.get().Log(base.LogID)
	require.True(h.t, found)
	return log.Head
}

func (h *history) logTo(base takenBase, target changelog.Target) overlay.Log {
	return func(each func(changelog.Revision) error) (changelog.Point, error) {
		return changelog.Read(h.t.Context(), h.dir, changelogtest.Signer().Keys(), namespace, base.Base, new(h.headOf(base)), target, each)
	}
}

func (h *history) open(base takenBase) *os.File {
	f, err := os.Open(base.path)
	require.NoError(h.t, err)
	h.t.Cleanup(func() { _ = f.Close() })
	return f
}

// restore writes the snapshot for a target, and compares it with etcd's own state at the revision that it has.
func (h *history) restore(base takenBase, target changelog.Target) (artifact.File, changelog.Point) {
	h.t.Helper()
	what := fmt.Sprintf("%s from the base at revision %d", target, base.Revision)
	out, err := os.Create(filepath.Join(h.t.TempDir(), "result.db"))
	require.NoError(h.t, err)
	result, err := overlay.Write(h.t.Context(), out, h.open(base), h.logTo(base, target), overlay.Options{})
	require.NoError(h.t, err, what)
	require.NoError(h.t, out.Close())
	db, err := bbolt.Open(out.Name(), 0o600, &bbolt.Options{ReadOnly: true})
	require.NoError(h.t, err)
	defer func() { _ = db.Close() }()
	got := keyStates{}
	require.NoError(h.t, db.View(func(tx *bbolt.Tx) error {
		return tx.Bucket([]byte("key")).ForEach(func(_, entry []byte) error {
			var kv mvccpb.KeyValue
			err := proto.Unmarshal(entry, &kv)
			if len(kv.Key) > 0 {
				got.add(&kv)
			}
			return err
		})
	}))
	require.Equal(h.t, h.states[result.Point.Revision], got, "%s, which is revision %d", what, result.Point.Revision)
	return artifact.File{Path: out.Name(), Sums: result.Sums}, result.Point
}

func (h *history) checkRevisions() {
	for _, base := range h.bases {
		_, latest := h.restore(base, changelog.Target{Latest: true})
		require.GreaterOrEqual(h.t, latest.Revision, h.headOf(base).Revision)
	}
	for range historyTargets {
		base := h.bases[h.random.IntN(len(h.bases))]
		revision := base.Revision + h.random.Int64N(h.headOf(base).Revision-base.Revision+1)
		_, point := h.restore(base, changelog.Target{Revision: revision})
		require.Equal(h.t, revision, point.Revision)
	}
}

func (h *history) checkTimes() {
	rounded := 0
	for _, i := range h.random.Perm(len(h.moments))[:historyTargets] {
		m := h.moments[i]
		var earlier []takenBase
		for _, base := range h.bases {
			if base.LogID == m.log && base.TakenBy.Before(m.at) && !h.headOf(base).Through.Before(m.at) {
				earlier = append(earlier, base)
			}
		}
		if len(earlier) == 0 {
			continue // the log has ended less than a flush interval later
		}
		_, point := h.restore(earlier[h.random.IntN(len(earlier))], changelog.Target{Time: m.at})
		require.LessOrEqual(h.t, point.Revision, m.atMost, "nothing that happened after %+v", m)
		// A writer that has not noticed the head of another may store the same revisions again, with a later time.
		if !m.overlap {
			require.True(h.t, h.includes(point.Revision, m.stored), "%+v lacks what was stored by %+v", point, m)
		}
		if m.writers == 0 && !h.includes(point.Revision, m.atLeast) {
			require.True(h.t, point.Uncertain, "%+v lacks what had happened by %+v, and does not say so", point, m)
			rounded++
		}
	}
	require.Positive(h.t, rounded, "some times fall into an outage of the writer")
	h.t.Logf("%d revisions, %d bases, %d segments merged, %d times rounded", h.revision, len(h.bases), h.merged, rounded)
}

func (h *history) checkAudits() {
	for i, next := range h.bases[1:] {
		if previous := h.bases[i]; previous.LogID == next.LogID {
			log := h.logTo(previous, changelog.Target{Revision: next.Revision})
			openNext := func() (*os.File, error) { return h.open(next), nil }
			difference, err := overlay.Audit(h.t.Context(), h.open(previous), "", openNext, log, overlay.Options{Filter: changelog.FilterByValue})
			require.NoError(h.t, err)
			require.True(h.t, difference.Equal(), "between revisions %d and %d: %s", previous.Revision, next.Revision, difference)
		}
	}
}

// checkInEtcd stages one result as a restore does, and asks a server that starts from it.
func (h *history) checkInEtcd() {
	const bump = 1000
	t := h.t
	ctx := h.t.Context()
	base := h.bases[0]
	file, point := h.restore(base, changelog.Target{Latest: true})
	folder, err := scratch.New(t.TempDir(), 0, 1)
	require.NoError(t, err)
	w, err := folder.Open(ctx, 0)
	require.NoError(t, err)
	t.Cleanup(func() { _ = w.Close() })
	facts, err := file.Inspect(ctx, database.Options{})
	require.NoError(t, err)
	tools := artifact.Tools{Dir: filepath.Dir(snapshots.Tool(t, "etcdutl-"+h.version))}
	staged, err := artifact.Prepare(ctx, file, facts, artifact.PrepareOptions{Workspace: w, Tools: tools, Bump: bump})
	require.NoError(t, err)
	require.NoError(t, artifact.Unpack(ctx, w, artifact.File{Path: staged.Path}, tools, facts.Minor(), "member"))
	all, err := snapshots.Start(t, h.version, w.Path("member")).Get(ctx, "", clientv3.WithFromKey())
	require.NoError(t, err)
	got := keyStates{}
	for _, kv := range all.Kvs {
		got.add(kv)
	}
	require.Equal(t, h.states[point.Revision], got)
	require.Equal(t, point.Revision+bump, all.Header.Revision)
}
