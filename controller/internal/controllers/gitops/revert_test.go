package gitops

import (
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
)

func resizeTo(size string) func(*gitopsv1alpha1.Etcd) {
	return func(e *gitopsv1alpha1.Etcd) { e.Spec.Storage.Size = resource.MustParse(size) }
}

func storageQuota(size string) *corev1.ResourceQuota {
	quota := &corev1.ResourceQuota{Namespace: etcdKey.Namespace, Name: "storage"}
	quota.Status.Hard = corev1.ResourceList{corev1.ResourceRequestsStorage: resource.MustParse(size)}
	return quota
}

func TestASizeAboveTheQuotaIsNotWrittenAndCanBeReverted(t *testing.T) {
	p := running(t, newEtcd(3, nil))
	require.NoError(t, p.Create(t.Context(), storageQuota("18Gi")))

	ready := p.commit(resizeTo("7Gi"))
	require.Equal(t, gitopsv1alpha1.ReasonSpecRefused, ready.Reason)
	require.Regexp(t, "7Gi does not fit.*allows 18Gi", ready.Message)
	require.Equal(t, gitopsv1alpha1.ReasonCurrent, p.commit(resizeTo("4Gi")).Reason)

	p.commit(resizeTo("6Gi"))
	require.Equal(t, "6Gi", p.cluster().Spec.Storage.Size.String())
	require.Contains(t, p.commit(resizeTo("4Gi")).Message, "StorageMigration")
}

func TestAClusterIsNotCreatedWithASizeAboveTheQuota(t *testing.T) {
	p := newFakePlatform(t, newEtcd(3, nil), storageQuota("10Gi"))
	require.Equal(t, gitopsv1alpha1.ReasonSpecRefused, p.settle().Reason)

	p.commit(resizeTo("2Gi"))
	require.Equal(t, "2Gi", p.cluster().Spec.Storage.Size.String())
	require.Contains(t, p.commit(resizeTo("1Gi")).Message, "delete etcdcluster etcd", "it has never started")
}

func TestARevertEndsAScalingThatHasStarted(t *testing.T) {
	p := running(t, newEtcd(1, nil))
	p.commit(scaleTo(3))
	scaleUp := p.requests()[0]
	scaleUp.Annotations[opsv1alpha1.AnnotationApproved] = "true"
	require.NoError(t, p.Update(t.Context(), &scaleUp))
	scaleUp.Status.StartedAt = new(metav1.Now())
	require.NoError(t, p.Status().Update(t.Context(), &scaleUp))
	cluster := p.cluster()
	cluster.Spec.Replicas = new(int32(3))
	require.NoError(t, p.Update(t.Context(), cluster))

	p.commit(func(e *gitopsv1alpha1.Etcd) { e.Spec.Affinity = &corev1.Affinity{} })
	require.Equal(t, scaleUp.UID, p.requests()[0].UID, "another change leaves the scaling alone")

	p.commit(scaleTo(1))
	requests := p.requests()
	require.Len(t, requests, 1)
	require.EqualValues(t, 1, requests[0].Spec.HorizontalScaling.Replicas)
}

func TestAScaleDownGoesBeforeARolloutThatWaitsForAStuckMember(t *testing.T) {
	p := running(t, newEtcd(5, nil))
	pod := &corev1.Pod{}
	require.NoError(t, p.Get(t.Context(), client.ObjectKey{Namespace: etcdKey.Namespace, Name: "etcd-4"}, pod))
	pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodScheduled, Reason: corev1.PodReasonUnschedulable}}
	require.NoError(t, p.Status().Update(t.Context(), pod))
	p.commit(func(e *gitopsv1alpha1.Etcd) { e.Spec.Resources.Limits = memory("1Gi") })

	p.commit(scaleTo(3))

	require.EqualValues(t, 3, *p.cluster().Spec.Replicas)
	require.Empty(t, p.requests(), "a request would wait for votes that the operator has not recorded")
}
