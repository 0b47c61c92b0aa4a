package memberhealth

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/cozy-etcd/cozy-etcd/controller/api"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps/depstest"
	"github.com/cozy-etcd/cozy-etcd/tests/builder"
)

var (
	now     = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	request = ctrl.Request{Namespace: "tenant", Name: "etcd"}
)

// A state changes a ready voter. Its EtcdMember still says Ready, as it does until the operator notices.
type state func(*members.Member)

func healthy(*members.Member) {}

func withoutPod(m *members.Member) { m.Pod = nil }

func unready(restarts int32, since time.Duration) state {
	return func(m *members.Member) {
		m.Pod.Status.Conditions[0].Status = corev1.ConditionFalse
		m.Pod.Status.Conditions[0].LastTransitionTime = metav1.NewTime(now.Add(-since))
		m.Pod.Status.ContainerStatuses = []corev1.ContainerStatus{{Name: "etcd", RestartCount: restarts}}
	}
}

var crashing = unready(5, time.Hour)

// deleted is a member that the operator's finalizer holds.
func deleted(s state) state {
	return func(m *members.Member) {
		s(m)
		m.DeletionTimestamp = &metav1.Time{Time: now}
		m.Finalizers = []string{"example.com/operator"}
	}
}

// newAPI has a cluster with one member for each state, named etcd-0 and so on.
func newAPI(status etcdv1alpha2.EtcdClusterStatus, states ...state) client.WithWatch {
	cluster := builder.Cluster("tenant", "etcd").WithUID("cluster").Build()
	cluster.Status = status
	b := fake.NewClientBuilder().WithScheme(api.NewScheme()).WithStatusSubresource(cluster).WithObjects(cluster)
	for i, change := range states {
		name := fmt.Sprint("etcd-", i)
		m := members.Member{EtcdMember: builder.Member(cluster, name).WithUID(types.UID(name)).Voter().Ready().Build()}
		m.Status.MemberID = name
		m.Pod = &corev1.Pod{Namespace: m.Namespace, Name: name, Labels: m.Labels}
		m.Pod.OwnerReferences = []metav1.OwnerReference{
			*metav1.NewControllerRef(m, etcdv1alpha2.GroupVersion.WithKind("EtcdMember")),
		}
		m.Pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
		change(&m)
		b.WithObjects(m.EtcdMember)
		if m.Pod != nil {
			b.WithObjects(m.Pod)
		}
	}
	return b.Build()
}

func newMemberGuard(c client.Client) *MemberGuard {
	return &MemberGuard{Common: depstest.New(c, nil, func() time.Time { return now })}
}

func clusterIn(t *testing.T, c client.Client) *etcdv1alpha2.EtcdCluster {
	t.Helper()
	cluster := &etcdv1alpha2.EtcdCluster{}
	require.NoError(t, c.Get(t.Context(), request.NamespacedName, cluster))
	return cluster
}

func TestReadyMembersIsLoweredAndNeverRaised(t *testing.T) {
	for name, c := range map[string]struct {
		states         []state
		reported, want int32
		recheck        bool
	}{
		"all crash":                {[]state{crashing, crashing, crashing}, 3, 0, true},
		"the only member crashes":  {[]state{unready(0, 0)}, 1, 0, true},
		"one of three crashes":     {[]state{healthy, crashing, healthy}, 3, 2, true},
		"two have no Pod":          {[]state{healthy, withoutPod, withoutPod}, 3, 1, false},
		"a deleted member serves":  {[]state{healthy, deleted(healthy), crashing}, 2, 2, true},
		"a deleted member is down": {[]state{healthy, deleted(withoutPod), crashing}, 2, 1, true},
		"no ready member stays":    {[]state{deleted(healthy), deleted(healthy), crashing}, 2, 0, true},
		"all are ready":            {[]state{healthy, healthy, healthy}, 3, 3, false},
		"all are ready again":      {[]state{healthy, healthy, healthy}, 0, 0, false},
	} {
		t.Run(name, func(t *testing.T) {
			fakeAPI := newAPI(etcdv1alpha2.EtcdClusterStatus{ReadyMembers: c.reported}, c.states...)
			before := clusterIn(t, fakeAPI)
			result, err := newMemberGuard(fakeAPI).Reconcile(t.Context(), request)
			require.NoError(t, err)
			after := clusterIn(t, fakeAPI)
			require.Equal(t, c.want, after.Status.ReadyMembers)
			require.Equal(t, c.want == c.reported, before.ResourceVersion == after.ResourceVersion)
			require.Equal(t, c.recheck, result.RequeueAfter > 0)
		})
	}
}

func TestNewerStatusIsNotOverwritten(t *testing.T) {
	fakeAPI := newAPI(etcdv1alpha2.EtcdClusterStatus{ReadyMembers: 3}, healthy, healthy, crashing)
	r := newMemberGuard(fakeAPI)
	r.Uncached = deps.Uncached{Reader: interceptor.NewClient(fakeAPI, interceptor.Funcs{
		List: func(ctx context.Context, c client.WithWatch, list client.ObjectList, options ...client.ListOption) error {
			cluster := clusterIn(t, c)
			cluster.Status.ReadyMembers = 1
			require.NoError(t, c.Status().Update(ctx, cluster))
			return c.List(ctx, list, options...)
		},
	})}
	_, err := r.Reconcile(t.Context(), request)
	require.True(t, apierrors.IsConflict(err), "%v", err)
	require.EqualValues(t, 1, clusterIn(t, fakeAPI).Status.ReadyMembers)
}
