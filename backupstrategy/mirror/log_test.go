package mirror_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"filippo.io/age"
	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog/changelogtest"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/mirror"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/sealing"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/storetest"
	envs3 "github.com/cozy-etcd/cozy-etcd/tests/env/s3"
	"github.com/cozy-etcd/cozy-etcd/tests/env/snapshots"
)

var (
	logIdentity = changelog.Identity{Namespace: "tenant-a", Application: "etcd", Lineage: "first", ClusterID: "1f", LogID: "00000000000000aa"}
	baseContent = bytes.Repeat([]byte("snapshot "), 1000)
)

// writeLog mirrors a log whose base is at revision 10, with one segment for each of the revisions 11 to 13. It returns their keys.
func (s *site) writeLog(t *testing.T, lock store.Lock) (name mirror.Name, segments []string) {
	t.Helper()
	ctx := t.Context()
	p := mirror.Protection{Recipients: []age.Recipient{s.key.Recipient()}, Lock: lock}
	name = s.request(t, "u", baseContent).Name
	l := changelogtest.New(t, changelog.In(storetest.NewMemory(), ""), logIdentity, 10, created)
	l.Base("nightly.db", checksumOf(baseContent), 10, created)
	_, record, err := changelog.FetchBase(ctx, l.Dir, l.Keys, "tenant-a", checksumOf(baseContent))
	require.NoError(t, err)
	for range 2 {
		require.NoError(t, s.WriteKeys(ctx, l.Keys, lock, time.Now()))
		require.NoError(t, s.WriteBase(ctx, name, record, p))
	}
	for revision := int64(11); revision <= 13; revision++ {
		at := created.Add(time.Duration(revision) * time.Minute)
		l.Add(changelog.Revision{Number: revision, Received: at, Events: []changelog.Event{
			changelogtest.Put("/registry/secrets/password", string(noise(64)), 11, revision-10),
		}})
		info := changelog.SegmentInfo{Name: l.Flush(revision, at)}
		content, err := changelog.FetchSegment(ctx, l.Dir, l.Keys, logIdentity, info)
		require.NoError(t, err)
		entry, err := s.WriteSegment(ctx, name, changelog.Segment{Name: info.Name, Content: content}, p)
		require.NoError(t, err)
		segments = append(segments, entry.Key)
	}
	return name, segments
}

// latest reads a copy's log with nothing but the mirror and the private key.
func latest(ctx context.Context, b mirror.Bucket, name mirror.Name, identities ...age.Identity) (int64, error) {
	keys, err := b.Keys(ctx)
	if err != nil {
		return 0, err
	}
	archive := b.ChangeLog(name, identities)
	base, err := changelog.FindBase(ctx, archive, keys, "tenant-a", checksumOf(baseContent))
	if err != nil {
		return 0, err
	}
	point, err := changelog.Read(ctx, archive, keys, "tenant-a", base, nil, changelog.Target{Latest: true}, nil)
	return point.Recorded, err
}

func TestALogInALockedBucket(t *testing.T) {
	s := newSite(t, envs3.Options{Locks: true, Users: true})
	ctx := t.Context()
	name, _ := s.writeLog(t, store.Lock{Until: time.Now().Add(time.Hour)})
	require.NoError(t, s.CheckLog(ctx, name))
	bases, err := s.ListBases(ctx)
	require.NoError(t, err)
	require.Len(t, bases, 1)
	_, err = s.Prune(ctx, mirror.Pruning{
		Log: bases[0].Log, Records: []string{bases[0].Key}, Through: math.MaxInt64, Before: time.Now().Add(time.Hour),
	})
	require.ErrorIs(t, err, mirror.ErrLocked)

	keys, err := s.server.List(ctx, "")
	require.NoError(t, err)
	require.Len(t, keys, 5)
	for _, key := range keys {
		for _, plain := range []string{"/registry/", string(noise(16)), "nightly", "lineage"} {
			require.NotContains(t, string(s.get(t, key)), plain, key)
		}
		versions, err := s.server.Versions(ctx, key)
		require.NoError(t, err)
		require.Len(t, versions, 1, "%s was written twice", key)
		s.put(t, key, []byte("garbage"))
		require.NoError(t, s.server.Delete(ctx, key))
	}
	revision, err := latest(ctx, s.Bucket, name, s.key)
	require.NoError(t, err)
	require.EqualValues(t, 13, revision, "the locked versions are read")
}

func TestSegmentsAfterAgreesWithAFullListing(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	ctx := t.Context()
	m := storetest.NewMemory()
	l := mirror.Log{Namespace: "a", Application: "etcd", ID: logIdentity.LogID}
	revisions := []int64{0, math.MaxInt64}
	last := int64(0)
	for range 60 {
		from := last + 1
		last = from + random.Int64N(1<<random.IntN(40))
		if revisions = append(revisions, from, (from+last)/2, last); random.IntN(5) > 0 { // the others leave a gap
			key := fmt.Sprintf("~changelog/segments/a/etcd/%s/%019d-%019d.1.hash.%[1]s.signature.seg.age", l.ID, from, last)
			require.NoError(t, m.Put(ctx, key, storetest.Content([]byte("x"))))
		}
	}
	collect := func(listing iter.Seq2[mirror.SegmentEntry, error]) []mirror.SegmentEntry {
		found := []mirror.SegmentEntry{}
		for s, err := range listing {
			require.NoError(t, err)
			found = append(found, s)
		}
		return found
	}
	b := mirror.Bucket{Store: m}
	all := collect(b.ListSegments(ctx, l))
	require.Len(t, all, len(m.Keys()))
	for _, revision := range revisions {
		want := slices.DeleteFunc(slices.Clone(all), func(s mirror.SegmentEntry) bool { return s.To <= revision })
		require.Equal(t, want, collect(b.SegmentsAfter(ctx, l, revision)), "after revision %d", revision)
	}
}

func TestADamagedLogIsRefused(t *testing.T) {
	for name, damage := range map[string]func(m *storetest.Memory, key string, content []byte) error{
		"missing": func(m *storetest.Memory, key string, _ []byte) error { return m.Delete(t.Context(), key) },
		"changed": func(m *storetest.Memory, key string, content []byte) error {
			content[len(content)-20] ^= 1
			return m.Put(t.Context(), key, storetest.Content(content))
		},
		"truncated": func(m *storetest.Memory, key string, content []byte) error {
			return m.Put(t.Context(), key, storetest.Content(content[:len(content)/2]))
		},
	} {
		m := storetest.NewMemory()
		s := &site{Store: m, key: newKey(t)}
		n, segments := s.writeLog(t, store.Lock{})
		content, err := store.Text(t.Context(), m, segments[1], 1<<20)
		require.NoError(t, err)
		require.NoError(t, damage(m, segments[1], content))
		_, err = latest(t.Context(), s.Bucket, n, s.key)
		require.ErrorIs(t, err, changelog.ErrDamaged, name)
		require.ErrorIs(t, s.CheckLog(t.Context(), n), mirror.ErrDamaged, name)
	}
}

func TestWhatIsNotDamageToALog(t *testing.T) {
	m := storetest.NewMemory()
	s := &site{Store: m, key: newKey(t)}
	name, _ := s.writeLog(t, store.Lock{})
	_, err := latest(t.Context(), s.Bucket, name, newKey(t))
	require.ErrorIs(t, err, mirror.ErrWrongKey)
	_, err = latest(t.Context(), s.Bucket, s.request(t, "another", baseContent).Name, s.key)
	require.ErrorIs(t, err, changelog.ErrNoLog)
	m.BreakAfter = 300
	_, err = latest(t.Context(), s.Bucket, name, s.key)
	require.ErrorIs(t, err, store.ErrUnavailable)
}

// countingStore counts the objects that listings have consumed.
type countingStore struct {
	*storetest.Memory
	listed int
}

func (c *countingStore) List(ctx context.Context, prefix string) iter.Seq2[store.Listed, error] {
	return func(yield func(store.Listed, error) bool) {
		for o, err := range c.Memory.List(ctx, prefix) {
			if c.listed++; !yield(o, err) {
				return
			}
		}
	}
}

func TestAListingOfCopiesLeavesOutTheLogs(t *testing.T) {
	counter := &countingStore{Memory: storetest.NewMemory()}
	s := &site{Store: counter, Prefix: "a", key: newKey(t)}
	s.writeLog(t, store.Lock{})
	last := s.request(t, "u", baseContent)
	last.Name.Namespace = "zzz"
	_, err := s.Write(t.Context(), last)
	require.NoError(t, err)
	entries, err := s.List(t.Context(), "")
	require.NoError(t, err)
	require.Len(t, entries, 1)
	require.True(t, entries[0].Complete)
	require.Equal(t, 2, counter.listed)
}

func TestExpiredLogs(t *testing.T) {
	const day = 24 * time.Hour
	one := mirror.Log{Namespace: "a", ID: "1"}
	other := mirror.Log{Namespace: "b", ID: "1"}
	base := func(l mirror.Log, revision int64, age time.Duration) mirror.BaseEntry {
		at := created.Add(-age)
		name := mirror.Name{Namespace: l.Namespace, Time: at}
		return mirror.BaseEntry{Copy: name, Log: l, Revision: revision, Key: fmt.Sprint(revision), Written: at}
	}
	first := base(one, 10, 50*day)
	second := base(one, 20, 40*day)
	recent := base(one, 30, day)
	backdated := first
	backdated.Written = created.Add(-time.Hour)
	for name, c := range map[string]struct {
		bases, copied []mirror.BaseEntry
		want          string
	}{
		"all copies exist":          {[]mirror.BaseEntry{first, second}, []mirror.BaseEntry{first, second}, ""},
		"the oldest is gone":        {[]mirror.BaseEntry{first, second, recent}, []mirror.BaseEntry{second, recent}, "[10] through 20"},
		"an older one remains":      {[]mirror.BaseEntry{first, second}, []mirror.BaseEntry{first}, "[20] through 10"},
		"the last one is gone":      {[]mirror.BaseEntry{first, second}, nil, fmt.Sprint("[10 20] through ", math.MaxInt64)},
		"a young copy is missing":   {[]mirror.BaseEntry{first, recent}, nil, "[10] through 30"},
		"written today":             {[]mirror.BaseEntry{backdated}, nil, ""},
		"another tenant's same log": {[]mirror.BaseEntry{first, base(other, 5, day)}, nil, fmt.Sprint("[10] through ", math.MaxInt64)},
	} {
		var copies []mirror.Entry
		for _, e := range c.copied {
			copies = append(copies, mirror.Entry{Name: e.Copy})
		}
		got := ""
		for _, p := range mirror.ExpiredLogs(c.bases, copies, mirror.Retention{MaxAge: 30 * day}, created) {
			got += fmt.Sprint(p.Records, " through ", p.Through)
		}
		require.Equal(t, c.want, got, name)
		require.Empty(t, mirror.ExpiredLogs(c.bases, copies, mirror.Retention{}, created), name)
	}
}

func TestPruneKeepsWhatABaseNeedsAndDeletesTheRecordLast(t *testing.T) {
	m := storetest.NewMemory()
	ctx := t.Context()
	s := &site{Store: m, key: newKey(t)}
	_, segments := s.writeLog(t, store.Lock{})
	bases, err := s.ListBases(ctx)
	require.NoError(t, err)
	p := mirror.Pruning{Log: bases[0].Log, Records: []string{bases[0].Key}, Through: 12, Before: time.Now().Add(-time.Hour)}
	done, err := s.Prune(ctx, p)
	require.NoError(t, err)
	require.False(t, done)
	require.Len(t, m.Keys(), 5, "the segments are too recent")

	p.Before = time.Now().Add(time.Hour)
	m.Fail = func(verb, key string) error {
		if verb == "DELETE" && key == segments[1] {
			return store.Failed(verb, store.ErrForbidden, "")
		}
		return nil
	}
	_, err = s.Prune(ctx, p)
	require.ErrorIs(t, err, store.ErrForbidden)
	require.Contains(t, m.Keys(), bases[0].Key)

	m.Fail = nil
	done, err = s.Prune(ctx, p)
	require.NoError(t, err)
	require.True(t, done)
	require.Equal(t, segments[2:], slices.DeleteFunc(m.Keys(), func(key string) bool { return strings.HasSuffix(key, ".pem") }))
}

// testdata/v1/changelog.json maps the keys of a mirrored log to their content, as the first release with change logs wrote them.
func TestAStoredLogStillOpens(t *testing.T) {
	ctx := t.Context()
	m := storetest.NewMemory()
	identities, err := sealing.Identities(bytes.NewReader(snapshots.ReadFile(t, "testdata/v1/test-identity.txt")))
	require.NoError(t, err)
	var objects map[string][]byte
	require.NoError(t, json.Unmarshal(snapshots.ReadFile(t, "testdata/v1/changelog.json"), &objects))
	for key, content := range objects {
		require.NoError(t, m.Put(ctx, key, storetest.Content(content)))
	}
	name, err := mirror.ParseName("tenant-a/etcd/first/20260301T120000Z-b58780bb86063b11")
	require.NoError(t, err)
	revision, err := latest(ctx, mirror.Bucket{Store: m}, name, identities...)
	require.NoError(t, err)
	require.EqualValues(t, 13, revision)
}
