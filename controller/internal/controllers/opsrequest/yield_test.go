package opsrequest

import (
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/lock"
)

func lockIsFree(s *Observed)     { s.Lock = lock.Verdict{} }
func backupRuns(s *Observed)     { s.Lock = lock.Verdict{BlockedBy: "a BackupJob holds the lock"} }
func requestDeleted(s *Observed) { s.Deleting = true }
func superseded(s *Observed)     { s.SupersededBy = "later" }

func newPodStuck(_ *Observed, m *Member) {
	m.Pod = "4"
	m.Healthy = false
	m.Stuck = true
}

func stuckScaleUp() Observed {
	s := with(started(), scalingTo(5))
	s.Members = append(s.Members, Member{Name: "d", Stuck: true, WaitingFor: "no node fits"})
	return s
}

func slowExpansion() Observed {
	s := started()
	s.Now = s.Started.Add(usualExpansionTime)
	s.Concurrent = true
	s.Online = true
	s.Members = []Member{{Name: "a", Healthy: true, WaitingFor: "its volume is being expanded"}}
	return s
}

func toReplicas(n int32) func(*opsv1alpha1.EtcdOpsRequestSpec) {
	return func(spec *opsv1alpha1.EtcdOpsRequestSpec) {
		spec.HorizontalScaling = &opsv1alpha1.HorizontalScalingSpec{Replicas: n}
	}
}

// scalingUpWithoutANode returns a cluster of three members, and a fourth that fits no node.
func scalingUpWithoutANode(t *testing.T) *fakeCluster {
	f := newFakeCluster(t, 3)
	f.mutatePod = func(pod *corev1.Pod) { pod.Status = unschedulable() }
	f.request("1-up", opsv1alpha1.HorizontalScaling, toReplicas(5))
	key := client.ObjectKey{Namespace: tenant, Name: "1-up"}
	for range 20 {
		_, err := f.controller.Reconcile(t.Context(), ctrl.Request{NamespacedName: key})
		require.NoError(t, err)
		f.step()
	}
	require.Len(t, f.members(), 4)
	return f
}

func TestAStuckScaleUpReleasesTheLockButKeepsItsClaim(t *testing.T) {
	f := scalingUpWithoutANode(t)

	etcdLock, err := f.controller.Locks.Get(t.Context(), tenant, "etcd")
	require.NoError(t, err)
	require.Nil(t, etcdLock.Holder)

	claims, err := lock.StartedRequestClaims(t.Context(), f.store, tenant, "etcd")
	require.NoError(t, err)
	restore := lock.Claim{Kind: "RestoreJob", UID: "restore"}
	require.Contains(t, lock.Evaluate(restore, nil, false, claims).BlockedBy, "1-up")
}

func TestALaterScalingRemovesTheMemberThatCannotStart(t *testing.T) {
	f := scalingUpWithoutANode(t)

	f.request("2-down", opsv1alpha1.HorizontalScaling, toReplicas(3))

	message := f.requirePhases(opsv1alpha1.Failed, opsv1alpha1.Successful)
	require.Contains(t, message, `superseded by EtcdOpsRequest "2-down"`)
	require.Len(t, f.members(), 3)
}

func TestAnExpansionIsDeniedUnlessAllVolumesFitTheQuota(t *testing.T) {
	f := newFakeCluster(t, 3)
	quota := &corev1.ResourceQuota{Namespace: tenant, Name: "storage"}
	quota.Status.Hard = corev1.ResourceList{corev1.ResourceRequestsStorage: resource.MustParse("20Gi")}
	f.must(f.store.Create(t.Context(), quota))
	f.edit(func(spec *etcdv1alpha2.EtcdClusterSpec) { spec.Storage.Size = resource.MustParse("8Gi") })

	f.request("r", opsv1alpha1.VolumeExpansion)

	require.Regexp(t, "allows 20Gi.*need 24Gi.*StorageMigration", f.requirePhases(opsv1alpha1.Denied))
}
