package opsrequest

import (
	"context"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/events"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
)

// admit answers the controller's dry runs of Pods. The policy may change a Pod, and reports whether it is admitted.
func (f *fakeCluster) admit(policy func(*corev1.Pod) bool) {
	f.controller.Preflight.Writer = interceptor.NewClient(f.store, interceptor.Funcs{
		Create: func(_ context.Context, _ client.WithWatch, o client.Object, _ ...client.CreateOption) error {
			if pod, isPod := o.(*corev1.Pod); !isPod || policy(pod) {
				return nil
			}
			return apierrors.NewForbidden(corev1.Resource("pods"), o.GetName(), errors.New("the policy says no"))
		},
	})
}

func TestARollingRestartAddsTheLabelsThatAPolicyRequires(t *testing.T) {
	metadata := &etcdv1alpha2.AdditionalMetadata{Labels: map[string]string{"team": "a"}}
	for _, opType := range []opsv1alpha1.Type{opsv1alpha1.Restart, opsv1alpha1.VerticalScaling, opsv1alpha1.Reconfigure} {
		f := newFakeCluster(t, 3)
		f.admit(func(pod *corev1.Pod) bool { return pod.Labels["team"] != "" })
		if edit := scenarios[opType].edit; edit != nil {
			f.edit(edit)
		}
		f.edit(func(s *etcdv1alpha2.EtcdClusterSpec) { s.AdditionalMetadata = metadata })
		f.request("r", opType)
		f.requirePhases(opsv1alpha1.Successful)
		for _, m := range f.members() {
			require.Equal(t, metadata, m.Spec.AdditionalMetadata, opType)
		}
	}
}

func TestAnEditThatAdmissionCancelsRestartsNoMember(t *testing.T) {
	for given, restarts := range map[string]int{"512Mi": 0, "768Mi": 3} {
		f := moreMemory(t)
		f.mutatePod = func(pod *corev1.Pod) { pod.Spec.Containers[0].Resources = limits(given) }
		f.admit(func(pod *corev1.Pod) bool { f.mutatePod(pod); return true })
		f.await()
		require.Equal(t, restarts, f.disrupted, given)
		for _, m := range f.members() {
			require.Equal(t, given, memoryOf(f.pod(m.Name)))
		}
	}
}

func TestAnAnnotationTurnsOffTheDryRunOfPods(t *testing.T) {
	f := moreMemory(t)
	f.admit(func(*corev1.Pod) bool { return false })
	require.Regexp(t, "the policy says no.*"+opsv1alpha1.AnnotationSkipPodDryRun, f.requirePhases(opsv1alpha1.Denied))
	require.Zero(t, f.disrupted)

	c := f.cluster()
	c.Annotations = map[string]string{opsv1alpha1.AnnotationSkipPodDryRun: "true"}
	f.must(f.store.Update(t.Context(), c))
	f.request("second", opsv1alpha1.VerticalScaling)
	f.requirePhases(opsv1alpha1.Denied, opsv1alpha1.Successful)
}

// limitMemory creates a quota, of which the three members use 1536Mi.
func (f *fakeCluster) limitMemory(hard string) {
	amount := func(s string) corev1.ResourceList {
		return corev1.ResourceList{corev1.ResourceLimitsMemory: resource.MustParse(s)}
	}
	f.must(f.store.Create(f.Context(), &corev1.ResourceQuota{
		Namespace: tenant, Name: "pool",
		Status: corev1.ResourceQuotaStatus{Hard: amount(hard), Used: amount("1536Mi")},
	}))
}

func TestNoMemberIsEvictedWhileTheNamespaceIsAboveItsQuota(t *testing.T) {
	f := newFakeCluster(t, 3)
	f.limitMemory("1Gi")
	f.edit(scenarios[opsv1alpha1.Reconfigure].edit)
	f.request("r", opsv1alpha1.Reconfigure)
	message := f.await()[0].Status.Message
	require.Zero(t, f.disrupted, message)
	require.Contains(t, message, `ResourceQuota "pool" allows 1Gi of limits.memory`)
}

func TestMoreMemoryWithinAQuotaNeedsNoLimitRange(t *testing.T) {
	f := moreMemory(t)
	f.limitMemory("8Gi")
	f.requirePhases(opsv1alpha1.Successful)
}

// refuseClaims answers the controller's dry runs of claims with a denial.
func (f *fakeCluster) refuseClaims(denial string) {
	f.controller.Preflight.Writer = interceptor.NewClient(f.store, interceptor.Funcs{
		Create: func(_ context.Context, _ client.WithWatch, o client.Object, _ ...client.CreateOption) error {
			if _, isClaim := o.(*corev1.PersistentVolumeClaim); !isClaim {
				return nil
			}
			return apierrors.NewForbidden(corev1.Resource("persistentvolumeclaims"), o.GetName(), errors.New(denial))
		},
	})
}

func TestAMemberIsKeptIfTheClaimOfItsReplacementWouldBeRefused(t *testing.T) {
	f := newFakeCluster(t, 3)
	f.refuseClaims("the policy says no")
	f.request("r", opsv1alpha1.ReplaceMember)
	require.Contains(t, f.await()[0].Status.Message, "the policy says no")
	require.Zero(t, f.disrupted)
}

func TestAMemberIsReplacedWithAWarningIfItsClaimCannotBeTried(t *testing.T) {
	f := newFakeCluster(t, 3)
	recorder := events.NewFakeRecorder(1000)
	f.controller.Events = recorder
	f.refuseClaims(`User "controller" cannot create resource "persistentvolumeclaims" in API group ""`)
	f.request("r", opsv1alpha1.ReplaceMember)
	f.requirePhases(opsv1alpha1.Successful)
	require.Contains(t, <-recorder.Events, "Warning DryRunSkipped")
}

func TestARestartThatTimesOutKeepsTheErrorOfItsEviction(t *testing.T) {
	for _, opType := range []opsv1alpha1.Type{opsv1alpha1.Restart, opsv1alpha1.Reconfigure} {
		f := newFakeCluster(t, 3)
		f.controller.Client = interceptor.NewClient(f.store, interceptor.Funcs{
			SubResourceCreate: func(
				context.Context, client.Client, string, client.Object, client.Object, ...client.SubResourceCreateOption,
			) error {
				return errors.New("the webhook is down")
			},
		})
		if edit := scenarios[opType].edit; edit != nil {
			f.edit(edit)
		}
		f.request("r", opType)
		require.Contains(t, f.requirePhases(opsv1alpha1.Failed), "the webhook is down", opType)
	}
}

func TestAMemberIsKeptIfItsReplacementWouldNotGetARequiredLabel(t *testing.T) {
	f := newFakeCluster(t, 3)
	f.admit(func(pod *corev1.Pod) bool { return pod.Labels["team"] != "" })
	cluster := f.cluster()
	metav1.SetMetaDataAnnotation(&cluster.ObjectMeta, opsv1alpha1.AnnotationChanges, opsv1alpha1.ChangesOff)
	cluster.Spec.AdditionalMetadata = &etcdv1alpha2.AdditionalMetadata{Labels: map[string]string{"team": "a"}}
	f.must(f.store.Update(t.Context(), cluster))
	cluster.Status.Observed = &etcdv1alpha2.ObservedSpec{Version: cluster.Spec.Version, Replicas: 3}
	f.must(f.store.Status().Update(t.Context(), cluster))

	f.request("r", opsv1alpha1.ReplaceMember)
	require.Contains(t, f.await()[0].Status.Message, "set changes to Manual")
	require.Zero(t, f.disrupted)
}
