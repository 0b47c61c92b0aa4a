package lock

import (
	"context"
	"math"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	coordinationv1 "k8s.io/api/coordination/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/cozy-etcd/cozy-etcd/controller/api"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

// newStore uses a fake client, because only resource versions matter here. The controllers' tests use a real API server.
func newStore(objects ...client.Object) *Store {
	c := fake.NewClientBuilder().WithScheme(api.NewScheme()).WithObjects(objects...).
		WithStatusSubresource(&backupsv1alpha1.RestoreJob{}).Build()
	return &Store{Client: c, Leases: c, Uncached: deps.Uncached{Reader: c}, Now: func() time.Time { return noon }}
}

func read(t *testing.T, s *Store) *Lock {
	t.Helper()
	l, err := s.Get(t.Context(), "tenant", "etcd")
	require.NoError(t, err)
	return l
}

func TestOnlyOneOfTwoClaimsAcquiresTheLock(t *testing.T) {
	s := newStore()
	for _, round := range []string{"created", "updated"} {
		one := read(t, s)
		two := read(t, s)
		one.Acquire(claim("RestoreJob", "one", 0))
		two.Acquire(claim("RestoreJob", "two", 0))
		require.NoError(t, s.Save(t.Context(), one), round)
		require.Equal(t, fault.Conflict, fault.ClassOf(s.Save(t.Context(), two)), round)
		require.Equal(t, "one", read(t, s).Holder.Name)
		one.Release()
		require.NoError(t, s.Save(t.Context(), one), "Save keeps the new resource version")
		require.Nil(t, read(t, s).Holder)
	}
	stale := read(t, s)
	require.NoError(t, s.Client.Delete(t.Context(), stale.lease))
	require.Equal(t, fault.Conflict, fault.ClassOf(s.Save(t.Context(), stale)), "the Lease was deleted")
}

// The cache selects locks by label. A lock without it must not look free forever while it cannot be acquired.
func TestALockWithoutItsLabelIsFoundAgain(t *testing.T) {
	s := newStore()
	l := read(t, s)
	l.Acquire(claim("RestoreJob", "one", 0))
	l.RaiseHighWater(7)
	require.NoError(t, s.Save(t.Context(), l))
	lease := l.lease.DeepCopy()
	delete(lease.Labels, Label)
	require.NoError(t, s.Client.Update(t.Context(), lease))
	//nolint:errcheck,forcetypeassert // the fake client implements WithWatch
	s.Leases = interceptor.NewClient(s.Client.(client.WithWatch), interceptor.Funcs{
		Get: func(ctx context.Context, c client.WithWatch, key client.ObjectKey, o client.Object, opts ...client.GetOption) error {
			if err := c.Get(ctx, key, o, opts...); err != nil || o.GetLabels()[Label] == LabelValue {
				return err
			}
			return apierrors.NewNotFound(schema.GroupResource{}, key.Name)
		},
	})
	hidden := read(t, s)
	require.Nil(t, hidden.Holder)
	hidden.Acquire(claim("BackupJob", "two", 0))
	require.Equal(t, fault.Conflict, fault.ClassOf(s.Save(t.Context(), hidden)))
	found := read(t, s)
	require.NotNil(t, found.Holder)
	require.Equal(t, "one", found.Holder.Name)
	require.EqualValues(t, 7, found.HighWater)
}

func TestTheLeaseOutlivesItsHolderWithFenceAndRevision(t *testing.T) {
	s := newStore()
	l := read(t, s)
	l.Acquire(claim("RestoreJob", "one", 0))
	l.Fence = &Fence{Job: "one", Source: "http://s3/b/k", Release: ReleaseRef("etcd", "u")}
	l.RaiseHighWater(7)
	require.NoError(t, s.Save(t.Context(), l))
	l.Release()
	l.RaiseHighWater(5)
	require.NoError(t, s.Save(t.Context(), l))

	l = read(t, s)
	require.Nil(t, l.Holder)
	require.EqualValues(t, 7, l.HighWater)
	require.Equal(t, Fence{Job: "one", Source: "http://s3/b/k", Release: "etcd/u", Since: l.Fence.Since}, *l.Fence)
	require.True(t, l.Fence.Since.Equal(noon))
	lease := l.lease
	require.Equal(t, "etcd-lock.cozy-etcd.io", lease.Name)
	require.Empty(t, lease.OwnerReferences)
	require.Equal(t, map[string]string{Label: LabelValue, LabelFence: LabelFenceValue, labelManagedBy: managedBy}, lease.Labels)

	l.Fence = nil
	require.NoError(t, s.Save(t.Context(), l))
	lease = read(t, s).lease
	require.Equal(t, map[string]string{AnnotationApplication: "etcd", AnnotationHighWater: "7"}, lease.Annotations)
	require.NotContains(t, lease.Labels, LabelFence)
}

func TestInvalidHighWaterRevisionIsIgnored(t *testing.T) {
	for _, value := range []string{"", "x", "-4", "0", "1e9", strconv.FormatInt(math.MaxInt64, 10), "99999999999999999999"} {
		annotations := map[string]string{AnnotationHighWater: value}
		l := decode("tenant", "etcd", &coordinationv1.Lease{Annotations: annotations})
		require.Zero(t, l.HighWater, value)
	}
}

func TestLockIsTakenOverOnlyAfterTheHolderHasEnded(t *testing.T) {
	running := &backupsv1alpha1.RestoreJob{Namespace: "tenant", Name: "running", UID: "1"}
	cleaning := &backupsv1alpha1.RestoreJob{
		Namespace: "tenant", Name: "cleaning", UID: "2", Finalizers: []string{backupsv1alpha1.RestoreFinalizer}}
	cleaning.Status.Phase = backupsv1alpha1.RestoreJobSucceeded
	ended := &backupsv1alpha1.RestoreJob{Namespace: "tenant", Name: "ended", UID: "3"}
	ended.Status.Phase = backupsv1alpha1.RestoreJobFailed
	saved := &backupsv1alpha1.BackupJob{Namespace: "tenant", Name: "saved", UID: "4"}
	saved.Status.Phase = backupsv1alpha1.BackupJobSucceeded
	saving := &backupsv1alpha1.BackupJob{Namespace: "tenant", Name: "saving", UID: "5"}
	deleting := &backupsv1alpha1.BackupJob{
		Namespace: "tenant", Name: "deleting", UID: "6", Finalizers: []string{metav1.FinalizerDeleteDependents},
		DeletionTimestamp: &metav1.Time{Time: noon}}
	changing := &opsv1alpha1.EtcdOpsRequest{Namespace: "tenant", Name: "changing", UID: "7"}
	changed := &opsv1alpha1.EtcdOpsRequest{Namespace: "tenant", Name: "changed", UID: "8"}
	changed.Status.Phase = opsv1alpha1.Successful
	s := newStore(running, cleaning, ended, saved, saving, deleting, changing, changed)
	for identity, want := range map[string]bool{
		"RestoreJob/running/1": false, "RestoreJob/cleaning/2": false, "RestoreJob/ended/3": true,
		"RestoreJob/running/other": true, "RestoreJob/missing/1": true,
		"BackupJob/saved/4": true, "BackupJob/saving/5": false, "BackupJob/missing/1": true, "BackupJob/deleting/6": true,
		"EtcdOpsRequest/changing/7": false, "EtcdOpsRequest/changed/8": true, "EtcdOpsRequest/missing/1": true,
		"Unknown/x/1": false, "other-tool": false,
	} {
		holder := parseIdentity(identity)
		holder.Since = noon.Add(-unknownHolderTTL + time.Second)
		got, err := s.Ended(t.Context(), "tenant", holder)
		require.NoError(t, err)
		require.Equal(t, want, got, identity)
	}
	// The end of an unknown holder cannot be detected, but it must not block the application forever.
	for _, identity := range []string{"Unknown/x/1", "other-tool"} {
		spec := coordinationv1.LeaseSpec{HolderIdentity: &identity, AcquireTime: &metav1.MicroTime{Time: noon.Add(-unknownHolderTTL)}}
		holder := HolderOf(&coordinationv1.Lease{Spec: spec})
		got, err := s.Ended(t.Context(), "tenant", *holder)
		require.NoError(t, err)
		require.True(t, got, identity)
	}
}
