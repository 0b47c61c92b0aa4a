package changelogwriter

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog/changelogtest"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/storetest"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogwriter/capture"
)

// slowBucket delays and counts each request, as the S3 client would send it to a bucket without versions.
type slowBucket struct {
	*storetest.Memory
	delay    time.Duration
	down     atomic.Bool
	requests atomic.Int64
	listed   atomic.Int64 // objects
}

func (b *slowBucket) request(ctx context.Context) error {
	if b.requests.Add(1); b.down.Load() {
		return errors.New("outage")
	}
	select {
	case <-time.After(b.delay):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (b *slowBucket) List(ctx context.Context, prefix string) iter.Seq2[store.Listed, error] {
	return b.ListAfter(ctx, prefix, "")
}

// ListAfter takes one request, because a step never needs a second page.
func (b *slowBucket) ListAfter(ctx context.Context, prefix, after string) iter.Seq2[store.Listed, error] {
	return func(yield func(store.Listed, error) bool) {
		if err := b.request(ctx); err != nil {
			yield(store.Listed{}, err)
			return
		}
		for o, err := range b.Memory.ListAfter(ctx, prefix, after) {
			if b.listed.Add(1); !yield(o, err) {
				return
			}
		}
	}
}

func (b *slowBucket) Get(ctx context.Context, key string, r store.Range) (io.ReadCloser, error) {
	if err := b.request(ctx); err != nil {
		return nil, err
	}
	return b.Memory.Get(ctx, key, r)
}

func (b *slowBucket) Put(ctx context.Context, key string, c store.Content) error {
	if err := b.request(ctx); err != nil {
		return err
	}
	return b.Memory.Put(ctx, key, c)
}

func (b *slowBucket) Delete(ctx context.Context, key string) error {
	if err := b.request(ctx); err != nil {
		return err
	}
	return b.Memory.Delete(ctx, key)
}

func (b *slowBucket) KeepsVersions(ctx context.Context, _ string) (bool, error) {
	return false, b.request(ctx)
}

// object returns 1.8 kB that compress to about a quarter.
func object() string {
	text := make([]byte, 0, 1800)
	for len(text) < 1800 {
		text = append(text, `"kubernetes.io/some-field-name":`...)
		for range 8 {
			text = append(text, byte(rand.Uint32()))
		}
	}
	return string(text)
}

func newLog(t testing.TB, d changelog.Directory) *changelogtest.Log {
	return changelogtest.New(t, d, changelog.Identity{Namespace: "a", Application: "etcd", Lineage: "uid", ClusterID: "1"}, 1, time.Now())
}

// write adds segments with a number of changes each.
func write(l *changelogtest.Log, segments, changes int) {
	for range segments {
		revision := l.Head.Revision
		for range changes {
			revision++
			put := changelogtest.Put(fmt.Sprint("/a/pods/default/web-", revision%50), object(), 2, revision)
			l.Add(changelog.Revision{Number: revision, Received: time.Now(), Events: []changelog.Event{put}})
		}
		l.Flush(revision, time.Now())
	}
}

// tenantLog is a log that the test writes without a delay, and that the merger reaches with one.
type tenantLog struct {
	*changelogtest.Log
	bucket   *slowBucket
	endpoint string
}

func newTenantLog(t testing.TB, endpoint string, delay time.Duration, segments, changes int) *tenantLog {
	bucket := &slowBucket{Memory: storetest.NewMemory(), delay: delay}
	l := &tenantLog{Log: newLog(t, changelog.In(bucket.Memory, "")), bucket: bucket, endpoint: endpoint}
	write(l.Log, segments, changes)
	return l
}

func (l *tenantLog) schedule(m *merger, mergeFrom int64) {
	log := changelogstate.Log{Head: l.Head, MergeFrom: mergeFrom}
	log.Destination.Endpoint = l.endpoint
	m.Schedule(capture.Store{Directory: changelog.In(l.bucket, ""), Signer: l.Signer}, log)
}

func (l *tenantLog) segments() int { return len(l.bucket.Keys()) }

// startMerger has the memory of the chart's default limit.
func startMerger(ctx context.Context) *merger {
	keys := changelogtest.Signer().Keys()
	return newMerger(ctx, 32<<20, func(context.Context) (changelog.Keys, error) { return keys, nil })
}

// hourly makes all logs due an hour after they were scheduled or merged.
func hourly(t *testing.T) *merger {
	m := startMerger(t.Context())
	m.nextDue = func(string) time.Time { return time.Now().Add(mergeInterval) }
	return m
}

func TestSegmentsAreMergedOnceAnHourAndOnlyIfThereAreNewOnes(t *testing.T) {
	changelogtest.InBubble(t, func(t *testing.T) {
		m := startMerger(t.Context())
		l := newTenantLog(t, "s3", time.Millisecond, 5, 1)
		l.schedule(m, 0)
		time.Sleep(time.Until(m.nextDue(l.Head.LogID)) - time.Nanosecond)
		require.Zero(t, l.bucket.requests.Load(), "not due yet")
		time.Sleep(time.Minute)
		require.Equal(t, 1, l.segments())
		require.EqualValues(t, 1+5+3+5, l.bucket.requests.Swap(0), "the listing, two for each segment, and three for the merged one")
		time.Sleep(3 * mergeInterval)
		require.Zero(t, l.bucket.requests.Load())
		require.Zero(t, m.Position(l.Head.Identity), "the log is forgotten")
	})
}

func TestAFailingLogIsRetriedAndShownAsBacklog(t *testing.T) {
	changelogtest.InBubble(t, func(t *testing.T) {
		m := hourly(t)
		registry := prometheus.NewRegistry()
		require.NoError(t, m.register(registry))
		expect := func(logs, seconds float64) {
			t.Helper()
			families, err := registry.Gather()
			require.NoError(t, err)
			got := map[string]float64{}
			for _, f := range families {
				got[f.GetName()] = f.GetMetric()[0].GetGauge().GetValue()
			}
			require.Equal(t, map[string]float64{
				"cozy_etcd_change_log_merge_backlog": logs, "cozy_etcd_change_log_merge_lag_seconds": seconds,
			}, got)
		}
		recovers := newTenantLog(t, "s3", 0, 5, 1)
		gone := newTenantLog(t, "s3", 0, 5, 1)
		for _, l := range []*tenantLog{recovers, gone} {
			l.bucket.down.Store(true)
			l.schedule(m, 0)
		}
		expect(0, 0)
		time.Sleep(mergeInterval + 10*time.Minute)
		expect(2, 600)
		recovers.bucket.down.Store(false)
		time.Sleep(10 * time.Minute)
		require.Equal(t, 1, recovers.segments())
		expect(1, 1200)
		time.Sleep(24 * time.Hour)
		require.EqualValues(t, mergeAttempts, gone.bucket.requests.Load())
		expect(0, 0)
	})
}

func TestLongBacklogsAndStalledEndpointsDelayNoOtherLog(t *testing.T) {
	changelogtest.InBubble(t, func(t *testing.T) {
		m := hourly(t)
		var long []*tenantLog
		for i := range mergeSlots {
			long = append(long, newTenantLog(t, "s3", time.Second, 900, 1))
			long[i].schedule(m, 0)
		}
		for i := range 3 * (mergeSlots + 1) {
			newTenantLog(t, fmt.Sprint("stalled-", i%3), 1000*time.Hour, 2, 1).schedule(m, 0)
		}
		time.Sleep(time.Second)
		small := newTenantLog(t, "s3", time.Millisecond, 5, 1)
		small.schedule(m, 0)

		time.Sleep(mergeInterval + stepTimeout)
		require.Equal(t, 1, small.segments())
		require.Greater(t, long[0].segments(), 400)
		time.Sleep(10 * time.Minute)
		for _, l := range long {
			require.Less(t, l.segments(), 5)
		}
	})
}

func TestANewWriterContinuesAtTheSavedPosition(t *testing.T) {
	changelogtest.InBubble(t, func(t *testing.T) {
		// Each is too large to be merged.
		first := hourly(t)
		l := newTenantLog(t, "s3", 0, 3, 4000)
		l.schedule(first, 0)
		time.Sleep(mergeInterval + time.Minute)
		require.EqualValues(t, 3, l.bucket.listed.Swap(0))

		write(l.Log, 5, 1)
		l.schedule(hourly(t), first.Position(l.Head.Identity))
		time.Sleep(mergeInterval + time.Minute)
		require.EqualValues(t, 5, l.bucket.listed.Load())
		require.Equal(t, 3+1, l.segments())
	})
}
