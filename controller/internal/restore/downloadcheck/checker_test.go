package downloadcheck

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

func newTarget() Target {
	return Target{
		Owner:   metav1.OwnerReference{Kind: "RestoreJob", Name: "r", UID: "1"},
		Cluster: &etcdv1alpha2.EtcdCluster{ObjectMeta: metav1.ObjectMeta{Namespace: "a", Name: "etcd"}},
	}
}

func TestThePodHasTheNetworkLabelsOfAMemberButNotItsIdentity(t *testing.T) {
	target := newTarget()
	target.Cluster.Spec.AdditionalMetadata = &etcdv1alpha2.AdditionalMetadata{Labels: map[string]string{
		"cozystack.io/service":      "etcd",
		"app.kubernetes.io/name":    "etcd",
		etcdv1alpha2.LabelManagedBy: etcdv1alpha2.ManagedByOperator,
		etcdv1alpha2.LabelRole:      etcdv1alpha2.RoleVoter,
	}}
	nodes := &corev1.NodeAffinity{RequiredDuringSchedulingIgnoredDuringExecution: &corev1.NodeSelector{}}
	target.Cluster.Spec.Affinity = &corev1.Affinity{NodeAffinity: nodes, PodAntiAffinity: &corev1.PodAntiAffinity{}}

	pod := (&Checker{Image: "controller"}).newPod(target)
	require.Equal(t, map[string]string{
		"cozystack.io/service":             "etcd",
		etcdv1alpha2.LabelCluster:          "etcd",
		backupsv1alpha1.LabelDownloadCheck: "1",
		"sidecar.istio.io/inject":          "false",
	}, pod.Labels)
	require.Equal(t, &corev1.Affinity{NodeAffinity: nodes}, pod.Spec.Affinity)
	require.NotEmpty(t, pod.Spec.ReadinessGates)
}

func TestNoPodIsCreatedWithoutTheAdmissionPolicy(t *testing.T) {
	fakeClient := fake.NewClientBuilder().Build()
	checker := &Checker{Client: fakeClient, Reader: fakeClient, Image: "controller", Now: time.Now}

	result, err := checker.Start(t.Context(), newTarget())
	require.NoError(t, err)
	require.Equal(t, Incomplete, result.Outcome)
	pod, err := checker.Pod(t.Context(), "a", "1")
	require.NoError(t, err)
	require.Nil(t, pod)
}

func TestOnlyAReportedResultCounts(t *testing.T) {
	created := time.Unix(1000, 0)
	endedWith := func(message string) *corev1.Pod {
		pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{CreationTimestamp: metav1.NewTime(created)}}
		pod.Status.Phase = corev1.PodSucceeded
		pod.Status.ContainerStatuses = []corev1.ContainerStatus{{
			Name:  containerName,
			State: corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{Message: message}},
		}}
		return pod
	}

	require.Equal(t, Passed, ResultOf(endedWith(`{"outcome":"Passed"}`), created.Add(time.Hour)).Outcome)
	for _, message := range []string{"", "panic", "{}", `{"outcome":"NotRun"}`} {
		require.Equal(t, Incomplete, ResultOf(endedWith(message), created).Outcome, message)
	}

	pending := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{CreationTimestamp: metav1.NewTime(created)}}
	require.Nil(t, ResultOf(pending, created.Add(Limit)))
	require.Equal(t, Incomplete, ResultOf(pending, created.Add(Limit+time.Second)).Outcome)
}
