package memberhealth

import (
	"fmt"
	"slices"
	"strings"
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
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/rolloutdiff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/volumes"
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

const (
	retain = corev1.PersistentVolumeReclaimRetain
	remove = corev1.PersistentVolumeReclaimDelete
	month  = 30 * 24 * time.Hour
)

// claimFixture has a cluster of three members in a fake API server. The claim of the first has a volume.
type claimFixture struct {
	client.Client
	t      *testing.T
	events *events.FakeRecorder
}

func newClaimFixture(t *testing.T) *claimFixture {
	running := []corev1.PodPhase{corev1.PodRunning, corev1.PodRunning, corev1.PodRunning}
	objects := objectsOf(running, func(m rolloutdiff.Member) { m.Claim.Spec.VolumeName = "pv-" + m.Name })
	pv := &corev1.PersistentVolume{Name: "pv-etcd-0"}
	pv.Spec.PersistentVolumeReclaimPolicy = remove
	pv.Spec.ClaimRef = &corev1.ObjectReference{Namespace: "tenant", Name: "data-etcd-0", UID: "owned-data-etcd-0"}
	objects = append(objects, pv, &corev1.Namespace{Name: "tenant"})
	fakeAPI := fake.NewClientBuilder().WithScheme(api.NewScheme()).WithObjects(objects...).Build()
	return &claimFixture{Client: fakeAPI, t: t, events: events.NewFakeRecorder(10)}
}

func claimOf(member string) *corev1.PersistentVolumeClaim {
	return &corev1.PersistentVolumeClaim{Namespace: "tenant", Name: "data-" + member}
}

func (f *claimFixture) edit(object client.Object, change func()) {
	require.NoError(f.t, f.Get(f.t.Context(), client.ObjectKeyFromObject(object), object))
	change()
	require.NoError(f.t, f.Update(f.t.Context(), object))
}

func (f *claimFixture) startDeletion(object client.Object) {
	f.edit(object, func() { object.SetFinalizers([]string{"example.com/in-use"}) })
	require.NoError(f.t, f.Delete(f.t.Context(), object))
}

func (f *claimFixture) reconcile() {
	r := &TerminatingClaims{Common: depstest.New(f.Client, f.events, func() time.Time { return now })}
	_, err := r.Reconcile(f.t.Context(), ctrl.Request{Namespace: "tenant", Name: "data-etcd-0"})
	require.NoError(f.t, err)
}

// replaceClaim gives the first member a new claim in place of the terminating one.
func (f *claimFixture) replaceClaim() {
	old := claimOf("etcd-0")
	f.edit(old, func() { old.Finalizers = nil })
	claim := claimOf("etcd-0")
	claim.Labels, claim.OwnerReferences = old.Labels, old.OwnerReferences
	require.NoError(f.t, f.Create(f.t.Context(), claim))
}

// replaceMember removes the first member with its terminating claim, and adds the member etcd-3.
func (f *claimFixture) replaceMember() {
	old := claimOf("etcd-0")
	f.edit(old, func() { old.Finalizers = nil })
	require.NoError(f.t, f.Delete(f.t.Context(), &etcdv1alpha2.EtcdMember{Namespace: "tenant", Name: "etcd-0"}))
	for _, object := range objectsOf(slices.Repeat([]corev1.PodPhase{corev1.PodRunning}, 4), func(rolloutdiff.Member) {}) {
		if strings.HasSuffix(object.GetName(), "etcd-3") {
			require.NoError(f.t, f.Create(f.t.Context(), object))
		}
	}
}

func (f *claimFixture) volume() *corev1.PersistentVolume {
	pv := &corev1.PersistentVolume{}
	require.NoError(f.t, f.Get(f.t.Context(), client.ObjectKey{Name: "pv-etcd-0"}, pv))
	return pv
}

// policyAfter sweeps now and after a delay, and returns the volume's reclaim policy.
func (f *claimFixture) policyAfter(delay time.Duration) corev1.PersistentVolumeReclaimPolicy {
	for _, at := range []time.Time{now, now.Add(delay)} {
		common := depstest.New(f.Client, f.events, func() time.Time { return at })
		sweeper := &volumes.Sweeper{Client: f.Client, Reader: common.Uncached, Now: common.Now}
		require.NoError(f.t, sweeper.Sweep(f.t.Context()))
	}
	return f.volume().Spec.PersistentVolumeReclaimPolicy
}

func TestTheVolumeOfADeletedClaimIsRetainedUntilTheEtcdIsRepaired(t *testing.T) {
	f := newClaimFixture(t)
	f.reconcile()
	require.Equal(t, remove, f.policyAfter(0), "the claim is not being deleted")

	f.startDeletion(claimOf("etcd-0"))
	f.reconcile()
	f.reconcile()
	require.Equal(t, retain, f.policyAfter(month))
	require.Len(t, f.events.Events, 1)
	require.Contains(t, <-f.events.Events, "volume pv-etcd-0 is retained")

	f.replaceMember()
	require.Equal(t, remove, f.policyAfter(0))
	require.Empty(t, f.volume().Labels)
	require.Empty(t, f.volume().Annotations)
}

// Operator v0.5.6 fills the new claim of a restored cluster's first member from the snapshot that it once started from.
func TestAMemberThatIsReadyOnANewClaimDoesNotReleaseItsOldVolume(t *testing.T) {
	f := newClaimFixture(t)
	f.startDeletion(claimOf("etcd-0"))
	f.reconcile()
	f.replaceClaim()
	require.Equal(t, retain, f.policyAfter(month))
}

func TestAClaimThatIsDeletedWithItsOwnerLosesItsVolume(t *testing.T) {
	for _, owner := range []client.Object{
		&etcdv1alpha2.EtcdMember{Namespace: "tenant", Name: "etcd-0"},
		&etcdv1alpha2.EtcdCluster{Namespace: "tenant", Name: "etcd"},
		&corev1.Namespace{Name: "tenant"},
	} {
		t.Run(fmt.Sprintf("%T", owner), func(t *testing.T) {
			f := newClaimFixture(t)
			f.startDeletion(owner)
			f.startDeletion(claimOf("etcd-0"))
			f.reconcile()
			require.Equal(t, remove, f.volume().Spec.PersistentVolumeReclaimPolicy)

			f.edit(owner, func() { owner.SetFinalizers(nil) })
			f.reconcile()
			require.Equal(t, remove, f.volume().Spec.PersistentVolumeReclaimPolicy, "the owner is gone")
		})
	}
}

func TestARetainedVolumeStaysWhileItMayBeNeeded(t *testing.T) {
	for name, incident := range map[string]func(*claimFixture){
		"the new member crashes": func(f *claimFixture) {
			pod := &corev1.Pod{}
			require.NoError(f.t, f.Get(f.t.Context(), client.ObjectKey{Namespace: "tenant", Name: "etcd-3"}, pod))
			pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionFalse}}
			require.NoError(f.t, f.Status().Update(f.t.Context(), pod))
		},
		"another claim is being deleted": func(f *claimFixture) { f.startDeletion(claimOf("etcd-1")) },
		"a member is missing": func(f *claimFixture) {
			require.NoError(f.t, f.Delete(f.t.Context(), &etcdv1alpha2.EtcdMember{Namespace: "tenant", Name: "etcd-3"}))
		},
		"the etcd has lost data": func(f *claimFixture) {
			cluster, err := lineage.RunningCluster(f.t.Context(), f, "tenant", "etcd")
			require.NoError(f.t, err)
			require.NoError(f.t, lineage.StartNext(f.t.Context(), f, cluster))
		},
		"a user has bound it to another claim": func(f *claimFixture) {
			pv := f.volume()
			f.edit(pv, func() { pv.Spec.ClaimRef.UID = "rescue" })
		},
		"a user has removed the label": func(f *claimFixture) {
			pv := f.volume()
			f.edit(pv, func() { pv.Labels = nil })
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := newClaimFixture(t)
			f.startDeletion(claimOf("etcd-0"))
			f.reconcile()
			f.replaceMember()
			incident(f)
			require.Equal(t, retain, f.policyAfter(month))
		})
	}
}

func TestAVolumeThatItsOwnerRetainsIsLeftAlone(t *testing.T) {
	f := newClaimFixture(t)
	pv := f.volume()
	f.edit(pv, func() { pv.Spec.PersistentVolumeReclaimPolicy = retain })
	f.startDeletion(claimOf("etcd-0"))
	f.reconcile()
	require.Equal(t, pv.ResourceVersion, f.volume().ResourceVersion)
	f.replaceMember()
	require.Equal(t, retain, f.policyAfter(month))
}

func TestTheRetainedVolumeOfADeletedEtcdExpires(t *testing.T) {
	f := newClaimFixture(t)
	f.startDeletion(claimOf("etcd-0"))
	f.reconcile()
	require.NoError(t, f.Delete(t.Context(), &etcdv1alpha2.EtcdCluster{Namespace: "tenant", Name: "etcd"}))
	require.Equal(t, retain, f.policyAfter(71*time.Hour))
	require.Equal(t, remove, f.policyAfter(73*time.Hour))
}

func TestARestoreThatDeletesNothingLeavesTheVolumeOfADeletedClaimRetained(t *testing.T) {
	for _, restoreIsFirst := range []bool{true, false} {
		f := newClaimFixture(t)
		f.startDeletion(claimOf("etcd-0"))
		if !restoreIsFirst {
			f.reconcile()
		}
		pv := f.volume()
		f.edit(pv, func() { volumes.SetRetained(pv, "job", now.Add(time.Hour)) })
		f.reconcile()
		require.Equal(t, "job", f.volume().Labels[backupsv1alpha1.LabelKeptBy])

		require.NoError(t, volumes.EndRestoreRetention(t.Context(), f, f.volume()))
		require.Equal(t, retain, f.policyAfter(month))
		f.replaceMember()
		require.Equal(t, remove, f.policyAfter(0))
	}
}
