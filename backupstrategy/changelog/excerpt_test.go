package changelog_test

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog/changelogtest"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/storetest"
)

type downloadCounter struct {
	changelog.Archive
	downloads int
}

func (c *downloadCounter) Open(ctx context.Context, name string) (io.ReadCloser, error) {
	c.downloads++
	return c.Archive.Open(ctx, name)
}

// sharedLog has the revisions 11 to 40 of the control planes /a/ and /ab/, in three segments.
type sharedLog struct {
	changelog.Log
	writer   *changelogtest.Log
	counter  *downloadCounter
	segments []string
}

func newSharedLog(t *testing.T) *sharedLog {
	t.Helper()
	began := time.Unix(1_700_000_000, 0)
	dir := changelog.In(storetest.NewMemory(), "")
	writer := changelogtest.New(t, dir, changelog.Identity{Namespace: "tenant"}, 10, began)
	l := &sharedLog{writer: writer, counter: &downloadCounter{Archive: dir}}
	l.Log = changelog.Log{
		Archive:   l.counter,
		Keys:      writer.Keys,
		Namespace: "tenant",
		Base:      writer.Base("x.db", "sha256:"+strings.Repeat("5a", 32), 10, began),
		Head:      &writer.Head,
	}

	random := rand.New(rand.NewPCG(1, 2))
	prefixes := []string{"/a/", "/ab/"}
	for number := int64(11); number <= 40; number++ {
		received := began.Add(time.Duration(number) * time.Second)
		events := []changelog.Event{
			changelogtest.Put(prefixes[random.IntN(2)]+"put", fmt.Sprint(number), 11, number),
			changelogtest.Delete(prefixes[random.IntN(2)] + "deleted"),
		}
		writer.Add(changelog.Revision{Number: number, Received: received, Events: events})
		if number%10 == 0 {
			l.segments = append(l.segments, writer.Flush(number, received))
		}
	}
	return l
}

// describe returns the revisions up to a target, their events below a prefix, and the point that was reached.
func (l *sharedLog) describe(t *testing.T, target changelog.Target, prefix string) []string {
	t.Helper()
	var lines []string
	point, err := l.Read(t.Context(), target, func(revision changelog.Revision) error {
		lines = append(lines, fmt.Sprint(revision.Number, revision.Received))
		for _, event := range revision.Events {
			if strings.HasPrefix(string(event.Key), prefix) {
				lines = append(lines, fmt.Sprint(event))
			}
		}
		return nil
	})
	require.NoError(t, err)
	return append(lines, fmt.Sprint(point))
}

func excerptWithSpaceFor(segments int) *changelog.Excerpt {
	reserve := func(int64) bool {
		segments--
		return segments >= 0
	}
	return &changelog.Excerpt{Prefix: "/a/", Reserve: reserve}
}

func TestAnExcerptGivesTheSameRevisionsAndPointsAsTheLog(t *testing.T) {
	l := newSharedLog(t)
	for space := range 4 {
		excerpt := excerptWithSpaceFor(space)
		for revision := int64(10); revision <= 40; revision++ {
			target := changelog.Target{Revision: revision}
			l.Excerpt = nil
			want := l.describe(t, target, "/a/")

			l.Excerpt = excerpt
			require.Equal(t, want, l.describe(t, target, ""), "with space for %d segments", space)
		}
		require.Len(t, excerpt.Segments, space)
	}
}

func TestWithAnExcerptEachSegmentIsDownloadedOnce(t *testing.T) {
	l := newSharedLog(t)
	l.Excerpt = excerptWithSpaceFor(3)

	l.describe(t, changelog.Target{Revision: 15}, "")
	l.describe(t, changelog.Target{Latest: true}, "")
	l.describe(t, changelog.Target{Revision: 35}, "")

	require.Equal(t, 3, l.counter.downloads)
}

func TestAnExcerptHidesNoLostSegmentRevokedKeyOrWrongHead(t *testing.T) {
	latest := changelog.Target{Latest: true}
	faults := map[string]func(*sharedLog){
		"are missing":   func(l *sharedLog) { require.NoError(t, l.writer.Dir.Delete(t.Context(), l.segments[1])) },
		"key":           func(l *sharedLog) { l.Keys = changelog.Keys{} },
		"recorded head": func(l *sharedLog) { l.Head.Chain[0]++ },
	}
	for message, inject := range faults {
		l := newSharedLog(t)
		l.Excerpt = excerptWithSpaceFor(3)
		l.describe(t, latest, "")

		inject(l)
		_, err := l.Read(t.Context(), latest, nil)

		require.ErrorContains(t, err, message)
	}
}
