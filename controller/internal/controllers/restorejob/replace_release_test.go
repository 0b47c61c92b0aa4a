package restorejob

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/flux"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

func TestSuspensionByAnAdministratorIsNeverLifted(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupSingleMember("again")
	f.patchRelease(`{"spec":{"suspend":true}}`)
	job := f.run("again", func(j *backupsv1alpha1.RestoreJob) bool {
		return condition(j, "Suspended") != "" && condition(j, "Deleted") != ""
	})
	require.Equal(t, "True/"+backupsv1alpha1.ReasonSuspendedBefore, condition(job, "Suspended"))
	require.Contains(t, f.helmRelease().GetFinalizers(), backupsv1alpha1.RestoreFinalizer)
	require.Equal(t, phaseSucceeded, f.finish("again").Status.Phase)
	require.Equal(t, true, f.suspended())
	require.Equal(t, []string{"tests/helm"}, f.helmRelease().GetFinalizers())
}

// An explicit false is restored as false. An edit that overwrites the whole release during the restore does not resume it.
func TestSuspendFieldIsHeldAndRestoredExactly(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupSingleMember("again")
	f.patchRelease(`{"spec":{"suspend":false}}`)
	f.ops.off = true
	f.run("again", func(j *backupsv1alpha1.RestoreJob) bool { return condition(j, "Whole") != "" })
	f.patchRelease(`{"metadata":{"finalizers":["tests/helm"],"annotations":null},"spec":{"suspend":null}}`)
	f.await(func() bool { _, _ = f.reconcileOnce("again"); return f.suspended() == true })
	f.ops.off = false
	require.Equal(t, phaseSucceeded, f.finish("again").Status.Phase)
	require.Equal(t, false, f.suspended())
}

func TestDeadlineResumesTheRelease(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupSingleMember("again")
	before := f.cluster()
	down := errors.New("the API server is unavailable")
	f.failWrite = func(name string, _ client.Object) error {
		if name == "patch HelmRelease" && f.clockOffset == 0 {
			return down
		}
		return nil
	}
	job := f.runUntilReason("again", backupsv1alpha1.ReasonRetrying)
	require.Contains(t, job.Status.Message, "the API server is unavailable")
	require.Equal(t, backupsv1alpha1.RestoreJobRunning, job.Status.Phase)
	f.clockOffset = time.Hour
	job = f.finish("again")
	require.Equal(t, "False/"+backupsv1alpha1.ReasonDeadlineExceeded, condition(job, "Ready"))
	f.requireUntouched(before)
}

// A failed restore leaves the release suspended. A user resumes it, which leaves the annotation. Later an administrator suspends it.
func TestStaleAnnotationDoesNotClaimASuspension(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupTenant("again")
	release := func(manager, patch string) {
		t.Helper()
		require.NoError(t, f.admin.Patch(t.Context(), f.helmRelease(), client.RawPatch("application/merge-patch+json", []byte(patch)),
			client.FieldOwner(manager)))
	}
	release(backupsv1alpha1.RestoreFieldManager, `{"metadata":{"annotations":{"cozy-etcd.io/suspended-by":"failed-job"}},"spec":{"suspend":true}}`)
	require.True(t, flux.SuspendedByRestore(f.helmRelease()))
	release("flux", `{"spec":{"suspend":false}}`)
	require.False(t, flux.SuspendedByRestore(f.helmRelease()))
	release("flux", `{"spec":{"suspend":true}}`)
	require.False(t, flux.SuspendedByRestore(f.helmRelease()))

	job := f.finish("again")
	require.Equal(t, phaseSucceeded, job.Status.Phase, job.Status.Message)
	require.Equal(t, "Unknown/"+backupsv1alpha1.ReasonLeftBehind, condition(job, "Suspended"))
	require.Equal(t, true, f.suspended(), "an administrator's suspension is never lifted")
	require.Empty(t, f.helmRelease().GetAnnotations(), "the stale annotation is removed")
}

// A release in another namespace is never changed, since the tenant controls the labels that name it. The restore proceeds once a user has
// suspended it.
func TestReleaseInAnotherNamespaceMustBeSuspendedManually(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupSingleMember("refused")
	mine := f.helmRelease()
	require.NoError(t, f.admin.Patch(t.Context(), mine, client.RawPatch(types.MergePatchType, []byte(`{"metadata":{"finalizers":null}}`))))
	require.NoError(t, f.admin.Delete(t.Context(), mine))
	f.await(func() bool { return f.helmRelease() == nil })
	release := fluxv2.WholeRelease()
	release.SetNamespace(controllerNamespace)
	release.SetName(f.ns)
	release.Object["spec"] = map[string]any{
		"interval": "5m", "targetNamespace": f.ns, "releaseName": "etcd", "chartRef": map[string]any{"kind": "HelmChart", "name": "etcd"},
	}
	require.NoError(t, f.admin.Create(t.Context(), release))
	f.patchCluster(`{"metadata":{"labels":{"` + fluxv2.LabelName + `":"` + f.ns + `","` + fluxv2.LabelNamespace + `":"` +
		controllerNamespace + `"}}}`)
	refused := f.finish("refused")
	require.Equal(t, "False/"+backupsv1alpha1.ReasonReleaseUnsafe, condition(refused, "Ready"))
	require.Contains(t, refused.Status.Message, "set spec.suspend to true")

	require.NoError(t, f.admin.Patch(t.Context(), release, client.RawPatch(types.MergePatchType, []byte(`{"spec":{"suspend":true}}`))))
	before := release.GetResourceVersion()
	f.create(newJob("restored"))
	require.Equal(t, phaseSucceeded, f.finish("restored").Status.Phase)
	require.NoError(t, f.admin.Get(t.Context(), client.ObjectKeyFromObject(release), release))
	require.Equal(t, before, release.GetResourceVersion())
}

// Drift detection leaves this condition behind if the release is suspended meanwhile. It must not block the next restore until its
// deadline.
func TestStaleFluxConditionDoesNotBlockARestore(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupWithoutSafety("again")
	f.patchRelease(`{"spec":{"suspend":true,"timeout":"30m"}}`)
	hr := f.helmRelease()
	status := `{"status":{"observedGeneration":` + fmt.Sprint(hr.GetGeneration()) +
		`,"conditions":[{"type":"Reconciling","status":"True","reason":"Progressing","message":"m","lastTransitionTime":"` +
		metav1.Now().UTC().Format(time.RFC3339) + `"}]}}`
	require.NoError(t, f.admin.Status().Patch(t.Context(), hr, client.RawPatch(types.MergePatchType, []byte(status))))
	require.Equal(t, phaseSucceeded, f.finish("again").Status.Phase)
}

// reconcileWithoutReleaseKind runs one reconcile while the API server does not serve HelmReleases.
func (f *fixture) reconcileWithoutReleaseKind(job string, missing error) error {
	r := f.reconciler()
	r.Uncached = deps.Uncached{Reader: interceptor.NewClient(f.admin, interceptor.Funcs{
		Get: func(ctx context.Context, c client.WithWatch, key client.ObjectKey, o client.Object, opts ...client.GetOption) error {
			if o.GetObjectKind().GroupVersionKind().Kind == "HelmRelease" {
				return missing
			}
			return c.Get(ctx, key, o, opts...)
		},
	})}
	_, err := r.Reconcile(f.t.Context(), ctrl.Request{Namespace: f.ns, Name: job})
	return err
}

func TestUnservedReleaseKindIsNotADeletedRelease(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupSingleMember("again")
	f.patchCluster(`{"metadata":{"finalizers":["tests/hold"]}}`)
	f.runUntilReason("again", backupsv1alpha1.ReasonWaitingForDeletion)
	kind := schema.GroupKind{Group: "helm.toolkit.fluxcd.io", Kind: "HelmRelease"}
	resource := schema.GroupResource{Group: kind.Group, Resource: "helmreleases"}
	for _, missing := range []error{
		&meta.NoKindMatchError{GroupKind: kind},
		apierrors.NewGenericServerResponse(http.StatusNotFound, "get", resource, "etcd", "404 page not found", 0, true),
	} {
		require.ErrorContains(t, f.reconcileWithoutReleaseKind("again", missing), "read the HelmRelease")
		require.Nil(t, f.checkpoints()[0].Outcome)
	}
	f.patchCluster(`{"metadata":{"finalizers":null}}`)
	require.Equal(t, phaseSucceeded, f.finish("again").Status.Phase)
}

func TestHungUninstallTimesOut(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupSingleMember("again")
	f.patchCluster(`{"metadata":{"finalizers":["tests/hold"]}}`)
	hr := &fluxv2.HelmRelease{}
	require.NoError(t, f.admin.Get(t.Context(), client.ObjectKey{Namespace: f.ns, Name: "etcd"}, hr))
	at := metav1.Now()
	hr.Status.History = []fluxv2.Snapshot{
		{
			Name: "etcd", Namespace: f.ns, Version: 1, Status: "deployed", ChartName: "etcd", ChartVersion: "1", FirstDeployed: at,
			LastDeployed: at,
		},
	}
	require.NoError(t, f.admin.Status().Update(t.Context(), hr))
	f.runUntilReason("again", backupsv1alpha1.ReasonWaitingForDeletion)
	require.NoError(t, f.admin.Delete(t.Context(), f.helmRelease()))

	f.runUntilReason("again", backupsv1alpha1.ReasonUninstalling)
	require.Nil(t, f.suspended(), "helm-controller may uninstall")
	require.Contains(t, f.helmRelease().GetFinalizers(), backupsv1alpha1.RestoreFinalizer, "our finalizer keeps the object for the uninstall")
	f.clockOffset = 6 * time.Minute
	job := f.finish("again")
	require.Equal(t, "True/"+backupsv1alpha1.ReasonAborted, condition(job, "Stalled"))
	require.Contains(t, job.Status.Message, "did not uninstall Helm release "+f.ns+"/etcd")
	require.Contains(t, job.Status.Message, "tests/hold")
	require.Equal(t, []string{"tests/helm"}, f.helmRelease().GetFinalizers())
	f.patchRelease(`{"metadata":{"finalizers":null}}`)
	f.patchCluster(`{"metadata":{"finalizers":null}}`)
}

// An etcd can be one part of a larger release, such as that of a Kubernetes application. Flux would recreate it from there.
func TestTheReleaseThatContainsTheEtcdIsSuspendedAndResumed(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupSingleMember("restore")
	owner := newRelease()
	owner.SetName("kubernetes-prod")
	f.create(owner)
	f.patchCluster(`{"metadata":{"labels":{"` + fluxv2.LabelName + `":"kubernetes-prod","` + fluxv2.LabelNamespace + `":"` + f.ns + `"}}}`)
	suspended := func(name string) bool {
		hr := &fluxv2.HelmRelease{}
		require.NoError(t, f.admin.Get(t.Context(), client.ObjectKey{Namespace: f.ns, Name: name}, hr))
		return hr.Spec.Suspend
	}
	f.run("restore", func(*backupsv1alpha1.RestoreJob) bool { return suspended("kubernetes-prod") })
	require.False(t, suspended("etcd"), "a release that only has the etcd's name")
	require.EqualValues(t, "Succeeded", f.finish("restore").Status.Phase)
	require.False(t, suspended("kubernetes-prod"))
}
