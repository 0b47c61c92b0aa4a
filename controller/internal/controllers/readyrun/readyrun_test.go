package readyrun

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/controller/api"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/retentionpolicy"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps/depstest"
)

var (
	takenAt = time.Unix(30_000_000*60, 0)
	etcdRef = corev1.TypedLocalObjectReference{Kind: backupsv1alpha1.EtcdApplicationKind, Name: "etcd"}
)

type fixture struct {
	*Reconciler
	t   *testing.T
	now time.Time
}

// newFixture has the Plan nightly, on a fake API server.
func newFixture(t *testing.T) *fixture {
	plan := &backupsv1alpha1.Plan{Namespace: "a", Name: "nightly", Spec: backupsv1alpha1.PlanSpec{ApplicationRef: etcdRef}}
	c := fake.NewClientBuilder().WithScheme(api.NewScheme()).WithObjects(plan).Build()
	f := &fixture{t: t, now: takenAt}
	f.Reconciler = &Reconciler{Common: depstest.New(c, nil, func() time.Time { return f.now })}
	return f
}

// backup stores a Backup that has found a control plane starting.
func (f *fixture) backup(name string, at time.Time) *backupsv1alpha1.Backup {
	b := &backupsv1alpha1.Backup{Namespace: "a", Name: name, Annotations: map[string]string{"cozy-etcd.io/awaits-ready": "b/kube"}}
	b.Spec.ApplicationRef = etcdRef
	b.Spec.StrategyRef = backupstrategy.StrategyRef("s3")
	b.Spec.TakenAt = metav1.NewTime(at)
	b.Spec.DriverMetadata = map[string]string{
		backupsv1alpha1.MetadataControlPlanes: `[{"namespace":"b","name":"kube","dataStore":"a","dataStoreSchema":"1","uid":"1",` +
			`"notWhole":true,"starting":true}]`,
	}
	b.Status.Phase = backupsv1alpha1.BackupReady
	require.NoError(f.t, f.Create(f.t.Context(), b))
	return b
}

func (f *fixture) controlPlane(uid types.UID, state string) *kamajiv1alpha1.TenantControlPlane {
	plane := &kamajiv1alpha1.TenantControlPlane{Namespace: "b", Name: "kube", UID: uid}
	require.NoError(f.t, client.IgnoreNotFound(f.Delete(f.t.Context(), plane)))
	plane.Status.Kubernetes.Version.Status = state
	require.NoError(f.t, f.Create(f.t.Context(), plane))
	return plane
}

// runsAfter reconciles a Backup, and returns the names of all BackupJobs.
func (f *fixture) runsAfter(b *backupsv1alpha1.Backup) (names []string) {
	_, err := f.Reconcile(f.t.Context(), ctrl.Request{NamespacedName: client.ObjectKeyFromObject(b)})
	require.NoError(f.t, err)
	jobs := &backupsv1alpha1.BackupJobList{}
	require.NoError(f.t, f.List(f.t.Context(), jobs))
	for _, job := range jobs.Items {
		names = append(names, job.Name)
	}
	return names
}

func TestAControlPlaneGetsOneSnapshotOnceItIsReady(t *testing.T) {
	f := newFixture(t)
	b := f.backup("nightly-30000000-base", takenAt)
	require.Empty(t, f.runsAfter(b), "it is gone")
	f.controlPlane("1", "NotReady")
	require.Empty(t, f.runsAfter(b))
	f.controlPlane("2", "Ready")
	require.Empty(t, f.runsAfter(b), "that is a successor")

	plane := f.controlPlane("1", "Ready")
	require.Len(t, f.backupsAwaiting(t.Context(), plane), 1)
	require.Equal(t, []string{"nightly-30000001-ready-base"}, f.runsAfter(b))
	require.Empty(t, f.backupsAwaiting(t.Context(), plane))

	// As if the controller had been killed before it removed the annotation.
	require.NoError(t, f.Delete(t.Context(), b))
	f.now = takenAt.Add(time.Hour)
	require.Len(t, f.runsAfter(f.backup(b.Name, takenAt)), 1)
}

// Cozystack's rebuild gives the application a new etcd, whose first base is taken while the keys are written.
func TestAHalfRestoredControlPlaneGetsOneSnapshotOnceItIsRestored(t *testing.T) {
	f := newFixture(t)
	b := f.backup("nightly-30000000-base", takenAt)
	b.Spec.DriverMetadata[backupsv1alpha1.MetadataControlPlanes] = `[{"namespace":"b","name":"kube","dataStore":"a",` +
		`"dataStoreSchema":"1","uid":"1","halfRestored":true}]`
	require.NoError(t, f.Update(t.Context(), b))

	plane := f.controlPlane("1", "Ready")
	plane.Annotations = map[string]string{backupsv1alpha1.AnnotationHalfRestored: "true"}
	require.NoError(t, f.Update(t.Context(), plane))
	require.Empty(t, f.runsAfter(b), "it was started with only some of its keys")

	f.controlPlane("1", "Ready")
	require.Len(t, f.runsAfter(b), 1)
}

func TestTheRunExpiresLikeABaseAndDisplacesNoScheduledBackup(t *testing.T) {
	b := newFixture(t).backup(retentionpolicy.ReadyRunName("nightly", "manual", takenAt), takenAt)
	b.Spec.PlanRef = &corev1.LocalObjectReference{Name: "nightly"}
	require.True(t, retentionpolicy.IsRun(b))
	require.True(t, retentionpolicy.IsBaseName(b.Name))
}

func TestOnlyTheNewestBackupCausesARun(t *testing.T) {
	f := newFixture(t)
	f.controlPlane("1", "Ready")
	older := f.backup("older", takenAt.Add(-time.Hour))
	newest := f.backup("newest", takenAt)
	require.Empty(t, f.runsAfter(older))
	require.Len(t, f.runsAfter(newest), 1)
}

func TestRunsThatCauseEachOtherAreSpacedOut(t *testing.T) {
	f := newFixture(t)
	f.controlPlane("1", "Ready")
	b := f.backup("nightly-30000000-ready-base", takenAt)
	require.Empty(t, f.runsAfter(b))
	f.now = takenAt.Add(chainPause)
	require.Equal(t, []string{"nightly-30000001-ready-base"}, f.runsAfter(b))
}
