package logwriter

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	toolscache "k8s.io/client-go/tools/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog/changelogtest"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/storetest"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/logstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/logwriter/capture"
)

func stateOf(namespace, assignment, logs string) *corev1.ConfigMap {
	return &corev1.ConfigMap{
		ObjectMeta: metav1.ObjectMeta{Name: logstate.Name(namespace, "etcd")},
		Data:       map[string]string{"namespace": namespace, "application": "etcd", "assignment": assignment, "logs": logs},
	}
}

func TestOneCaptureRunsForEachAssignment(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		events := make(chan string, 10)
		s := &supervisor{shards: 1, run: func(ctx context.Context, name client.ObjectKey) {
			events <- "start " + name.Namespace
			<-ctx.Done()
			time.Sleep(time.Second) // the last flush
			events <- "end " + name.Namespace
		}}
		ctx, cancel := context.WithCancel(t.Context())
		h := s.handler(ctx)
		expect := func(why string, want ...string) {
			time.Sleep(time.Minute)
			var got []string
			for len(events) > 0 {
				got = append(got, <-events)
			}
			assert.Equal(t, want, got, why)
		}
		const first, second, open = `{"clusterUID":"1"}`, `{"clusterUID":"2"}`, `{"open":{}}`
		h.OnAdd(stateOf("off", "null", ""), true)
		h.OnAdd(stateOf("damaged", "{", ""), true)
		h.OnAdd(stateOf("a", first, ""), true)
		expect("only an assignment starts a capture", "start a")
		h.OnUpdate(nil, stateOf("a", first, open))
		expect("the head moves")
		h.OnUpdate(nil, stateOf("a", second, open))
		expect("the previous capture flushes first", "end a", "start a")
		h.OnUpdate(nil, stateOf("a", "null", open))
		expect("the open log has to be ended", "end a", "start a")
		h.OnUpdate(nil, stateOf("a", "null", ""))
		h.OnUpdate(nil, stateOf("a", first, ""))
		expect("switched on again while it stops", "end a", "start a")
		h.OnDelete(toolscache.DeletedFinalStateUnknown{Obj: stateOf("a", first, "")})
		expect("the state is deleted", "end a")
		h.OnAdd(stateOf("b", first, ""), false)
		expect("another etcd", "start b")
		cancel()
		s.wait()
		assert.Len(t, events, 1, "the process waits for the last flush")
	})
}

func TestShardsDivideTheEtcds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var mu sync.Mutex
		var all []string
		for shard := range 3 {
			s := &supervisor{shard: shard, shards: 3, run: func(_ context.Context, name client.ObjectKey) {
				mu.Lock()
				defer mu.Unlock()
				all = append(all, name.Namespace)
			}}
			for i := range 300 {
				s.handler(t.Context()).OnAdd(stateOf(fmt.Sprint("tenant-", i), "{}", ""), true)
			}
			s.wait()
			assert.InDelta(t, 100*(shard+1), len(all), 25)
		}
		slices.Sort(all)
		assert.Len(t, all, 300)
		assert.Len(t, slices.Compact(all), 300)
	})
}

func TestSegmentsAreMergedOnceAnHourAndOnlyIfThereAreNewOnes(t *testing.T) {
	bucket, now := storetest.NewMemory(), time.Now()
	id := changelog.Identity{Namespace: "a", Application: "etcd", Lineage: "uid", ClusterID: "1", LogID: changelog.NewLogID()}
	log := changelogtest.New(t, changelog.In(bucket, ""), id, 1, now)
	m := newMerger(func(context.Context) (changelog.Keys, error) { return log.Keys, nil })
	for revision := int64(2); revision < 7; revision++ {
		log.Add(changelog.Revision{Number: revision, Received: now, Events: []changelog.Event{changelogtest.Put("/a/x", "v", 2, revision-1)}})
		log.Flush(revision, now)
		m.schedule(capture.Store{Directory: log.Dir, Signer: log.Signer}, log.Head)
	}
	requests, outage := 0, errors.New("outage")
	bucket.Fail = func(string, string) error {
		requests++
		return outage
	}
	m.mergeDue(t.Context(), now)
	require.Zero(t, requests, "not due yet")
	m.mergeDue(t.Context(), now.Add(2*mergeInterval))
	require.Len(t, bucket.Keys(), 5)
	require.Positive(t, requests)

	outage = nil
	m.mergeDue(t.Context(), now.Add(4*mergeInterval))
	require.Len(t, bucket.Keys(), 1, "a failed merge is retried")
	requests = 0
	m.mergeDue(t.Context(), now.Add(6*mergeInterval))
	require.Zero(t, requests)
}
