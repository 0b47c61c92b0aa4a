package stores

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog/changelogtest"
)

const (
	namespace    = "tenant"
	baseRevision = 10
	// logSegments is the number of segments in a test's log. Each has one revision.
	logSegments = 5
	// logObjects counts the segments and the base record.
	logObjects = logSegments + 1
	// overOnePage is more than the 1,000 entries in a page of a listing.
	overOnePage = 1010
)

var (
	logIdentity  = changelog.Identity{Namespace: namespace, Application: "etcd", Lineage: "first", ClusterID: "1f"}
	baseChecksum = checksumOf([]byte("base"))
)

// writeLog writes a log whose base is the snapshot with a checksum.
func writeLog(t *testing.T, dir changelog.Directory, checksum string) *changelogtest.Log {
	log := changelogtest.New(t, dir, logIdentity, baseRevision, time.Now())
	log.Base("nightly.db", checksum, baseRevision, time.Now())
	for i := range int64(logSegments) {
		revision := baseRevision + 1 + i
		put := changelogtest.Put(fmt.Sprint("/registry/configmaps/", i), "value", revision, 1)
		log.Add(changelog.Revision{Number: revision, Received: time.Now(), Events: []changelog.Event{put}})
		log.Flush(revision, time.Now())
	}
	return log
}

// requireWholeLog reads a log without its head, as after a disaster. Only the listing then shows where the log ends.
func requireWholeLog(t *testing.T, archive changelog.Archive, keys changelog.Keys, checksum string) {
	t.Helper()
	base, err := changelog.FindBase(t.Context(), archive, keys, namespace, checksum)
	require.NoError(t, err)
	end, err := changelog.Read(t.Context(), archive, keys, namespace, base, nil, changelog.Target{Latest: true}, nil)
	require.NoError(t, err)
	require.EqualValues(t, baseRevision+logSegments, end.Revision)
}

func countSegments(t *testing.T, log *changelogtest.Log) (count int) {
	for _, err := range changelog.Segments(t.Context(), log.Dir, log.Keys, log.Head.LogID) {
		require.NoError(t, err)
		count++
	}
	return count
}

func (s *target) testLog(t *testing.T) { testLogIn(t, changelog.In(s, s.root+"log")) }

func testLogIn(t *testing.T, dir changelog.Directory) {
	ctx := t.Context()
	log := writeLog(t, dir, baseChecksum)
	requireWholeLog(t, log.Dir, log.Keys, baseChecksum)

	merger := changelog.NewMerger(changelog.FullBytes, parallelRequests)
	progress, err := merger.Step(ctx, log.Dir, log.Signer, log.Keys, log.Head, changelog.Progress{})
	require.NoError(t, err)
	if progress.Blocked {
		t.Log("segments are not merged, because a deletion would only hide them")
		require.Equal(t, logSegments+1, countSegments(t, log))
	} else {
		require.Equal(t, 1, countSegments(t, log))
	}
	requireWholeLog(t, log.Dir, log.Keys, baseChecksum)

	unused := func(string) changelog.Use { return changelog.Use{} }
	require.NoError(t, changelog.RemoveBase(ctx, log.Dir, log.Keys, namespace, "nightly.db", baseChecksum, unused))
	require.Zero(t, countSegments(t, log))
}

// testLongListing reads a log whose segments follow more than a page of objects, and then as many delete markers.
func (s *target) testLongListing(t *testing.T) {
	log := writeLog(t, changelog.In(s, s.root+"long"), baseChecksum)
	forEachFiller := func(request func(name string) error) {
		var requests errgroup.Group
		requests.SetLimit(parallelRequests)
		for i := range overOnePage {
			// The name sorts before those of the segments, which begin with their first revision.
			requests.Go(func() error { return request(fmt.Sprintf("%s/%019d-%04d", log.Head.LogID, 0, i)) })
		}
		require.NoError(t, requests.Wait())
	}

	forEachFiller(func(name string) error { return log.Dir.Put(t.Context(), name, []byte("x")) })
	requireWholeLog(t, log.Dir, log.Keys, baseChecksum)
	require.Equal(t, overOnePage+logObjects, s.countObjects(t, s.root+"long/"))

	// Unlike the directory's own deletion, this leaves a delete marker in a versioned bucket.
	forEachFiller(func(name string) error { return s.Delete(t.Context(), s.root+"long/changelog/"+name) })
	requireWholeLog(t, log.Dir, log.Keys, baseChecksum)
	require.Equal(t, logObjects, s.countObjects(t, s.root+"long/"))
}

// countObjects lists several directories at once, as `import` and the retention of a mirror do.
func (s *target) countObjects(t *testing.T, prefix string) (count int) {
	for listed, err := range s.List(t.Context(), prefix) {
		require.NoError(t, err)
		if isFolder := strings.HasSuffix(listed.Key, "/"); !isFolder {
			count++
		}
	}
	return count
}
