package restorejob

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/clusterspec"
)

// A restore can change immutable storage settings. With the option unwritten, it does not delete a cluster that was modified.
func TestRestoreOntoDifferentStorage(t *testing.T) {
	t.Parallel()
	for name, at := range map[string]int64{"unmodified": 900, "modified": 901} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			f.fakeHistory.at = at
			f.storageClass(f.ns)
			job := newJob("again")
			job.Spec.Options = &runtime.RawExtension{Raw: []byte(`{"unwritten":true,"storageClassName":"` + f.ns + `","storageSize":"3Gi"}`)}
			backup := newBackup()
			f.create(backup, job)
			require.NoError(t, f.admin.Create(t.Context(), chartCluster(f.ns, true)))
			f.ops.up()
			before := f.cluster()
			job = f.finish("again")
			storage, _, err := unstructured.NestedMap(f.cluster().Object, "spec", "storage")
			require.NoError(t, err)
			if at > 900 {
				require.Equal(t, "False/"+backupsv1alpha1.ReasonWrittenSince, condition(job, "Ready"), job.Status.Message)
				require.Equal(t, before.GetUID(), f.cluster().GetUID())
				return
			}
			require.Equal(t, phaseSucceeded, job.Status.Phase, job.Status.Message)
			require.Equal(t, lineage.OfBackup(backup, before), lineage.OfCluster(f.cluster()))
			require.Equal(t, []any{f.ns, "3Gi"}, []any{storage["storageClassName"], storage["size"]})
		})
	}
}

func TestNamespaceDeletedDuringARestore(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupSingleMember("again")
	f.patchCluster(`{"metadata":{"finalizers":["tests/hold"]}}`)
	f.runUntilReason("again", backupsv1alpha1.ReasonWaitingForDeletion)
	require.NoError(t, f.admin.Delete(t.Context(), &corev1.Namespace{Name: f.ns}))
	f.run("again", func(j *backupsv1alpha1.RestoreJob) bool { return j == nil })
	require.Nil(t, f.suspended(), "Flux may uninstall")
	require.Equal(t, []string{"tests/helm"}, f.helmRelease().GetFinalizers())
	f.patchRelease(`{"metadata":{"finalizers":null}}`)
	f.patchCluster(`{"metadata":{"finalizers":null}}`)
	f.await(func() bool {
		return apierrors.IsNotFound(f.admin.Get(t.Context(), client.ObjectKey{Name: f.ns}, &corev1.Namespace{}))
	})
}

func TestReleaseDeletedAfterTheClusterIsNotRecreated(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupSingleMember("again")
	f.patchCluster(`{"metadata":{"finalizers":["tests/hold"]}}`)
	f.runUntilReason("again", backupsv1alpha1.ReasonWaitingForDeletion)
	require.NoError(t, f.admin.Delete(t.Context(), f.helmRelease()))
	job := f.finish("again")
	require.Equal(t, "True/"+backupsv1alpha1.ReasonAborted, condition(job, "Stalled"))
	require.Nil(t, f.suspended(), "helm-controller may uninstall")
	require.Equal(t, []string{"tests/helm"}, f.helmRelease().GetFinalizers())
	f.patchRelease(`{"metadata":{"finalizers":null}}`)
	f.patchCluster(`{"metadata":{"finalizers":null}}`)
	f.await(func() bool { return f.cluster() == nil })
	for range 5 {
		_, err := f.reconcileOnce("again")
		require.NoError(t, err)
		require.Nil(t, f.cluster())
	}
	require.Empty(t, f.checkpoints())
}

func TestJobDeletedBeforeTheClusterDeletionAborts(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupSingleMember("again")
	before := f.cluster()
	f.failWrite = func(name string, _ client.Object) error {
		if name == "update ConfigMap" && f.suspended() == true && f.job("again").DeletionTimestamp == nil {
			require.NoError(f.t, f.admin.Delete(f.t.Context(), f.job("again")))
			return errors.New("no answer")
		}
		return nil
	}
	f.run("again", func(j *backupsv1alpha1.RestoreJob) bool { return j == nil })
	require.Nil(t, f.suspended())
	f.requireUntouched(before)
}

func TestJobDeletedAfterTheClusterDeletionRunsToItsEnd(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupSingleMember("again")
	f.patchCluster(`{"metadata":{"finalizers":["tests/hold"]}}`)
	before := f.cluster()
	f.runUntilReason("again", backupsv1alpha1.ReasonWaitingForDeletion)
	require.NoError(t, f.admin.Delete(t.Context(), f.job("again")))
	f.patchCluster(`{"metadata":{"finalizers":null}}`)
	f.run("again", func(j *backupsv1alpha1.RestoreJob) bool { return j == nil })
	after := f.cluster()
	require.NotEqual(t, before.GetUID(), after.GetUID())
	require.NotEmpty(t, stringField(after, "status", "clusterID"))
	require.Nil(t, f.suspended())
	require.Empty(t, f.checkpoints())
}

// The finalizers of Cozystack's built-in driver are removed from a deleted job, since that driver is not running.
func TestBuiltInDriverFinalizersAreRemovedFromADeletedJob(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	job := newJob("again")
	job.Finalizers = []string{backupsv1alpha1.CozystackCleanupFinalizer}
	f.create(job)
	require.Equal(t, phaseFailed, f.finish("again").Status.Phase, "there is no such Backup")
	require.NotEmpty(t, f.job("again").Finalizers)
	require.NoError(t, f.admin.Delete(t.Context(), f.job("again")))
	f.run("again", func(j *backupsv1alpha1.RestoreJob) bool { return j == nil })
}

func TestHungDeletionEndsAtTheDeadline(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupSingleMember("again")
	f.patchCluster(`{"metadata":{"finalizers":["tests/hold"]}}`)
	f.runUntilReason("again", backupsv1alpha1.ReasonWaitingForDeletion)
	f.clockOffset = time.Hour
	job := f.finish("again")
	require.Equal(t, "True/"+backupsv1alpha1.ReasonDeadlineExceeded, condition(job, "Stalled"))
	require.Contains(t, job.Status.Message, "tests/hold")
	require.Equal(t, true, f.suspended())
	require.Len(t, f.checkpoints(), 1)

	f.clockOffset = 0
	f.patchCluster(`{"metadata":{"finalizers":null}}`)
	f.await(func() bool { return f.cluster() == nil })
	f.create(newJob("then"))
	require.Equal(t, phaseSucceeded, f.finish("then").Status.Phase)
	require.Nil(t, f.suspended(), "the second restore lifts the suspension of the first")
	require.Empty(t, f.checkpoints(), "both checkpoints are deleted")
	require.Equal(t, "Helm", f.cluster().GetLabels()["app.kubernetes.io/managed-by"])
	require.True(t, has(f.cluster(), "spec", "options"))
}

func TestForeignClusterIsNotAdopted(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupTenant("again")
	f.ops.off = true
	created := false
	f.failWrite = func(name string, _ client.Object) error {
		if name == "create EtcdCluster" && !created {
			created = true
			require.NoError(t, f.admin.Delete(t.Context(), f.lease()), "a user removes the fence")
			f.await(func() bool { return f.createEmpty() == nil })
			f.apply(chartCluster(f.ns, true))
		}
		return nil
	}
	job := f.finish("again")
	require.Equal(t, "True/"+backupsv1alpha1.ReasonForeignCluster, condition(job, "Stalled"))
	require.False(t, has(f.cluster(), "spec", "bootstrap"))
	require.Equal(t, true, f.suspended(), "the foreign cluster never formed a quorum")
}

// Nothing is recreated while any object of the previous cluster exists. The status names each, and what holds it.
func TestStatusNamesLeftoversOfThePreviousCluster(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupTenant("again")
	f.patchCluster(`{"metadata":{"finalizers":["tests/hold"]}}`)
	job := f.run("again", func(j *backupsv1alpha1.RestoreJob) bool { return strings.Contains(j.Status.Message, "tests/hold") })
	require.Equal(t, "False/"+backupsv1alpha1.ReasonWaitingForDeletion, condition(job, "Deleted"))

	held := map[string]client.Object{}
	for kind, list := range map[string]client.ObjectList{
		"EtcdMember": &etcdv1alpha2.EtcdMemberList{}, "Pod": &corev1.PodList{}, "PersistentVolumeClaim": &corev1.PersistentVolumeClaimList{},
		"Service": &corev1.ServiceList{}, "PodDisruptionBudget": &policyv1.PodDisruptionBudgetList{},
	} {
		held[kind] = f.hold(list, "tests/of-"+kind)
	}
	f.patchCluster(`{"metadata":{"finalizers":null}}`)
	f.await(func() bool { return f.cluster() == nil })
	// The claim outlasts its member, so its finalizer holds nothing yet.
	const notDeleted = "PersistentVolumeClaim"
	for kind, o := range held {
		if kind != notDeleted {
			require.NoError(t, f.admin.Delete(t.Context(), o))
		}
	}
	_, err := f.reconcileOnce("again")
	require.NoError(t, err)
	job = f.job("again")
	require.Equal(t, "False/"+backupsv1alpha1.ReasonWaitingForDeletion, condition(job, "Deleted"))
	for kind, o := range held {
		require.Contains(t, job.Status.Message, kind+" "+o.GetName())
		namesFinalizer := strings.Contains(job.Status.Message, "tests/of-"+kind)
		require.Equal(t, kind != notDeleted, namesFinalizer, job.Status.Message)
	}
	for _, o := range held {
		require.NoError(t, f.admin.Patch(t.Context(), o,
			client.RawPatch("application/merge-patch+json", []byte(`{"metadata":{"finalizers":null}}`))))
	}
	require.Equal(t, phaseSucceeded, f.finish("again").Status.Phase)
}

// hold adds a finalizer to one object of the previous cluster.
func (f *fixture) hold(list client.ObjectList, finalizer string) client.Object {
	f.t.Helper()
	require.NoError(f.t, f.admin.List(f.t.Context(), list, client.InNamespace(f.ns),
		client.MatchingLabels{etcdv1alpha2.LabelCluster: "etcd"}))
	items, err := meta.ExtractList(list)
	require.NoError(f.t, err)
	require.NotEmpty(f.t, items)
	o, ok := items[0].(client.Object)
	require.True(f.t, ok)
	o.SetFinalizers(append(o.GetFinalizers(), finalizer))
	require.NoError(f.t, f.admin.Update(f.t.Context(), o))
	return o
}

// crashBeforeDelete kills the controller before its first attempt to delete the cluster, and restarts it d later.
func (f *fixture) crashBeforeDelete(d time.Duration, meanwhile func()) {
	died := false
	f.failWrite = func(name string, _ client.Object) error {
		if name != "delete EtcdCluster" || died {
			return nil
		}
		died = true
		f.clockOffset = d
		f.background = NewBackground()
		meanwhile()
		return errors.New("killed")
	}
}

func TestControllerRestartedAfterTheDeadlineDeletesNothing(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupSingleMember("again")
	before := f.cluster()
	f.crashBeforeDelete(time.Hour, func() {})
	job := f.finish("again")
	require.Equal(t, "True/"+backupsv1alpha1.ReasonDeadlineExceeded, condition(job, "Stalled"))
	require.Contains(t, job.Status.Message, "the cluster was not changed")
	require.Empty(t, condition(job, "Deleted"))
	require.Nil(t, f.suspended())
	require.NotContains(t, f.writes, "delete EtcdCluster")
	f.requireUntouched(before)
}

// Changes made while the controller was down are not lost: the edited spec is restored, at a revision above the live one.
func TestRestartedControllerRepeatsItsChecks(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupWithoutSafety("again")
	live := int64(1000)
	f.memberStatus = func(_ string, s etcd.Status) (etcd.Status, error) {
		if s.Revision == 1000 {
			s.Revision = live
		}
		return s, nil
	}
	f.crashBeforeDelete(5*time.Minute, func() {
		live = 5_000_000
		f.patchCluster(`{"spec":{"options":{"snapshotCount":4321}}}`)
	})
	job := f.finish("again")
	require.Equal(t, phaseSucceeded, job.Status.Phase, job.Status.Message)
	count, _ := clusterspec.NestedInt(f.cluster().Object, "spec", "options", "snapshotCount")
	require.EqualValues(t, 4321, count)
	revision, _ := f.revisions.Load(sourceKey(f.cluster()))
	require.Greater(t, revision, live)
}

// The cluster is edited after the last check. The edit is captured before the deletion.
func TestEditJustBeforeTheDeletionIsNotLost(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupWithoutSafety("again")
	edited := false
	f.failWrite = func(name string, _ client.Object) error {
		if name == "delete EtcdCluster" && !edited {
			edited = true
			f.patchCluster(`{"spec":{"options":{"snapshotCount":4321}}}`)
		}
		return nil
	}
	job := f.finish("again")
	require.Equal(t, phaseSucceeded, job.Status.Phase, job.Status.Message)
	require.True(t, edited)
	count, _ := clusterspec.NestedInt(f.cluster().Object, "spec", "options", "snapshotCount")
	require.EqualValues(t, 4321, count)
}

// The operator of an unhealthy cluster may update its status several times per reconcile. That is not an edit.
func TestFrequentStatusUpdatesDoNotBlockTheDeletion(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupWithoutSafety("again")
	written := 0
	deletions := 0
	f.failWrite = func(name string, _ client.Object) error {
		switch {
		case name == "delete EtcdCluster":
			deletions++
		case name == "dry-run EtcdCluster" && written < 5 && f.checkpoints()[0].HasIntent(checkpoint.StepDelete):
			written++
			status := client.RawPatch(types.MergePatchType, fmt.Appendf(nil, `{"status":{"readyMembers":%d}}`, written%2))
			require.NoError(t, f.admin.Status().Patch(t.Context(), f.cluster(), status))
		}
		return nil
	}
	job := f.finish("again")
	require.Equal(t, phaseSucceeded, job.Status.Phase, job.Status.Message)
	require.Positive(t, written)
	require.Equal(t, 1, deletions)
}

func TestLateDeletionGetsTimeToFinish(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupSingleMember("again")
	f.patchCluster(`{"metadata":{"finalizers":["tests/hold"]}}`)
	f.failWrite = func(name string, _ client.Object) error {
		if name == "patch HelmRelease" && f.clockOffset == 0 {
			f.clockOffset = 700 * time.Second // of 900
		}
		return nil
	}
	f.runUntilReason("again", backupsv1alpha1.ReasonWaitingForDeletion)
	f.clockOffset = 1100 * time.Second
	for range 3 {
		_, err := f.reconcileOnce("again")
		require.NoError(t, err)
	}
	require.Equal(t, backupsv1alpha1.RestoreJobRunning, f.job("again").Status.Phase)
	f.patchCluster(`{"metadata":{"finalizers":null}}`)
	require.Equal(t, phaseSucceeded, f.finish("again").Status.Phase)
}

// The controller crashes every minute, and a hung deletion still ends.
func TestCrashLoopingControllerDoesNotPostponeTheDeadline(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupSingleMember("again")
	f.patchCluster(`{"metadata":{"finalizers":["tests/hold"]}}`)
	f.runUntilReason("again", backupsv1alpha1.ReasonWaitingForDeletion)
	f.clockOffset = 20 * time.Minute // of 15
	f.background = NewBackground()
	job := f.run("again", func(j *backupsv1alpha1.RestoreJob) bool {
		f.clockOffset = f.clockOffset + time.Minute
		f.background = NewBackground()
		require.Less(t, f.clockOffset, 40*time.Minute)
		return j.Status.Phase.Terminal()
	})
	require.Equal(t, "True/"+backupsv1alpha1.ReasonDeadlineExceeded, condition(job, "Stalled"))
	require.GreaterOrEqual(t, f.clockOffset, 30*time.Minute, "the deadline was extended once")
	f.patchCluster(`{"metadata":{"finalizers":null}}`)
}

func TestAKeptClusterIsRecreatedAlthoughItsReleaseIsDeleted(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupSingleMember("again")
	f.patchCluster(`{"metadata":{"finalizers":["tests/hold"],"annotations":{"helm.sh/resource-policy":"keep"}}}`)
	old := f.cluster().GetUID()
	f.runUntilReason("again", backupsv1alpha1.ReasonWaitingForDeletion)
	require.NoError(t, f.admin.Delete(t.Context(), f.helmRelease()))
	f.patchCluster(`{"metadata":{"finalizers":null}}`)

	job := f.finish("again")
	require.Equal(t, backupsv1alpha1.RestoreJobSucceeded, job.Status.Phase, job.Status.Message)
	require.NotEqual(t, old, f.cluster().GetUID())
	require.Nil(t, f.suspended(), "helm-controller may uninstall")
	require.Equal(t, []string{"tests/helm"}, f.helmRelease().GetFinalizers())
}
