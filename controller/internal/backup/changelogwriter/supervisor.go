package changelogwriter

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/go-logr/logr"
	corev1 "k8s.io/api/core/v1"
	toolscache "k8s.io/client-go/tools/cache"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
)

// supervisor runs the captures of one shard. An etcd gets one capture if it has an assignment or an open log. The
// supervisor learns both from the etcd's state, which is a ConfigMap. The assignment is the controller's order to
// record the etcd's changes.
type supervisor struct {
	shard, shards int
	// run runs the capture of an etcd. It returns after the context has ended and the capture has flushed.
	run func(ctx context.Context, name client.ObjectKey, flushRequests <-chan time.Time)

	mu sync.Mutex
	// captures has the newest capture of each etcd. An older capture of the same etcd may still be flushing.
	captures map[client.ObjectKey]*runningCapture
}

// runningCapture is the supervisor's handle on the goroutine of one capture.
type runningCapture struct {
	assignment *changelogstate.Assignment
	cancel     context.CancelFunc
	// stopping means that the capture has been cancelled. The channel done is closed when the capture has returned.
	stopping bool
	done     chan struct{}

	// flushRequests holds the latest request until the capture reads it.
	flushRequests chan time.Time
	// lastRequest is the last request that was sent to flushRequests.
	lastRequest time.Time
}

// shardOf returns the shard of an etcd. Changing the function would move etcds between Pods during an upgrade.
func shardOf(name client.ObjectKey, shards int) int {
	sum := sha256.Sum256([]byte(name.String()))
	return int(binary.BigEndian.Uint16(sum[:])) % shards
}

// handler returns the event handler for the ConfigMaps that hold the states.
func (s *supervisor) handler(ctx context.Context) toolscache.ResourceEventHandler {
	return toolscache.ResourceEventHandlerFuncs{
		AddFunc:    func(object any) { s.onStateChanged(ctx, object) },
		UpdateFunc: func(_, object any) { s.onStateChanged(ctx, object) },
		DeleteFunc: func(object any) { s.onStateDeleted(ctx, object) },
	}
}

func (s *supervisor) onStateChanged(ctx context.Context, object any) {
	configMap, ok := object.(*corev1.ConfigMap)
	if !ok {
		return
	}
	if shardOf(changelogstate.ApplicationOf(configMap), s.shards) != s.shard {
		return
	}

	state, err := changelogstate.Decode(configMap)
	if err != nil {
		logr.FromContextOrDiscard(ctx).Error(err, "cannot read the state of a change log")
		return
	}
	s.applyState(ctx, state)
}

func (s *supervisor) onStateDeleted(ctx context.Context, object any) {
	if tombstone, ok := object.(toolscache.DeletedFinalStateUnknown); ok {
		object = tombstone.Obj
	}
	configMap, ok := object.(*corev1.ConfigMap)
	if !ok {
		return
	}

	// A copy of a state names the same etcd, but has another name. Its deletion must not stop the capture.
	name := changelogstate.ApplicationOf(configMap)
	if configMap.Name != changelogstate.Name(name.Namespace, name.Name) {
		return
	}
	// A state with neither an assignment nor an open log stops the capture.
	emptyState := changelogstate.State{Namespace: name.Namespace, Application: name.Name}
	s.applyState(ctx, emptyState)
}

// applyState starts, replaces or stops the capture of an etcd, so that it matches the state. A capture that already
// matches gets the state's flush request. applyState never blocks.
func (s *supervisor) applyState(ctx context.Context, state changelogstate.State) {
	s.mu.Lock()
	defer s.mu.Unlock()

	name := client.ObjectKey{Namespace: state.Namespace, Name: state.Application}
	// An open log without an assignment needs a capture too. That capture's job is to end the log.
	needsCapture := state.Assignment != nil || state.Logs.Open != nil

	previous := s.captures[name]
	if previous != nil {
		upToDate := !previous.stopping && ptr.Equal(previous.assignment, state.Assignment)
		if needsCapture && upToDate {
			previous.requestFlush(state.FlushRequest)
			return
		}
		previous.cancel()
		previous.stopping = true
	}

	writerIsStopping := ctx.Err() != nil
	if needsCapture && !writerIsStopping {
		s.startCapture(ctx, name, state, previous)
	}
}

// startCapture starts the goroutine of a capture. If there is a previous capture, the goroutine first waits until that
// capture has flushed to the previous destination. The supervisor's lock must be held.
func (s *supervisor) startCapture(
	ctx context.Context, name client.ObjectKey, state changelogstate.State, previous *runningCapture,
) {
	log := logr.FromContextOrDiscard(ctx).WithValues("namespace", name.Namespace, "etcd", name.Name)
	ctx, cancel := context.WithCancel(logr.NewContext(ctx, log))

	started := &runningCapture{
		assignment:    state.Assignment,
		cancel:        cancel,
		done:          make(chan struct{}),
		flushRequests: make(chan time.Time, 1),
	}
	started.requestFlush(state.FlushRequest)
	if s.captures == nil {
		s.captures = map[client.ObjectKey]*runningCapture{}
	}
	s.captures[name] = started

	go func() {
		defer s.onCaptureEnded(name, started)
		if previous != nil {
			<-previous.done
		}
		s.run(ctx, name, started.flushRequests)
	}()
}

// onCaptureEnded signals that a capture has returned, and forgets it unless a newer capture has replaced it.
func (s *supervisor) onCaptureEnded(name client.ObjectKey, ended *runningCapture) {
	s.mu.Lock()
	defer s.mu.Unlock()

	close(ended.done)
	if s.captures[name] == ended {
		delete(s.captures, name)
	}
}

// wait waits for all captures after the context has ended. It is enough to wait for the newest capture of each etcd,
// because each capture waits for its predecessor.
func (s *supervisor) wait() {
	s.mu.Lock()
	newest := slices.Collect(maps.Values(s.captures))
	s.mu.Unlock()

	for _, running := range newest {
		<-running.done
	}
}

// requestFlush asks the capture to store all changes up to a time. It ignores a repeat of the last request. The
// supervisor's lock must be held.
func (r *runningCapture) requestFlush(through time.Time) {
	if through.Equal(r.lastRequest) {
		return
	}
	r.lastRequest = through

	// A request that the capture has not read yet is dropped, so that the send cannot block.
	select {
	case <-r.flushRequests:
	default:
	}
	r.flushRequests <- through
}
