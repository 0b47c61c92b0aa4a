package rollout

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps/depstest"
	"github.com/cozy-etcd/cozy-etcd/tests/builder"
)

// platform is a fake API server with minimal objects. The test itself ends the requests.
type platform struct {
	*testing.T
	client.Client
	*Reconciler
	writes int
	now    time.Time
	edited map[string]time.Time // the last write to each cluster's spec
}

func newPlatform(t *testing.T) *platform {
	p := &platform{T: t, now: time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC), edited: map[string]time.Time{}}
	scheme := runtime.NewScheme()
	for _, add := range []func(*runtime.Scheme) error{corev1.AddToScheme, etcdv1alpha2.AddToScheme, opsv1alpha1.AddToScheme} {
		require.NoError(t, add(scheme))
	}
	vpa := schema.GroupVersion{Group: "autoscaling.k8s.io", Version: "v1"}
	scheme.AddKnownTypeWithName(vpa.WithKind("VerticalPodAutoscaler"), &unstructured.Unstructured{})
	scheme.AddKnownTypeWithName(vpa.WithKind("VerticalPodAutoscalerList"), &unstructured.UnstructuredList{})
	uid := 0
	p.Client = fake.NewClientBuilder().WithScheme(scheme).WithStatusSubresource(&opsv1alpha1.EtcdOpsRequest{},
		&etcdv1alpha2.EtcdCluster{}).WithInterceptorFuncs(interceptor.Funcs{
		Create: func(ctx context.Context, c client.WithWatch, o client.Object, opts ...client.CreateOption) error {
			if slices.Contains(opts, client.CreateOption(client.DryRunAll)) { // no write
				return nil
			}
			uid++
			p.writes++
			o.SetUID(types.UID(fmt.Sprint("uid-", uid)))
			o.SetCreationTimestamp(metav1.Time{Time: p.now})
			return c.Create(ctx, o, opts...)
		},
		Get: func(ctx context.Context, c client.WithWatch, key client.ObjectKey, o client.Object, opts ...client.GetOption) error {
			err := c.Get(ctx, key, o, opts...)
			if at, edited := p.edited[key.Name]; edited {
				o.SetManagedFields([]metav1.ManagedFieldsEntry{
					{Manager: "helm", Time: &metav1.Time{Time: at}, FieldsV1: metav1.NewFieldsV1(`{"f:spec":{"f:version":{}}}`)},
					{Manager: "operator", Subresource: "status", Time: &metav1.Time{Time: p.now}, FieldsV1: metav1.NewFieldsV1(`{"f:status":{}}`)},
				})
			}
			return err
		},
		Patch: func(ctx context.Context, c client.WithWatch, o client.Object, patch client.Patch, opts ...client.PatchOption) error {
			p.writes++
			return c.Patch(ctx, o, patch, opts...)
		},
		Delete: func(ctx context.Context, c client.WithWatch, o client.Object, opts ...client.DeleteOption) error {
			p.writes++
			return c.Delete(ctx, o, opts...)
		},
	}).Build()
	p.Reconciler = &Reconciler{Common: depstest.New(p.Client, nil, func() time.Time { return p.now }), MaxChanging: DefaultMaxChanging}
	return p
}

// namespaceOf puts the clusters "a" and "a.2" into the namespace "a".
func namespaceOf(cluster string) string {
	namespace, _, _ := strings.Cut(cluster, ".")
	return namespace
}

func keyOf(cluster string) types.NamespacedName {
	return types.NamespacedName{Namespace: namespaceOf(cluster), Name: cluster}
}

// cluster creates a cluster with one member, and an edit of its spec that has not reached that member.
func (p *platform) cluster(name, mode string, edit func(*etcdv1alpha2.EtcdClusterSpec)) *etcdv1alpha2.EtcdCluster {
	c := builder.Cluster(namespaceOf(name), name).WithClusterID("1").Build()
	c.Annotations = map[string]string{opsv1alpha1.AnnotationChanges: mode}
	c.Spec.Resources.Limits = corev1.ResourceList{corev1.ResourceMemory: resource.MustParse("512Mi")}
	meta.SetStatusCondition(&c.Status.Conditions, metav1.Condition{
		Type: etcdv1alpha2.ConditionAvailable, Status: metav1.ConditionTrue, Reason: etcdv1alpha2.ReasonQuorumHealthy,
	})
	m := &etcdv1alpha2.EtcdMember{Name: name + "-a"}
	m.Spec.Version = c.Spec.Version
	m.Spec.Resources = c.Spec.Resources
	edit(&c.Spec)
	require.NoError(p, p.Create(p.Context(), c))
	p.addMember(c, m)
	return c
}

// addMember creates a ready voter and its Pod.
func (p *platform) addMember(c *etcdv1alpha2.EtcdCluster, m *etcdv1alpha2.EtcdMember) {
	m.Namespace = c.Namespace
	m.Labels = map[string]string{etcdv1alpha2.LabelCluster: c.Name}
	m.OwnerReferences = []metav1.OwnerReference{*metav1.NewControllerRef(c, etcdv1alpha2.GroupVersion.WithKind("EtcdCluster"))}
	m.Status.IsVoter = true
	m.Status.Conditions = []metav1.Condition{{Type: etcdv1alpha2.ConditionReady, Status: metav1.ConditionTrue}}
	require.NoError(p, p.Create(p.Context(), m))
	require.NoError(p, p.Create(p.Context(), &corev1.Pod{
		Namespace: m.Namespace, Name: m.Name, Labels: m.Labels,
		OwnerReferences: []metav1.OwnerReference{*metav1.NewControllerRef(m, etcdv1alpha2.GroupVersion.WithKind("EtcdMember"))}}))
}

// update changes the object of that name.
func update[O client.Object](p *platform, cluster, name string, o O, edit func(O)) {
	p.Helper()
	require.NoError(p, p.Get(p.Context(), types.NamespacedName{Namespace: namespaceOf(cluster), Name: name}, o))
	edit(o)
	edited := o.DeepCopyObject().(client.Object)
	require.NoError(p, p.Update(p.Context(), o))
	edited.SetResourceVersion(o.GetResourceVersion())
	require.NoError(p, client.IgnoreNotFound(p.Status().Update(p.Context(), edited))) // the fake has no such subresource for members
}

func (p *platform) reconcileCluster(name string) {
	_, err := p.Reconcile(p.Context(), ctrl.Request{NamespacedName: keyOf(name)})
	require.NoError(p, err)
}

func (p *platform) requests() []opsv1alpha1.EtcdOpsRequest {
	list := &opsv1alpha1.EtcdOpsRequestList{}
	require.NoError(p, p.List(p.Context(), list))
	return list.Items
}

// approved returns the approved requests that have not ended.
func (p *platform) approved() (active []opsv1alpha1.EtcdOpsRequest) {
	for _, r := range p.requests() {
		if !r.AwaitsApproval() && !r.Status.Phase.Terminal() {
			active = append(active, r)
		}
	}
	return active
}

func (p *platform) end(r opsv1alpha1.EtcdOpsRequest, phase opsv1alpha1.Phase) {
	r.Status.Phase = phase
	r.Status.CompletedAt = &metav1.Time{Time: p.now}
	require.NoError(p, p.Status().Update(p.Context(), &r))
}

func editAll(spec *etcdv1alpha2.EtcdClusterSpec) {
	spec.Version = "3.6.16"
	spec.Resources.Limits = corev1.ResourceList{corev1.ResourceMemory: resource.MustParse("1Gi")}
	spec.Options = &etcdv1alpha2.EtcdOptions{QuotaBackendBytes: ptr.To[int64](1 << 30)}
}

func TestEditsAreProposedAndWithdrawn(t *testing.T) {
	p := newPlatform(t)
	c := p.cluster("etcd", "", editAll)
	p.reconcileCluster("etcd")
	require.Len(t, p.requests(), 3)
	require.Empty(t, p.approved(), "none is approved")
	require.NoError(t, p.Get(t.Context(), client.ObjectKeyFromObject(c), c))
	c.Spec.Version = "3.6.11"
	require.NoError(t, p.Update(t.Context(), c))
	p.reconcileCluster("etcd")
	require.Len(t, p.requests(), 2, "the version was reverted")
	require.NoError(t, p.Get(t.Context(), client.ObjectKeyFromObject(c), c))
	c.Annotations[opsv1alpha1.AnnotationChanges] = opsv1alpha1.ChangesOff
	require.NoError(t, p.Update(t.Context(), c))
	p.reconcileCluster("etcd")
	require.Empty(t, p.requests())
}

// A denied request blocks no other and is retried later. A failed one blocks those after it.
func TestEditsAreApprovedInOrder(t *testing.T) {
	p := newPlatform(t)
	p.cluster("etcd", opsv1alpha1.ChangesAutomatic, editAll)
	next := func(what opsv1alpha1.Type) opsv1alpha1.EtcdOpsRequest {
		t.Helper()
		p.reconcileCluster("etcd")
		p.reconcileCluster("etcd")
		active := p.approved()
		require.Len(t, active, 1)
		require.Equal(t, what, active[0].Spec.Type)
		return active[0]
	}
	p.end(next(opsv1alpha1.VerticalScaling), opsv1alpha1.Denied)
	p.end(next(opsv1alpha1.Reconfigure), opsv1alpha1.Failed)
	p.reconcileCluster("etcd")
	require.Empty(t, p.approved(), "the version waits until a user has handled the failed request")
	p.now = p.now.Add(deniedRetry)
	p.reconcileCluster("etcd")
	next(opsv1alpha1.VerticalScaling)
}

func TestARequestBehindAFailedOneSaysWhyItWaits(t *testing.T) {
	p := newPlatform(t)
	p.cluster("etcd", opsv1alpha1.ChangesAutomatic, editAll)
	approval := func() *metav1.Condition {
		p.reconcileCluster("etcd")
		p.reconcileCluster("etcd")
		all := p.requests()
		last := slices.IndexFunc(all, func(r opsv1alpha1.EtcdOpsRequest) bool { return r.Spec.Type == opsv1alpha1.UpdateVersion })
		return meta.FindStatusCondition(all[last].Status.Conditions, "AutoApproved")
	}
	require.Equal(t, metav1.ConditionTrue, approval().Status)
	failed := p.approved()[0]
	p.end(failed, opsv1alpha1.Failed)
	c := approval()
	require.NotNil(t, c)
	require.Equal(t, ReasonEarlierRequestFailed, c.Reason)
	require.Contains(t, c.Message, failed.Name)

	require.NoError(t, p.Delete(t.Context(), &failed))
	require.Equal(t, metav1.ConditionTrue, approval().Status)
	require.Len(t, p.approved(), 1)
}

// At installation, many clusters have old edits. They are approved a few at a time, newest first, in whatever order they are reconciled.
func TestOldEditsAreApprovedLast(t *testing.T) {
	p := newPlatform(t)
	const clusters = 30
	var newestFirst []string
	for i := range clusters {
		name := fmt.Sprintf("etcd-%02d", i*7%clusters)
		newestFirst = append(newestFirst, name)
		p.edited[name] = p.now.Add(-time.Duration(i+1) * time.Hour)
		p.cluster(name, opsv1alpha1.ChangesAutomatic, func(s *etcdv1alpha2.EtcdClusterSpec) { s.Version = "3.6.16" })
	}
	for i := range clusters {
		p.reconcileCluster(fmt.Sprintf("etcd-%02d", i))
	}
	for _, next := range p.queue.first(p.MaxChanging) { // their requeue
		p.reconcileCluster(next.Name)
	}
	var order []string
	for active := p.approved(); len(active) > 0; active = p.approved() {
		require.LessOrEqual(t, len(active), p.MaxChanging)
		for _, r := range active {
			if !slices.Contains(order, r.Spec.ClusterRef.Name) {
				order = append(order, r.Spec.ClusterRef.Name)
			}
		}
		one := active[0]
		m := &etcdv1alpha2.EtcdMember{}
		require.NoError(t, p.Get(t.Context(), types.NamespacedName{Namespace: one.Namespace, Name: one.Spec.ClusterRef.Name + "-a"}, m))
		m.Spec.Version = "3.6.16"
		require.NoError(t, p.Update(t.Context(), m))
		p.end(one, opsv1alpha1.Successful)
		one.Status.Phase = opsv1alpha1.Successful
		for _, affected := range p.affectedClusters(t.Context(), &one) {
			p.reconcileCluster(affected.Name)
		}
	}
	require.ElementsMatch(t, newestFirst[:p.MaxChanging], order[:p.MaxChanging])
	require.Equal(t, newestFirst[p.MaxChanging:], order[p.MaxChanging:])
}

// An upgrade that touches all clusters does not make the edits that were proposed earlier any newer.
func TestAnEditIsAsOldAsItsProposal(t *testing.T) {
	u := etcdv1alpha2.WholeCluster()
	day := func(n int) *metav1.Time { return &metav1.Time{Time: time.Date(2026, 3, n, 0, 0, 0, 0, time.UTC)} }
	u.SetManagedFields([]metav1.ManagedFieldsEntry{
		{Time: day(3), FieldsV1: metav1.NewFieldsV1(`{"f:spec":{}}`)}, {Time: day(4), FieldsV1: metav1.NewFieldsV1(`{"f:spec":{}}`)},
		{Time: day(9), FieldsV1: metav1.NewFieldsV1(`{"f:metadata":{}}`)}, {
			Time: day(9), Subresource: "scale", FieldsV1: metav1.NewFieldsV1(`{"f:spec":{}}`),
		},
	})
	for created, want := range map[int]int{2: 2, 8: 4} {
		require.Equal(t, want, editTime(u,
			&opsv1alpha1.EtcdOpsRequest{CreationTimestamp: *day(created)}).UTC().Day())
	}
}

func TestEquivalentValuesCreateNoRequests(t *testing.T) {
	p := newPlatform(t)
	p.cluster("etcd", opsv1alpha1.ChangesAutomatic, func(s *etcdv1alpha2.EtcdClusterSpec) {
		s.Resources = corev1.ResourceRequirements{
			Limits:   corev1.ResourceList{corev1.ResourceMemory: resource.MustParse("0.5Gi")},
			Requests: corev1.ResourceList{corev1.ResourceMemory: resource.MustParse("536870912")},
		}
		s.Options = &etcdv1alpha2.EtcdOptions{QuotaBackendBytes: ptr.To[int64](0), AutoCompactionMode: "periodic", AutoCompactionRetention: "0"}
	})
	before := p.writes
	for range 50 {
		p.reconcileCluster("etcd")
	}
	require.Equal(t, before, p.writes)
	require.Empty(t, p.requests())
}
