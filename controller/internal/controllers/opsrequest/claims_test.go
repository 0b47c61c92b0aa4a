package opsrequest

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
)

// deleteClaim leaves a member's claim Terminating, as Kubernetes does while a Pod uses it.
func (f *fakeCluster) deleteClaim(member string) {
	claim := &corev1.PersistentVolumeClaim{}
	f.must(f.store.Get(f.Context(), client.ObjectKey{Namespace: tenant, Name: "data-" + member}, claim))
	claim.Finalizers = []string{"kubernetes.io/pvc-protection"}
	f.must(f.store.Update(f.Context(), claim))
	f.must(f.store.Delete(f.Context(), claim))
}

func TestARollingUpdateWaitsUntilMembersWithTerminatingClaimsAreReplaced(t *testing.T) {
	f := newFakeCluster(t, 3)
	original := f.members()
	for _, m := range original {
		f.deleteClaim(m.Name)
	}

	for _, m := range original {
		before := f.disrupted
		require.Contains(t, f.expect("ClaimTerminating", opsv1alpha1.Restart), "is being deleted")
		require.Equal(t, before, f.disrupted)
		f.expect(succeeded, opsv1alpha1.ReplaceMember, member(m.Name))
	}
	f.expect(succeeded, opsv1alpha1.Restart)
}

func TestAllowDowntimeDoesNotDeleteTheOnlyVolume(t *testing.T) {
	f := newFakeCluster(t, 1)
	allowDowntime(f)
	f.deleteClaim(affected)

	f.expect("ClaimTerminating", opsv1alpha1.VerticalScaling)

	require.Zero(t, f.disrupted)
}

func TestAClaimThatIsDeletedJustBeforeTheEvictionKeepsItsPod(t *testing.T) {
	f := moreMemory(t)
	f.once(func(_ string, inProgress bool) bool { return inProgress }, f.deleteClaim)

	require.Contains(t, f.requirePhases(opsv1alpha1.Failed), "data-etcd-01 is being deleted")

	require.Zero(t, f.disrupted)
}

func TestARollbackKeepsAPodWhoseClaimIsBeingDeleted(t *testing.T) {
	f := moreMemory(t)
	f.neverStarts = func(pod *corev1.Pod) bool { return memoryOf(pod) == "1Gi" }
	hasNewPod := func(member string, _ bool) bool { return f.pod(member) != nil && f.neverStarts(f.pod(member)) }
	f.once(hasNewPod, f.deleteClaim)

	require.Contains(t, f.requirePhases(opsv1alpha1.Failed), "Its Pod still has the new values")

	require.Equal(t, 1, f.disrupted, "only the original Pod was evicted")
}

func TestAnEndedPodIsRestartedAlthoughItsClaimIsBeingDeleted(t *testing.T) {
	f := newFakeCluster(t, 3)
	f.setStatus(affected, corev1.PodStatus{Phase: corev1.PodSucceeded})
	f.deleteClaim(affected)

	f.expect(succeeded, opsv1alpha1.Restart)
}

// reconcileTimes reconciles one request, and advances the clock after each reconcile.
func (f *fakeCluster) reconcileTimes(name string, times int) {
	for range times {
		_, err := f.controller.Reconcile(f.Context(), ctrl.Request{Namespace: tenant, Name: name})
		f.must(err)
		f.step()
	}
}

func TestABlockedRestartLetsBackupsAndReplacementsGoFirst(t *testing.T) {
	for name, when := range map[string]func(f *fakeCluster, member string, inProgress bool) bool{
		"between two members": func(f *fakeCluster, member string, _ bool) bool { return f.pod(member) == nil },
		"before an eviction": func(_ *fakeCluster, member string, inProgress bool) bool {
			return member == "etcd-02" && inProgress
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFakeCluster(t, 3)
			patient := func(s *opsv1alpha1.EtcdOpsRequestSpec) { s.Timeout.Duration = 10 * time.Minute }
			f.request("1-restart", opsv1alpha1.Restart, patient)
			f.once(func(member string, inProgress bool) bool { return when(f, member, inProgress) }, func(string) {
				f.deleteClaim("etcd-02")
				f.deleteClaim("etcd-03")
			})
			f.reconcileTimes("1-restart", 40)

			etcdLock, err := f.controller.Locks.Get(t.Context(), tenant, "etcd")
			require.NoError(t, err)
			require.Nil(t, etcdLock.Holder, "a backup can take the lock")

			f.request("2-queued", opsv1alpha1.Compact)
			f.step()
			f.request("3-replace", opsv1alpha1.ReplaceMember, member("etcd-02"))
			f.request("4-replace", opsv1alpha1.ReplaceMember, member("etcd-03"))

			f.requirePhases(opsv1alpha1.Successful, opsv1alpha1.Successful, opsv1alpha1.Successful, opsv1alpha1.Successful)
			require.ElementsMatch(t, []string{"etcd-02", "etcd-03"}, f.removed)
			f.requireHealthy()
		})
	}
}
