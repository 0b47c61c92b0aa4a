package opsrequest

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/apimachinery/pkg/types"
	clienttesting "k8s.io/client-go/testing"
	"k8s.io/client-go/tools/events"
	"k8s.io/utils/ptr"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	"github.com/cozy-etcd/cozy-etcd/controller/api"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/quorum"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/preflight"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/lock"
)

const (
	tenant = "tenant"
	// tick is the time between two looks of everybody, and comesUp what a member takes to be ready.
	tick    = 500 * time.Millisecond
	comesUp = 2 * time.Second
	// patience of the requests, and how long one may take by the clock that is played.
	patience = time.Minute
	atMost   = 20 * time.Minute
)

// played is a double of the world around requests: an API server that holds objects, the etcd-operator, and etcd. The clock is played, too.
type played struct {
	etcd.Dialer // nil: methods that the fake does not override must not be called
	*testing.T
	store      client.WithWatch // for everybody but the controller
	controller *Reconciler
	now        time.Time
	made       int
	leader     string
	away       map[string]time.Time // until when a member answers nobody, though its Pod is there
	never      func(*corev1.Pod) bool
	admits     func(*corev1.Pod)             // a webhook; it may be nil
	refuses    error                         // what etcd answers to everything but the question for its status
	former     *etcdv1alpha2.EtcdClusterSpec // before the edit

	incidents

	writes int // of the controller
	killAt int
	absent time.Duration // until the next controller comes
	dead   bool
	onto   func(write int)
}

var errKilled = errors.New("the controller is dead")

func newPlayed(t *testing.T, objects ...client.Object) *played {
	t.Helper()
	p := &played{T: t, now: noon, away: map[string]time.Time{}, never: func(*corev1.Pod) bool { return false }, onto: func(int) {}}
	scheme := api.NewScheme()
	p.store = fake.NewClientBuilder().WithScheme(scheme).WithObjectTracker(clienttesting.NewObjectTracker(scheme, serializer.NewCodecFactory(scheme).UniversalDecoder())).
		WithStatusSubresource(&opsv1alpha1.EtcdOpsRequest{}, &etcdv1alpha2.EtcdCluster{}, &etcdv1alpha2.EtcdMember{}, &corev1.PersistentVolumeClaim{}).
		WithObjects(objects...).Build()
	return p
}

func play(t *testing.T, replicas int32) *played {
	t.Helper()
	p := newPlayed(t)
	c := &etcdv1alpha2.EtcdCluster{ObjectMeta: metav1.ObjectMeta{Namespace: tenant, Name: "etcd", UID: "cluster"}, Status: etcdv1alpha2.EtcdClusterStatus{ClusterID: "1"}}
	c.Spec = etcdv1alpha2.EtcdClusterSpec{Version: "3.6.11", Replicas: &replicas, Resources: limits("512Mi"), Storage: etcdv1alpha2.StorageSpec{Size: resource.MustParse("4Gi")}}
	p.do(p.store.Create(p.Context(), c))
	p.do(p.store.Create(p.Context(), &storagev1.StorageClass{ObjectMeta: metav1.ObjectMeta{Name: "grows"}, AllowVolumeExpansion: ptr.To(true)}))
	p.addNodes()
	for range replicas {
		p.make(c)
	}
	for range 2 * int(comesUp/tick) {
		p.operate()
	}
	p.restart()
	return p
}

func (p *played) do(err error) {
	p.Helper()
	require.NoError(p, err)
}

func limits(memory string) corev1.ResourceRequirements {
	return corev1.ResourceRequirements{Limits: corev1.ResourceList{corev1.ResourceMemory: resource.MustParse(memory)}}
}

// restart begins a controller that remembers nothing.
func (p *played) restart() {
	p.dead = false
	c := interceptor.NewClient(p.store, p.between())
	now := func() time.Time { return p.now }
	ask := &members.Asker{Reader: c, Dialer: p, TLS: func(context.Context, *unstructured.Unstructured) (*tls.Config, error) { return nil, nil }}
	p.controller = &Reconciler{
		Dependencies: handler.Dependencies{Client: c, Reader: c, Ask: ask, Dialer: p, Preflight: &preflight.Checks{Reader: c}},
		Locks:        &lock.Store{Client: c, Leases: c, Live: c, Now: now}, Events: &events.FakeRecorder{}, Now: now,
	}
}

// between counts the controller's writes, and lets nothing through once it is dead. It is killed after a write, and before it hears of that.
func (p *played) between() interceptor.Funcs {
	write := func(err error) error {
		if err != nil {
			return err
		}
		p.writes++
		p.onto(p.writes)
		if p.dead = p.writes == p.killAt; p.dead {
			return errKilled
		}
		return nil
	}
	alive := func(do func() error) error {
		if p.dead {
			return errKilled
		}
		return do()
	}
	return interceptor.Funcs{
		Get: func(ctx context.Context, c client.WithWatch, key client.ObjectKey, o client.Object, opts ...client.GetOption) error {
			return alive(func() error { return c.Get(ctx, key, o, opts...) })
		},
		List: func(ctx context.Context, c client.WithWatch, list client.ObjectList, opts ...client.ListOption) error {
			return alive(func() error { return c.List(ctx, list, opts...) })
		},
		Create: func(ctx context.Context, c client.WithWatch, o client.Object, opts ...client.CreateOption) error {
			return alive(func() error { return write(c.Create(ctx, o, opts...)) })
		},
		Update: func(ctx context.Context, c client.WithWatch, o client.Object, opts ...client.UpdateOption) error {
			return alive(func() error { return write(c.Update(ctx, o, opts...)) })
		},
		Patch: func(ctx context.Context, c client.WithWatch, o client.Object, patch client.Patch, opts ...client.PatchOption) error {
			return alive(func() error { return write(c.Patch(ctx, o, patch, opts...)) })
		},
		Delete: func(ctx context.Context, c client.WithWatch, o client.Object, opts ...client.DeleteOption) error {
			return alive(func() error {
				if err := p.protects(o); err != nil {
					return err
				}
				p.spares(o)
				return write(c.Delete(ctx, o, opts...))
			})
		},
		SubResourceCreate: func(ctx context.Context, c client.Client, name string, o, sub client.Object, opts ...client.SubResourceCreateOption) error {
			return alive(func() error {
				if err := p.budget(o.GetName()); err != nil {
					return err
				}
				p.spares(o)
				return write(c.SubResource(name).Create(ctx, o, sub, opts...))
			})
		},
		SubResourcePatch: func(ctx context.Context, c client.Client, name string, o client.Object, patch client.Patch, opts ...client.SubResourcePatchOption) error {
			return alive(func() error { return write(c.SubResource(name).Patch(ctx, o, patch, opts...)) })
		},
	}
}

// spares fails where the controller takes a member away that the quorum needs.
func (p *played) spares(o client.Object) {
	p.Helper()
	all, healthy := p.members(), 0
	for _, m := range all {
		if m.Name != o.GetName() && p.answers(m.Name) {
			healthy++
		}
	}
	p.disrupted++
	if p.answers(o.GetName()) && len(all) > 1 {
		require.GreaterOrEqual(p, healthy, quorum.Of(len(all)), "%T %s goes", o, o.GetName())
		require.NotEqual(p, p.leader, o.GetName(), "the leader goes")
	}
}

func (p *played) members() []etcdv1alpha2.EtcdMember {
	list := &etcdv1alpha2.EtcdMemberList{}
	p.do(p.store.List(p.Context(), list))
	slices.SortFunc(list.Items, func(a, b etcdv1alpha2.EtcdMember) int { return cmp.Compare(a.Name, b.Name) })
	return list.Items
}

func (p *played) pod(member string) *corev1.Pod {
	pod := &corev1.Pod{}
	if p.store.Get(p.Context(), client.ObjectKey{Namespace: tenant, Name: member}, pod) != nil {
		return nil
	}
	return pod
}

// answers tells that a member is up.
func (p *played) answers(member string) bool {
	pod := p.pod(member)
	return pod != nil && p.running(pod) && !p.never(pod) && !p.now.Before(pod.CreationTimestamp.Add(comesUp)) && !p.now.Before(p.away[member])
}

func (p *played) cluster() *etcdv1alpha2.EtcdCluster {
	c := &etcdv1alpha2.EtcdCluster{}
	p.do(p.store.Get(p.Context(), client.ObjectKey{Namespace: tenant, Name: "etcd"}, c))
	return c
}

func (p *played) edit(change func(*etcdv1alpha2.EtcdClusterSpec)) {
	c := p.cluster()
	change(&c.Spec)
	p.do(p.store.Update(p.Context(), c))
}

// operate is one look of the etcd-operator and of the node, and the clock goes on.
func (p *played) operate() {
	p.now = p.now.Add(tick)
	c, all := p.cluster(), p.members()
	staying, newest := 0, 0
	for i := range all {
		if m := &all[i]; m.DeletionTimestamp != nil {
			if pod := p.pod(m.Name); pod != nil {
				p.do(p.store.Delete(p.Context(), pod))
			}
			p.removed = append(p.removed, m.Name)
			controllerutil.RemoveFinalizer(m, "operator")
			p.do(p.store.Update(p.Context(), m))
		} else {
			staying, newest = staying+1, i // their names are in the order of their age
			p.run(m)
		}
	}
	switch {
	case staying < int(*c.Spec.Replicas):
		if !slices.ContainsFunc(all, func(m etcdv1alpha2.EtcdMember) bool { return !p.ready(m.Name) }) {
			p.make(c)
		}
	case staying > int(*c.Spec.Replicas):
		p.do(p.store.Delete(p.Context(), &all[newest]))
	}
	switch up := slices.DeleteFunc(slices.Clone(all), func(m etcdv1alpha2.EtcdMember) bool { return !p.answers(m.Name) }); {
	case len(up) < quorum.Of(len(all)):
		p.leader = ""
	case !p.answers(p.leader):
		p.leader = up[len(up)-1].Name
	}
}

func (p *played) make(c *etcdv1alpha2.EtcdCluster) {
	p.made++
	name := fmt.Sprintf("etcd-%02d", p.made)
	labels := map[string]string{etcdv1alpha2.LabelCluster: c.Name}
	m := &etcdv1alpha2.EtcdMember{
		ObjectMeta: metav1.ObjectMeta{
			Namespace: tenant, Name: name, UID: types.UID(name), Labels: labels, CreationTimestamp: metav1.NewTime(p.now), Finalizers: []string{"operator"},
			OwnerReferences: []metav1.OwnerReference{*metav1.NewControllerRef(c, etcdv1alpha2.GroupVersion.WithKind("EtcdCluster"))},
		},
		Spec: etcdv1alpha2.EtcdMemberSpec{ClusterName: c.Name, Version: c.Spec.Version, Resources: c.Spec.Resources, Options: c.Spec.Options, Storage: c.Spec.Storage},
	}
	p.do(p.store.Create(p.Context(), m))
	claim := &corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{
		Namespace: tenant, Name: "data-" + name, Labels: labels, OwnerReferences: []metav1.OwnerReference{*metav1.NewControllerRef(m, etcdv1alpha2.GroupVersion.WithKind("EtcdMember"))},
	}}
	claim.Spec.StorageClassName, claim.Spec.Resources.Requests = ptr.To("grows"), corev1.ResourceList{corev1.ResourceStorage: c.Spec.Storage.Size}
	p.do(p.store.Create(p.Context(), claim))
}

// run keeps one member's Pod, volume and status.
func (p *played) run(m *etcdv1alpha2.EtcdMember) {
	claim := &corev1.PersistentVolumeClaim{}
	p.do(p.store.Get(p.Context(), client.ObjectKey{Namespace: tenant, Name: "data-" + m.Name}, claim))
	if now := claim.Status.Capacity[corev1.ResourceStorage]; now.Cmp(claim.Spec.Resources.Requests[corev1.ResourceStorage]) != 0 &&
		!p.awaitsMount(claim, m.Name) {
		claim.Status.Capacity, claim.Status.Conditions = claim.Spec.Resources.Requests, nil
		p.do(p.store.Status().Update(p.Context(), claim))
	}
	if p.pod(m.Name) == nil {
		p.made++
		command := []string{"etcd"}
		if o := m.Spec.Options; o != nil && o.QuotaBackendBytes != nil {
			command = append(command, fmt.Sprintf("--quota-backend-bytes=%d", *o.QuotaBackendBytes))
		}
		pod := &corev1.Pod{
			ObjectMeta: metav1.ObjectMeta{
				Namespace: tenant, Name: m.Name, UID: types.UID(fmt.Sprint("pod-", p.made)), Labels: m.Labels, CreationTimestamp: metav1.NewTime(p.now),
				Annotations:     map[string]string{"version": m.Spec.Version},
				OwnerReferences: []metav1.OwnerReference{*metav1.NewControllerRef(m, etcdv1alpha2.GroupVersion.WithKind("EtcdMember"))},
			},
			Spec: corev1.PodSpec{Affinity: m.Spec.Affinity, Containers: []corev1.Container{{Name: "etcd", Resources: m.Spec.Resources, Command: command}}},
		}
		p.schedule(pod, claim)
		if p.admits != nil {
			p.admits(pod)
		}
		p.do(p.store.Create(p.Context(), pod))
	}
	ready := metav1.Condition{Type: etcdv1alpha2.ConditionReady, Status: metav1.ConditionFalse, Reason: "PodNotReady"}
	ready.LastTransitionTime = metav1.NewTime(p.now)
	if p.ready(m.Name) {
		m.Status.MemberID = fmt.Sprintf("%016x", idOf(m.Name))
		ready.Status, ready.Reason, m.Status.IsVoter = metav1.ConditionTrue, "PodReady", true
	}
	if meta.SetStatusCondition(&m.Status.Conditions, ready) {
		p.do(p.store.Status().Update(p.Context(), m))
	}
}

// await has the controller look at all requests until they have ended, and everything is put away.
func (p *played) await() []opsv1alpha1.EtcdOpsRequest {
	p.Helper()
	for end := p.now.Add(atMost); ; p.operate() {
		list, over := &opsv1alpha1.EtcdOpsRequestList{}, true
		p.do(p.store.List(p.Context(), list))
		for i := range list.Items {
			r := &list.Items[i]
			if r.Status.Phase.Terminal() && len(r.Finalizers) == 0 {
				continue
			}
			over = false
			_, _ = p.controller.Reconcile(p.Context(), ctrl.Request{NamespacedName: client.ObjectKeyFromObject(r)}) // what fails is tried again
			if p.dead {
				p.operate()
				p.now = p.now.Add(p.absent)
				p.operate()
				p.restart()
			}
		}
		if over {
			return list.Items
		}
		require.True(p, p.now.Before(end), "it does not end: %+v", list.Items)
	}
}

// one is a connection to one member.
type one struct {
	*played
	name     string
	password string
}

func (o one) Close() error { return nil }

func (p *played) dial(t etcd.Target) one {
	name, _, _ := strings.Cut(t.Host, ".")
	return one{p, name, t.Password}
}

func (p *played) DialMaintenance(t etcd.Target) (etcd.Maintenance, error) { return p.dial(t), nil }

func (p *played) Dial(t etcd.Target) (etcd.Reader, error)       { return reading{one: p.dial(t)}, nil }
func (p *played) DialUpkeep(t etcd.Target) (etcd.Upkeep, error) { return p.dial(t), nil }
func (p *played) DialLeader(t etcd.Target) (etcd.Leader, error) { return p.dial(t), nil }
func (*played) Distrusts(context.Context, etcd.Target) bool     { return false }
func (o one) AwaitCompaction(context.Context, int64) error      { return cmp.Or(o.refuses, o.asked()) }
func (o one) MoveTo(_ context.Context, id uint64) error {
	if err := cmp.Or(o.refuses, o.asked()); err != nil {
		return err
	}
	o.leader = fmt.Sprintf("etcd-%02d", id)
	return nil
}

func (o one) asked() error {
	if !o.answers(o.name) {
		return fmt.Errorf("member %s does not answer", o.name)
	}
	return o.login()
}

// reading has what the requests ask for, and nothing else.
type reading struct {
	one
	etcd.Reader
}

func (r reading) Close() error { return nil }

func (r reading) Status(context.Context) (etcd.Status, error) {
	if err := r.asked(); err != nil {
		return etcd.Status{}, err
	}
	db := r.database(r.name)
	return etcd.Status{
		ClusterID: 1, MemberID: idOf(r.name), Leader: idOf(r.leader), Version: r.pod(r.name).Annotations["version"], Revision: 100,
		DBSize: db.size, DBInUse: db.inUse + db.stale, Errors: slices.Clone(r.alarms),
	}, nil
}
