package checkpoint

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

// A fake client is enough: ConfigMaps have no schema, and only the resource version matters.
func newStore() *Store {
	c := fake.NewClientBuilder().WithScheme(clientgoscheme.Scheme).Build()
	return &Store{Client: c, Reader: deps.Uncached{Reader: c}, Namespace: "cozy-etcd"}
}

func sample(t *testing.T, uid types.UID) *Checkpoint {
	t.Helper()
	cp := &Checkpoint{
		Job: Job{Namespace: "tenant", Name: "again", UID: uid}, Application: "etcd", CreatedAt: metav1.NewTime(time.Unix(1000, 0)),
		Source: location.Source{S3Object: backupstrategy.S3Object{
			Endpoint: "https://s3", Bucket: "b", Key: "k.db", CredentialsSecretName: "creds",
		}},
		TimeoutSeconds: 60, SpecFrom: FromLive,
		Release: &Release{Name: "etcd", UID: "h", Suspend: new(false)},
	}
	require.NoError(t, cp.SetCluster(map[string]any{"spec": map[string]any{"replicas": int64(3), "future": []any{"x", 1.5, nil}}}))
	cp.SetIntent(StepSuspend, time.Unix(1001, 0))
	return cp
}

func TestCapturedClusterSurvivesARoundTrip(t *testing.T) {
	ctx := context.Background()
	s := newStore()
	none, err := s.Get(ctx, "u1")
	require.NoError(t, err)
	require.Nil(t, none)

	cp := sample(t, "u1")
	require.NoError(t, s.Save(ctx, cp))
	got, err := s.Get(ctx, "u1")
	require.NoError(t, err)
	require.Equal(t, cp.Cluster, got.Cluster)
	require.Equal(t, cp.SHA256, got.SHA256)
	require.True(t, got.HasIntent(StepSuspend))
	require.False(t, got.HasIntent(StepDelete))
	require.False(t, got.Release.WasSuspended())
	require.NotNil(t, got.Release.Suspend, "an explicit false is not an absent field")

	require.NoError(t, s.Delete(ctx, Name("u1")))
	require.NoError(t, s.Delete(ctx, Name("u1")), "removing it twice is no error")
}

func TestSaveUsesAnOptimisticLock(t *testing.T) {
	ctx := context.Background()
	s := newStore()
	require.NoError(t, s.Save(ctx, sample(t, "u1")))
	err := s.Save(ctx, sample(t, "u1"))
	require.ErrorIs(t, err, ErrChanged, "a second creation")
	require.Equal(t, fault.Conflict, fault.ClassOf(err))

	a, err := s.Get(ctx, "u1")
	require.NoError(t, err)
	b, err := s.Get(ctx, "u1")
	require.NoError(t, err)
	a.SetIntent(StepDelete, time.Unix(2000, 0))
	require.NoError(t, s.Save(ctx, a))
	require.ErrorIs(t, s.Save(ctx, b), ErrChanged)
	require.NoError(t, s.Save(ctx, a), "Save updates the resource version")
}

func TestModifiedCheckpointIsRefused(t *testing.T) {
	ctx := context.Background()
	s := newStore()
	require.NoError(t, s.Save(ctx, sample(t, "u1")))
	edit := func(change func(*corev1.ConfigMap)) error {
		cm := &corev1.ConfigMap{}
		require.NoError(t, s.Reader.Get(ctx, client.ObjectKey{Namespace: s.Namespace, Name: Name("u1")}, cm))
		saved := cm.DeepCopy()
		change(cm)
		require.NoError(t, s.Client.Update(ctx, cm))
		_, err := s.Get(ctx, "u1")
		saved.ResourceVersion = ""
		require.NoError(t, s.Client.Update(ctx, saved))
		return err
	}
	require.ErrorContains(t, edit(func(cm *corev1.ConfigMap) {
		cm.Data[documentKey] = strings.Replace(cm.Data[documentKey], `"sha256": "`, `"sha256": "0`, 1)
	}), "the ConfigMap was modified")
	require.ErrorContains(t, edit(func(cm *corev1.ConfigMap) {
		cm.Data[documentKey] = strings.Replace(cm.Data[documentKey], `"formatVersion": 3`, `"formatVersion": 4`, 1)
	}), "format version 4")
	require.Error(t, edit(func(cm *corev1.ConfigMap) { cm.BinaryData[clusterKey] = []byte("x") }))
	require.Error(t, edit(func(cm *corev1.ConfigMap) { delete(cm.Data, documentKey) }))
}

func TestNewestKeptCheckpointOfTheApplicationIsFound(t *testing.T) {
	ctx := context.Background()
	s := newStore()
	save := func(uid types.UID, at int64, change func(*Checkpoint)) {
		cp := sample(t, uid)
		cp.CreatedAt = metav1.NewTime(time.Unix(at, 0))
		cp.Outcome = &Outcome{Reason: "BootstrapFailed", KeepCheckpoint: true, At: metav1.NewTime(time.Unix(at, 0))}
		change(cp)
		require.NoError(t, s.Save(ctx, cp))
	}
	save("old", 1, func(*Checkpoint) {})
	save("new", 2, func(*Checkpoint) {})
	save("own", 9, func(*Checkpoint) {})
	save("running", 8, func(cp *Checkpoint) { cp.Outcome = nil })
	save("not-kept", 7, func(cp *Checkpoint) { cp.Outcome.KeepCheckpoint = false })
	save("elsewhere", 6, func(cp *Checkpoint) { cp.Job.Namespace = "other" })
	save("another", 5, func(cp *Checkpoint) { cp.Application = "etcd-b" })
	got, err := s.FindWithSpec(ctx, "tenant", "etcd", "own")
	require.NoError(t, err)
	require.Equal(t, types.UID("new"), got.Job.UID)
	for _, uid := range []types.UID{"new", "old"} {
		own, err := s.Get(ctx, "own")
		require.NoError(t, err)
		own.Outcome.At = metav1.NewTime(time.Unix(9, 0))
		got, err = s.FindSuperseded(ctx, own)
		require.NoError(t, err)
		require.Equal(t, uid, got.Job.UID)
		own.Outcome.At = metav1.NewTime(time.Unix(0, 0))
		later, err := s.FindSuperseded(ctx, own)
		require.NoError(t, err)
		require.Nil(t, later, "a checkpoint that was kept later is not superseded")
		require.NoError(t, s.Delete(ctx, Name(uid)))
	}
	got, err = s.FindWithSpec(ctx, "empty", "etcd", "own")
	require.NoError(t, err)
	require.Nil(t, got)
}

func TestCheckpointOfAForceDeletedJobIsFound(t *testing.T) {
	ctx := context.Background()
	s := newStore()
	forced := sample(t, "forced")
	own := sample(t, "own")
	forced.Outcome = nil
	require.NoError(t, s.Save(ctx, forced))
	older, err := s.FindWithSpec(ctx, "tenant", "etcd", "own")
	require.NoError(t, err)
	require.Nil(t, older, "it has deleted nothing")

	forced.SetIntent(StepDelete, time.Unix(2000, 0))
	require.NoError(t, s.Save(ctx, forced))
	older, err = s.FindWithSpec(ctx, "tenant", "etcd", "own")
	require.NoError(t, err)
	require.Equal(t, types.UID("forced"), older.Job.UID)

	own.Outcome = &Outcome{Succeeded: true, At: metav1.Now()}
	left, err := s.FindSuperseded(ctx, own)
	require.NoError(t, err)
	require.Nil(t, left, "its job may be running again after the lock was released")
	own.Supersedes = Name("forced")
	left, err = s.FindSuperseded(ctx, own)
	require.NoError(t, err)
	require.Equal(t, types.UID("forced"), left.Job.UID)
}
