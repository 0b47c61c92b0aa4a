package preflight

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/cozy-etcd/cozy-etcd/controller/api"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/etcdoperator"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

func TestOnlyServicesThatWouldBeLostCanRefuseARestore(t *testing.T) {
	server := fake.NewClientBuilder().WithScheme(api.NewScheme()).Build()
	checks := &Checks{Reader: deps.Uncached{Reader: server}, Writer: interceptor.NewClient(server, interceptor.Funcs{
		Create: func(context.Context, client.WithWatch, client.Object, ...client.CreateOption) error {
			return apierrors.NewForbidden(corev1.Resource("services"), "", errors.New("denied"))
		},
	})}
	recreation := Recreation{Cluster: ofClass("fast")}
	recreation.Cluster.Name = "etcd"
	require.NoError(t, recreation.checkServices(t.Context(), checks), "there is no cluster")

	recreation.ClusterExists = true
	for _, service := range etcdoperator.Services(recreation.Cluster) {
		require.True(t, IsRefusal(recreation.checkServices(t.Context(), checks)))
		service.OwnerReferences = nil
		require.NoError(t, server.Create(t.Context(), service))
	}
	require.NoError(t, recreation.checkServices(t.Context(), checks), "both Services outlive the cluster")
}

func TestAMutationThatKeepsTheReplicasRefusesAScaleDown(t *testing.T) {
	object := &kamajiv1alpha1.TenantControlPlane{Namespace: "a", Name: "kube"}
	object.Spec.ControlPlane.Deployment.Replicas = new(int32(2))
	server := fake.NewClientBuilder().WithScheme(api.NewScheme()).WithObjects(object).Build()
	checks := &Checks{Writer: interceptor.NewClient(server, interceptor.Funcs{
		Patch: func(ctx context.Context, c client.WithWatch, o client.Object, _ client.Patch, _ ...client.PatchOption) error {
			return c.Get(ctx, client.ObjectKeyFromObject(o), o)
		},
	})}
	scaler := kamaji.Scaler{Reader: deps.Uncached{Reader: server}, Job: "job"}
	controlPlane, err := scaler.Get(t.Context(), "a/kube")
	require.NoError(t, err)

	err = checks.CheckScaleDown(t.Context(), scaler, []*kamaji.ControlPlane{controlPlane})
	require.ErrorContains(t, err, "would keep TenantControlPlane a/kube from scaling to zero")
}

func TestADeploymentThatCannotBeScaledRefusesAScaleDown(t *testing.T) {
	object := &kamajiv1alpha1.TenantControlPlane{Namespace: "a", Name: "kube", UID: "uid"}
	deployment := &appsv1.Deployment{Namespace: "a", Name: "kube", Spec: appsv1.DeploymentSpec{Replicas: new(int32(2))}}
	deployment.OwnerReferences = []metav1.OwnerReference{
		*metav1.NewControllerRef(object, kamajiv1alpha1.GroupVersion.WithKind("TenantControlPlane")),
	}
	deployment.Spec.Selector = &metav1.LabelSelector{MatchLabels: map[string]string{"kamaji.clastix.io/name": "kube"}}
	server := fake.NewClientBuilder().WithScheme(api.NewScheme()).WithObjects(object, deployment).Build()
	scaler := kamaji.Scaler{Reader: deps.Uncached{Reader: server}, Job: "job"}
	controlPlane, err := scaler.Get(t.Context(), "a/kube")
	require.NoError(t, err)

	for message, response := range map[string]error{
		"would refuse the scale-down of Deployment a/kube": apierrors.NewForbidden(appsv1.Resource("deployments"), "", errors.New("denied")),
		"keeps Deployment a/kube from scaling to zero":     nil,
	} {
		admit := func(ctx context.Context, c client.Client, _ string, o client.Object, _ client.Patch, _ ...client.SubResourcePatchOption) error {
			require.NoError(t, c.Get(ctx, client.ObjectKeyFromObject(o), o))
			return response
		}
		checks := &Checks{Writer: interceptor.NewClient(server, interceptor.Funcs{SubResourcePatch: admit})}
		err = checks.CheckScaling(t.Context(), scaler, []*kamaji.ControlPlane{controlPlane})
		require.ErrorContains(t, err, message)
		require.Equal(t, fault.Terminal, fault.ClassOf(err))
	}
}

func TestAMemberThatHasLostItsClaimIsNotPromisedAStart(t *testing.T) {
	server := fake.NewClientBuilder().WithScheme(api.NewScheme()).Build()
	checks := &Checks{Reader: deps.Uncached{Reader: server}, Writer: interceptor.NewClient(server, interceptor.Funcs{
		Create: func(context.Context, client.WithWatch, client.Object, ...client.CreateOption) error {
			return apierrors.NewForbidden(corev1.Resource("persistentvolumeclaims"), "", errors.New("denied"))
		},
	})}
	member := &etcdv1alpha2.EtcdMember{Namespace: "t", Name: "only"}
	member.Spec.Storage = ofClass("fast").Spec.Storage

	for memberID, want := range map[string]string{"": "it starts automatically", "1": "restore the etcd"} {
		member.Status.MemberID = memberID
		why, err := checks.ExplainMissingPod(t.Context(), member)
		require.NoError(t, err)
		require.Contains(t, why, want)
	}
}

func TestALabelThatChangesAtEachWriteRefusesAScaleDown(t *testing.T) {
	object := &kamajiv1alpha1.TenantControlPlane{Namespace: "a", Name: "kube"}
	server := fake.NewClientBuilder().WithScheme(api.NewScheme()).WithObjects(object).Build()
	// This fakes a policy that stamps the resource version into a label, and the chart's write policy behind it.
	stamp := func(ctx context.Context, c client.WithWatch, o client.Object, _ client.Patch, opts ...client.PatchOption) error {
		require.NoError(t, c.Get(ctx, client.ObjectKeyFromObject(o), o))
		if previous := o.GetLabels()["stamp"]; previous != "" && previous != o.GetResourceVersion() {
			return apierrors.NewForbidden(corev1.Resource("any"), "", errors.New("may not change metadata.labels.stamp"))
		}
		o.SetLabels(map[string]string{"stamp": o.GetResourceVersion()})
		if slices.Contains(opts, client.PatchOption(client.DryRunAll)) {
			return nil
		}
		return c.Update(ctx, o)
	}
	checks := &Checks{Writer: interceptor.NewClient(server, interceptor.Funcs{Patch: stamp})}
	scaler := kamaji.Scaler{Reader: deps.Uncached{Reader: server}, Job: "job"}
	controlPlane, err := scaler.Get(t.Context(), "a/kube")
	require.NoError(t, err)
	controlPlanes := []*kamaji.ControlPlane{controlPlane}
	require.NoError(t, checks.CheckScaleDown(t.Context(), scaler, controlPlanes), "dry runs alone do not show it")

	require.ErrorContains(t, checks.CheckControlPlaneStamps(t.Context(), controlPlanes), "metadata.labels.stamp")
	require.ErrorContains(t, checks.CheckScaleDown(t.Context(), scaler, controlPlanes), "metadata.labels.stamp")
}

func TestTheChartsOwnPoliciesSayNothingAboutTheRemovalOfAClaim(t *testing.T) {
	claim := &metav1.PartialObjectMetadata{Kind: "PersistentVolumeClaim"}
	deniedBy := func(policy string) error {
		return apierrors.NewForbidden(corev1.Resource("any"), "", errors.New("ValidatingAdmissionPolicy '"+policy+"'"))
	}
	checks := &Checks{}
	require.NoError(t, checks.judgeRemoval("an update", claim, deniedBy(writePolicy)))
	require.Error(t, checks.judgeRemoval("an update", claim, deniedBy("another")))
}
