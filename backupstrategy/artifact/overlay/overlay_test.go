package overlay

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/scratch"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/tests/env/snapshots"
)

func TestResultHasTheLastRevisionOfEachKey(t *testing.T) {
	ab := []row{stored(2, 0, "a", "old", 0), stored(3, 0, "a", "1", 0), stored(3, 1, "b", "2", 0)}
	cases := map[string]struct {
		base       []row
		log        Log
		want       []string // "N.0 =" is the entry without a key that sets the revision
		leasedKeys int64
	}{
		"an empty log":               {ab, fakeLog(3), []string{"3.0 a=1", "3.1 b=2"}, 0},
		"an empty base":              {nil, fakeLog(1), []string{"1.0 ="}, 0},
		"a target that was filtered": {ab, fakeLog(9, at(5, put("a", "3"))), []string{"3.1 b=2", "5.0 a=3", "9.0 ="}, 0},
		"a target that deletes":      {ab, fakeLog(4, at(4, del("a"), del("b"), del("unknown"))), []string{"4.0 ="}, 0},
		"a transaction": {
			ab, fakeLog(4, at(4, put("z", "1"), del("a"), put("c", ""))), []string{"3.1 b=2", "4.0 z=1", "4.2 c="}, 0,
		},
		"a recreated key": {ab, fakeLog(5, at(4, del("a")), at(5, put("a", "new"))), []string{"3.1 b=2", "5.0 a=new"}, 0},
		"a deletion in the base": {
			[]row{stored(2, 0, "a", "1", 0), tombstone(3, "a")}, fakeLog(3), []string{"3.0 ="}, 0,
		},
		"leases": {
			[]row{stored(2, 0, "gains", "1", 0), stored(3, 0, "gains", "2", 8), stored(4, 0, "loses", "1", 8), stored(5, 0, "has", "1", 8)},
			fakeLog(6, at(6, put("loses", "2"))), []string{"6.0 loses=2"}, 2,
		},
		"an earlier revision bump": {
			[]row{stored(2, 0, "a", "1", 0), {"key", revisionKey(1000, 0), nil}, scheduledCompaction(1000)},
			fakeLog(1001, at(1001, put("b", "2"))), []string{"2.0 a=1", "1001.0 b=2"}, 0,
		},
		"revisions that the base has already compacted": {
			[]row{stored(2, 0, "a", "1", 0), scheduledCompaction(4)},
			fakeLog(5, at(3, put("gone", "1")), at(5, put("b", "2"))), []string{"2.0 a=1", "5.0 b=2"}, 0,
		},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			path, result := write(t, fakeSnapshot(t, tc.base...), tc.log, Options{})
			require.Equal(t, tc.want, entries(t, path))
			require.Equal(t, tc.leasedKeys, result.LeasedKeys)
			facts, err := database.Inspect(t.Context(), path, database.Options{})
			require.NoError(t, err)
			require.Equal(t, result.Point.Revision, facts.Revision)
			require.Equal(t, result.Point.Revision, facts.CompactedRevision)
		})
	}
}

func TestLeasesAndNoSpaceAlarmsAreDropped(t *testing.T) {
	alarm := func(kind etcdserverpb.AlarmType) row {
		return row{"alarm", encode(&etcdserverpb.AlarmMember{MemberID: 1, Alarm: kind}), nil}
	}
	base := fakeSnapshot(t, alarm(etcdserverpb.AlarmType_NOSPACE), alarm(etcdserverpb.AlarmType_CORRUPT),
		row{"lease", []byte("00000001"), nil}, row{"lease", []byte("00000002"), nil})
	path, result := write(t, base, fakeLog(1), Options{})
	facts, err := database.Inspect(t.Context(), path, database.Options{})
	require.NoError(t, err)
	require.Equal(t, []database.Alarm{{MemberID: "1", Type: database.AlarmCorrupt}}, facts.Alarms)
	require.Zero(t, facts.Leases)
	require.EqualValues(t, 2, result.Leases)
}

func TestTargetBeforeTheDataIsRefused(t *testing.T) {
	for name, tc := range map[string]struct {
		base []row
		log  Log
	}{
		"last entry": {[]row{stored(5, 0, "a", "1", 0)}, fakeLog(4)},
		"compaction": {[]row{stored(2, 0, "a", "1", 0), scheduledCompaction(5)}, fakeLog(4)},
		"log":        {nil, fakeLog(4, at(5, put("a", "1")))},
	} {
		out, err := scratch.TempFile(t.TempDir())
		require.NoError(t, err)
		_, err = Write(t.Context(), out, fakeSnapshot(t, tc.base...), tc.log, Options{})
		require.Equal(t, backupsv1alpha1.ReasonRecoveryTargetUnreachable, fault.ReasonOf(err, ""), name)
		require.ErrorContains(t, err, "revision 4 cannot be restored from data that is already at revision 5", name)
		require.NoError(t, out.Close())
	}
}

// churn returns a log of about 2 kB a revision, from revision 10 on.
func churn(revisions, keys int) (all []changelog.Revision) {
	random := rand.New(rand.NewPCG(1, 2))
	for i := range revisions {
		a := fmt.Sprint("a", random.IntN(keys))
		b := fmt.Sprint("b", random.IntN(keys))
		r := at(int64(10+i), put(a, strings.Repeat(a, random.IntN(1000))), put(b, fmt.Sprint(i)))
		if i%3 == 0 {
			r.Events[1] = del(b)
		}
		all = append(all, r)
	}
	return all
}

func TestBytesDependOnlyOnBaseAndTarget(t *testing.T) {
	base := fakeSnapshot(t, stored(2, 0, "b1", "old", 0), stored(3, 0, "kept", "1", 0),
		row{"authUsers", []byte("root"), nil}, row{"authRoles", []byte("root"), nil}, row{"cluster", []byte("clusterVersion"), []byte("3.6.0")})
	log := fakeLog(9000, churn(6000, 3000)...)
	path, want := write(t, base, log, Options{})
	require.Greater(t, want.Sums.Size, int64(4<<20), "several bbolt transactions")
	require.Contains(t, entries(t, path), "3.0 kept=1")
	for _, limit := range []int64{0, 1, 1 << 20} {
		_, got := write(t, base, log, Options{spoolLimit: limit})
		require.Equal(t, want, got, "spool limit %d", limit)
	}
}

func TestScratchSpaceDoesNotGrowWithTheLog(t *testing.T) {
	log := fakeLog(40_000, churn(30_000, 20)...)
	reserved := func(limit int64) (most int64) {
		write(t, fakeSnapshot(t), log, Options{spoolLimit: limit, Reserve: func(bytes int64) error { most = bytes; return nil }})
		return most
	}
	require.Greater(t, reserved(0), int64(2*reserveStep))
	require.Less(t, reserved(1<<20), int64(reserveStep+1<<20))
}

// inWorkspace copies a snapshot into a workspace as Fetch does.
func inWorkspace(t *testing.T, path string, limit int64) (artifact.File, *scratch.Workspace) {
	t.Helper()
	folder, err := scratch.New(t.TempDir(), limit, 1)
	require.NoError(t, err)
	w, err := folder.Open(t.Context(), 0)
	require.NoError(t, err)
	t.Cleanup(func() { _ = w.Close() })
	f := artifact.File{Path: w.Path(scratch.SnapshotName)}
	require.NoError(t, os.WriteFile(f.Path, snapshots.ReadFile(t, path), 0o600))
	f.Sums, err = artifact.HashFile(t.Context(), f.Path)
	require.NoError(t, err)
	return f, w
}

func TestFailedApplyLeavesOnlyTheBase(t *testing.T) {
	errLog := errors.New("the log is damaged")
	good := fakeLog(3, at(3, put("a", "2")))
	damaged := func(each func(changelog.Revision) error) (changelog.Point, error) {
		_, err := good(each)
		require.NoError(t, err)
		return changelog.Point{}, errLog
	}
	fail := func(ctx context.Context, log Log, limit int64) error {
		base, w := inWorkspace(t, fakeSnapshot(t, stored(2, 0, "a", "1", 0)).Name(), limit)
		_, _, failure := Apply(ctx, "", base, log, w)
		sums, err := artifact.HashFile(t.Context(), base.Path)
		require.NoError(t, err)
		require.Equal(t, base.Sums, sums)
		files, err := filepath.Glob(w.Path("*"))
		require.NoError(t, err)
		require.ElementsMatch(t, []string{base.Path, w.Path("lock")}, files)
		return failure
	}
	require.Same(t, errLog, fail(t.Context(), damaged, 0))
	require.Equal(t, backupsv1alpha1.ReasonScratchTooSmall, fault.ReasonOf(fail(t.Context(), good, 1<<20), ""))
	cancelled, cancel := context.WithCancel(t.Context())
	cancel()
	require.ErrorIs(t, fail(cancelled, good, 0), context.Canceled)
}

func TestAPrefixDropsAllOtherKeys(t *testing.T) {
	base := fakeSnapshot(t,
		stored(2, 0, "/ab/x", "1", 0),
		stored(3, 0, "/a/x", "2", 0),
		stored(4, 0, "/a/y", "3", 0),
	)
	log := fakeLog(6,
		at(5, put("/b/x", "4"), del("/a/y")),
		at(6, put("/a/z", "5")),
	)

	path, _ := write(t, base, log, Options{Prefix: "/a/"})

	require.Equal(t, []string{"3.0 /a/x=2", "6.0 /a/z=5"}, entries(t, path))
}
