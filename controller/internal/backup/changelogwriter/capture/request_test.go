package capture

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
)

func TestARequestIsFlushedBeforeTheIntervalHasPassed(t *testing.T) {
	r := newRig(t, startServer(t), never)
	requests := make(chan time.Time)
	r.run(&Capture{Heads: r.heads, Access: r, Budget: r.budget, FlushRequests: requests})
	r.await("a log is open", func(logs changelogstate.Logs) bool { return logs.Open != nil })
	request := func(through time.Time) changelogstate.Log {
		requests <- through
		reached := func(logs changelogstate.Logs) bool { return !logs.Open.Head.Through.Before(through) }
		return *r.await("the head has reached the request", reached).Open
	}

	r.put("/a/1", "x")
	require.Equal(t, r.want, r.recorded(request(time.Now())))

	request(time.Now())
	require.Len(t, r.bucket.Keys(), 1, "an idle log only moves its head")

	// The controller's clock is ahead of the writer's.
	r.put("/a/2", "y")
	require.Equal(t, r.want, r.recorded(request(time.Now().Add(200*time.Millisecond))))
}

func TestAFloodOfRequestsIsDelayed(t *testing.T) {
	var request flushRequest
	start := time.Unix(1_800_000_000, 0)
	logThrough := start
	flushes := 0
	for at := start; at.Sub(start) < 100*requestInterval; at = at.Add(100 * time.Millisecond) {
		request.through = at
		if request.takeIfDue(logThrough, at) {
			logThrough = at
			flushes++
		}
	}
	require.Equal(t, requestBurst+99, flushes)

	dueAt, wanted := request.dueAt(logThrough)
	require.True(t, wanted, "the last request is kept")
	require.Equal(t, logThrough.Add(requestInterval), dueAt)
}

func TestARequestIsAttemptedOnceAndOnlyIfTheLogLacksIt(t *testing.T) {
	at := time.Unix(1_800_000_000, 0)
	behind := at.Add(-time.Minute)
	request := flushRequest{through: at}
	require.False(t, request.takeIfDue(at, at), "a previous writer has answered it")
	require.False(t, request.takeIfDue(behind, at.Add(-time.Millisecond)), "the probe began before the request")
	require.True(t, request.takeIfDue(behind, at))
	require.False(t, request.takeIfDue(behind, at), "a store that fails is retried at the usual pace")
}
