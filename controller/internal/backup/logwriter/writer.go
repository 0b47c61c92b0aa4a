// Package logwriter is the process that writes change logs. It runs one capture for each etcd that the controller has assigned, and merges
// their small segments.
package logwriter

import (
	"context"
	"crypto/sha256"
	"crypto/x509"
	"encoding/binary"
	"errors"
	"maps"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-logr/logr"
	corev1 "k8s.io/api/core/v1"
	toolscache "k8s.io/client-go/tools/cache"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	ctrlmetrics "sigs.k8s.io/controller-runtime/pkg/metrics"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/logstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/logwriter/capture"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
)

// logDelay is capture.Capture.LogDelay.
const logDelay = time.Minute

// Writer captures the etcds of one shard. Its RBAC permissions are not generated: they are in the chart's log-writer-rbac.yaml.
type Writer struct {
	// Client is uncached, and States has only the ConfigMaps of package logstate.
	Client client.Client
	States cache.Informers
	// Namespace is the controller's.
	Namespace string
	// Shard is a number below Shards.
	Shard, Shards int
	// BufferBytes is the memory for all changes that are not stored yet.
	BufferBytes int64
	// Roots verify the store's certificate. Nil means the system roots.
	Roots   *x509.CertPool
	Resolve etcd.Resolver

	started atomic.Bool
}

// Check is the readiness check. A tenant's problem never makes the writer unready.
func (w *Writer) Check(*http.Request) error {
	if !w.started.Load() {
		return errors.New("the states of the change logs have not been read yet")
	}
	return nil
}

// Start implements manager.Runnable. It returns when all captures have stored what they have received.
func (w *Writer) Start(ctx context.Context) error {
	informer, err := w.States.GetInformer(ctx, &corev1.ConfigMap{})
	if err != nil {
		return err
	}
	budget, platform := capture.NewBudget(w.BufferBytes), newPlatform(w)
	merges := newMerger(ctx, w.BufferBytes/2, func(ctx context.Context) (changelog.Keys, error) {
		return logstate.TrustedKeys(ctx, w.Client, w.Namespace)
	})
	if err := merges.register(ctrlmetrics.Registry); err != nil {
		return err
	}
	run := func(ctx context.Context, name client.ObjectKey, flushRequests <-chan time.Time) {
		tenant := &tenant{platform: platform, name: name}
		c := &capture.Capture{
			Heads: tenant, Access: tenant, Budget: budget, LogDelay: logDelay, Merger: merges, FlushRequests: flushRequests,
		}
		c.Run(ctx)
	}
	s := &supervisor{shard: w.Shard, shards: w.Shards, run: run}
	if _, err := informer.AddEventHandler(s.handler(ctx)); err != nil {
		return err
	}
	w.started.Store(true)
	<-ctx.Done()
	s.wait()
	return nil
}

// shardOf returns the shard of an etcd. Changing the function would move etcds between Pods during an upgrade.
func shardOf(name client.ObjectKey, shards int) int {
	sum := sha256.Sum256([]byte(name.String()))
	return int(binary.BigEndian.Uint16(sum[:])) % shards
}

// supervisor keeps one capture running for each state of its shard that has an assignment or an open log.
type supervisor struct {
	shard, shards int
	run           func(ctx context.Context, name client.ObjectKey, flushRequests <-chan time.Time)

	mu       sync.Mutex
	captures map[client.ObjectKey]*running
}

type running struct {
	assignment *logstate.Assignment
	stop       context.CancelFunc
	stopped    bool
	done       chan struct{}
	// flushRequests holds the latest request until the capture reads it. lastRequest is the last one that was sent.
	flushRequests chan time.Time
	lastRequest   time.Time
}

// requestFlush passes a new request to the capture, in place of one that it has not read yet. The supervisor's lock must be held.
func (r *running) requestFlush(through time.Time) {
	if through.Equal(r.lastRequest) {
		return
	}
	r.lastRequest = through
	select {
	case <-r.flushRequests:
	default:
	}
	r.flushRequests <- through
}

func (s *supervisor) handler(ctx context.Context) toolscache.ResourceEventHandler {
	changed := func(object any) {
		cm, ok := object.(*corev1.ConfigMap)
		if !ok || shardOf(logstate.ApplicationOf(cm), s.shards) != s.shard {
			return
		}
		state, err := logstate.Decode(cm)
		if err != nil {
			logr.FromContextOrDiscard(ctx).Error(err, "cannot read the state of a change log")
			return
		}
		s.set(ctx, state)
	}
	deleted := func(object any) {
		if last, ok := object.(toolscache.DeletedFinalStateUnknown); ok {
			object = last.Obj
		}
		if cm, ok := object.(*corev1.ConfigMap); ok {
			if name := logstate.ApplicationOf(cm); cm.Name == logstate.Name(name.Namespace, name.Name) {
				s.set(ctx, logstate.State{Namespace: name.Namespace, Application: name.Name})
			}
		}
	}
	return toolscache.ResourceEventHandlerFuncs{AddFunc: changed, UpdateFunc: func(_, object any) { changed(object) }, DeleteFunc: deleted}
}

// set never blocks. When the assignment changes, the next capture waits until the previous one has flushed to the previous destination.
func (s *supervisor) set(ctx context.Context, state logstate.State) {
	s.mu.Lock()
	defer s.mu.Unlock()
	name, wanted := client.ObjectKey{Namespace: state.Namespace, Name: state.Application}, state.Assignment != nil || state.Logs.Open != nil
	previous := s.captures[name]
	if previous != nil {
		if wanted && !previous.stopped && ptr.Equal(previous.assignment, state.Assignment) {
			previous.requestFlush(state.FlushRequest)
			return
		}
		previous.stop()
		previous.stopped = true
	}
	if !wanted || ctx.Err() != nil {
		return
	}
	log := logr.FromContextOrDiscard(ctx).WithValues("namespace", name.Namespace, "etcd", name.Name)
	ctx, stop := context.WithCancel(logr.NewContext(ctx, log))
	next := &running{assignment: state.Assignment, stop: stop, done: make(chan struct{}), flushRequests: make(chan time.Time, 1)}
	next.requestFlush(state.FlushRequest)
	if s.captures == nil {
		s.captures = map[client.ObjectKey]*running{}
	}
	s.captures[name] = next
	go func() {
		defer s.forget(name, next)
		if previous != nil {
			<-previous.done
		}
		s.run(ctx, name, next.flushRequests)
	}()
}

func (s *supervisor) forget(name client.ObjectKey, ended *running) {
	s.mu.Lock()
	defer s.mu.Unlock()
	close(ended.done)
	if s.captures[name] == ended {
		delete(s.captures, name)
	}
}

// wait waits for all captures after the context has ended.
func (s *supervisor) wait() {
	s.mu.Lock()
	last := slices.Collect(maps.Values(s.captures))
	s.mu.Unlock()
	for _, r := range last {
		<-r.done
	}
}
