package memberhealth

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/events"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/cozy-etcd/cozy-etcd/controller/api"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/rolloutdiff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps/depstest"
	"github.com/cozy-etcd/cozy-etcd/tests/builder"
)

// objectsOf builds a cluster with one member per phase. The members' status still says Ready, as it does before the operator notices.
func objectsOf(phases []corev1.PodPhase, edit func(rolloutdiff.Member)) []client.Object {
	ownedBy := func(m rolloutdiff.Member, name string) metav1.ObjectMeta {
		owner := metav1.NewControllerRef(m.EtcdMember, etcdv1alpha2.GroupVersion.WithKind("EtcdMember"))
		return metav1.ObjectMeta{
			Namespace:         m.Namespace,
			Name:              name,
			UID:               types.UID("owned-" + name),
			Labels:            map[string]string{etcdv1alpha2.LabelCluster: "etcd"},
			CreationTimestamp: metav1.NewTime(now.Add(-time.Hour)),
			OwnerReferences:   []metav1.OwnerReference{*owner},
		}
	}
	cluster := builder.Cluster("tenant", "etcd").WithUID("cluster").Build()
	objects := []client.Object{cluster}
	for i, phase := range phases {
		name := fmt.Sprint("etcd-", i)
		m := rolloutdiff.MemberOf(builder.Member(cluster, name).WithUID(types.UID(name)).Voter().Ready().Build(), nil)
		m.Pod = &corev1.Pod{ObjectMeta: ownedBy(m, m.Name), Status: corev1.PodStatus{Phase: phase}}
		m.Claim = &corev1.PersistentVolumeClaim{ObjectMeta: ownedBy(m, "data-"+m.Name)}
		m.Status.PodUID = string(m.Pod.UID)
		edit(m)
		objects = append(objects, m.EtcdMember, m.Pod, m.Claim)
	}
	return objects
}

func TestEndedPodsAreDeletedUnlessDataWouldBeLost(t *testing.T) {
	all := []corev1.PodPhase{corev1.PodSucceeded, corev1.PodFailed, corev1.PodFailed}
	one := []corev1.PodPhase{corev1.PodFailed, corev1.PodRunning, corev1.PodPending, corev1.PodRunning, corev1.PodRunning}
	two := []corev1.PodPhase{corev1.PodFailed, corev1.PodFailed, corev1.PodRunning}
	onDisk := func(rolloutdiff.Member) {}
	inMemory := func(m rolloutdiff.Member) { m.Spec.Storage.Medium = etcdv1alpha2.StorageMediumMemory }
	for name, c := range map[string]struct {
		phases  []corev1.PodPhase
		edit    func(rolloutdiff.Member)
		left    int
		event   string
		recheck bool
	}{
		"all have ended":            {all, onDisk, 0, ReasonEndedPodDeleted, false},
		"one has ended":             {one, onDisk, 4, ReasonEndedPodDeleted, false},
		"in memory, with quorum":    {one, inMemory, 4, ReasonEndedPodDeleted, false},
		"in memory, without quorum": {two, inMemory, 3, "ready voters: 1 of 3", true},
		"in memory, not recorded":   {one, func(m rolloutdiff.Member) { inMemory(m); m.Status.PodUID = "" }, 5, "not recorded", true},
		"claims being deleted": {all, func(m rolloutdiff.Member) {
			m.Claim.DeletionTimestamp = &metav1.Time{Time: now}
			m.Claim.Finalizers = []string{"kubernetes.io/pvc-protection"}
		}, 3, "data-etcd-0 is being deleted", true},
		"just created":        {all, func(m rolloutdiff.Member) { m.Pod.CreationTimestamp.Time = now }, 3, "", true},
		"owned by other kind": {all, func(m rolloutdiff.Member) { m.Pod.OwnerReferences[0].UID = "job" }, 3, "", false},
	} {
		t.Run(name, func(t *testing.T) {
			fakeAPI := fake.NewClientBuilder().WithScheme(api.NewScheme()).WithObjects(objectsOf(c.phases, c.edit)...).Build()
			recorder := events.NewFakeRecorder(10)
			r := &EndedPods{Common: depstest.New(fakeAPI, recorder, func() time.Time { return now })}
			recheck := false
			for i := range c.phases {
				result, err := r.Reconcile(t.Context(), ctrl.Request{
					Namespace: "tenant", Name: fmt.Sprint("etcd-", i),
				})
				require.NoError(t, err)
				recheck = recheck || result.RequeueAfter > 0
			}
			pods := &corev1.PodList{}
			require.NoError(t, fakeAPI.List(t.Context(), pods))
			require.Len(t, pods.Items, c.left)
			require.Equal(t, c.recheck, recheck)
			close(recorder.Events)
			require.Contains(t, <-recorder.Events, c.event)
		})
	}
}
