package backupjob

import (
	"context"
	"encoding/json"
	"errors"
	"reflect"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/tests/env/faults"
)

// staleCache serves each Get and List one request late, and rejects the first status writes with a conflict.
type staleCache struct {
	mu        sync.Mutex
	last      map[string]answer
	conflicts int
	writes    int
}

type answer struct {
	raw []byte
	err error
}

func (b *staleCache) serve(key string, o client.Object, list client.ObjectList, read func() error) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	var target any = o
	if o == nil {
		target = list
	}
	err := read()
	fresh := answer{err: err}
	if err == nil {
		raw, marshalErr := json.Marshal(target)
		if marshalErr != nil {
			return marshalErr
		}
		fresh.raw = raw
	}
	old, known := b.last[key]
	b.last[key] = fresh
	if !known {
		return err
	}
	if old.err != nil {
		return old.err
	}
	value := reflect.ValueOf(target).Elem()
	value.Set(reflect.Zero(value.Type()))
	return json.Unmarshal(old.raw, target)
}

func (b *staleCache) funcs() interceptor.Funcs {
	return interceptor.Funcs{
		Get: func(ctx context.Context, c client.WithWatch, key client.ObjectKey, o client.Object, opts ...client.GetOption) error {
			return b.serve(reflect.TypeOf(o).String()+key.String(), o, nil, func() error { return c.Get(ctx, key, o, opts...) })
		},
		List: func(ctx context.Context, c client.WithWatch, list client.ObjectList, opts ...client.ListOption) error {
			return b.serve(reflect.TypeOf(list).String(), nil, list, func() error { return c.List(ctx, list, opts...) })
		},
		SubResourcePatch: func(ctx context.Context, c client.Client, sub string, o client.Object, patch client.Patch,
			opts ...client.SubResourcePatchOption) error {
			b.mu.Lock()
			refuse := b.writes < b.conflicts
			b.writes++
			b.mu.Unlock()
			if refuse {
				return apierrors.NewConflict(schema.GroupResource{Resource: "backupjobs"}, o.GetName(), errors.New("injected"))
			}
			return c.SubResource(sub).Patch(ctx, o, patch, opts...)
		},
	}
}

// drive reconciles until the job ends, and completes its snapshot as the operator would.
func (s *fixture) drive(j *backupsv1alpha1.BackupJob, after func(round int)) {
	s.Helper()
	for round := range 80 {
		_, err := s.r.Reconcile(s.Context(), ctrl.Request{NamespacedName: client.ObjectKeyFromObject(j)})
		if err != nil && !apierrors.IsConflict(err) && !errors.Is(err, errKilled) {
			require.NoError(s, err)
		}
		if after != nil {
			after(round)
		}
		if o := s.snapshot(j); o.Name != "" && o.Status.Phase == "" {
			s.complete(o)
		}
		require.NoError(s, s.Get(s.Context(), client.ObjectKeyFromObject(j), j))
		if j.Status.Phase.Terminal() {
			return
		}
	}
	s.Fatalf("the job does not end: %+v", j.Status)
}

// Stale reads and conflicts neither duplicate objects nor change startedAt.
func TestStaleReadsAndConflicts(t *testing.T) {
	for conflicts := range 4 {
		s := newFixture(t)
		b := &staleCache{last: map[string]answer{}, conflicts: conflicts}
		s.r = s.reconciler(interceptor.NewClient(platform(t).Client, b.funcs()))
		j := s.job("nightly")
		var started time.Time
		created := map[string]bool{}
		s.drive(j, func(int) {
			s.now = s.now.Add(time.Second)
			live := &backupsv1alpha1.BackupJob{}
			require.NoError(t, s.Get(t.Context(), client.ObjectKeyFromObject(j), live))
			if live.Status.StartedAt != nil {
				if started.IsZero() {
					started = live.Status.StartedAt.Time
				}
				require.Equal(t, started, live.Status.StartedAt.Time)
			}
			for _, o := range s.snapshots() {
				created[string(o.UID)] = true
			}
		})
		s.requireSucceeded(j)
		require.Len(t, created, 1, "one snapshot")
		require.Len(t, s.backups(), 1)
	}
}

func TestTwoControllersCreateOneBackup(t *testing.T) {
	s := newFixture(t)
	j := s.job("nightly")
	reconcilers := []*Reconciler{s.reconciler(platform(t).Client), s.reconciler(platform(t).Client)}
	uids := map[string]bool{}
	for range 40 {
		var wg sync.WaitGroup
		for _, r := range reconcilers {
			wg.Go(func() { _, _ = r.Reconcile(t.Context(), ctrl.Request{NamespacedName: client.ObjectKeyFromObject(j)}) })
		}
		wg.Wait()
		for _, o := range s.snapshots() {
			uids[string(o.UID)] = true
		}
		if o := s.snapshot(j); o.Name != "" && o.Status.Phase == "" {
			s.complete(o)
		}
	}
	require.NoError(t, s.Get(t.Context(), client.ObjectKeyFromObject(j), j))
	s.requireSucceeded(j)
	require.Len(t, uids, 1)
	require.Len(t, s.backups(), 1)
}

var errKilled = errors.New("killed")

// killSwitch performs the n-th write, loses its response, and fails every later call.
type killSwitch struct {
	mu     sync.Mutex
	writes int
	dieAt  int // 0: never
}

func (m *killSwitch) dead() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.dieAt > 0 && m.writes >= m.dieAt
}

func (m *killSwitch) write(_ faults.Write, send func() error) error {
	if m.dead() {
		return errKilled
	}
	err := send()
	m.mu.Lock()
	m.writes++
	m.mu.Unlock()
	if m.dead() {
		return errKilled
	}
	return err
}

func (m *killSwitch) wrap(c client.WithWatch) client.WithWatch {
	return interceptor.NewClient(faults.InterceptWrites(c, m.write), interceptor.Funcs{
		Get: func(ctx context.Context, c client.WithWatch, key client.ObjectKey, o client.Object, opts ...client.GetOption) error {
			if m.dead() {
				return errKilled
			}
			return c.Get(ctx, key, o, opts...)
		},
	})
}

// outcome is the state that must be the same wherever a job was interrupted.
type outcome struct {
	Phase      backupsv1alpha1.BackupJobPhase
	Conditions map[string]string
	Snapshots  int
	Backups    int
	Metadata   int
	Artifact   *backupsv1alpha1.BackupArtifact
	Holder     string // of the lock
}

func (s *fixture) outcome(j *backupsv1alpha1.BackupJob) outcome {
	s.Helper()
	e := outcome{
		Phase: j.Status.Phase, Conditions: map[string]string{}, Snapshots: len(s.snapshots()), Backups: len(s.backups()), Holder: s.holder(),
	}
	for _, c := range j.Status.Conditions {
		e.Conditions[c.Type] = string(c.Status) + "/" + c.Reason
	}
	b := s.backup(j.Name)
	e.Metadata = len(b.Spec.DriverMetadata)
	if b.Status.Artifact != nil {
		e.Artifact = b.Status.Artifact.DeepCopy()
		e.Artifact.URI = ""
	}
	return e
}

// A job whose controller is killed after any write ends like an undisturbed one.
func TestBackupDisturbedAtEachWrite(t *testing.T) {
	s := newFixture(t)
	quiet := &killSwitch{}
	s.r = s.reconciler(quiet.wrap(platform(t).Client))
	j := s.job("nightly")
	s.drive(j, nil)
	s.converge(j)
	want := s.outcome(j)
	total := quiet.writes
	require.Equal(t, backupsv1alpha1.BackupJobSucceeded, want.Phase)
	require.Equal(t, 7, total, "start, lock, snapshot, status, release, Backup, end")
	require.NotEmpty(t, s.lease().Name)

	for n := 1; n <= total; n++ {
		s := newFixture(t)
		m := &killSwitch{dieAt: n}
		s.r = s.reconciler(m.wrap(platform(t).Client))
		j := s.job("nightly")
		s.drive(j, func(int) {
			if m.dead() {
				s.r = s.reconciler(platform(t).Client)
			}
		})
		s.r = s.reconciler(platform(t).Client)
		s.converge(j)
		require.True(t, m.dead(), "write %d did not occur", n)
		require.Equal(t, want, s.outcome(j), "killed after write %d of %d", n, total)
	}
}

func TestNamespaceDeletedDuringARun(t *testing.T) {
	s := newFixture(t)
	j := s.job("nightly")
	waiting := s.job("waiting")
	s.converge(j)
	s.converge(waiting)
	require.NoError(t, s.Delete(t.Context(), &corev1.Namespace{ObjectMeta: objectMeta(s.namespace)}))
	require.Eventually(t, func() bool {
		for _, name := range []string{"nightly", "waiting"} {
			_, err := s.r.Reconcile(t.Context(), ctrl.Request{Namespace: s.namespace, Name: name})
			require.NoError(t, client.IgnoreNotFound(err))
		}
		return apierrors.IsNotFound(s.Get(t.Context(), client.ObjectKey{Name: s.namespace}, &corev1.Namespace{}))
	}, 60*time.Second, 100*time.Millisecond, "the controller does not block the namespace's deletion")
}

func TestBackupOutlivesTheCluster(t *testing.T) {
	s := newFixture(t)
	j := s.job("nightly")
	s.drive(j, nil)
	require.NoError(t, s.Delete(t.Context(), s.getCluster()))
	require.NoError(t, s.Delete(t.Context(), s.strategyObject()))
	s.converge(j)
	s.requireSucceeded(j)
	_, err := backupstrategy.RestoreSource(s.backup("nightly"))
	require.NoError(t, err)
}

// A backup costs seven writes, including the lock, and three uncached reads, including TLS.
func TestCallsOfARun(t *testing.T) {
	s := newFixture(t)
	m := &killSwitch{}
	reads := 0
	s.r = s.reconciler(m.wrap(platform(t).Client))
	s.r.Uncached = deps.Uncached{Reader: interceptor.NewClient(platform(t).Client, interceptor.Funcs{
		Get: func(ctx context.Context, c client.WithWatch, key client.ObjectKey, o client.Object, opts ...client.GetOption) error {
			reads++
			return c.Get(ctx, key, o, opts...)
		},
	})}
	j := s.job("nightly")
	s.converge(j)
	o := s.snapshot(j)
	s.setPhase(o, etcdv1alpha2.SnapshotPending, "Pending", "")
	s.converge(j)
	s.setPhase(o, etcdv1alpha2.SnapshotStarted, etcdv1alpha2.ReasonJobCreated, "snapshot job created")
	s.converge(j)
	s.complete(o)
	s.converge(j)
	s.requireSucceeded(j)
	require.Equal(t, 7, m.writes)
	require.LessOrEqual(t, reads+2, 3, "two more for TLS")
	require.Len(t, s.recorder.Events, 1)
	reads = 0
	s.converge(j)
	require.Zero(t, reads, "a finished job costs nothing")
	require.Equal(t, 7, m.writes)
}
