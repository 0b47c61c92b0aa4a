package opsrequest

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
)

const (
	largeFile = 1200 << 20
	largeData = 942 << 20
)

var (
	requestKey    = client.ObjectKey{Namespace: tenant, Name: "r"}
	budgetRefusal = apierrors.NewTooManyRequests("Cannot evict pod as it would violate the pod's disruption budget.", 0)
	// restartedFirst is the history of a Defragment that restarts three members. The last one is the leader.
	restartedFirst = []string{
		"stop etcd-01", "defragment etcd-01",
		"stop etcd-02", "defragment etcd-02",
		"stop etcd-03", "defragment etcd-03",
	}
)

// largeCluster returns members with 942 MiB and changes: Automatic, and a request to defragment them.
func largeCluster(t *testing.T, replicas int32) *fakeCluster {
	f := newFakeCluster(t, replicas)
	f.fill(largeFile, largeData)
	f.setChanges(opsv1alpha1.ChangesAutomatic)
	f.setOperator(corev1.ConditionTrue)
	f.defragTakes = 2 * time.Second
	f.defragBlocksStatus = true
	f.request("r", opsv1alpha1.Defragment, func(s *opsv1alpha1.EtcdOpsRequestSpec) { s.AllowDowntime = true })
	return f
}

func (f *fakeCluster) setChanges(policy string) {
	c := f.cluster()
	metav1.SetMetaDataAnnotation(&c.ObjectMeta, opsv1alpha1.AnnotationChanges, policy)
	f.must(f.store.Update(f.Context(), c))
}

// after calls do once, at the first write of the controller that follows this entry of the history.
func (f *fakeCluster) after(entry string, do func()) {
	f.once(func(string, bool) bool { return slices.Contains(f.history, entry) }, func(string) { do() })
}

// All members together take longer than spec.timeout.
func TestALargeMemberIsRestartedBeforeItIsDefragmented(t *testing.T) {
	for version, blocksStatus := range map[string]bool{"3.5": false, "3.6": true} {
		t.Run(version, func(t *testing.T) {
			f := largeCluster(t, 3)
			f.defragTakes = requestTimeout / 2
			f.defragBlocksStatus = blocksStatus

			message := f.requirePhases(opsv1alpha1.Successful)

			require.Equal(t, restartedFirst, f.history)
			require.Equal(t, "3 of 3 members were defragmented", message)
		})
	}
}

func TestADefragmentationSaysWhyItRestartsNothing(t *testing.T) {
	denial := apierrors.NewForbidden(corev1.Resource("pods"), affected, errors.New("a policy denied it"))
	for cause, arrange := range map[string]func(*fakeCluster){
		"at most 128 MiB":  func(f *fakeCluster) { f.fill(largeFile, 128<<20) },
		"is not Automatic": func(f *fakeCluster) { f.setChanges(opsv1alpha1.ChangesManual) },
		"is Memory": func(f *fakeCluster) {
			f.edit(func(s *etcdv1alpha2.EtcdClusterSpec) { s.Storage.Medium = etcdv1alpha2.StorageMediumMemory })
		},
		"NOSPACE":            func(f *fakeCluster) { f.fill(2<<30, 200<<20); f.raise("NOSPACE", affected) },
		"is cordoned":        func(f *fakeCluster) { f.pin("etcd-03"); f.cordon(f.pod("etcd-03").Spec.NodeName, true) },
		"is being deleted":   func(f *fakeCluster) { f.deleteClaim("etcd-03") },
		"a policy denied it": func(f *fakeCluster) { f.evictionError = denial },
		"disruption budget":  func(f *fakeCluster) { f.evictionError = budgetRefusal },
	} {
		t.Run(cause, func(t *testing.T) {
			f := largeCluster(t, 3)
			arrange(f)

			require.Regexp(t, "clients pause.*No member is restarted.*"+cause, f.requirePhases(opsv1alpha1.Successful))

			require.Equal(t, []string{"defragment etcd-01", "defragment etcd-02", "defragment etcd-03"}, f.history)
		})
	}
	t.Run("one member", func(t *testing.T) {
		f := largeCluster(t, 1)
		require.Contains(t, f.requirePhases(opsv1alpha1.Successful), "fewer than three members")
		require.Equal(t, []string{"defragment etcd-01"}, f.history)
	})
}

func TestADefragmentationWaitsForABudgetThatLags(t *testing.T) {
	f := largeCluster(t, 3)
	f.evictionError = budgetRefusal
	for range 6 {
		_, err := f.controller.Reconcile(t.Context(), ctrl.Request{NamespacedName: requestKey})
		require.NoError(t, err)
		f.step()
	}
	f.evictionError = nil

	f.requirePhases(opsv1alpha1.Successful)

	require.Equal(t, restartedFirst, f.history)
}

func TestACallThatMissesTheRestartedMemberIsRepeated(t *testing.T) {
	f := largeCluster(t, 3)
	f.defragCallsLost = 1

	f.requirePhases(opsv1alpha1.Successful)

	require.Equal(t, restartedFirst, f.history)
}

func TestADefragmentationKeepsItsDecisionAndItsOrder(t *testing.T) {
	for name, change := range map[string]func(*fakeCluster){
		"changes becomes Manual": func(f *fakeCluster) { f.setChanges(opsv1alpha1.ChangesManual) },
		"the data shrinks":       func(f *fakeCluster) { f.fill(largeFile, 1<<20) },
		"another member is down": func(f *fakeCluster) { f.downUntil["etcd-02"] = f.now.Add(10 * time.Second) },
		"the member is elected":  func(f *fakeCluster) { f.once(f.isBack, func(m string) { f.leader = m }) },
	} {
		t.Run(name, func(t *testing.T) {
			f := largeCluster(t, 3)
			f.after("stop etcd-01", func() { change(f) })

			f.requirePhases(opsv1alpha1.Successful)

			require.Equal(t, restartedFirst[:2], f.history[:2])
			require.ElementsMatch(t, restartedFirst, f.history)
		})
	}
}

func (f *fakeCluster) isBack(member string, restarting bool) bool {
	return member == affected && !restarting && f.responds(member)
}

func TestNoSpaceEndsTheRestartsOfADefragmentation(t *testing.T) {
	f := largeCluster(t, 3)
	f.fill(2<<30, 200<<20)
	f.after("defragment etcd-01", func() { f.raise("NOSPACE", "etcd-02") })

	f.requirePhases(opsv1alpha1.Successful)

	require.Subset(t, f.history, []string{"defragment etcd-02", "defragment etcd-03"})
	require.NotContains(t, f.history, "stop etcd-02")
	require.NotContains(t, f.history, "stop etcd-03")
}

func TestALaterObstacleStopsADefragmentationThatRestarts(t *testing.T) {
	f := largeCluster(t, 3)
	f.after("defragment etcd-01", func() { f.deleteClaim("etcd-02") })

	require.Contains(t, f.requirePhases(opsv1alpha1.Failed), "data-etcd-02 is being deleted")

	require.Equal(t, restartedFirst[:2], f.history)
}

// The fake fails the test if a member is taken down during a defragmentation.
func TestNoMemberIsEvictedWhileAnotherClientDefragments(t *testing.T) {
	for _, busy := range []string{affected, "etcd-02"} {
		for _, blocksStatus := range []bool{false, true} {
			f := largeCluster(t, 3)
			f.defragBlocksStatus = blocksStatus
			f.once(func(_ string, restarting bool) bool { return restarting }, func(string) {
				f.database(busy).busyUntil = f.now.Add(5 * time.Second)
			})

			f.requirePhases(opsv1alpha1.Successful)

			require.ElementsMatch(t, restartedFirst, f.history)
		}
	}
}

// DISTURB=all kills the controller at every write instead of every fourth.
func TestADefragmentationRestartsEachMemberOnceWhereverTheControllerIsKilled(t *testing.T) {
	stride := 4
	if os.Getenv("DISTURB") != "" {
		stride = 1
	}
	baseline := largeCluster(t, 3)
	baseline.requirePhases(opsv1alpha1.Successful)
	for write := 1; write <= baseline.writes; write += stride {
		t.Run(fmt.Sprint("killed at ", write), func(t *testing.T) {
			f := largeCluster(t, 3)
			f.killAt = write

			f.requirePhases(opsv1alpha1.Successful)

			require.Equal(t, restartedFirst, f.history)
		})
	}
}

func TestADeletedDefragmentationOnlyCompletesItsRestart(t *testing.T) {
	f := largeCluster(t, 3)
	f.after("stop etcd-01", func() {
		f.must(f.store.Delete(t.Context(), &opsv1alpha1.EtcdOpsRequest{
			Namespace: tenant, Name: "r",
		}))
	})

	require.Empty(t, f.await())

	require.Equal(t, restartedFirst[:1], f.history)
	f.requireHealthy()
}

func TestTheProposalOfADefragmentationSaysWhatClientsSee(t *testing.T) {
	for policy, want := range map[string]string{"Automatic": "restart each first", "Manual": "clients pause"} {
		f := largeCluster(t, 3)
		f.setChanges(policy)
		r := &opsv1alpha1.EtcdOpsRequest{}
		f.must(f.store.Get(t.Context(), requestKey, r))
		r.Labels = map[string]string{opsv1alpha1.LabelEdited: "etcd"}
		f.must(f.store.Update(t.Context(), r))

		_, err := f.controller.Reconcile(t.Context(), ctrl.Request{NamespacedName: requestKey})

		require.NoError(t, err)
		f.must(f.store.Get(t.Context(), requestKey, r))
		require.Contains(t, r.Status.Message, want)
	}
}
