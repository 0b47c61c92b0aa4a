package changelogwriter

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	corev1 "k8s.io/api/core/v1"
	toolscache "k8s.io/client-go/tools/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
)

func stateOf(namespace, assignment, logs string) *corev1.ConfigMap {
	return &corev1.ConfigMap{
		Name: changelogstate.Name(namespace, "etcd"),
		Data: map[string]string{"namespace": namespace, "application": "etcd", "assignment": assignment, "logs": logs},
	}
}

func TestOneCaptureRunsForEachAssignment(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		events := make(chan string, 10)
		s := &supervisor{shards: 1, run: func(ctx context.Context, name client.ObjectKey, _ <-chan time.Time) {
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

func TestACaptureGetsTheLatestFlushRequestOnce(t *testing.T) {
	captures := make(chan (<-chan time.Time), 1)
	s := &supervisor{shards: 1, run: func(ctx context.Context, _ client.ObjectKey, flushRequests <-chan time.Time) {
		captures <- flushRequests
		<-ctx.Done()
	}}
	h := s.handler(t.Context())
	request := func(second int) {
		cm := stateOf("a", "{}", "")
		cm.Data["flushRequest"] = fmt.Sprintf(`"2027-01-15T08:00:%02dZ"`, second)
		h.OnUpdate(nil, cm)
	}
	request(1)
	requests := <-captures
	assert.Equal(t, 1, (<-requests).Second(), "a writer that starts gets the open request")
	request(2)
	request(3)
	assert.Equal(t, 3, (<-requests).Second(), "a busy capture blocks no other")
	request(3)
	assert.Empty(t, requests, "another change of the state is no request")
}

func TestShardsDivideTheEtcds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var mu sync.Mutex
		var all []string
		for shard := range 3 {
			s := &supervisor{shard: shard, shards: 3, run: func(_ context.Context, name client.ObjectKey, _ <-chan time.Time) {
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
