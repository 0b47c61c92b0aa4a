package etcdoperator

import (
	"context"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

// fakeReader returns one Deployment, or an error.
type fakeReader struct {
	client.Reader
	containers []corev1.Container
	status     appsv1.DeploymentStatus
	err        error
}

func (s fakeReader) Get(_ context.Context, _ client.ObjectKey, o client.Object, _ ...client.GetOption) error {
	if d, ok := o.(*appsv1.Deployment); ok {
		d.Spec.Template.Spec.Containers = s.containers
		d.Status = s.status
	}
	return s.err
}

func TestAnOperatorIsSupportedUnlessItsTagOrItsKindsShowAnOldOne(t *testing.T) {
	for _, c := range []struct {
		image       string // empty if no Deployment is configured
		lacksMarker bool
		refusal     string
	}{
		{image: ""},
		{image: "r/etcd-operator:v0.5.6"},
		{image: "r/etcd-operator:v0.5.6-12-gabcdef"},
		{image: "r/etcd-operator:v1.0.0@sha256:abc"},
		{image: "localhost:5000/etcd-operator"},
		{image: "r/etcd-operator:v0.5.4", refusal: "its version is v0.5.4"},
		{image: "", lacksMarker: true, refusal: "lacks its kind EtcdDefrag"},
		{image: "r/etcd-operator:v0.6.0", lacksMarker: true, refusal: "lacks its kind EtcdDefrag"},
	} {
		mapper := meta.NewDefaultRESTMapper(nil)
		if !c.lacksMarker {
			mapper.Add(markerKind, meta.RESTScopeNamespace)
		}
		operator := Capabilities{Reader: deps.Uncached{Reader: fakeReader{containers: []corev1.Container{{Image: c.image}}}}, Mapper: mapper}
		if c.image != "" {
			operator.Deployment = types.NamespacedName{Namespace: "n", Name: "o"}
		}

		err := operator.CheckSupported(t.Context())

		if c.refusal == "" {
			require.NoError(t, err, c.image)
			continue
		}
		require.ErrorContains(t, err, c.refusal)
		require.Equal(t, fault.Terminal, fault.ClassOf(err))
	}
}

func TestSidecarImagesAreIgnored(t *testing.T) {
	d := &appsv1.Deployment{}
	require.Empty(t, ImageTag(d))
	d.Spec.Template.Spec.Containers = []corev1.Container{{Image: "proxy:v9.0.0"}, {Image: "r/etcd-operator:v0.5.4"}}
	require.Equal(t, "v0.5.4", ImageTag(d))
}

func TestOnlyAMissingDeploymentIsIgnored(t *testing.T) {
	a := Capabilities{Deployment: types.NamespacedName{Namespace: "n", Name: "o"}}
	a.Reader.Reader = fakeReader{err: apierrors.NewNotFound(schema.GroupResource{Resource: "deployments"}, "o")}
	_, err := a.Images(t.Context())
	require.NoError(t, err)

	a.Reader.Reader = fakeReader{err: errors.New("no answer")}
	require.ErrorContains(t, a.CheckSupported(t.Context()), "n/o: no answer")
}

func TestOperatorWithoutReplicasIsUnavailable(t *testing.T) {
	for _, c := range []struct {
		status    appsv1.DeploymentStatus
		available bool
	}{
		{appsv1.DeploymentStatus{ObservedGeneration: 1}, false},
		{appsv1.DeploymentStatus{ObservedGeneration: 1, AvailableReplicas: 1}, true},
		{appsv1.DeploymentStatus{}, true}, // no status yet
	} {
		a := Capabilities{Reader: deps.Uncached{Reader: fakeReader{status: c.status}}, Deployment: types.NamespacedName{Namespace: "n", Name: "o"}}
		if c.available {
			require.NoError(t, a.CheckAvailable(t.Context()))
			continue
		}
		err := a.CheckAvailable(t.Context())
		require.ErrorContains(t, err, "Deployment n/o has no available replica")
		require.Equal(t, fault.Transient, fault.ClassOf(err))
	}
}

func TestWithoutItsDeploymentTheOperatorIsFoundByItsPods(t *testing.T) {
	pod := func(name string, ready corev1.ConditionStatus) client.Object {
		p := &corev1.Pod{Namespace: "n", Name: name, Labels: podLabels}
		p.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: ready}}
		return p
	}
	terminating := pod("a", corev1.ConditionTrue)
	terminating.SetFinalizers([]string{"example.org/kubelet"})
	terminating.SetDeletionTimestamp(new(metav1.Now()))
	unrelated := pod("a", corev1.ConditionFalse)
	unrelated.SetLabels(nil)

	for name, c := range map[string]struct {
		pods        []client.Object
		found, down bool
	}{
		"no Pod of the operator": {pods: []client.Object{unrelated}},
		"one of two is ready":    {pods: []client.Object{pod("a", corev1.ConditionFalse), pod("b", corev1.ConditionTrue)}, found: true},
		"none is ready":          {pods: []client.Object{pod("a", corev1.ConditionFalse)}, found: true, down: true},
		"it is terminating":      {pods: []client.Object{terminating}, found: true, down: true},
	} {
		operator := Capabilities{Reader: deps.Uncached{Reader: fake.NewClientBuilder().WithObjects(c.pods...).Build()}}
		got, err := operator.Availability(t.Context())
		require.NoError(t, err, name)
		require.Equal(t, c.found, got.Found, name)
		require.Equal(t, c.down, operator.CheckAvailable(t.Context()) != nil, name)
	}
}

func TestTheFirstMemberRestoresInTheImageOfEtcd(t *testing.T) {
	member := NewMember(&etcdv1alpha2.EtcdCluster{})
	member.Spec.Restore = &etcdv1alpha2.RestoreSpec{}

	pod := MemberPod(member, Images{Operator: "r/etcd-operator:v0.5.6"})

	require.Equal(t, "install-tools", pod.Spec.InitContainers[0].Name)
	require.Equal(t, "r/etcd-operator:v0.5.6", pod.Spec.InitContainers[0].Image)
	require.Equal(t, pod.Spec.Containers[0].Image, RestoreAgent.ContainerOf(pod).Image)
}
