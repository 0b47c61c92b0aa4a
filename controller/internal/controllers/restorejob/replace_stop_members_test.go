package restorejob

import (
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/tests/crash/points"
)

// No kubelet confirms that the Pods have stopped, as if their node had just died.
func TestOldMembersGetAShortGracePeriodAndAreAwaited(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupWithoutSafety("again")
	pods := f.scheduleMembers()
	bystander := f.createUnownedCopy(pods[0], "snapshot")

	f.runUntilReason("again", backupsv1alpha1.ReasonWaitingForDeletion)
	require.Equal(t, []int64{2, 2, 2}, f.gracePeriods(pods...))
	require.Empty(t, f.gracePeriods(bystander))

	f.releaseMembers(pods)
	for range 3 {
		_, err := f.reconcileOnce("again")
		require.NoError(t, err)
	}
	require.Nil(t, f.cluster())
	require.Contains(t, f.job("again").Status.Message, "Pod "+pods[0].Name)

	f.confirmStopped(pods...)
	require.Equal(t, phaseSucceeded, f.finish("again").Status.Phase)
}

func TestOldMembersAreLeftToTheGarbageCollector(t *testing.T) {
	t.Parallel()
	for name, prepare := range map[string]func(*fixture){
		"the volumes are kept": func(f *fixture) {
			f.setOptions("again", map[string]any{"keepOldVolumes": "1h"})
		},
		"the deletion of Pods is refused": func(f *fixture) { f.forbidWrite("delete Pod") },
		"the controller is killed": func(f *fixture) {
			f.killAt = points.Point{Write: "delete EtcdCluster", Nth: 1}
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t)
			f.setupSingleMember("again")
			pods := f.scheduleMembers()
			prepare(f)

			f.runUntilReason("again", backupsv1alpha1.ReasonWaitingForDeletion)
			f.releaseMembers(pods)
			f.await(func() bool { return len(f.gracePeriods(pods...)) > 0 })
			require.Equal(t, []int64{corev1.DefaultTerminationGracePeriodSeconds}, f.gracePeriods(pods...))

			f.confirmStopped(pods...)
			require.Equal(t, phaseSucceeded, f.finish("again").Status.Phase)
		})
	}
}

func TestMembersKeepRunningWhileTheirClusterExists(t *testing.T) {
	t.Parallel()
	for name, prepare := range map[string]func(*fixture){
		"its deletion is refused": func(f *fixture) { f.forbidWrite("delete EtcdCluster") },
		"it has a finalizer":      func(f *fixture) { f.patchCluster(`{"metadata":{"finalizers":["tests/hold"]}}`) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t)
			f.setupSingleMember("again")
			pods := f.scheduleMembers()
			prepare(f)

			f.run("again", func(job *backupsv1alpha1.RestoreJob) bool {
				refused := strings.Contains(job.Status.Message, errForbiddenWrite.Error())
				return refused || count(f.writes, "delete EtcdCluster") > 0
			})
			require.Empty(t, f.gracePeriods(pods...))
		})
	}
}

func TestNewPodWithTheNameOfAnOldMemberIsNotStopped(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupSingleMember("again")
	old := f.scheduleMembers()[0]
	f.failWrite = func(name string, _ client.Object) error {
		if name == "delete EtcdCluster" {
			f.confirmStopped(old)
			f.createUnownedCopy(old, old.Name)
		}
		return nil
	}
	f.runUntilReason("again", backupsv1alpha1.ReasonWaitingForDeletion)
	require.Empty(t, f.gracePeriods(old))
}

func TestRollbackStopsTheFailedMemberWithAShortGracePeriod(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupSingleMember("again")
	f.failSeed(false)
	f.run("again", func(job *backupsv1alpha1.RestoreJob) bool { return condition(job, "RolledBack") != "" })
	pods := f.scheduleMembers()

	f.run("again", func(*backupsv1alpha1.RestoreJob) bool { return f.cluster() == nil })
	require.Equal(t, []int64{2}, f.gracePeriods(pods...))

	f.releaseMembers(pods)
	f.confirmStopped(pods...)
	require.Equal(t, "True/"+backupsv1alpha1.ReasonRolledBack, condition(f.finish("again"), "RolledBack"))
}

var errForbiddenWrite = errors.New("the test forbids this write")

func (f *fixture) forbidWrite(write string) {
	f.failWrite = func(name string, o client.Object) error {
		if name != write {
			return nil
		}
		return apierrors.NewForbidden(schema.GroupResource{}, o.GetName(), errForbiddenWrite)
	}
}

// scheduleMembers binds the members' Pods to a node. Like the real operator, it gives each member a finalizer,
// which keeps the garbage collector from the Pod until releaseMembers.
func (f *fixture) scheduleMembers() []corev1.Pod {
	ctx := f.t.Context()
	pods := &corev1.PodList{}
	require.NoError(f.t, f.admin.List(ctx, pods, client.InNamespace(f.ns)))
	require.NotEmpty(f.t, pods.Items)
	for _, pod := range pods.Items {
		binding := &corev1.Binding{Target: corev1.ObjectReference{Name: f.ns}}
		binding.Name = pod.Name
		require.NoError(f.t, f.admin.SubResource("binding").Create(ctx, &pod, binding))
		f.patchMemberOf(pod, `{"metadata":{"finalizers":["tests/operator"]}}`)
	}
	return pods.Items
}

func (f *fixture) releaseMembers(pods []corev1.Pod) {
	for _, pod := range pods {
		f.patchMemberOf(pod, `{"metadata":{"finalizers":null}}`)
	}
}

func (f *fixture) patchMemberOf(pod corev1.Pod, patch string) {
	member := &etcdv1alpha2.EtcdMember{Namespace: f.ns, Name: pod.Name}
	require.NoError(f.t, f.admin.Patch(f.t.Context(), member, client.RawPatch(types.MergePatchType, []byte(patch))))
}

// createUnownedCopy creates a scheduled Pod that has a member's labels, but belongs to no member.
func (f *fixture) createUnownedCopy(member corev1.Pod, name string) corev1.Pod {
	pod := corev1.Pod{Name: name, Labels: member.Labels, Spec: member.Spec}
	pod.Spec.NodeName = f.ns
	f.create(&pod)
	return pod
}

// gracePeriods returns the grace periods of those Pods that are terminating. All the Pods must exist.
func (f *fixture) gracePeriods(pods ...corev1.Pod) (seconds []int64) {
	for _, pod := range pods {
		current := &corev1.Pod{}
		require.True(f.t, f.ops.get(pod.Name, current), "Pod %s is gone", pod.Name)
		if current.DeletionGracePeriodSeconds != nil {
			seconds = append(seconds, *current.DeletionGracePeriodSeconds)
		}
	}
	return seconds
}

// confirmStopped removes Pods, as the kubelet does when their containers have ended.
func (f *fixture) confirmStopped(pods ...corev1.Pod) {
	for _, pod := range pods {
		require.NoError(f.t, f.admin.Delete(f.t.Context(), &pod, client.GracePeriodSeconds(0)))
	}
}
