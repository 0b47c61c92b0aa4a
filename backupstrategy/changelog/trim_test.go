package changelog_test

import (
	"errors"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog/changelogtest"
)

func TestTrimKilledAtEachWrite(t *testing.T) {
	for writes, killed := 1, true; killed; writes++ {
		f := newLog(t)
		bases := []changelog.Base{f.base, f.Base("second.db", checksum(2), 22, second(22)), f.Base("third.db", checksum(3), 34, second(34))}
		another := identity
		another.LogID = "fedcba9876543210"
		changelogtest.New(t, f.Dir, another, 1, second(1)).Base("other.db", checksum(4), 1, second(1))

		f.killAt(writes)
		killed = changelog.Trim(t.Context(), f.Dir, f.Keys, identity.LogID, 34) != nil
		f.bucket.Fail = nil
		for _, b := range bases {
			if _, err := changelog.FindBase(t.Context(), f.Dir, f.Keys, namespace, b.Checksum); !errors.Is(err, changelog.ErrNoLog) {
				_, err := changelog.Read(t.Context(), f.Dir, f.Keys, namespace, b, &f.Head, latest, nil)
				require.NoError(t, err, "%s has a record, so it must have its log", b.Snapshot)
			}
		}
		require.NoError(t, changelog.Trim(t.Context(), f.Dir, f.Keys, identity.LogID, 34))
		require.Equal(t, "31-40", f.ranges())
		require.Len(t, f.bucket.Keys(), 3, "the segment, the third base, and the base of the other log")
		require.Equal(t, writes <= 4, killed)
	}
}

func TestTrimKeepsTheSegmentsOfARecordWithAnUnknownKey(t *testing.T) {
	f := newLog(t)
	unknown := changelog.Base{Identity: identity, Snapshot: "x.db", Checksum: checksum(2), Revision: 22, TakenBy: second(22)}
	require.NoError(t, changelog.PutBase(t.Context(), f.Dir, otherSigner(t), unknown))
	require.NoError(t, changelog.Trim(t.Context(), f.Dir, f.Keys, identity.LogID, 51))
	require.Equal(t, "21-30 31-40", f.ranges())
}

func segmentsOf(t *testing.T, a changelog.Archive, keys changelog.Keys) (found []changelog.SegmentInfo) {
	t.Helper()
	for s, err := range changelog.Segments(t.Context(), a, keys, identity.LogID) {
		require.NoError(t, err)
		found = append(found, s)
	}
	return found
}

func TestSegmentsBetweenReturnsExactlyTheSegmentsOfARange(t *testing.T) {
	f := emptyLog(t)
	random := rand.New(rand.NewPCG(1, 2))
	for range 40 {
		n := f.Head.Revision + 1 + random.Int64N(int64(math.Pow10(random.IntN(5))))
		f.Add(change(n))
		if name := f.Flush(n, second(n)); random.IntN(10) == 0 {
			f.remove(name)
		}
	}
	stored := segmentsOf(t, f.Dir, f.Keys)
	for i := range 60 {
		s := stored[random.IntN(len(stored))]
		after := s.From - 2 + random.Int64N(s.To-s.From+3)
		to := after + random.Int64N(int64(math.Pow10(random.IntN(5))))
		if i%20 == 0 {
			to = math.MaxInt64
		}
		want := slices.DeleteFunc(slices.Clone(stored), func(s changelog.SegmentInfo) bool { return s.To <= after || s.From > to || after == to })
		got, complete, err := changelog.SegmentsBetween(t.Context(), f.Dir, f.Keys, identity.LogID, after, to)
		require.NoError(t, err)
		var covered int64
		for _, s := range want {
			covered += min(s.To, to) - max(s.From-1, after)
		}
		require.Equal(t, covered == to-after, complete, "after %d, to %d", after, to)
		require.True(t, slices.Equal(want, got), "after %d, to %d: %v", after, to, got)
	}
}

func TestAForgedNameDoesNotHideTheSegmentThatStartsEarlier(t *testing.T) {
	f := emptyLog(t)
	f.Add(change(900), change(1500))
	genuine := f.Flush(2000, second(2000))
	f.put(strings.Replace(genuine, "0011-", "1500-", 1), f.get(genuine))
	found, _, err := changelog.SegmentsBetween(t.Context(), f.Dir, f.Keys, identity.LogID, 1499, 1501)
	require.NoError(t, err)
	require.Len(t, found, 1)
	require.Equal(t, genuine, found[0].Name)
}

// An interrupted merge leaves some of its parts. The first of them must not be taken for the end of the log.
func TestALeftoverPartDoesNotHideTheMergedSegment(t *testing.T) {
	f := newLog(t)
	part := segmentsOf(t, f.Dir, f.Keys)[1]
	content := f.get(part.Name)
	_, err := changelogtest.Merge(t.Context(), f.Dir, f.Signer, f.Keys, f.Head)
	require.NoError(t, err)
	f.put(part.Name, content)
	require.Equal(t, "11-40 21-30", f.ranges())
	for _, to := range []int64{40, math.MaxInt64} {
		found, complete, err := changelog.SegmentsBetween(t.Context(), f.Dir, f.Keys, identity.LogID, 20, to)
		require.NoError(t, err)
		require.Equal(t, to == 40, complete)
		require.EqualValues(t, 40, found[0].To)
	}
}

// The log is trimmed before each request of a merge in turn, and before a merge whose saved position is in the deleted part.
func TestTrimBesideTheMerger(t *testing.T) {
	for at, during := 0, true; during; at++ {
		f := newLog(t)
		kept := f.Base("second.db", checksum(2), 22, second(22))
		requests := 0
		trim := func() {
			f.bucket.Fail = nil
			require.NoError(t, changelog.Trim(t.Context(), f.Dir, f.Keys, identity.LogID, kept.Revision))
		}
		f.bucket.Fail = func(string, string) error {
			if requests++; requests == at {
				trim()
			}
			return nil
		}
		if at == 0 {
			trim()
		}
		merger := changelog.NewMerger(1<<20, 1)
		p := changelog.Progress{From: 11, More: true}
		for steps := 0; p.More; steps++ {
			var err error
			p, err = merger.Step(t.Context(), f.Dir, f.Signer, f.Keys, f.Head, p)
			require.True(t, err == nil || p.Skipped, "trimmed at request %d: %v", at, err)
			require.Less(t, steps, 5)
		}
		during = requests >= at
		f.bucket.Fail = nil
		point, err := changelog.Read(t.Context(), f.Dir, f.Keys, namespace, kept, &f.Head, latest, nil)
		require.NoError(t, err, "trimmed at request %d", at)
		require.Equal(t, f.Head.Revision, point.Revision)
	}
}
