package lastbackup

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/cozy-etcd/cozy-etcd/controller/api"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/inventory"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/metrics"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps/depstest"
	"github.com/cozy-etcd/cozy-etcd/tests/builder"
)

// sizes is a Tracker on a fake API server with one etcd.
type sizes struct {
	*testing.T
	tracker   *Tracker
	afterList func()
}

func newSizes(t *testing.T) *sizes {
	s := &sizes{T: t, afterList: func() {}}
	c := fake.NewClientBuilder().WithScheme(api.NewScheme()).WithObjects(s.cluster()).Build()
	each := func(ctx context.Context, _ string, visit func(*backupsv1alpha1.Backup)) error {
		defer s.afterList()
		var list backupsv1alpha1.BackupList
		err := c.List(ctx, &list)
		for i := range list.Items {
			visit(&list.Items[i])
		}
		return err
	}
	s.tracker = &Tracker{Common: depstest.New(c, nil, time.Now), Inventory: &inventory.Inventory{Metadata: c, Each: each}}
	s.tracker.listings = inventory.NewView(s.tracker.Inventory, s.tracker.startLoad)
	return s
}

func (s *sizes) cluster() *etcdv1alpha2.EtcdCluster {
	return builder.Cluster(s.Name(), "etcd").Build()
}

func (s *sizes) store(name string, takenAt, bytes int64, phase backupsv1alpha1.BackupPhase) *backupsv1alpha1.Backup {
	b := builder.Backup(s.Name(), name).
		TakenAt(time.Unix(takenAt, 0)).
		InPhase(phase).
		WithArtifact(backupsv1alpha1.BackupArtifact{SizeBytes: bytes}).
		Build()
	require.NoError(s, s.tracker.Create(s.Context(), b))
	return b
}

// succeed reports the job of a Backup.
func (s *sizes) succeed(b *backupsv1alpha1.Backup) {
	job := &backupsv1alpha1.BackupJob{ObjectMeta: b.ObjectMeta, Spec: backupsv1alpha1.BackupJobSpec{ApplicationRef: b.Spec.ApplicationRef}}
	job.Status.CompletedAt = &b.Spec.TakenAt
	job.Status.BackupRef = &corev1.LocalObjectReference{Name: b.Name}
	snapshot := &etcdv1alpha2.EtcdSnapshot{CreationTimestamp: b.Spec.TakenAt}
	snapshot.Status.Artifact = &etcdv1alpha2.SnapshotArtifact{SizeBytes: b.Status.Artifact.SizeBytes}
	s.tracker.Succeeded(job, snapshot)
}

func (s *sizes) load() { require.NoError(s, s.tracker.refresh(s.Context(), s.Name())) }

func (s *sizes) expect(previous, newest float64, when string) {
	s.Helper()
	require.Equal(s, previous, testutil.ToFloat64(metrics.PreviousBackupSize.WithLabelValues(s.Name(), "etcd")), when)
	require.Equal(s, newest, testutil.ToFloat64(metrics.LastBackupSize.WithLabelValues(s.Name(), "etcd")), when)
}

func TestSizesAreThoseOfTheTwoNewestUsableBackups(t *testing.T) {
	s := newSizes(t)
	s.store("a", 20, 200, backupsv1alpha1.BackupReady)
	s.store("b", 30, 300, backupsv1alpha1.BackupReady)
	s.store("c", 10, 100, backupsv1alpha1.BackupReady)
	s.store("damaged", 35, 1, backupsv1alpha1.BackupFailed)
	unverified := s.store("failed-verification", 36, 2, backupsv1alpha1.BackupReady)
	unverified.Status.Conditions = []metav1.Condition{
		{Type: backupsv1alpha1.ConditionRestorable, Status: metav1.ConditionFalse},
	}
	require.NoError(t, s.tracker.Update(t.Context(), unverified))
	ofControlPlane := builder.Backup(t.Name(), "r").TakenAt(time.Unix(37, 0)).OfControlPlane("a", "kube").Ready().
		WithArtifact(backupsv1alpha1.BackupArtifact{SizeBytes: 3})
	require.NoError(t, s.tracker.Create(t.Context(), ofControlPlane.Build()))
	s.load()
	s.expect(200, 300, "after a restart")

	small := s.store("small", 40, 4, backupsv1alpha1.BackupReady)
	s.succeed(small)
	s.expect(300, 4, "after a job")
	require.NoError(t, s.tracker.Delete(t.Context(), small))
	s.load()
	s.expect(200, 300, "after a deletion")

	require.NoError(t, s.tracker.Delete(t.Context(), s.cluster()))
	s.load()
	require.False(t, metrics.LastBackupSize.DeleteLabelValues(t.Name(), "etcd"), "after an uninstall")
	require.False(t, metrics.PreviousBackupSize.DeleteLabelValues(t.Name(), "etcd"), "after an uninstall")
}

func TestTheFirstBackupOfALaterApplicationIsNotComparedWithThoseOfADeletedOne(t *testing.T) {
	s := newSizes(t)
	deleted := s.store("deleted", 10, 100, backupsv1alpha1.BackupReady)
	deleted.Annotations = map[string]string{backupsv1alpha1.AnnotationDeletedAt: "2026-01-01T00:00:00Z"}
	require.NoError(t, s.tracker.Update(t.Context(), deleted))
	s.store("first", 20, 1, backupsv1alpha1.BackupReady)
	s.load()
	s.expect(0, 1, "after a restart")
}

func TestAFailingNamespaceDoesNotAffectTheOthers(t *testing.T) {
	s := newSizes(t)
	s.store("only", 10, 100, backupsv1alpha1.BackupReady)
	const failing = "A" // sorts before the test's namespace
	require.NoError(t, s.tracker.Create(t.Context(), builder.Backup(failing, "other").Build()))
	failure := errors.New("connection reset")
	each := s.tracker.Inventory.Each
	s.tracker.Inventory.Each = func(ctx context.Context, namespace string, visit func(*backupsv1alpha1.Backup)) error {
		if namespace == failing {
			return failure
		}
		return each(ctx, namespace, visit)
	}

	require.ErrorIs(t, s.tracker.loadAll(t.Context()), failure)
	s.expect(0, 100, "after a restart")
}

func TestAJobAndAListMayOverlap(t *testing.T) {
	s := newSizes(t)
	s.afterList = func() { s.succeed(s.store("first", 10, 100, backupsv1alpha1.BackupReady)) }
	s.load()
	s.expect(0, 100, "the list missed the only Backup")
	s.afterList = func() { s.succeed(s.store("second", 20, 200, backupsv1alpha1.BackupReady)) }
	s.load()
	s.expect(100, 200, "the list missed the newest Backup")

	s.afterList = func() {}
	third := s.store("third", 30, 3, backupsv1alpha1.BackupReady)
	s.load()
	s.succeed(third)
	s.expect(200, 3, "the list had the Backup before its job ended")
}
