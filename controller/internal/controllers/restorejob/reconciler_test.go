package restorejob

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/clusterspec"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

func TestRestoreInPlace(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupTenant("again")
	before := f.cluster()
	job := f.finish("again")
	t.Logf("writes: %q", f.writes)

	require.Equal(t, backupsv1alpha1.RestoreJobSucceeded, job.Status.Phase, "%+v", job.Status)
	require.Equal(t, map[string]string{"Ready": "True/Succeeded", "SafetyCopied": "True/SafetySnapshotStored", "Captured": "True/Captured",
		"Deleted": "True/FormerClusterGone", "Suspended": "False/Resumed",
		"Fenced": "False/FenceLifted", "Reported": "True/Reported", "Serving": "True/RestoredRevisionServed", "Whole": "True/AllMembersAgree"},
		conditions(job))
	require.Contains(t, f.drainEvents(), `EtcdCluster "etcd" was deleted to restore Backup "good"`,
		"a user who finds the cluster gone may not know of the RestoreJob")
	require.NotNil(t, job.Status.StartedAt)
	require.NotNil(t, job.Status.CompletedAt)
	require.Contains(t, job.Status.Message, "all 3 members")
	require.Empty(t, job.Finalizers)
	require.Empty(t, f.checkpoints())

	after := f.cluster()
	require.NotEqual(t, before.GetUID(), after.GetUID())
	s3, _, err := unstructured.NestedMap(after.Object, "spec", "bootstrap", "restore", "source", "s3")
	require.NoError(t, err)
	require.Equal(t, map[string]any{"endpoint": "http://s3:9000", "bucket": "b", "key": "p/x.prepared-" + string(job.UID) + ".db",
		"region": "r", "forcePathStyle": true,
		"credentialsSecretRef": map[string]any{"name": "creds"}}, s3)
	require.Len(t, clusterspec.History(after), 1)
	unstructured.RemoveNestedField(after.Object, "metadata", "annotations", backupsv1alpha1.AnnotationRestored)
	require.True(t, clusterspec.MatchesCapture(withoutBootstrap(after), clusterspec.Capture(before)), "everything else is unchanged")
	hr := f.helmRelease()
	require.Equal(t, []string{"tests/helm"}, hr.GetFinalizers())
	require.Empty(t, hr.GetAnnotations())
	_, set, _ := unstructured.NestedBool(hr.Object, "spec", "suspend")
	require.False(t, set, "the field is absent again")
}

func TestRestoreWithoutFlux(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.create(newBackup(), newJob("again"))
	require.NoError(t, f.admin.Create(t.Context(), chartCluster(f.ns, true)))
	f.ops.up()
	job := f.finish("again")
	require.Equal(t, phaseSucceeded, job.Status.Phase, job.Status.Message)
	require.Equal(t, "False/"+backupsv1alpha1.ReasonNoHelmRelease, condition(job, "Suspended"))
}

// The release may be named differently from the application. Flux's labels on the cluster identify it.
func TestReleaseIsFoundByItsLabels(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	other := newRelease()
	other.Name = "tenant-etcd"
	f.create(other, newRelease(), newBackup(), newJob("again"))
	u := chartCluster(f.ns, true)
	labels := u.GetLabels()
	labels[fluxv2.LabelName] = "tenant-etcd"
	u.SetLabels(labels)
	f.apply(u)
	f.ops.up()
	job := f.run("again", func(j *backupsv1alpha1.RestoreJob) bool { return condition(j, "Deleted") != "" })
	require.Contains(t, messageOf(job, "Suspended"), `"tenant-etcd"`)
	require.Nil(t, f.suspended(), "the release that only has the application's name is not suspended")
	require.Equal(t, phaseSucceeded, f.finish("again").Status.Phase)
}

// Two controllers run at once, as after a lost leader election. They conflict, but still do everything once.
func TestTwoControllersAtOnce(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupSingleMember("again")
	stop := make(chan struct{})
	var second sync.WaitGroup
	second.Go(func() {
		for {
			select {
			case <-stop:
				return
			default:
				_, _ = f.reconcileOnce("again")
			}
		}
	})
	job := f.finish("again")
	close(stop)
	second.Wait()
	require.Equal(t, phaseSucceeded, job.Status.Phase, job.Status.Message)
	for _, once := range []string{"create EtcdCluster", "delete EtcdCluster"} {
		require.Equal(t, 1, count(f.writes, once), "%q", f.writes)
	}
	require.Equal(t, 2, count(f.writes, "create ConfigMap"), "checkpoint and report: %q", f.writes)
	require.Empty(t, f.checkpoints())
	require.Nil(t, f.suspended())
}

// A Backup is read once. Deleting it during the restore neither ends nor redirects the restore.
func TestBackupDeletedDuringItsRestore(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupSingleMember("again")
	f.run("again", func(*backupsv1alpha1.RestoreJob) bool { return len(f.checkpoints()) == 1 })
	backup := f.backup("good")
	require.NoError(t, f.admin.Delete(t.Context(), backup))
	job := f.finish("again")
	require.Equal(t, backupsv1alpha1.RestoreJobSucceeded, job.Status.Phase, job.Status.Message)
	require.Empty(t, f.checkpoints())
}

// Postgres is handled by another driver, if any. Its RestoreJobs get no status, event or finalizer from us, and keep their finalizers.
func TestRestoreJobsOfOtherKindsAreIgnored(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	backup := newBackup()
	backup.Spec.ApplicationRef = corev1.TypedLocalObjectReference{Kind: "Postgres", Name: "db"}
	backup.Spec.StrategyRef.Kind = "CNPG"
	ended := newJob("ended")
	gone := newJob("gone")
	ended.Finalizers = []string{backupsv1alpha1.CozystackCleanupFinalizer}
	gone.Finalizers = []string{backupsv1alpha1.CozystackCleanupFinalizer}
	gone.Spec.BackupRef.Name = "expired"
	named := newJob("named")
	named.Spec.BackupRef.Name = "expired"
	named.Spec.TargetApplicationRef = &corev1.TypedLocalObjectReference{Kind: "Postgres", Name: "db"}
	f.create(backup, newJob("new"), ended, gone, named)
	f.overwritePhase("ended", phaseSucceeded)
	require.NoError(t, f.admin.Delete(t.Context(), ended))
	require.NoError(t, f.admin.Delete(t.Context(), gone))
	for _, name := range []string{"new", "ended", "gone", "named"} {
		before := f.job(name).ResourceVersion
		result, err := f.reconcileOnce(name)
		require.NoError(t, err)
		require.Zero(t, result)
		require.Equal(t, before, f.job(name).ResourceVersion, name)
	}
	require.Empty(t, f.drainEvents())
}

func TestConflictsOnTheFirstWritesAreRetried(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupSingleMember("again")
	seen := map[string]int{}
	f.failWrite = func(name string, o client.Object) error {
		seen[name]++
		createsCluster := strings.HasPrefix(name, "create") && strings.HasSuffix(name, "EtcdCluster")
		if seen[name] > 3 || strings.HasPrefix(name, "delete") || createsCluster {
			return nil
		}
		if strings.HasPrefix(name, "dry-run") {
			return nil
		}
		return apierrors.NewConflict(schema.GroupResource{Resource: "x"}, o.GetName(), errors.New("changed meanwhile"))
	}
	job := f.finish("again")
	require.Equal(t, phaseSucceeded, job.Status.Phase)
	created := 0
	for _, w := range f.writes {
		if w == "create EtcdCluster" {
			created++
		}
	}
	require.Equal(t, 1, created, "%q", f.writes)
}

// Flux and the operator update their objects constantly. Here they do so during each reconcile, whenever a member is queried, so a patch
// based on the first read would always conflict.
func TestPatchSucceedsDespiteConcurrentWritesInEachReconcile(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupWithoutSafety("again")
	down := errors.New("no answer")
	f.memberStatus = func(_ string, s etcd.Status) (etcd.Status, error) { return s, down }
	f.runUntilReason("again", backupsv1alpha1.ReasonVerifying)
	written := 0
	f.memberStatus = func(_ string, s etcd.Status) (etcd.Status, error) {
		f.mu.Lock()
		defer f.mu.Unlock()
		written++
		patch := fmt.Sprintf(`{"metadata":{"annotations":{"tests/written":"%d"}}}`, written)
		f.patchRelease(patch)
		require.NoError(t, f.admin.Patch(t.Context(), f.job("again"), client.RawPatch(types.MergePatchType, []byte(patch))))
		return s, down
	}
	f.patchRelease(`{"spec":{"suspend":null}}`)
	for range 3 {
		_, err := f.reconcileOnce("again")
		require.NoError(t, err)
	}
	require.Positive(t, written)
	require.Equal(t, true, f.suspended(), "it is suspended again")
	down = nil
	require.Equal(t, phaseSucceeded, f.finish("again").Status.Phase)
}

// Clearing the controller's namespace during a restore must not cost the tenant its etcd.
func TestRestoreStartsOverIfItsCheckpointIsDeleted(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.deleteCheckpointMidRestore("again")
	b := f.backup("good")
	b.Spec.DriverMetadata[backupsv1alpha1.MetadataClusterSpec] = `{"version":"3.6.11","replicas":3,"storage":{"size":"2Gi"}}`
	require.NoError(t, f.admin.Update(t.Context(), b))
	job := f.finish("again")
	require.Equal(t, phaseSucceeded, job.Status.Phase, job.Status.Message)
	require.Nil(t, f.suspended())
	require.Equal(t, []string{"tests/helm"}, f.helmRelease().GetFinalizers())
}

// If it cannot start over, it removes its finalizer so that the release can be uninstalled, and reports what is left.
func TestRestoreWithoutCheckpointOrSpecRemovesItsReleaseFinalizer(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.deleteCheckpointMidRestore("again")
	job := f.finish("again") // neither the Backup nor Helm has the cluster's spec here
	require.Equal(t, "True/"+backupsv1alpha1.ReasonSpecUnavailable, condition(job, "Stalled"))
	require.Contains(t, job.Status.Message, "was left suspended, because it would have created an empty cluster: create a new RestoreJob")
	require.Equal(t, true, f.suspended())
	require.Equal(t, []string{"tests/helm", backupsv1alpha1.UninstallFinalizer}, f.helmRelease().GetFinalizers())
}

// deleteCheckpointMidRestore starts a restore, and deletes its checkpoint while the previous cluster is terminating.
func (f *fixture) deleteCheckpointMidRestore(job string) {
	f.t.Helper()
	f.setupTenant(job)
	f.patchCluster(`{"metadata":{"finalizers":["tests/hold"]}}`)
	f.runUntilReason(job, backupsv1alpha1.ReasonWaitingForDeletion)
	store := &checkpoint.Store{Client: f.admin, Reader: deps.Uncached{Reader: f.admin}, Namespace: controllerNamespace}
	require.NoError(f.t, store.Delete(f.t.Context(), checkpoint.Name(f.job(job).UID)))
	_, err := f.reconcileOnce(job)
	require.NoError(f.t, err)
	require.Equal(f.t, "False/"+backupsv1alpha1.ReasonWaitingForDeletion, condition(f.job(job), "Ready"),
		"the restore recognizes the deletion as its own")
	f.patchCluster(`{"metadata":{"finalizers":null}}`)
	f.await(func() bool { return f.cluster() == nil })
}

// An edited checkpoint is not trusted, and the job reports that instead of hanging silently.
func TestModifiedCheckpointIsReported(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupSingleMember("again")
	f.run("again", func(*backupsv1alpha1.RestoreJob) bool { return len(f.checkpoints()) == 1 })
	before := f.cluster()
	cm := &corev1.ConfigMap{}
	key := client.ObjectKey{Namespace: controllerNamespace, Name: checkpoint.Name(f.job("again").UID)}
	require.NoError(t, f.admin.Get(t.Context(), key, cm))
	original := cm.DeepCopy()
	cm.Data["record.json"] = strings.Replace(cm.Data["record.json"], `"sha256": "`, `"sha256": "0`, 1)
	require.NoError(t, f.admin.Update(t.Context(), cm))
	_, err := f.reconcileOnce("again")
	require.Error(t, err)
	require.Contains(t, f.job("again").Status.Message, "the ConfigMap was modified")
	require.Equal(t, before.GetUID(), f.cluster().GetUID())

	original.ResourceVersion = ""
	require.NoError(t, f.admin.Update(t.Context(), original))
	require.Equal(t, phaseSucceeded, f.finish("again").Status.Phase)
}
