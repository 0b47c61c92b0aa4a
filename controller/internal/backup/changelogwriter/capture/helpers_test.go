package capture

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"path/filepath"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/go-logr/logr"
	"github.com/go-logr/logr/testr"
	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog/changelogtest"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/storetest"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/watch"
	"github.com/cozy-etcd/cozy-etcd/tests/env/etcdserver"
	"github.com/cozy-etcd/cozy-etcd/tests/env/poll"
	"github.com/cozy-etcd/cozy-etcd/tests/env/snapshots"
)

const (
	// often and never are flush intervals.
	often = 20 * time.Millisecond
	never = 10_000 * time.Hour

	namespace = "tenant-a"
	// serverValue is a value in an API server's encoding.
	serverValue = "k8s\x00lease"
)

// server is a real etcd that can be restarted. It then listens on another port.
type server struct {
	t   *testing.T
	dir string

	mu sync.Mutex
	*etcdserver.Server
}

func startServer(t *testing.T, args ...string) *server {
	t.Helper()
	s := &server{t: t, dir: filepath.Join(t.TempDir(), "data")}
	s.start(args...)
	return s
}

func (s *server) start(args ...string) {
	s.t.Helper()
	started, err := etcdserver.Start(s.t.Context(), snapshots.Tool(s.t, "etcd-3.6.11"), s.dir, args...)
	require.NoError(s.t, err)
	s.t.Cleanup(started.Stop)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.Server = started
}

// restart kills the member, and starts it again.
func (s *server) restart() {
	s.Stop()
	s.start()
}

func (s *server) target() etcd.Target {
	s.mu.Lock()
	defer s.mu.Unlock()
	host, port, _ := net.SplitHostPort(s.Address)
	number, _ := strconv.Atoi(port)
	return etcd.Target{Host: host, Port: number}
}

// memoryHeads is a fake of the ConfigMap. Like that, it stores JSON and compares only the logs.
type memoryHeads struct {
	mu    sync.Mutex
	state changelogstate.State
}

func encode(value any) string {
	raw, err := json.Marshal(value)
	if err != nil {
		panic(err)
	}
	return string(raw)
}

func (m *memoryHeads) get() changelogstate.State {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.state
}

// edit changes the state as another client would. The function must not modify what the state points to.
func (m *memoryHeads) edit(change func(*changelogstate.State)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	change(&m.state)
}

func (m *memoryHeads) Load(ctx context.Context) (changelogstate.State, error) {
	return m.get(), ctx.Err()
}

func (m *memoryHeads) SetLogs(ctx context.Context, from changelogstate.State, logs changelogstate.Logs) (changelogstate.State, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if ctx.Err() != nil {
		return from, ctx.Err()
	}
	if encode(from.Logs) != encode(m.state.Logs) {
		return m.state, changelogstate.ErrMoved
	}
	m.state.Logs = changelogstate.Logs{}
	err := json.Unmarshal([]byte(encode(logs)), &m.state.Logs)
	return m.state, err
}

// rig is a real etcd with a fake store and state.
type rig struct {
	t      *testing.T
	etcd   *server
	heads  *memoryHeads
	bucket *storetest.Memory
	dir    changelog.Directory
	budget *Budget
	// dials replaces the connection to the rig's etcd, if it is set before a capture starts.
	dials func() []Dial
	// want describes the events that put has caused, as recorded does.
	want []string
}

func newRig(t *testing.T, s *server, interval time.Duration) *rig {
	r := &rig{t: t, etcd: s, bucket: storetest.NewMemory(), budget: NewBudget(32 << 20), heads: &memoryHeads{state: changelogstate.State{
		Namespace: namespace, Application: "etcd",
		Assignment: &changelogstate.Assignment{ClusterUID: "uid", Lineage: "uid", FlushInterval: metav1.Duration{Duration: interval}},
	}}}
	r.dir = changelog.In(r.bucket, "")
	return r
}

func dialTo(target etcd.Target) Dial {
	return func(ctx context.Context) (Member, error) { return watch.Dial(ctx, etcd.Resolver{}, target) }
}

func (r *rig) Members(context.Context, changelogstate.Assignment) ([]Dial, error) {
	if r.dials != nil {
		return r.dials(), nil
	}
	return []Dial{dialTo(r.etcd.target())}, nil
}

func (r *rig) Store(context.Context, changelogstate.Assignment) (Store, error) {
	return Store{Directory: r.dir, Signer: changelogtest.Signer()}, nil
}

// start runs a capture until stop, and waits until a log is open.
func (r *rig) start() (stop func()) {
	r.t.Helper()
	stop = r.run(&Capture{Heads: r.heads, Access: r, Budget: r.budget})
	r.await("a log is open", func(logs changelogstate.Logs) bool { return logs.Open != nil })
	return stop
}

func (r *rig) run(c *Capture) (stop func()) {
	ctx, cancel := context.WithCancel(logr.NewContext(r.t.Context(), testr.New(r.t)))
	var running sync.WaitGroup
	running.Go(func() { c.Run(ctx) })
	stop = func() {
		cancel()
		running.Wait()
	}
	r.t.Cleanup(stop)
	return stop
}

func (r *rig) await(what string, reached func(changelogstate.Logs) bool) (logs changelogstate.Logs) {
	r.t.Helper()
	poll.Until(r.t, func() error {
		if logs = r.heads.get().Logs; !reached(logs) {
			return fmt.Errorf("waiting until %s: %s", what, encode(logs))
		}
		return nil
	}, 30*time.Second, 2*time.Millisecond)
	return logs
}

// awaitHead waits until the open log has reached a revision.
func (r *rig) awaitHead(revision int64) changelogstate.Log {
	r.t.Helper()
	return *r.await(fmt.Sprint("the head is at ", revision), func(logs changelogstate.Logs) bool {
		return logs.Open != nil && logs.Open.Head.Revision >= revision
	}).Open
}

// put writes a key that the log must record, and returns the revision.
func (r *rig) put(key, value string, options ...clientv3.OpOption) int64 {
	r.t.Helper()
	response, err := r.etcd.Put(r.t.Context(), key, value, options...)
	require.NoError(r.t, err)
	r.want = append(r.want, describe(response.Header.Revision, changelog.Event{Key: []byte(key), Value: []byte(value)}))
	return response.Header.Revision
}

func describe(revision int64, e changelog.Event) string {
	if e.Deleted {
		return fmt.Sprintf("%d delete %s", revision, e.Key)
	}
	return fmt.Sprintf("%d put %s=%.16s (%d)", revision, e.Key, e.Value, len(e.Value))
}

// read passes a whole log to each, as a restore would read it.
func (r *rig) read(log changelogstate.Log, each func(changelog.Revision)) {
	r.t.Helper()
	base := changelog.Base{Identity: log.Head.Identity, Revision: log.Head.Start, TakenBy: log.Head.Started}
	_, err := changelog.Read(r.t.Context(), r.dir, changelogtest.Signer().Keys(), namespace, base, &log.Head, changelog.Target{Latest: true},
		func(revision changelog.Revision) error {
			each(revision)
			return nil
		})
	require.NoError(r.t, err)
}

func (r *rig) recorded(log changelogstate.Log) (events []string) {
	r.t.Helper()
	r.read(log, func(revision changelog.Revision) {
		for _, e := range revision.Events {
			events = append(events, describe(revision.Number, e))
		}
	})
	return events
}

// requireComplete waits for a revision, and checks that a single log has all that was put.
func (r *rig) requireComplete(revision int64) {
	r.t.Helper()
	require.Equal(r.t, r.want, r.recorded(r.awaitHead(revision)))
	require.Empty(r.t, r.heads.get().Logs.Ended)
}
