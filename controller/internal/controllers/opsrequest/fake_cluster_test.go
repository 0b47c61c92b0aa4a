package opsrequest

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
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
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	"github.com/cozy-etcd/cozy-etcd/controller/api"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/lock"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/quorum"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/preflight"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps/depstest"
	"github.com/cozy-etcd/cozy-etcd/tests/builder"
	"github.com/cozy-etcd/cozy-etcd/tests/env/faults"
)

const (
	tenant = "tenant"
	// tick is the interval between reconciles, and startupDelay how long a member takes to become ready.
	tick         = 500 * time.Millisecond
	startupDelay = 2 * time.Second
	// requestTimeout is spec.timeout, and maxDuration how long a request may take on the fake clock.
	requestTimeout = time.Minute
	maxDuration    = 20 * time.Minute
)

// fakeCluster simulates the API server, the etcd-operator, etcd and the clock.
type fakeCluster struct {
	etcd.Dialer // nil: methods that the fake does not override must not be called
	*testing.T
	store        client.WithWatch            // direct access, bypassing the controller's interceptors
	tracker      clienttesting.ObjectTracker // of store, which converts each object that it reads to JSON and back
	controller   *Reconciler
	now          time.Time
	created      int
	leader       string
	downUntil    map[string]time.Time // the member does not respond, although its Pod exists
	neverStarts  func(*corev1.Pod) bool
	mutatePod    func(*corev1.Pod)                   // simulates a webhook; may be nil
	refusesPod   func(*etcdv1alpha2.EtcdMember) bool // simulates admission; may be nil
	mayGoDown    bool                                // the user has allowed downtime
	etcdError    error                               // returned by every call except Status
	previousSpec *etcdv1alpha2.EtcdClusterSpec       // before the edit

	incidents

	writes             int // of the controller
	killAt             int
	controllerDowntime time.Duration // after a kill
	dead               bool
	afterWrite         func(write int)
}

var errKilled = errors.New("the controller is dead")

func emptyFakeCluster(t *testing.T, objects ...client.Object) *fakeCluster {
	t.Helper()
	f := &fakeCluster{T: t, now: noon, downUntil: map[string]time.Time{}, neverStarts: func(*corev1.Pod) bool {
		return false
	}, afterWrite: func(int) {}}
	scheme := api.NewScheme()
	f.tracker = clienttesting.NewObjectTracker(scheme, serializer.NewCodecFactory(scheme).UniversalDecoder())
	f.store = fake.NewClientBuilder().WithScheme(scheme).WithObjectTracker(f.tracker).
		WithStatusSubresource(&opsv1alpha1.EtcdOpsRequest{}, &etcdv1alpha2.EtcdCluster{}, &etcdv1alpha2.EtcdMember{},
			&corev1.PersistentVolumeClaim{}).
		WithObjects(objects...).Build()
	return f
}

func newFakeCluster(t *testing.T, replicas int32) *fakeCluster {
	t.Helper()
	f := emptyFakeCluster(t)
	c := builder.Cluster(tenant, "etcd").WithUID("cluster").WithClusterID("1").Build()
	c.Spec.Replicas = &replicas
	c.Spec.Resources = limits("512Mi")
	c.Spec.Storage.Size = resource.MustParse("4Gi")
	f.must(f.store.Create(f.Context(), c))
	f.must(f.store.Create(f.Context(), &storagev1.StorageClass{
		Name: "grows", AllowVolumeExpansion: new(true),
	}))
	f.addNodes()
	for range replicas {
		f.addMember(c)
	}
	for range 2 * int(startupDelay/tick) {
		f.step()
	}
	f.restart()
	return f
}

func (f *fakeCluster) must(err error) {
	f.Helper()
	require.NoError(f, err)
}

func limits(memory string) corev1.ResourceRequirements {
	return corev1.ResourceRequirements{Limits: corev1.ResourceList{corev1.ResourceMemory: resource.MustParse(memory)}}
}

// restart starts a new controller without any state in memory.
func (f *fakeCluster) restart() {
	f.dead = false
	c := f.interceptedClient()
	now := func() time.Time { return f.now }
	connector := &members.Connector{Reader: deps.Uncached{Reader: c}, Dialer: f, TLS: func(context.Context, *unstructured.Unstructured) (*tls.Config, error) {
		return nil, nil
	}}
	f.controller = &Reconciler{
		Common:       depstest.New(c, &events.FakeRecorder{}, now),
		MemberClient: connector, Dialer: f, Preflight: &preflight.Checks{Reader: deps.Uncached{Reader: c}},
		Locks: lock.NewUncachedStore(c, deps.Uncached{Reader: c}, now),
	}
	f.controller.Operator.Reader.Reader = c
}

// interceptedClient counts the controller's writes, and fails every call once the controller is killed.
func (f *fakeCluster) interceptedClient() client.WithWatch {
	return interceptor.NewClient(faults.InterceptWrites(f.store, f.write), interceptor.Funcs{
		Get: func(ctx context.Context, c client.WithWatch, key client.ObjectKey, o client.Object, opts ...client.GetOption) error {
			if f.dead {
				return errKilled
			}
			return c.Get(ctx, key, o, opts...)
		},
		List: func(ctx context.Context, c client.WithWatch, list client.ObjectList, opts ...client.ListOption) error {
			if f.dead {
				return errKilled
			}
			return c.List(ctx, list, opts...)
		},
	})
}

// write admits a write of the controller. The kill comes between the write and its response.
func (f *fakeCluster) write(w faults.Write, send func() error) error {
	switch {
	case f.dead:
		return errKilled
	case w.Verb == "delete":
		if err := f.protects(w.Object); err != nil {
			return err
		}
		f.requireSafeToDisrupt(w.Object)
	case w.Subresource == "eviction":
		if err := cmp.Or(f.evictionError, f.budget(w.Object.GetName())); err != nil || w.DryRun {
			return err
		}
		f.requireSafeToDisrupt(w.Object)
	}

	if err := send(); err != nil {
		return err
	}
	f.writes++
	f.afterWrite(f.writes)
	if f.dead = f.writes == f.killAt; f.dead {
		return errKilled
	}
	return nil
}

// requireSafeToDisrupt fails the test if the controller takes down the leader or a member that the quorum needs.
func (f *fakeCluster) requireSafeToDisrupt(o client.Object) {
	f.Helper()
	all := f.members()
	healthy := 0
	for _, m := range all {
		if m.Name != o.GetName() && f.responds(m.Name) {
			healthy++
		}
	}
	f.disrupted++
	f.history = append(f.history, "stop "+o.GetName())
	for _, m := range all {
		require.Zero(f, f.database(m.Name).busyUntil, "%s is taken down while %s is defragmented", o.GetName(), m.Name)
	}
	if f.responds(o.GetName()) && len(all) > 1 && !f.mayGoDown {
		require.GreaterOrEqual(f, healthy, quorumOf(all), "%T %s is needed for the quorum", o, o.GetName())
		require.NotEqual(f, f.leader, o.GetName(), "the leader is taken down")
	}
}

// quorumOf counts only voters, as etcd does.
func quorumOf(all []etcdv1alpha2.EtcdMember) int {
	voters := slices.DeleteFunc(slices.Clone(all), func(m etcdv1alpha2.EtcdMember) bool { return !m.Status.IsVoter })
	return quorum.Of(len(voters))
}

func (f *fakeCluster) members() []etcdv1alpha2.EtcdMember {
	o, err := f.tracker.List(etcdv1alpha2.GroupVersion.WithResource("etcdmembers"), etcdv1alpha2.GroupVersion.WithKind("EtcdMember"), "")
	f.must(err)
	list := o.(*etcdv1alpha2.EtcdMemberList)
	slices.SortFunc(list.Items, func(a, b etcdv1alpha2.EtcdMember) int { return cmp.Compare(a.Name, b.Name) })
	return list.Items
}

func (f *fakeCluster) pod(member string) *corev1.Pod {
	pod, err := f.tracker.Get(corev1.SchemeGroupVersion.WithResource("pods"), tenant, member)
	if err != nil {
		return nil
	}
	return pod.(*corev1.Pod)
}

// responds reports whether a member is up.
func (f *fakeCluster) responds(member string) bool {
	pod := f.pod(member)
	return pod != nil && f.running(pod) && !f.neverStarts(pod) && !f.now.Before(pod.CreationTimestamp.Add(startupDelay)) &&
		!f.now.Before(f.downUntil[member])
}

func (f *fakeCluster) cluster() *etcdv1alpha2.EtcdCluster {
	c := &etcdv1alpha2.EtcdCluster{}
	f.must(f.store.Get(f.Context(), client.ObjectKey{Namespace: tenant, Name: "etcd"}, c))
	return c
}

func (f *fakeCluster) edit(change func(*etcdv1alpha2.EtcdClusterSpec)) {
	c := f.cluster()
	change(&c.Spec)
	f.must(f.store.Update(f.Context(), c))
}

// step advances the clock, and runs the etcd-operator and the kubelet once.
func (f *fakeCluster) step() {
	f.now = f.now.Add(tick)
	c := f.cluster()
	all := f.members()
	staying := 0
	newest := 0
	for i := range all {
		if m := &all[i]; m.DeletionTimestamp != nil {
			if pod := f.pod(m.Name); pod != nil {
				f.must(f.store.Delete(f.Context(), pod))
			}
			f.removed = append(f.removed, m.Name)
			controllerutil.RemoveFinalizer(m, "operator")
			f.must(f.store.Update(f.Context(), m))
		} else {
			staying = staying + 1
			newest = i // their names are in the order of their age
			f.syncMember(m)
		}
	}
	switch {
	case staying < int(*c.Spec.Replicas):
		if !slices.ContainsFunc(all, func(m etcdv1alpha2.EtcdMember) bool { return !f.ready(m.Name) }) {
			f.addMember(c)
		}
	case staying > int(*c.Spec.Replicas):
		f.must(f.store.Delete(f.Context(), &all[newest]))
	}
	switch up := slices.DeleteFunc(slices.Clone(all), func(m etcdv1alpha2.EtcdMember) bool { return !f.responds(m.Name) }); {
	case len(up) < quorumOf(all):
		f.leader = ""
	case !f.responds(f.leader):
		f.leader = up[len(up)-1].Name
	}
}

func (f *fakeCluster) addMember(c *etcdv1alpha2.EtcdCluster) {
	f.created++
	name := fmt.Sprintf("etcd-%02d", f.created)
	labels := map[string]string{etcdv1alpha2.LabelCluster: c.Name}
	m := builder.Member(c, name).WithUID(types.UID(name)).Build()
	m.CreationTimestamp = metav1.NewTime(f.now)
	m.Finalizers = []string{"operator"}
	m.Spec.Storage = c.Spec.Storage
	m.Spec.Placement = c.Spec.Placement
	m.Spec.AdditionalMetadata = c.Spec.AdditionalMetadata
	f.must(f.store.Create(f.Context(), m))
	claim := &corev1.PersistentVolumeClaim{
		Namespace: tenant, Name: "data-" + name, Labels: labels, OwnerReferences: []metav1.OwnerReference{
			*metav1.NewControllerRef(m, etcdv1alpha2.GroupVersion.WithKind("EtcdMember")),
		}}
	claim.Spec.StorageClassName = new("grows")
	claim.Spec.Resources.Requests = corev1.ResourceList{
		corev1.ResourceStorage: c.Spec.Storage.Size,
	}
	f.must(f.store.Create(f.Context(), claim))
}

// syncMember reconciles one member's Pod, volume and status.
func (f *fakeCluster) syncMember(m *etcdv1alpha2.EtcdMember) {
	claim := &corev1.PersistentVolumeClaim{}
	f.must(f.store.Get(f.Context(), client.ObjectKey{Namespace: tenant, Name: "data-" + m.Name}, claim))
	if now := claim.Status.Capacity[corev1.ResourceStorage]; now.Cmp(claim.Spec.Resources.Requests[corev1.ResourceStorage]) != 0 &&
		!f.awaitsMount(claim, m.Name) {
		claim.Status.Capacity = claim.Spec.Resources.Requests
		claim.Status.Conditions = nil
		f.must(f.store.Status().Update(f.Context(), claim))
	}
	if f.pod(m.Name) == nil {
		if f.refusesPod != nil && f.refusesPod(m) {
			return // The operator then leaves the member's status as it is.
		}
		f.created++
		command := []string{"etcd"}
		if o := m.Spec.Options; o != nil && o.QuotaBackendBytes != nil {
			command = append(command, fmt.Sprintf("--quota-backend-bytes=%d", *o.QuotaBackendBytes))
		}
		pod := &corev1.Pod{
			Namespace: tenant, Name: m.Name, UID: types.UID(fmt.Sprint("pod-", f.created)), Labels: m.Labels,
			CreationTimestamp: metav1.NewTime(f.now),
			Annotations:       map[string]string{"version": m.Spec.Version},
			OwnerReferences:   []metav1.OwnerReference{*metav1.NewControllerRef(m, etcdv1alpha2.GroupVersion.WithKind("EtcdMember"))},
			Spec: corev1.PodSpec{
				Affinity: m.Spec.Affinity, Containers: []corev1.Container{{Name: "etcd", Resources: m.Spec.Resources, Command: command}},

				TopologySpreadConstraints: m.Spec.TopologySpreadConstraints,
				Tolerations:               m.Spec.Tolerations,
			},
		}
		f.schedule(pod, claim)
		if f.mutatePod != nil {
			f.mutatePod(pod)
		}
		f.must(f.store.Create(f.Context(), pod))
	}
	ready := metav1.Condition{Type: etcdv1alpha2.ConditionReady, Status: metav1.ConditionFalse, Reason: "PodNotReady"}
	ready.LastTransitionTime = metav1.NewTime(f.now)
	if f.ready(m.Name) {
		m.Status.MemberID = fmt.Sprintf("%016x", idOf(m.Name))
		ready.Status = metav1.ConditionTrue
		ready.Reason = "PodReady"
		m.Status.IsVoter = true
	}
	if meta.SetStatusCondition(&m.Status.Conditions, ready) {
		f.must(f.store.Status().Update(f.Context(), m))
	}
}

// await reconciles all requests until they have ended and were cleaned up.
func (f *fakeCluster) await() []opsv1alpha1.EtcdOpsRequest {
	f.Helper()
	for end := f.now.Add(maxDuration); ; f.step() {
		list := &opsv1alpha1.EtcdOpsRequestList{}
		done := true
		f.must(f.store.List(f.Context(), list))
		for i := range list.Items {
			r := &list.Items[i]
			if r.Status.Phase.Terminal() && len(r.Finalizers) == 0 {
				continue
			}
			done = false
			_, _ = f.controller.Reconcile(f.Context(), ctrl.Request{NamespacedName: client.ObjectKeyFromObject(r)}) // errors are retried
			if f.dead {
				f.step()
				f.now = f.now.Add(f.controllerDowntime)
				f.step()
				f.restart()
			}
		}
		if done {
			return list.Items
		}
		require.True(f, f.now.Before(end), "it does not end: %+v", list.Items)
	}
}

// fakeConn is a connection to one member.
type fakeConn struct {
	*fakeCluster
	name     string
	password string
}

func (o fakeConn) Close() error { return nil }

func (f *fakeCluster) dial(t etcd.Target) fakeConn {
	name, _, _ := strings.Cut(t.Host, ".")
	return fakeConn{f, name, t.Password}
}

func (f *fakeCluster) DialMaintenance(t etcd.Target) (etcd.Maintenance, error) { return f.dial(t), nil }

func (f *fakeCluster) Dial(t etcd.Target) (etcd.Reader, error) {
	return fakeReader{fakeConn: f.dial(t)}, nil
}

func (f *fakeCluster) DialBackend(t etcd.Target) (etcd.Backend, error) { return f.dial(t), nil }
func (fakeConn) Snapshot(context.Context, io.Writer) error             { return errors.ErrUnsupported }
func (*fakeCluster) RejectsCA(context.Context, etcd.Target) bool       { return false }

func (o fakeConn) AwaitCompaction(context.Context, int64) error {
	return cmp.Or(o.etcdError, o.reachable())
}

func (o fakeConn) MoveTo(_ context.Context, id uint64) error {
	if err := cmp.Or(o.etcdError, o.reachable()); err != nil {
		return err
	}
	o.leader = fmt.Sprintf("etcd-%02d", id)
	return nil
}

func (o fakeConn) reachable() error {
	if !o.responds(o.name) {
		return fmt.Errorf("member %s does not answer", o.name)
	}
	return o.login()
}

// fakeReader implements only the calls that requests make.
type fakeReader struct {
	fakeConn
	etcd.Reader
}

func (r fakeReader) Close() error { return nil }

func (r fakeReader) Status(context.Context) (etcd.Status, error) {
	if err := r.reachable(); err != nil {
		return etcd.Status{}, err
	}
	db := r.database(r.name)
	if r.defragBlocksStatus && !db.busyUntil.IsZero() {
		return etcd.Status{}, context.DeadlineExceeded
	}
	return etcd.Status{
		ClusterID: 1, MemberID: idOf(r.name), Leader: idOf(r.leader), Version: r.pod(r.name).Annotations["version"], Revision: 100,
		DBSize: db.size, DBInUse: db.inUse + db.stale, Errors: slices.Clone(r.alarms),
	}, nil
}
