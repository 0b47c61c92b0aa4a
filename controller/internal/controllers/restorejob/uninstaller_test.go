package restorejob

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorecleanup"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps/depstest"
)

// createDeletedSuspendedRelease creates a release as a failed restore leaves it, and deletes it.
func (f *fixture) createDeletedSuspendedRelease(suspendedBy string) {
	f.t.Helper()
	hr := newRelease()
	hr.Finalizers = append(hr.Finalizers, backupsv1alpha1.UninstallFinalizer)
	hr.Annotations = map[string]string{backupsv1alpha1.AnnotationSuspendedBy: suspendedBy}
	hr.Spec.Suspend = true
	hr.SetNamespace(f.ns)
	require.NoError(f.t, f.admin.Create(f.t.Context(), hr, client.FieldOwner(backupsv1alpha1.RestoreFieldManager)))
	at := metav1.Now()
	f.setReleaseHistory(fluxv2.Snapshot{
		Name: "etcd", Namespace: f.ns, Version: 1, Status: "deployed", ChartName: "etcd", ChartVersion: "1", FirstDeployed: at,
		LastDeployed: at,
	})
	require.NoError(f.t, f.admin.Delete(f.t.Context(), hr))
}

func (f *fixture) setReleaseHistory(snapshots ...fluxv2.Snapshot) {
	f.t.Helper()
	hr := &fluxv2.HelmRelease{}
	require.NoError(f.t, f.admin.Get(f.t.Context(), client.ObjectKey{Namespace: f.ns, Name: "etcd"}, hr))
	hr.Status.History = snapshots
	require.NoError(f.t, f.admin.Status().Update(f.t.Context(), hr))
}

func (f *fixture) reconcileUninstaller() time.Duration {
	f.t.Helper()
	d := &restorecleanup.Uninstaller{Common: depstest.New(f.admin, f.events, func() time.Time {
		return time.Now().Add(f.clockOffset)
	}), Finished: Finished}
	res, err := d.Reconcile(f.t.Context(), ctrl.Request{Namespace: f.ns, Name: "etcd"})
	require.NoError(f.t, err)
	return res.RequeueAfter
}

func TestReleaseLeftSuspendedByAFailedRestoreIsUninstalled(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	require.Zero(t, f.reconcileUninstaller(), "there is no release")
	f.createDeletedSuspendedRelease("some-job")
	require.Equal(t, 5*time.Second, f.reconcileUninstaller())
	require.Nil(t, f.suspended(), "Flux may uninstall")
	require.Equal(t, 5*time.Second, f.reconcileUninstaller(), "Flux is given time to uninstall")
	require.Contains(t, f.helmRelease().GetFinalizers(), backupsv1alpha1.UninstallFinalizer)
	f.setReleaseHistory()
	f.reconcileUninstaller()
	require.Equal(t, []string{"tests/helm"}, f.helmRelease().GetFinalizers())
	require.Empty(t, f.events.Events)
	require.Zero(t, f.reconcileUninstaller(), "the release no longer has our finalizer")
	f.patchRelease(`{"metadata":{"finalizers":null}}`)
}

func TestUninstallTimeoutIsReported(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.createDeletedSuspendedRelease("some-job")
	f.reconcileUninstaller()
	f.clockOffset = 6 * time.Minute
	f.reconcileUninstaller()
	require.Contains(t, <-f.events.Events, "did not uninstall Helm release "+f.ns+"/etcd within 5m0s")
	require.Equal(t, []string{"tests/helm"}, f.helmRelease().GetFinalizers())
	f.patchRelease(`{"metadata":{"finalizers":null}}`)
}

func TestUninstallerLeavesReleasesHeldByOthers(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.createDeletedSuspendedRelease("")
	f.reconcileUninstaller()
	require.Equal(t, true, f.suspended(), "a user's suspension is never lifted")
	require.Equal(t, []string{"tests/helm"}, f.helmRelease().GetFinalizers())
	f.patchRelease(`{"metadata":{"finalizers":null}}`)

	hr := newRelease()
	hr.Finalizers = []string{backupsv1alpha1.UninstallFinalizer, backupsv1alpha1.RestoreFinalizer}
	f.create(hr, newJob("again"))
	require.NoError(t, f.admin.Delete(t.Context(), hr))
	require.Equal(t, 30*time.Second, f.reconcileUninstaller(), "the running restore handles the release")
	require.Len(t, f.helmRelease().GetFinalizers(), 2)
	f.patchRelease(`{"metadata":{"finalizers":null}}`)
}

// A user force-deletes a RestoreJob, and later deletes the application or the namespace. Neither deletion may hang.
func TestReleaseOfAForceDeletedRestoreIsUninstalled(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupTenant("again")
	f.ops.off = true
	f.runUntilReason("again", backupsv1alpha1.ReasonWaitingForMembers)
	at := metav1.Now()
	f.setReleaseHistory(fluxv2.Snapshot{
		Name: "etcd", Namespace: f.ns, Version: 1, Status: "deployed", ChartName: "etcd", ChartVersion: "1", FirstDeployed: at,
		LastDeployed: at,
	})
	f.forceDelete("again")
	require.NoError(t, f.admin.Delete(t.Context(), f.helmRelease()))

	require.Equal(t, 5*time.Second, f.reconcileUninstaller())
	require.Nil(t, f.suspended(), "Flux may uninstall")
	f.setReleaseHistory()
	f.reconcileUninstaller()
	require.Equal(t, []string{"tests/helm"}, f.helmRelease().GetFinalizers())
	f.patchRelease(`{"metadata":{"finalizers":null}}`)
}
