package autoscaler

import (
	"context"
	"crypto/tls"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/events"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/cozy-etcd/cozy-etcd/controller/api"
	autoscalingv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/autoscaling/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/specdiff"
)

var etcdKey = types.NamespacedName{Namespace: "tenant", Name: "etcd"}

// fakePlatform runs the reconciler against a fake API server and one fake member, which reports metrics but no alarms. The etcd has the
// sizes of idle.
type fakePlatform struct {
	*testing.T
	client.Client
	reconciler *Reconciler
	now        time.Time
	usage      etcd.Usage
	liveLists  int
}

type noStatus struct{ etcd.Dialer }

func (noStatus) Dial(etcd.Target) (etcd.Reader, error) { return nil, errors.New("connection refused") }

func named(name string, owner client.Object, kind string) metav1.ObjectMeta {
	m := metav1.ObjectMeta{
		Namespace: etcdKey.Namespace, Name: name, UID: types.UID(name + kind), Labels: map[string]string{etcdv1alpha2.LabelCluster: etcdKey.Name},
	}
	if owner != nil {
		m.OwnerReferences = []metav1.OwnerReference{*metav1.NewControllerRef(owner, etcdv1alpha2.GroupVersion.WithKind(kind))}
	}
	return m
}

func newAutoscaler(name string) *autoscalingv1alpha1.EtcdAutoscaler {
	return &autoscalingv1alpha1.EtcdAutoscaler{ObjectMeta: named(name, nil, ""), Spec: autoscalingv1alpha1.EtcdAutoscalerSpec{
		EtcdRef: corev1.LocalObjectReference{Name: etcdKey.Name},
		Storage: &autoscalingv1alpha1.StorageSpec{MaxSize: *quantity(20480 * mi), MaxQuota: *quantity(8192 * mi), Threshold: 80, Step: 50},
		Compute: &autoscalingv1alpha1.ComputeSpec{
			MaxMemory: *quantity(4096 * mi), Threshold: 80, Step: 50, Cooldown: &metav1.Duration{Duration: 10 * time.Minute},
		},
	}}
}

func newFakePlatform(t *testing.T, more ...client.Object) *fakePlatform {
	spec := etcdv1alpha2.EtcdClusterSpec{
		Storage:   etcdv1alpha2.StorageSpec{Size: *quantity(3072 * mi), StorageClassName: new("fast")},
		Options:   &etcdv1alpha2.EtcdOptions{QuotaBackendBytes: new(int64(1024 * mi))},
		Resources: corev1.ResourceRequirements{Limits: corev1.ResourceList{corev1.ResourceMemory: *quantity(512 * mi)}},
	}
	cluster := &etcdv1alpha2.EtcdCluster{ObjectMeta: named("etcd", nil, ""), Spec: spec}
	cluster.Status.ClusterID = "1"
	member := &etcdv1alpha2.EtcdMember{ObjectMeta: named("etcd-0", cluster, "EtcdCluster")}
	pod := &corev1.Pod{ObjectMeta: named("etcd-0", member, "EtcdMember")}
	pod.Spec.Containers = []corev1.Container{{Name: "etcd", Resources: spec.Resources}}
	claim := &corev1.PersistentVolumeClaim{ObjectMeta: named("data", member, "EtcdMember")}
	claim.Spec.StorageClassName, claim.Status.Capacity = new("fast"), corev1.ResourceList{corev1.ResourceStorage: spec.Storage.Size}
	c := fake.NewClientBuilder().WithScheme(api.NewScheme()).WithStatusSubresource(&autoscalingv1alpha1.EtcdAutoscaler{}).WithObjects(more...).
		WithObjects(cluster, member, pod, claim, newAutoscaler("etcd"), &gitopsv1alpha1.Etcd{ObjectMeta: named("etcd", nil, ""), Spec: spec},
			&storagev1.StorageClass{ObjectMeta: metav1.ObjectMeta{Name: "fast"}, AllowVolumeExpansion: new(true)}).Build()
	p := &fakePlatform{T: t, Client: c, now: time.Now(), usage: etcd.Usage{DBSize: 100 * mi, DBInUse: 100 * mi, Quota: 1024 * mi, Memory: mi}}
	p.restart()
	return p
}

// restart replaces the reconciler with one that remembers nothing.
func (p *fakePlatform) restart() {
	live := interceptor.NewClient(p.Client.(client.WithWatch), interceptor.Funcs{
		List: func(ctx context.Context, c client.WithWatch, list client.ObjectList, opts ...client.ListOption) error {
			p.liveLists++
			return c.List(ctx, list, opts...)
		},
	})
	plaintext := func(context.Context, *unstructured.Unstructured) (*tls.Config, error) { return nil, nil }
	p.reconciler = &Reconciler{
		Client: p.Client, Reader: live, Events: &events.FakeRecorder{}, Now: func() time.Time { return p.now },
		Members: &members.Connector{Reader: live, Dialer: noStatus{}, TLS: plaintext},
		Usage:   func(context.Context, etcd.Target) (etcd.Usage, error) { return p.usage, nil },
	}
}

// settle reconciles three times, half a minute apart.
func (p *fakePlatform) settle() *autoscalingv1alpha1.EtcdAutoscaler {
	p.Helper()
	for range 3 {
		p.now = p.now.Add(30 * time.Second)
		_, err := p.reconciler.Reconcile(p.Context(), ctrl.Request{NamespacedName: etcdKey})
		require.NoError(p, err)
	}
	a := &autoscalingv1alpha1.EtcdAutoscaler{}
	require.NoError(p, p.Get(p.Context(), etcdKey, a))
	return a
}

func edit[O client.Object](p *fakePlatform, o O, name string, change func(O)) {
	p.Helper()
	require.NoError(p, p.Get(p.Context(), client.ObjectKey{Namespace: o.GetNamespace(), Name: name}, o))
	change(o)
	require.NoError(p, p.Update(p.Context(), o))
}

func (p *fakePlatform) editEtcd(change func(*gitopsv1alpha1.Etcd)) {
	edit(p, &gitopsv1alpha1.Etcd{ObjectMeta: named("etcd", nil, "")}, "etcd", change)
}

func (p *fakePlatform) oomKill() {
	pod := &corev1.Pod{}
	require.NoError(p, p.Get(p.Context(), client.ObjectKey{Namespace: etcdKey.Namespace, Name: "etcd-0"}, pod))
	pod.Status.ContainerStatuses = []corev1.ContainerStatus{{Name: "etcd", LastTerminationState: corev1.ContainerState{
		Terminated: &corev1.ContainerStateTerminated{Reason: "OOMKilled", FinishedAt: metav1.NewTime(p.now)},
	}}}
	require.NoError(p, p.Status().Update(p.Context(), pod))
}

func reasonOf(a *autoscalingv1alpha1.EtcdAutoscaler, condition string) string {
	if c := meta.FindStatusCondition(a.Status.Conditions, condition); c != nil {
		return c.Reason
	}
	return ""
}

func TestAnEtcdWithoutPressureCostsNoWritesAndNoLists(t *testing.T) {
	p := newFakePlatform(t)
	first, lists := p.settle(), p.liveLists
	require.Equal(t, "Watching", reasonOf(first, "Ready"))
	p.usage.DBSize, p.usage.Memory = p.usage.DBSize+mi, 200*mi
	require.Equal(t, first.ResourceVersion, p.settle().ResourceVersion)
	require.Equal(t, lists, p.liveLists)
	p.restart()
	require.Equal(t, first.ResourceVersion, p.settle().ResourceVersion)
}

func TestOneOOMKillRaisesMemoryOnceAndAFailedRolloutWithdrawsIt(t *testing.T) {
	p := newFakePlatform(t)
	p.settle()
	p.oomKill()
	require.Equal(t, "768Mi", p.settle().Status.Memory.String())
	p.restart()
	p.now = p.now.Add(20 * time.Minute)
	require.Equal(t, "768Mi", p.settle().Status.Memory.String())

	p.editEtcd(func(e *gitopsv1alpha1.Etcd) {
		e.Status.Conditions = []metav1.Condition{{Type: "Ready", Reason: "RequestFailed"}}
	})
	a := p.settle()
	require.Equal(t, "512Mi", a.Status.Memory.String())
	require.Equal(t, "RolloutFailed", a.Shortages()[0].Reason)
	p.editEtcd(func(e *gitopsv1alpha1.Etcd) { e.Status.Conditions = nil })
	p.now = p.now.Add(10 * time.Minute)
	require.Equal(t, "768Mi", p.settle().Status.Memory.String())
}

func TestComputeIsRefusedBesideAVerticalPodAutoscaler(t *testing.T) {
	p := newFakePlatform(t)
	p.usage.Memory = 410 * mi
	require.Equal(t, "768Mi", p.settle().Status.Memory.String())

	vpa := &unstructured.Unstructured{Object: map[string]any{
		"metadata": map[string]any{"namespace": "tenant", "name": "vpa"},
		"spec":     map[string]any{"targetRef": map[string]any{"kind": "EtcdCluster", "name": "etcd"}},
	}}
	vpa.SetGroupVersionKind(specdiff.AutoscalerKind)
	p = newFakePlatform(t, vpa)
	p.usage.Memory = 410 * mi
	a := p.settle()
	require.Nil(t, a.Status.Memory)
	require.Equal(t, "OwnedByVPA", reasonOf(a, "MemoryLimited"))
	require.Equal(t, "1Gi", a.Status.Quota.String())
}

func TestAVolumeThatCannotGrowIsNotAskedTo(t *testing.T) {
	for reason, prevent := range map[string]func(*fakePlatform){
		"NotExpandable": func(p *fakePlatform) {
			edit(p, &storagev1.StorageClass{}, "fast", func(c *storagev1.StorageClass) { c.AllowVolumeExpansion = nil })
		},
		"NamespaceLimit": func(p *fakePlatform) {
			limits := &corev1.LimitRange{ObjectMeta: named("limits", nil, "")}
			limits.Spec.Limits = []corev1.LimitRangeItem{
				{Type: corev1.LimitTypePersistentVolumeClaim, Max: corev1.ResourceList{corev1.ResourceStorage: *quantity(3072 * mi)}},
			}
			require.NoError(p, p.Create(p.Context(), limits))
		},
	} {
		p := newFakePlatform(t)
		prevent(p)
		p.usage.DBSize, p.usage.DBInUse = 900*mi, 900*mi
		require.Equal(t, "1344Mi", p.settle().Status.Quota.String(), reason)
		p.restart()
		p.usage = etcd.Usage{DBSize: 1100 * mi, DBInUse: 1100 * mi, Quota: 1344 * mi}
		a := p.settle()
		require.Equal(t, "3Gi", a.Status.Size.String(), reason)
		require.Equal(t, reason, a.Shortages()[0].Reason)
		require.Equal(t, a.ResourceVersion, p.settle().ResourceVersion, "a lasting shortage is written once")
	}
}

func TestADefragmentationFollowsThePolicyForChanges(t *testing.T) {
	for policy, approved := range map[string]string{"": "true", "Manual": ""} {
		p := newFakePlatform(t)
		p.editEtcd(func(e *gitopsv1alpha1.Etcd) { e.Annotations = map[string]string{opsv1alpha1.AnnotationChanges: policy} })
		p.usage.DBSize = 900 * mi
		require.Equal(t, "1Gi", p.settle().Status.Quota.String())
		requests := &opsv1alpha1.EtcdOpsRequestList{}
		require.NoError(t, p.List(t.Context(), requests))
		require.Len(t, requests.Items, 1)
		require.True(t, requests.Items[0].AwaitsWord())
		require.Equal(t, approved, requests.Items[0].Annotations[opsv1alpha1.AnnotationAutoApprove])

		p.usage.DBInUse = 900 * mi
		require.Equal(t, "1696Mi", p.settle().Status.Quota.String())
		require.NoError(t, p.List(t.Context(), requests))
		require.Equal(t, policy == "Manual", len(requests.Items) == 0, "a proposal that would no longer help is deleted")
	}
}

func TestOnlyTheOldestAutoscalerOfAnEtcdApplies(t *testing.T) {
	a := newFakePlatform(t, newAutoscaler("earlier")).settle()
	require.Equal(t, "AutoscalerRefused", reasonOf(a, "Stalled"))
	require.Nil(t, a.Status.Size)
}
