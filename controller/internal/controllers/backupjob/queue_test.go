package backupjob

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"
	"sigs.k8s.io/controller-runtime/pkg/event"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/lock"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

func (s *fixture) lease() *coordinationv1.Lease {
	s.Helper()
	o := &coordinationv1.Lease{}
	require.NoError(s, client.IgnoreNotFound(s.Get(s.Context(), client.ObjectKey{Namespace: s.namespace, Name: lock.Name("etcd")}, o)))
	return o
}

func (s *fixture) holder() string {
	s.Helper()
	if h := lock.HolderOf(s.lease()); h != nil {
		return h.Name
	}
	return ""
}

// lockWaiters returns the names of the BackupJobs that have a place in the queue for the lock.
func (s *fixture) lockWaiters() []string {
	s.Helper()
	claims, err := lock.BackupClaims(s.Context(), s.Client, s.namespace, "etcd")
	require.NoError(s, err)
	var names []string
	for _, claim := range claims {
		names = append(names, claim.Name)
	}
	return names
}

// requireQueued asserts that a job waits for the lock and has not started, so its deadline is not running.
func (s *fixture) requireQueued(j *backupsv1alpha1.BackupJob, message string) {
	s.Helper()
	require.Equal(s, backupsv1alpha1.ReasonWaitingForLock, s.ready(j).Reason)
	require.Contains(s, j.Status.Message, message)
	require.Equal(s, backupsv1alpha1.BackupJobPending, j.Status.Phase)
	require.Nil(s, j.Status.StartedAt)
}

func TestOneAtATimeForAnApplication(t *testing.T) {
	s := newFixture(t)
	first := s.job("first")
	second := s.job("second")
	s.converge(first)
	require.Equal(t, "first", s.holder())
	s.converge(second)
	s.requireQueued(second, `BackupJob "first"`)
	s.complete(s.snapshot(first))
	s.converge(first)
	s.requireSucceeded(first)
	require.Equal(t, "first", s.holder(), "a finished holder blocks no other job, so the lock is not released")
	s.converge(second)
	s.requireWaiting(second, backupsv1alpha1.ReasonSnapshotRunning, "")
	require.Equal(t, "second", s.holder())
}

// After a hand-back, Cozystack's built-in driver starts the jobs that are still pending, and keeps their conditions.
func TestAQueuedJobBelongsToTheDriverThatStartsIt(t *testing.T) {
	s := newFixture(t)
	first := s.job("first")
	second := s.job("second")
	s.converge(first)
	s.converge(second)
	s.requireQueued(second, `BackupJob "first"`)
	require.Equal(t, cozystack.ThisController, cozystack.BackupJobOwner(first))
	require.Equal(t, cozystack.Unclaimed, cozystack.BackupJobOwner(second))
	require.Equal(t, []string{"second"}, s.lockWaiters())

	second.Status.StartedAt = new(metav1.Now())
	require.NoError(t, s.Status().Update(t.Context(), second))
	require.Equal(t, cozystack.OtherDriver, cozystack.BackupJobOwner(second))
	require.Empty(t, s.lockWaiters())
}

func TestAJobThatLeavesTheQueueEnqueuesOnlyTheJobsOfItsEtcd(t *testing.T) {
	s := newFixture(t)
	first := s.job("first")
	second := s.job("second")
	s.jobOf("neighbor", "other")
	require.NoError(t, s.Delete(t.Context(), first))
	want := []ctrl.Request{{NamespacedName: client.ObjectKeyFromObject(second)}}
	require.Equal(t, want, s.r.waitingJobsOfSameEtcd(t.Context(), first))
}

// A started job holds the lock only together with its snapshot, and never while it waits for something else.
func TestTheLockIsTakenWithTheSnapshotOnly(t *testing.T) {
	s := newFixture(t)
	require.NoError(t, s.Delete(t.Context(), s.credentials()))
	first := s.job("first")
	second := s.job("second")
	s.converge(first)
	s.requireWaiting(first, backupsv1alpha1.ReasonWaitingForCredentials, "")
	require.Empty(t, s.holder())
	s.converge(second)
	s.create(s.credentials())
	s.converge(second)
	s.converge(first)
	s.requireWaiting(first, backupsv1alpha1.ReasonWaitingForLock, `BackupJob "second"`)
	require.NoError(t, s.Delete(t.Context(), second))
	s.converge(first)
	s.requireWaiting(first, backupsv1alpha1.ReasonSnapshotRunning, "")
	require.Equal(t, "first", s.holder(), "a deleted holder is ignored")
}

// A queued job blocks all newer ones, so it must fail when its class is changed to another driver's strategy.
func TestQueuedJobFailsWhenItsClassIsRepointed(t *testing.T) {
	s := newFixture(t)
	first := s.job("first")
	second := s.job("second")
	s.converge(first)
	s.converge(second)
	s.requireQueued(second, `BackupJob "first"`)
	other := "strategies.other.example"
	s.editClass(func(c *backupsv1alpha1.BackupClass) { c.Spec.Strategies[0].StrategyRef.APIGroup = &other })
	s.complete(s.snapshot(first))
	s.converge(first)
	s.converge(second)
	s.requireFailed(second, backupsv1alpha1.ReasonStrategyKindUnsupported, other)
}

func TestQueueLimit(t *testing.T) {
	s := newFixture(t)
	first := s.job("first")
	second := s.job("second")
	s.converge(first)
	s.now = second.CreationTimestamp.Add(lock.DefaultQueueLimit - time.Second)
	s.converge(second)
	s.requireQueued(second, `BackupJob "first"`)
	s.now = s.now.Add(time.Second)
	s.converge(second)
	s.requireFailed(second, backupsv1alpha1.ReasonQueueLimitExceeded, `within 24h0m0s: BackupJob "first"`)
	require.Nil(t, second.Status.StartedAt)
	require.Equal(t, "first", s.holder())
}

// A cache that misses the lock holder causes a conflict, not a second snapshot.
func TestTheLockIsTakenAgainstAStaleCache(t *testing.T) {
	s := newFixture(t)
	first := s.job("first")
	second := s.job("second")
	s.converge(first)
	s.r.Locks.Leases = interceptor.NewClient(platform(t).Client, interceptor.Funcs{
		Get: func(context.Context, client.WithWatch, client.ObjectKey, client.Object, ...client.GetOption) error {
			return apierrors.NewNotFound(schema.GroupResource{}, "lease")
		},
	})
	s.reconcile(second)
	require.NotNil(t, second.Status.StartedAt)
	require.Equal(t, statemachine.AfterConflict, s.reconcile(second).RequeueAfter)
	require.Len(t, s.snapshots(), 1)
	require.Equal(t, "first", s.holder())
}

func TestRejectedSnapshotReleasesTheLock(t *testing.T) {
	s := newFixture(t)
	j := s.job("nightly")
	s.reconcile(j)
	s.r.Client = interceptor.NewClient(platform(t).Client, interceptor.Funcs{
		Create: func(ctx context.Context, c client.WithWatch, o client.Object, opts ...client.CreateOption) error {
			if _, ok := o.(*etcdv1alpha2.EtcdSnapshot); ok {
				return apierrors.NewInternalError(errors.New("webhook"))
			}
			return c.Create(ctx, o, opts...)
		},
	})
	_, err := s.r.Reconcile(t.Context(), ctrl.Request{NamespacedName: client.ObjectKeyFromObject(j)})
	require.ErrorContains(t, err, "webhook")
	require.NotEmpty(t, s.lease().Name)
	require.Empty(t, s.holder())
}

// The API server stores the snapshot but the response is lost. The lock must be kept, even if the following read fails
// too.
func TestLostCreateResponseKeepsTheLock(t *testing.T) {
	for _, readable := range []bool{true, false} {
		t.Run(fmt.Sprint(readable), func(t *testing.T) { testLostCreateResponse(t, readable) })
	}
}

func testLostCreateResponse(t *testing.T, readable bool) {
	t.Helper()
	s := newFixture(t)
	j := s.job("nightly")
	s.reconcile(j)
	api := s.r.Uncached
	s.r.Uncached = deps.Uncached{Reader: interceptor.NewClient(platform(t).Client, interceptor.Funcs{
		Get: func(ctx context.Context, c client.WithWatch, key client.ObjectKey, o client.Object, opts ...client.GetOption) error {
			if _, ok := o.(*etcdv1alpha2.EtcdSnapshot); ok && !readable {
				return errors.New("connection refused")
			}
			return c.Get(ctx, key, o, opts...)
		},
	})}
	s.r.Client = interceptor.NewClient(platform(t).Client, interceptor.Funcs{
		Create: func(ctx context.Context, c client.WithWatch, o client.Object, opts ...client.CreateOption) error {
			err := c.Create(ctx, o, opts...)
			if _, ok := o.(*etcdv1alpha2.EtcdSnapshot); ok && err == nil {
				return errors.New("unexpected EOF")
			}
			return err
		},
	})
	_, _ = s.r.Reconcile(t.Context(), ctrl.Request{NamespacedName: client.ObjectKeyFromObject(j)})
	require.NotEmpty(t, s.snapshot(j).Name)
	require.Equal(t, "nightly", s.holder())
	s.r.Uncached = api
	s.converge(j)
	s.requireWaiting(j, backupsv1alpha1.ReasonSnapshotRunning, "")
}

func TestRestoreHasPriority(t *testing.T) {
	s := newFixture(t)
	group := "apps.cozystack.io"
	backup := &backupsv1alpha1.Backup{Namespace: s.namespace, Name: "x"}
	backup.Spec.ApplicationRef = corev1.TypedLocalObjectReference{APIGroup: &group, Kind: "Etcd", Name: "etcd"}
	backup.Spec.StrategyRef = backupstrategy.StrategyRef(s.class)
	backup.Spec.TakenAt = metav1.Now()
	s.create(backup)
	restore := &backupsv1alpha1.RestoreJob{Namespace: s.namespace, Name: "back"}
	restore.Spec.BackupRef.Name = "x"
	s.create(restore)
	j := s.job("nightly")
	s.converge(j)
	s.requireQueued(j, `RestoreJob "back"`)
	restore.Status.StartedAt = &metav1.Time{Time: s.now}
	require.NoError(t, s.Status().Update(t.Context(), restore))
	s.converge(j)
	s.requireQueued(j, `RestoreJob "back"`)
	restore.Status.Phase = backupsv1alpha1.RestoreJobFailed
	require.NoError(t, s.Status().Update(t.Context(), restore))
	s.converge(j)
	s.requireWaiting(j, backupsv1alpha1.ReasonSnapshotRunning, "")
}

func TestLimitOverAllNamespaces(t *testing.T) {
	one := newFixture(t)
	two := newFixture(t)
	two.r = one.r
	one.r.MaxRunning = 1 + one.running()
	first := one.job("first")
	second := two.job("second")
	one.converge(first)
	two.converge(second)
	two.requireWaiting(second, backupsv1alpha1.ReasonWaitingForSlot, "at most")
	one.complete(one.snapshot(first))
	two.converge(second)
	two.requireWaiting(second, backupsv1alpha1.ReasonSnapshotRunning, "")
}

// running counts the snapshots that other tests left in progress.
func (s *fixture) running() int {
	s.Helper()
	list, err := s.r.cachedSnapshots(s.Context())
	require.NoError(s, err)
	n := 0
	for i := range list {
		if inProgress(&list[i]) {
			n++
		}
	}
	return n
}

// 300 jobs that start in the same instant, before the cache shows any of their snapshots.
func TestSlotsHoldTheLimitWhileTheCacheIsBehind(t *testing.T) {
	var s slots
	now := time.Now()
	behind := func() ([]etcdv1alpha2.EtcdSnapshot, error) { return nil, nil }
	var wg sync.WaitGroup
	var mu sync.Mutex
	granted := 0
	for i := range 300 {
		wg.Go(func() {
			ok, err := s.reserve(types.NamespacedName{Namespace: fmt.Sprintf("t-%d", i), Name: "x"}, 10, now, behind)
			if err == nil && ok {
				mu.Lock()
				granted++
				mu.Unlock()
			}
		})
	}
	wg.Wait()
	require.Equal(t, 10, granted)
}

func TestSlots(t *testing.T) {
	var s slots
	now := time.Now()
	name := func(n string) types.NamespacedName { return types.NamespacedName{Namespace: "t", Name: n} }
	of := func(n string, phase etcdv1alpha2.EtcdSnapshotPhase) etcdv1alpha2.EtcdSnapshot {
		o := etcdv1alpha2.EtcdSnapshot{Namespace: "t", Name: n, CreationTimestamp: metav1.NewTime(now)}
		o.Status.Phase = phase
		return o
	}
	list := func(all ...etcdv1alpha2.EtcdSnapshot) func() ([]etcdv1alpha2.EtcdSnapshot, error) {
		return func() ([]etcdv1alpha2.EtcdSnapshot, error) { return all, nil }
	}
	ok, _ := s.reserve(name("a"), 2, now, list())
	require.True(t, ok)
	ok, _ = s.reserve(name("a"), 2, now, list())
	require.True(t, ok, "a repeated reconcile keeps its slot")
	ok, _ = s.reserve(name("b"), 2, now, list(of("a", "")))
	require.True(t, ok, "the cache shows a: it counts once")
	ok, _ = s.reserve(name("c"), 2, now, list(of("a", "")))
	require.False(t, ok)
	s.release(name("b"))
	ok, _ = s.reserve(name("c"), 2, now, list(of("a", etcdv1alpha2.SnapshotComplete)))
	require.True(t, ok)
	hanging := of("h", etcdv1alpha2.SnapshotStarted)
	require.Equal(t, 2, s.count(name("x"), []etcdv1alpha2.EtcdSnapshot{hanging}, 10, now))
	hanging.CreationTimestamp = metav1.NewTime(now.Add(-slotTTL))
	require.Equal(t, 1, s.count(name("x"), []etcdv1alpha2.EtcdSnapshot{hanging}, 10, now), "a stuck snapshot loses its slot")
	require.Equal(t, 1, s.count(name("x"), nil, 10, now))
	require.Equal(t, 0, s.count(name("x"), nil, 10, now.Add(2*reservationTTL)), "a snapshot that never shows up is forgotten")
}

// Neither tenants with a slow store nor one tenant with many jobs can starve the others.
func TestSlotsAreShared(t *testing.T) {
	var s slots
	now := time.Now()
	var slow []etcdv1alpha2.EtcdSnapshot
	for i := range 10 {
		o := etcdv1alpha2.EtcdSnapshot{
			Namespace: fmt.Sprint("slow-", i), Name: "x", CreationTimestamp: metav1.NewTime(now),
		}
		slow = append(slow, o)
	}
	free := func(limit int) int { return limit - s.count(types.NamespacedName{}, slow, limit, now) }
	require.Zero(t, free(10))
	now = now.Add(slotSlowAfter)
	require.Equal(t, 2, free(10))
	require.Equal(t, 1, free(2))
	require.Zero(t, free(1), "one at a time stays one at a time")

	var waiting []*backupsv1alpha1.BackupJob
	for i, namespace := range []string{"many", "many", "many", "busy", "one"} {
		waiting = append(waiting, &backupsv1alpha1.BackupJob{
			Namespace: namespace, Name: fmt.Sprint(namespace, i), CreationTimestamp: metav1.NewTime(now.Add(time.Duration(i) * time.Second))})
	}
	var order []string
	for _, job := range fairOrder(waiting, map[string]int{"busy": 1}) {
		order = append(order, job.Name)
	}
	require.Equal(t, []string{"many0", "one4", "many1", "busy3", "many2"}, order)
}

// Finding the jobs that wait for a slot lists all jobs. That must happen once per snapshot, when it ends.
func TestASnapshotFreesItsSlotOnce(t *testing.T) {
	of := func(phase etcdv1alpha2.EtcdSnapshotPhase) *etcdv1alpha2.EtcdSnapshot {
		return &etcdv1alpha2.EtcdSnapshot{Status: etcdv1alpha2.EtcdSnapshotStatus{Phase: phase}}
	}
	running := of(etcdv1alpha2.SnapshotStarted)
	complete := of(etcdv1alpha2.SnapshotComplete)
	failed := of(etcdv1alpha2.SnapshotFailed)
	leaving := of("")
	leaving.DeletionTimestamp = &metav1.Time{Time: time.Now()}
	enqueues := slotFreed()
	require.False(t, enqueues.Create(event.CreateEvent{Object: complete, IsInInitialList: true}), "the process starts")
	require.False(t, enqueues.Update(event.UpdateEvent{ObjectOld: complete, ObjectNew: complete}), "a resync")
	require.False(t, enqueues.Update(event.UpdateEvent{ObjectOld: of(""), ObjectNew: running}))
	require.False(t, enqueues.Delete(event.DeleteEvent{Object: complete}), "it is deleted with its job")
	for _, end := range []*etcdv1alpha2.EtcdSnapshot{complete, failed, leaving} {
		require.True(t, enqueues.Update(event.UpdateEvent{ObjectOld: running, ObjectNew: end}))
	}
	require.True(t, enqueues.Delete(event.DeleteEvent{Object: running}))
}

// Cluster-wide lists include old objects, so they must not be deep-copied.
func TestClusterWideListsAreNotCopied(t *testing.T) {
	s := newFixture(t)
	lists := 0
	copies := 0
	s.r = s.reconciler(interceptor.NewClient(platform(t).Client, interceptor.Funcs{
		List: func(ctx context.Context, c client.WithWatch, list client.ObjectList, opts ...client.ListOption) error {
			if o := (&client.ListOptions{}).ApplyOptions(opts); o.Namespace == "" {
				lists++
				if !ptr.Deref(o.UnsafeDisableDeepCopy, false) {
					copies++
				}
			}
			return c.List(ctx, list, opts...)
		},
	}))
	s.converge(s.job("nightly"))
	require.Positive(t, lists)
	s.r.nextForSlot(t.Context(), nil)
	require.Zero(t, copies)
}
