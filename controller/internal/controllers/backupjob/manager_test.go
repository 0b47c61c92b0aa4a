package backupjob

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/rest"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/config"
	metricsserver "sigs.k8s.io/controller-runtime/pkg/metrics/server"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/controller/api"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/inventory"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/jobcache"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/lock"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// withoutTimers drops every requeue except the one after a conflict.
func withoutTimers(inner reconcile.Reconciler) reconcile.Reconciler {
	return reconcile.Func(func(ctx context.Context, request reconcile.Request) (reconcile.Result, error) {
		result, err := inner.Reconcile(ctx, request)
		if result.RequeueAfter > statemachine.AfterConflict {
			result.RequeueAfter = 0
		}
		return result, err
	})
}

// manager returns a manager with a reconciler that has no timers, after applying the edits.
func (s *fixture) manager(edits ...func(*Reconciler)) (ctrl.Manager, *Reconciler) {
	s.Helper()
	access := rest.CopyConfig(platform(s.T).Config)
	access.Wrap(s.calls.count)
	mgr, err := ctrl.NewManager(access, ctrl.Options{
		Scheme: api.NewScheme(), Client: jobcache.ClientOptions(), Metrics: metricsserver.Options{BindAddress: "0"},
		Controller: config.Controller{SkipNameValidation: new(true)},
	})
	require.NoError(s, err)
	leases, err := lock.NewCache(mgr, nil)
	require.NoError(s, err)
	r := &Reconciler{
		Common: deps.FromManager(mgr, "etcd-controller"),
		Leases: leases,
		Etcd:   healthyEtcd{}, Store: s, Concurrency: 2,
		MaxRunning: 1 + s.running(), Cancelled: s.r.Cancelled,
	}
	r.Locks = &lock.Store{Client: r.Client, Leases: leases, Uncached: r.Uncached, Cached: r.Client, Now: time.Now}
	for _, edit := range edits {
		edit(r)
	}
	// These calls are not counted, because at startup they also read the Backups of other tests.
	stream, err := inventory.NewStream(platform(s.T).Config)
	require.NoError(s, err)
	r.Inventory = &inventory.Inventory{Metadata: mgr.GetCache(), Each: stream.Each}
	guarded := false
	guard := func(inner reconcile.Reconciler) reconcile.Reconciler {
		guarded = true
		return withoutTimers(inner)
	}
	require.NoError(s, r.SetupWithManager(mgr, guard))
	require.True(s, guarded)
	return mgr, r
}

// run starts a manager until the test ends.
func (s *fixture) run(mgr ctrl.Manager) {
	s.Helper()
	ctx, stop := context.WithCancel(s.Context())
	done := make(chan error, 1)
	go func() { done <- mgr.Start(ctx) }()
	s.Cleanup(func() { stop(); <-done }) //nolint:errcheck // only the end of the manager matters
}

// Everything that a job waits for is watched, so no timer is needed.
func TestWatchesTriggerReconciles(t *testing.T) {
	s := newFixture(t)
	ctx := t.Context()
	mgr, r := s.manager()
	require.True(t, r.flux)
	require.False(t, r.apps)
	// Delete them before the caches are filled, or the job might still find them.
	strategy := s.strategyObject()
	class := s.classObject(backupstrategy.StrategyRef(s.class))
	require.NoError(t, s.Delete(ctx, strategy))
	require.NoError(t, s.Delete(ctx, class))
	for _, name := range []string{"etcd-1", "etcd-2"} {
		s.setMember(s.getMember(name), false, true)
	}
	s.run(mgr)

	j := s.job("nightly")
	s.await(j, backupsv1alpha1.ReasonWaitingForBackupClass)
	s.create(s.classObject(backupstrategy.StrategyRef(s.class)))
	s.await(j, backupsv1alpha1.ReasonWaitingForStrategy)
	s.create(s.strategyObject())
	s.await(j, backupsv1alpha1.ReasonWaitingForQuorum)

	restore := &backupsv1alpha1.RestoreJob{Namespace: s.namespace, Name: "back"}
	restore.Spec.BackupRef = corev1.LocalObjectReference{Name: "x"}
	s.create(restore)
	held, err := s.r.Locks.Get(ctx, s.namespace, "etcd")
	require.NoError(t, err)
	held.Acquire(lock.RestoreClaim(restore))
	require.NoError(t, s.r.Locks.Save(ctx, held))
	s.setMember(s.getMember("etcd-1"), true, true)
	s.await(j, backupsv1alpha1.ReasonWaitingForLock)
	held.Release()
	require.NoError(t, s.r.Locks.Save(ctx, held))
	s.await(j, backupsv1alpha1.ReasonSnapshotRunning)

	elsewhere := newFixture(t)
	other := elsewhere.job("other")
	elsewhere.await(other, backupsv1alpha1.ReasonWaitingForSlot)
	s.complete(s.snapshot(j))
	s.await(j, backupsv1alpha1.ReasonSucceeded)
	s.requireSucceeded(j)
	elsewhere.await(other, backupsv1alpha1.ReasonSnapshotRunning)
	elsewhere.setPhase(elsewhere.snapshot(other), etcdv1alpha2.SnapshotFailed, etcdv1alpha2.ReasonJobFailed, "no luck")
	elsewhere.await(other, backupsv1alpha1.ReasonSnapshotFailed)
}

// await waits until the Ready condition has the reason.
func (s *fixture) await(j *backupsv1alpha1.BackupJob, reason string) {
	s.Helper()
	require.Eventually(s, func() bool {
		require.NoError(s, s.Get(s.Context(), client.ObjectKeyFromObject(j), j))
		return status.ReadyReason(j.Status.Conditions) == reason
	}, time.Minute, 20*time.Millisecond, "waiting for %s", reason)
}
