package restorejob

import (
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
	admissionv1 "k8s.io/api/admissionregistration/v1"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/preflight"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/tests/env/policy"
	"github.com/cozy-etcd/cozy-etcd/tests/env/snapshots"
)

// newServingIncident has two API servers. Their Pods are on a node, so they outlast their deletion.
func newServingIncident(t *testing.T) *incident {
	in := newIncident(t)
	in.sets[in.controlPlaneNS+"/kube"].Spec.Template.Spec.NodeName = "without-kubelet"
	in.scaleDeployment(2)
	in.startAPIServer()
	in.startAPIServer()
	return in
}

func (in *incident) scaleDeployment(replicas int) *appsv1.Deployment {
	deployment := &appsv1.Deployment{Namespace: in.controlPlaneNS, Name: "kube"}
	patch := client.RawPatch(types.MergePatchType, fmt.Appendf(nil, `{"spec":{"replicas":%d}}`, replicas))
	require.NoError(in.t, in.admin.Patch(in.t.Context(), deployment, patch))
	return deployment
}

func (in *incident) apiServers() []corev1.Pod { return in.pods(in.controlPlaneNS + "/kube") }

// gracePeriods has 0 for an API server that is not deleted.
func (in *incident) gracePeriods() (seconds []int64) {
	for _, pod := range in.apiServers() {
		seconds = append(seconds, ptr.Deref(pod.DeletionGracePeriodSeconds, 0))
	}
	return seconds
}

// removeAPIServers does what the kubelet does once the containers have ended.
func (in *incident) removeAPIServers() {
	for _, pod := range in.apiServers() {
		require.NoError(in.t, in.admin.Delete(in.t.Context(), &pod, client.GracePeriodSeconds(0)))
	}
}

// createPendingAPIServer expects that no other API server exists.
func (in *incident) createPendingAPIServer() *corev1.Pod {
	in.startAPIServer()
	pod := &in.apiServers()[0]
	pod.Status.Phase = corev1.PodPending
	require.NoError(in.t, in.admin.Status().Update(in.t.Context(), pod))
	return pod
}

// requireWaitFor runs the job until its message has the text. It must not have written a key by then.
func (in *incident) requireWaitFor(text string) {
	in.t.Helper()
	in.run("r", func(j *backupsv1alpha1.RestoreJob) bool {
		require.Zero(in.t, in.keys.count(in.t, "good"))
		return strings.Contains(j.Status.Message, text)
	})
}

func TestAPIServersAndTheirReplacementsGetAShortGracePeriod(t *testing.T) {
	t.Parallel()
	in := newServingIncident(t)
	in.failWrite = func(write string, o client.Object) error {
		if write != "delete Pod" {
			return nil
		}
		// Kamaji reacts to each deletion with a write to the control plane.
		return in.patchControlPlane("kamaji", fmt.Sprintf(`{"metadata":{"labels":{"deleted":%q}}}`, o.GetName()))
	}
	in.start(noSafety)
	in.run("r", func(*backupsv1alpha1.RestoreJob) bool {
		return count(in.writes, "delete Pod") > 0 || in.replicas() == 0
	})
	require.Zero(t, in.replicas())
	require.Equal(t, []int64{2, 2}, in.gracePeriods())

	in.removeAPIServers()
	replacement := in.createPendingAPIServer()
	in.requireWaitFor("Kamaji has not scaled")
	require.Equal(t, []int64{0}, in.gracePeriods(), "the ReplicaSet would only create another")

	in.scaleDeployment(0)
	require.NoError(t, in.admin.Delete(t.Context(), replacement))
	_, _ = in.reconcileOnce("r") // The pause conflicts with Kamaji's write.
	require.Less(t, in.gracePeriods()[0], int64(3))
	in.requireWaitFor("still running or terminating")

	// The ReplicaSet may also delete the replacement only after the pause.
	in.removeAPIServers()
	require.NoError(t, in.admin.Delete(t.Context(), in.createPendingAPIServer()))
	_, err := in.reconcileOnce("r")
	require.NoError(t, err)
	require.Less(t, in.gracePeriods()[0], int64(3))

	in.removeAPIServers()
	in.succeed()
	require.Equal(t, 4, count(in.writes, "delete Pod"), "Pods that only have the labels are left alone")
}

func TestARefusedDeletionOfAnAPIServerDoesNotBlockTheRestore(t *testing.T) {
	t.Parallel()
	in := newServingIncident(t)
	var refusals atomic.Int64
	in.failWrite = func(write string, o client.Object) error {
		if write != "delete Pod" {
			return nil
		}
		refusals.Add(1)
		return apierrors.NewForbidden(corev1.Resource("pods"), o.GetName(), errors.New("an older chart"))
	}

	in.start(noSafety)
	in.requireWaitFor("Kamaji has not scaled")
	require.EqualValues(t, 2, refusals.Load())
	in.scaleDeployment(0)
	in.requireWaitFor("still running or terminating")
	in.removeAPIServers()
	in.succeed()
}

func TestNoKeyIsWrittenWhileAReplicaSetMayReplaceAnAPIServer(t *testing.T) {
	t.Parallel()
	for name, fallBehind := range map[string]func(*appsv1.DeploymentStatus){
		"Deployment controller": func(s *appsv1.DeploymentStatus) { s.ObservedGeneration-- },
		"ReplicaSet controller": func(s *appsv1.DeploymentStatus) { s.Replicas = 2 },
		"a retried creation": func(s *appsv1.DeploymentStatus) {
			s.Conditions = []appsv1.DeploymentCondition{{Type: appsv1.DeploymentReplicaFailure, Status: corev1.ConditionTrue}}
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			in := newServingIncident(t)
			in.start(noSafety)
			in.requireWaitFor("Kamaji has not scaled")
			in.removeAPIServers()

			deployment := in.scaleDeployment(0)
			current := appsv1.DeploymentStatus{ObservedGeneration: deployment.Generation}
			deployment.Status = current
			fallBehind(&deployment.Status)
			require.NoError(t, in.admin.Status().Update(t.Context(), deployment))
			in.requireWaitFor("kube-controller-manager has not confirmed")

			deployment.Status = current
			require.NoError(t, in.admin.Status().Update(t.Context(), deployment))
			in.succeed()
		})
	}
}

func TestAScaleDownSparesAPIServersThatItMustNotRestart(t *testing.T) {
	t.Parallel()
	in := newServingIncident(t)
	ctx := t.Context()
	checks := &preflight.Checks{Reader: deps.Uncached{Reader: in.admin}, Writer: in.admin}
	scaler := kamaji.Scaler{Client: in.admin, Reader: deps.Uncached{Reader: in.admin}, Job: "job", CanReplace: checks.CanReplaceAPIServer}
	read := func() *kamaji.ControlPlane {
		controlPlane, err := scaler.Get(ctx, in.controlPlaneNS+"/kube")
		require.NoError(t, err)
		return controlPlane
	}
	untouched := []int64{0, 0}

	stale := read()
	require.NoError(t, in.patchControlPlane("user", `{"metadata":{"labels":{"changed":"true"}}}`))
	require.Error(t, scaler.ScaleToZero(ctx, stale))
	require.Equal(t, untouched, in.gracePeriods(), "the patch is refused")

	stale = read()
	earlier := in.apiServers()
	in.removeAPIServers()
	for _, pod := range earlier {
		pod.ResourceVersion = ""
		require.NoError(t, in.admin.Create(ctx, &pod))
	}
	require.NoError(t, scaler.ScaleToZero(ctx, stale))
	require.Equal(t, untouched, in.gracePeriods(), "other Pods have the same names")

	require.NoError(t, in.patchControlPlane("argocd", `{"spec":{"controlPlane":{"deployment":{"replicas":2}}}}`))
	require.NoError(t, scaler.ScaleToZero(ctx, read()))
	require.Equal(t, untouched, in.gracePeriods(), "a tool sets the replicas back")

	require.NoError(t, scaler.ScaleUp(ctx, read()))
	container := &in.sets[in.controlPlaneNS+"/kube"].Spec.Template.Spec.Containers[0]
	container.Args = []string{"--shutdown-watch-termination-grace-period=2s"}
	in.removeAPIServers()
	in.startAPIServer()
	require.NoError(t, scaler.ScaleToZero(ctx, read()))
	require.Equal(t, []int64{0}, in.gracePeriods(), "the API server ends its watches itself")

	require.NoError(t, scaler.ScaleUp(ctx, read()))
	container.Args = nil
	in.startAPIServer()
	store := &kamajiv1alpha1.DataStore{}
	require.NoError(t, in.admin.Get(ctx, client.ObjectKey{Name: in.ns}, store))
	meta.SetStatusCondition(&store.Status.Conditions, metav1.Condition{
		Type: kamajiv1alpha1.ConditionDataStoreValidation, Status: metav1.ConditionFalse, Reason: "SecretMissing",
	})
	require.NoError(t, in.admin.Status().Update(ctx, store))
	require.NoError(t, scaler.ScaleToZero(ctx, read()))
	require.Equal(t, untouched, in.gracePeriods(), "Kamaji ignores the control planes of an invalid DataStore")
}

func TestAControlPlaneKeepsServingIfItWouldGetNoNewAPIServer(t *testing.T) {
	t.Parallel()
	remedies := map[string]string{
		policy.Denial:          "spec.controlPlane.deployment.*skip-pod-dry-run=true",
		"violates PodSecurity": "enforce=baseline --overwrite",
	}
	for denial, refusePods := range map[string]func(*incident){
		policy.Denial: func(in *incident) {
			rule := policy.Rule{Operation: admissionv1.Create, Resource: "pods", Requires: policy.HasTeamLabel}
			rule.Enforce(in.t, in.admin, in.controlPlaneNS)
		},
		"violates PodSecurity": (*incident).enforceRestrictedPods,
	} {
		t.Run(denial, func(t *testing.T) {
			t.Parallel()
			in := newServingIncident(t)
			refusePods(in)

			in.start(noSafety)
			job := in.requireRefusedBefore("r", backupsv1alpha1.ReasonSleepRefused, "patch TenantControlPlane")
			require.Contains(t, job.Status.Message, denial)
			require.Regexp(t, remedies[denial], job.Status.Message)
			require.Equal(t, []int64{0, 0}, in.gracePeriods())
		})
	}
}

func (in *incident) enforceRestrictedPods() {
	ctx := in.t.Context()
	namespace := &corev1.Namespace{Name: in.controlPlaneNS}
	restricted := []byte(`{"metadata":{"labels":{"pod-security.kubernetes.io/enforce":"restricted"}}}`)
	require.NoError(in.t, in.admin.Patch(ctx, namespace, client.RawPatch(types.MergePatchType, restricted)))
	in.await(func() bool {
		probe := &corev1.Pod{Namespace: in.controlPlaneNS, Name: "probe"}
		probe.Spec.Containers = []corev1.Container{{Name: "c", Image: "x"}}
		return apierrors.IsForbidden(in.admin.Create(ctx, probe, client.DryRunAll))
	})
}

func TestNoAPIServerIsDeletedEarlyWithoutADryRunOfItsReplacement(t *testing.T) {
	t.Parallel()
	in := newServingIncident(t)
	in.patchCluster(`{"metadata":{"annotations":{"cozy-etcd.io/skip-pod-dry-run":"true"}}}`)

	in.start(noSafety)
	in.requireWaitFor("Kamaji has not scaled")
	require.Equal(t, []int64{0, 0}, in.gracePeriods())
}

func TestAControlPlaneServesUntilKamajiHasStoppedThePreviousOne(t *testing.T) {
	t.Parallel()
	in := newServingIncident(t)
	_, err := in.keys.Put(t.Context(), "/b_kube/pods/ns/1", "good")
	require.NoError(t, err)
	in.keys.snapshot = snapshots.Of(t, in.keys.Server)
	second, _ := in.createKube("b", 1)
	set := in.sets[second+"/kube"]
	in.pod(set, set.Spec.Template.Labels, true)
	replicasOfSecond := func() int32 { return *in.controlPlane(second).Spec.ControlPlane.Deployment.Replicas }

	in.create(newJob("all"))
	in.setOptions("all", map[string]any{"method": "Live", "safetySnapshot": false})
	in.run("all", func(job *backupsv1alpha1.RestoreJob) bool {
		return strings.Contains(job.Status.Message, "Kamaji has not scaled")
	})
	require.EqualValues(t, 1, replicasOfSecond())

	in.scaleDeployment(0)
	in.run("all", func(*backupsv1alpha1.RestoreJob) bool { return replicasOfSecond() == 0 })
	require.Len(t, in.apiServers(), 2, "the second does not wait until the Pods of the first are gone")
}

func TestAPolicyThatExemptsAPIServersByNameAdmitsTheirDryRun(t *testing.T) {
	t.Parallel()
	in := newServingIncident(t)
	replicaSet := in.sets[in.controlPlaneNS+"/kube"].Name
	rule := policy.Rule{Operation: admissionv1.Create, Resource: "pods"}
	rule.Requires = "object.metadata.name.startsWith('" + replicaSet + "-')"
	rule.Enforce(t, in.admin, in.controlPlaneNS)

	in.start(noSafety)
	in.requireWaitFor("Kamaji has not scaled")
}
