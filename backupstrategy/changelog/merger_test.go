package changelog_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog/changelogtest"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/storetest"
)

func newMerger() *changelog.Merger { return changelog.NewMerger(32<<20, 8) }

// grow adds segments with one revision each, which are a stride apart, and returns those revisions.
func (f *fixture) grow(segments int, stride int64, value []byte) (added []int64) {
	for range segments {
		r := change(f.Head.Revision + stride)
		r.Events = append(r.Events, changelog.Event{Key: []byte("/value"), Value: value, CreateRevision: 1, Version: 1})
		f.Add(r)
		f.segments = append(f.segments, f.Flush(r.Number, r.Received))
		added = append(added, r.Number)
	}
	return added
}

func (f *fixture) step(p changelog.Progress) (changelog.Progress, error) {
	return newMerger().Step(f.t.Context(), f.Dir, f.Signer, f.Keys, f.Head, p)
}

// steps merges until nothing is left to do or a step fails.
func (f *fixture) steps(from int64) (p changelog.Progress, err error) {
	for p = (changelog.Progress{From: from, More: true}); p.More && err == nil; {
		p, err = f.step(p)
	}
	return p, err
}

// count counts the calls of Fail for a verb. For LIST, that is the number of listed objects.
func (f *fixture) count(verb string) *atomic.Int64 {
	n := &atomic.Int64{}
	f.bucket.Fail = func(called, _ string) error {
		if called == verb {
			n.Add(1)
		}
		return nil
	}
	return n
}

// at runs do before the nth request, while all other requests wait. Its own requests go through.
func (f *fixture) at(n int, do func(*fixture)) (reached func() bool) {
	var mu sync.Mutex
	f.Dir = changelog.In(hooked{f.bucket, func() {
		mu.Lock()
		defer mu.Unlock()
		if n--; n == 0 {
			inner := *f
			log := *f.Log
			inner.Log = &log
			log.Dir = changelog.In(f.bucket, "tenant-a/etcd")
			do(&inner)
		}
	}}, "tenant-a/etcd")
	return func() bool { return n <= 0 }
}

// hooked calls a function before each request. It cannot begin a listing in the middle.
type hooked struct {
	changelog.Bucket
	before func()
}

func (h hooked) Get(ctx context.Context, key string, r store.Range) (io.ReadCloser, error) {
	h.before()
	return h.Bucket.Get(ctx, key, r)
}

func (h hooked) Put(ctx context.Context, key string, c store.Content) error {
	h.before()
	return h.Bucket.Put(ctx, key, c)
}

func (h hooked) Delete(ctx context.Context, key string) error {
	h.before()
	return h.Bucket.Delete(ctx, key)
}

func TestStepsListOnlyWhatCanStillBeMerged(t *testing.T) {
	f := emptyLog(t)
	p := changelog.Progress{}
	var want []int64
	for hour := range 12 {
		want = append(want, f.grow(6, 1, storetest.Noise(100<<10+int64(hour)))...)
		want = append(want, f.grow(1, 1, storetest.Noise(1<<20))...)
		listed := f.count("LIST")
		var err error
		p, err = f.steps(p.From)
		require.NoError(t, err)
		require.Equal(t, 6, p.Removed)
		require.EqualValues(t, 7, listed.Load(), "hour %d", hour)
	}
	f.expect(&f.Head, latest, want...)
}

func TestAQuietLogStaysAFewSegments(t *testing.T) {
	f := emptyLog(t)
	p := changelog.Progress{}
	var want []int64
	for range 100 {
		want = append(want, f.grow(1, 1, storetest.Noise(500+int64(len(want))))...)
		var err error
		p, err = f.steps(p.From)
		require.NoError(t, err)
		require.Less(t, len(strings.Fields(f.ranges())), 10)
	}
	f.expect(&f.Head, latest, want...)
}

func TestABacklogIsMergedByStepsThatAreKilledAgainAndAgain(t *testing.T) {
	f := emptyLog(t)
	want := f.grow(1000, 1, nil)
	saved := int64(0)
	kills := 0
	for ; ; kills++ {
		var writes atomic.Int64
		f.bucket.Fail = func(verb, _ string) error {
			isWrite := verb == "PUT" || verb == "DELETE"
			if isWrite && writes.Add(1) > 250 {
				return errKilled
			}
			return nil
		}
		p, err := f.steps(saved)
		f.bucket.Fail = nil
		saved = p.From
		f.expect(&f.Head, latest, want...)
		if err == nil {
			break
		}
		require.ErrorIs(t, err, errKilled)
		require.Less(t, kills, 4, "no deletion is repeated")
	}
	require.Equal(t, 4, kills)
	require.LessOrEqual(t, len(strings.Fields(f.ranges())), 3, f.ranges())
}

func TestStepsShrinkUntilASlowStoreLetsThemFinish(t *testing.T) {
	changelogtest.InBubble(t, func(t *testing.T) {
		f := emptyLog(t)
		want := f.grow(400, 1, nil)
		f.Dir = changelog.In(hooked{f.bucket, func() { time.Sleep(10 * time.Second) }}, "tenant-a/etcd")
		m := newMerger()
		p := changelog.Progress{More: true}
		timeouts := 0
		for p.More {
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
			var err error
			if p, err = m.Step(ctx, f.Dir, f.Signer, f.Keys, f.Head, p); err != nil {
				require.ErrorIs(t, err, context.DeadlineExceeded)
				timeouts++
			}
			cancel()
			require.Less(t, timeouts, 10)
		}
		require.Positive(t, timeouts)
		require.Less(t, len(strings.Fields(f.ranges())), 10)
		f.expect(&f.Head, latest, want...)
	})
}

func TestStepsShareTheirMemory(t *testing.T) {
	changelogtest.InBubble(t, func(t *testing.T) {
		m := changelog.NewMerger(2<<20, 1)
		release := make(chan struct{})
		var downloading atomic.Int64
		var all sync.WaitGroup
		for range 5 {
			f := emptyLog(t)
			f.grow(2, 1, storetest.Noise(400<<10))
			f.grow(1, 1, storetest.Noise(100<<10))
			slow := changelog.In(hooked{f.bucket, func() { downloading.Add(1); <-release }}, "tenant-a/etcd")
			all.Go(func() {
				if p, err := m.Step(t.Context(), slow, f.Signer, f.Keys, f.Head, changelog.Progress{}); err != nil || p.Removed != 3 {
					t.Errorf("%+v, %v", p, err)
				}
			})
		}
		synctest.Wait()
		waiting := downloading.Load()
		close(release)
		all.Wait()
		require.EqualValues(t, 2, waiting)
	})
}

func TestADamagedRunIsLeftAndLaterSegmentsAreMerged(t *testing.T) {
	f := emptyLog(t)
	f.grow(3, 1, nil)
	f.put(f.segments[1], []byte("damaged"))
	p, err := f.steps(0)
	require.ErrorIs(t, err, changelog.ErrDamaged)
	require.True(t, p.Skipped)
	f.grow(3, 1, nil)
	_, err = f.steps(p.From)
	require.NoError(t, err)
	require.Equal(t, "11-11 12-12 13-13 14-16", f.ranges())
}

func TestNothingIsMergedWithAKeyThatReadersDoNotTrust(t *testing.T) {
	f := newLog(t)
	f.Signer = otherSigner(t)
	_, err := f.steps(0)
	require.ErrorIs(t, err, changelog.ErrUntrusted)
	require.Equal(t, "11-20 21-30 31-40", f.ranges())
}

// quirky deletes nothing, and lists nothing when it is asked to begin in the middle.
type quirky struct{ *storetest.Memory }

func (quirky) Delete(context.Context, string) error { return nil }

func (quirky) ListAfter(context.Context, string, string) iter.Seq2[store.Listed, error] {
	return func(func(store.Listed, error) bool) {}
}

func TestStepsNeitherStopNorLoopOnAStoreWithQuirks(t *testing.T) {
	f := emptyLog(t)
	f.grow(401, 1, nil)
	f.Dir = changelog.In(quirky{f.bucket}, "tenant-a/etcd")
	_, err := f.steps(11)
	require.ErrorContains(t, err, "still lists the deleted segments")
	require.Contains(t, f.ranges(), " 11-410 ")
}

// Restores, audits and history use Read, and the daily listing uses Holes. A mirror lists, and joins what follows its copy.
func TestTheLogIsCompleteAtEachRequestOfAStep(t *testing.T) {
	for n := 1; ; n++ {
		f := newLog(t)
		reached := f.at(n, func(f *fixture) {
			for _, head := range []*changelog.Head{&f.Head, nil} {
				if got, _, err := f.read(head, latest); err != nil || !slices.Equal(got, all) {
					t.Errorf("request %d: read %v, %v", n, got, err)
				}
			}
			if holes, err := changelog.Holes(t.Context(), f.Dir, f.Keys, f.Head, 10); err != nil || len(holes) > 0 {
				t.Errorf("request %d: holes %v, %v", n, holes, err)
			}
			var listed []changelog.SegmentInfo
			for s, err := range changelog.Segments(t.Context(), f.Dir, f.Keys, identity.LogID) {
				must(t, err)
				if s.To > 20 {
					listed = append(listed, s)
				}
			}
			joined, err := changelog.Join(t.Context(), f.Dir, f.Signer, f.Keys, identity, listed)
			if from, to, _ := changelog.SegmentRange(joined.Name); err != nil || from > 21 || to != 40 {
				t.Errorf("request %d: joined %d-%d, %v", n, from, to, err)
			}
		})
		_, err := f.steps(0)
		require.NoError(t, err)
		if !reached() {
			require.Equal(t, 3+1+1+3, n-1, "downloads, upload, read back, deletions")
			return
		}
	}
}

func TestPruningOrAnotherMergeAtEachRequestOfAStepLosesNothing(t *testing.T) {
	open := changelog.Use{Open: true}
	for name, other := range map[string]func(*fixture) error{
		"pruning": func(f *fixture) error { return f.removeBase(f.base, open) },
		"merge":   func(f *fixture) error { _, err := f.merge(); return err },
	} {
		for n, reached := 1, true; reached; n++ {
			t.Run(fmt.Sprint(name, " at ", n), func(t *testing.T) {
				f := newLog(t)
				kept := f.Base("kept.db", checksum(2), 30, second(30))
				ran := f.at(n, func(f *fixture) {
					if err := other(f); err != nil {
						t.Error(err)
					}
				})
				reached = false
				progress, err := f.steps(0)
				skippedMissing := progress.Skipped && errors.Is(err, store.ErrNotFound)
				if err != nil && !skippedMissing {
					t.Fatal(err)
				}
				reached = ran()
				f.Dir = changelog.In(f.bucket, "tenant-a/etcd")
				must(t, f.removeBase(f.base, open))
				f.base = kept
				f.expect(&f.Head, latest, 32, 36)
				must(t, f.removeBase(kept, changelog.Use{}))
				require.Empty(t, f.bucket.Keys())
			})
		}
	}
}

func TestAReaderSurvivesBeingOvertakenByAnyNumberOfSteps(t *testing.T) {
	f := emptyLog(t)
	var want []int64
	for range 12 {
		want = append(want, f.grow(3, 1, nil)...)
		want = append(want, f.grow(1, 1, storetest.Noise(1<<20))...)
	}
	// Each listing has the parts of the next run, and they are gone when the reader asks for them.
	var got []int64
	var p changelog.Progress
	_, err := changelog.Read(t.Context(), f.Dir, f.Keys, namespace, f.base, &f.Head, latest, func(r changelog.Revision) (err error) {
		if got = append(got, r.Number); len(got)%4 == 1 {
			p, err = f.step(p)
		}
		return err
	})
	require.NoError(t, err)
	require.Equal(t, want, got)
	require.Equal(t, 36, p.Removed)
}

func TestReadingDoesNotListWhatIsLongBeforeTheBase(t *testing.T) {
	for stride, limit := range map[int64]int64{10_000: 20, 100_000: 30} {
		f := emptyLog(t)
		recorded := f.grow(200, stride, nil)
		f.base = f.Base("late.db", checksum(2), recorded[190]-1, second(recorded[190]-1))
		f.Flush(f.Head.Revision+5, f.Head.Through)
		for _, target := range []changelog.Target{latest, revision(f.Head.Revision)} {
			listed := f.count("LIST")
			f.expect(&f.Head, target, recorded[190:]...)
			require.Less(t, listed.Load(), limit)
		}

		_, err := f.merge()
		require.NoError(t, err)
		require.Len(t, strings.Fields(f.ranges()), 1, "the segment now begins with the log")
		f.expect(&f.Head, latest, recorded[190:]...)
		f.expect(&f.Head, revision(recorded[191]), recorded[190:192]...)
	}
}

func TestEndIsWhatReadReaches(t *testing.T) {
	f := newLog(t)
	check := func() {
		for _, head := range []*changelog.Head{&f.Head, nil} {
			_, want, err := f.read(head, latest)
			require.NoError(t, err)
			downloads := f.count("GET")
			got, err := changelog.End(t.Context(), f.Dir, f.Keys, namespace, f.base, head)
			require.NoError(t, err)
			require.Equal(t, changelog.Point{LogID: want.LogID, Revision: want.Revision, Time: want.Time, EndUnverified: head == nil}, got)
			require.EqualValues(t, 1, downloads.Load())
		}
	}
	check()
	f.Add(changelog.Revision{Number: 52, Received: second(58), Events: []changelog.Event{changelogtest.Delete("/a")}})
	f.Flush(60, second(55)) // the last change is later than the last probe
	check()
}
