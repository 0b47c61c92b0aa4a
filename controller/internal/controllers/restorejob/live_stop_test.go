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
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/tests/env/policy"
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

func (in *incident) deployed() int32 {
	deployment := &appsv1.Deployment{}
	require.NoError(in.t, in.admin.Get(in.t.Context(), client.ObjectKey{Namespace: in.controlPlaneNS, Name: "kube"}, deployment))
	return *deployment.Spec.Replicas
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
	in.start(noSafety)
	in.requireWaitFor("still running or terminating")
	require.Zero(t, in.replicas())
	require.Zero(t, in.deployed())
	require.Equal(t, []int64{2, 2}, in.gracePeriods())

	// The ReplicaSet has seen the deletions before the scale-down.
	in.removeAPIServers()
	replacement := in.createPendingAPIServer()
	require.NoError(t, in.admin.Delete(t.Context(), replacement))
	_, err := in.reconcileOnce("r")
	require.NoError(t, err)
	require.Less(t, in.gracePeriods()[0], int64(3))

	in.removeAPIServers()
	in.succeed()
	require.EqualValues(t, 2, in.deployed(), "no Kamaji runs here")
	require.Equal(t, 3, count(in.writes, "delete Pod"), "Pods that only have the labels are left alone")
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
	in.requireWaitFor("still running or terminating")
	require.EqualValues(t, 2, refusals.Load())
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
			in.requireWaitFor("still running or terminating")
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

func TestAScaleDownDeletesOnlyThePodsThatWouldDelayIt(t *testing.T) {
	t.Parallel()
	in := newServingIncident(t)
	ctx := t.Context()
	scaler := kamaji.Scaler{Client: in.admin, Reader: deps.Uncached{Reader: in.admin}, Job: "job"}
	read := func() *kamaji.ControlPlane {
		controlPlane, err := scaler.Get(ctx, in.controlPlaneNS+"/kube")
		require.NoError(t, err)
		return controlPlane
	}

	stale := read()
	earlier := in.apiServers()
	in.removeAPIServers()
	for _, pod := range earlier {
		pod.ResourceVersion = ""
		require.NoError(t, in.admin.Create(ctx, &pod))
	}
	require.NoError(t, scaler.ScaleToZero(ctx, stale))
	require.Equal(t, []int64{0, 0}, in.gracePeriods(), "other Pods have the same names")

	in.sets[in.controlPlaneNS+"/kube"].Spec.Template.Spec.Containers[0].Args = []string{"--shutdown-watch-termination-grace-period=2s"}
	in.removeAPIServers()
	in.startAPIServer()
	require.NoError(t, scaler.ScaleToZero(ctx, read()))
	require.Equal(t, []int64{0}, in.gracePeriods(), "the API server ends its watches itself")
}

func TestAControlPlaneKeepsServingIfItsDeploymentCannotBeScaled(t *testing.T) {
	t.Parallel()
	in := newServingIncident(t)
	in.failWrite = func(write string, o client.Object) error {
		if !strings.HasPrefix(write, "patch scale") {
			return nil
		}
		return apierrors.NewInvalid(appsv1.SchemeGroupVersion.WithKind("Deployment").GroupKind(), o.GetName(), nil)
	}
	in.start(noSafety)
	job := in.finish("r")
	require.Equal(t, "False/"+backupsv1alpha1.ReasonSleepRefused, condition(job, "Ready"), job.Status.Message)
	require.Equal(t, []int64{0, 0}, in.gracePeriods())
	require.EqualValues(t, 2, in.replicas())
	require.Empty(t, in.controlPlane(in.controlPlaneNS).Annotations)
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

func TestAPolicyThatExemptsAPIServersByNameAdmitsTheirDryRun(t *testing.T) {
	t.Parallel()
	in := newServingIncident(t)
	replicaSet := in.sets[in.controlPlaneNS+"/kube"].Name
	rule := policy.Rule{Operation: admissionv1.Create, Resource: "pods"}
	rule.Requires = "object.metadata.name.startsWith('" + replicaSet + "-')"
	rule.Enforce(t, in.admin, in.controlPlaneNS)

	in.start(noSafety)
	in.requireWaitFor("still running or terminating")
}

func TestAnEarlyRouteThatAKilledControllerLeftIsRemoved(t *testing.T) {
	t.Parallel()
	in := newIncident(t)
	in.start(noSafety)
	in.runUntilReason("r", backupsv1alpha1.ReasonWaking)

	service := &corev1.Service{Namespace: in.controlPlaneNS, Name: "kube"}
	service.Spec = corev1.ServiceSpec{ClusterIP: corev1.ClusterIPNone, PublishNotReadyAddresses: true}
	require.NoError(t, controllerutil.SetControllerReference(in.controlPlane(in.controlPlaneNS), service, in.admin.Scheme()))
	require.NoError(t, in.admin.Create(t.Context(), service, client.FieldOwner(backupsv1alpha1.RestoreFieldManager)))
	in.succeed()

	require.NoError(t, in.admin.Get(t.Context(), client.ObjectKeyFromObject(service), service))
	require.False(t, service.Spec.PublishNotReadyAddresses)
}
