package downloadcheck

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/downloadresult"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/helperpod"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

func newTarget() Target {
	return Target{
		Owner:   metav1.OwnerReference{Kind: "RestoreJob", Name: "r", UID: "1"},
		Cluster: &etcdv1alpha2.EtcdCluster{Namespace: "a", Name: "etcd"},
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

	pod := (&Checker{Image: "controller"}).newPod(target, specifiedMemberPod(target))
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
	checker := &Checker{Client: fakeClient, Reader: deps.Uncached{Reader: fakeClient}, Image: "controller"}

	result, err := checker.Start(t.Context(), newTarget())
	require.NoError(t, err)
	require.Equal(t, downloadresult.Incomplete, result.Outcome)
	pod, err := checker.Pod(t.Context(), "a", "1")
	require.NoError(t, err)
	require.Nil(t, pod)
}

func TestOnlyAReportedResultCounts(t *testing.T) {
	created := time.Unix(1000, 0)
	endedWith := func(message string) *corev1.Pod {
		pod := &corev1.Pod{CreationTimestamp: metav1.NewTime(created)}
		pod.Status.Phase = corev1.PodSucceeded
		pod.Status.ContainerStatuses = []corev1.ContainerStatus{{
			Name:  containerName,
			State: corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{Message: message}},
		}}
		return pod
	}

	require.Equal(t, downloadresult.Passed, ResultOf(endedWith(`{"outcome":"Passed"}`), created.Add(time.Hour)).Outcome)
	for _, message := range []string{"", "panic", "{}", `{"outcome":"NotRun"}`} {
		require.Equal(t, downloadresult.Incomplete, ResultOf(endedWith(message), created).Outcome, message)
	}

	pending := &corev1.Pod{CreationTimestamp: metav1.NewTime(created)}
	require.Nil(t, ResultOf(pending, created.Add(Limit)))
	require.Equal(t, downloadresult.Incomplete, ResultOf(pending, created.Add(Limit+time.Second)).Outcome)
}

// fakeAdmission simulates an allow-list of registries, and after it the chart's policy.
func fakeAdmission(ctx context.Context, c client.WithWatch, o client.Object, opts ...client.CreateOption) error {
	deny := func(cause string) error {
		return apierrors.NewForbidden(corev1.Resource("pods"), o.GetName(), errors.New(cause))
	}
	container := o.(*corev1.Pod).Spec.Containers[0]
	if container.Image != "controller" {
		return deny("the registry is not allowed")
	}
	if container.Args[0] != Command {
		return deny("ValidatingAdmissionPolicy '" + helperpod.Policy + "' denied request")
	}
	return c.Create(ctx, o, opts...)
}

func newChecker(existing ...client.Object) *Checker {
	admission := interceptor.Funcs{Create: fakeAdmission}
	fakeClient := fake.NewClientBuilder().WithObjects(existing...).WithInterceptorFuncs(admission).Build()
	return &Checker{Client: fakeClient, Reader: deps.Uncached{Reader: fakeClient}, Image: "controller"}
}

func startPod(t *testing.T, checker *Checker) *corev1.Pod {
	t.Helper()
	result, err := checker.Start(t.Context(), newTarget())
	require.NoError(t, err)
	require.Nil(t, result)
	pod, err := checker.Pod(t.Context(), "a", "1")
	require.NoError(t, err)
	require.NotNil(t, pod)
	return pod
}

func TestThePodStartsUnderAnAllowListOfRegistriesAndIsAdopted(t *testing.T) {
	checker := newChecker()
	require.Equal(t, startPod(t, checker), startPod(t, checker))
}

func TestOnlyExistingPullSecretsAreAdded(t *testing.T) {
	checker := newChecker(&corev1.Secret{Namespace: "a", Name: "copied"})
	checker.PullSecrets = []string{"missing", "copied"}
	require.Equal(t, []corev1.LocalObjectReference{{Name: "copied"}}, startPod(t, checker).Spec.ImagePullSecrets)
}

func TestThePodJoinsAMemberWhoseAntiAffinitySelectsIt(t *testing.T) {
	ofCluster := map[string]string{etcdv1alpha2.LabelCluster: "etcd"}
	member := func(node string, ready corev1.ConditionStatus, repelled map[string]string) *corev1.Pod {
		pod := &corev1.Pod{Namespace: "a", Name: "on-" + node, Labels: ofCluster}
		pod.Spec.NodeName = node
		pod.Spec.Affinity = &corev1.Affinity{PodAntiAffinity: &corev1.PodAntiAffinity{
			RequiredDuringSchedulingIgnoredDuringExecution: []corev1.PodAffinityTerm{
				{LabelSelector: &metav1.LabelSelector{MatchLabels: repelled}},
			},
		}}
		pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: ready}}
		return pod
	}
	nodeBeside := func(members ...client.Object) string { return startPod(t, newChecker(members...)).Spec.NodeName }

	require.Equal(t, "b", nodeBeside(
		member("a", corev1.ConditionFalse, ofCluster),
		member("b", corev1.ConditionTrue, ofCluster),
		member("c", corev1.ConditionFalse, ofCluster),
	))
	require.Equal(t, "a", nodeBeside(member("a", corev1.ConditionFalse, ofCluster)))
	require.Empty(t, nodeBeside(member("a", corev1.ConditionTrue, map[string]string{"app.kubernetes.io/name": "etcd"})))
}

func TestAPodThatHasOnlyTheNameIsNeitherTrustedNorDeleted(t *testing.T) {
	for name, change := range map[string]func(*corev1.Pod){
		"no cluster label": func(pod *corev1.Pod) { delete(pod.Labels, etcdv1alpha2.LabelCluster) },
		"no check label":   func(pod *corev1.Pod) { delete(pod.Labels, backupsv1alpha1.LabelDownloadCheck) },
		"no owner":         func(pod *corev1.Pod) { pod.OwnerReferences = nil },
	} {
		t.Run(name, func(t *testing.T) {
			foreign := newChecker().newPod(newTarget(), &corev1.Pod{})
			change(foreign)
			checker := newChecker(foreign)

			result, err := checker.Start(t.Context(), newTarget())
			require.NoError(t, err)
			require.NotNil(t, result)
			require.Equal(t, downloadresult.Incomplete, result.Outcome)

			require.NoError(t, checker.Delete(t.Context(), "a", "1"))
			require.NoError(t, checker.Reader.Get(t.Context(), client.ObjectKeyFromObject(foreign), foreign))
		})
	}
}

func TestASlowStartLeavesTheContainerItsTime(t *testing.T) {
	created := time.Unix(1000, 0)
	started := created.Add(Limit - time.Second)
	pod := &corev1.Pod{CreationTimestamp: metav1.NewTime(created)}
	pod.Status.ContainerStatuses = []corev1.ContainerStatus{{
		Name:  containerName,
		State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{StartedAt: metav1.NewTime(started)}},
	}}

	require.Nil(t, ResultOf(pod, started.Add(Limit)))
	require.Equal(t, downloadresult.Incomplete, ResultOf(pod, started.Add(Limit+time.Second)).Outcome)
}

func TestAnOutdatedPodHasAResultOnlyIfItsDeletionIsStuck(t *testing.T) {
	deleted := time.Unix(1000, 0)
	pod := &corev1.Pod{}
	require.Nil(t, ResultOfOutdated(pod, deleted))

	pod.DeletionTimestamp = new(metav1.NewTime(deleted))
	require.Nil(t, ResultOfOutdated(pod, deleted.Add(Limit)))
	require.Equal(t, downloadresult.Incomplete, ResultOfOutdated(pod, deleted.Add(Limit+time.Second)).Outcome)
}
