package opsrequest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

// incidents is the part of the fake cluster that can break: alarms, databases, nodes and volumes.
type incidents struct {
	alarms      []string   // as etcd prints them
	databasesMu sync.Mutex // members are queried in parallel
	databases   map[string]*fakeDatabase
	removed     []string // members that have left etcd
	deadNode    string
	// defragTakes is how long a defragmentation runs, and diskFull makes it fail.
	defragTakes time.Duration
	diskFull    bool
	// defragBlocksStatus keeps a member from reporting its status while it is defragmented, as etcd 3.6 does.
	defragBlocksStatus bool
	// defragCallsLost is the number of calls that time out without reaching the member.
	defragCallsLost int
	// evictionError refuses every eviction, also in a dry run.
	evictionError error
	// history lists the controller's disruptions, such as "stop etcd-01" and "defragment etcd-01".
	history []string
	// defragNeedsMemory has a member OOM-killed whenever it is defragmented. It is back after a few seconds.
	defragNeedsMemory bool
	// offlineResize makes file systems grow only when they are mounted again.
	offlineResize bool
	rootPassword  string // required if set
	disrupted     int    // deletions, evictions and defragmentations by the controller
}

type fakeDatabase struct {
	size, inUse int64
	stale       int64     // free, but reported as in use until the next commits
	busyUntil   time.Time // end of the defragmentation that is running
}

const hostname = "kubernetes.io/hostname"

func idOf(member string) (id uint64) {
	_, _ = fmt.Sscanf(member, "etcd-%d", &id)
	return id
}

func (f *fakeCluster) database(member string) *fakeDatabase {
	f.databasesMu.Lock()
	defer f.databasesMu.Unlock()
	if f.databases == nil {
		f.databases = map[string]*fakeDatabase{}
	}
	if f.databases[member] == nil {
		f.databases[member] = &fakeDatabase{size: 20 << 20, inUse: 10 << 20}
	}
	db := f.databases[member]
	if !db.busyUntil.IsZero() && !f.now.Before(db.busyUntil) {
		if db.busyUntil = (time.Time{}); !f.diskFull {
			db.size = db.inUse
			db.stale = 0
		}
	}
	return db
}

func (f *fakeCluster) fill(size, inUse int64) {
	for _, m := range f.members() {
		*f.database(m.Name) = fakeDatabase{size: size, inUse: inUse}
	}
}

func (f *fakeCluster) raise(alarm, member string) {
	f.alarms = append(f.alarms, fmt.Sprintf("memberID:%d alarm:%s ", idOf(member), alarm))
	f.step()
}

// ready is the readiness probe, which any alarm fails on every member.
func (f *fakeCluster) ready(member string) bool { return f.responds(member) && len(f.alarms) == 0 }

// budget is the operator's PodDisruptionBudget.
func (f *fakeCluster) budget(member string) error {
	all := f.members()
	others := slices.DeleteFunc(slices.Clone(all), func(m etcdv1alpha2.EtcdMember) bool { return m.Name == member || !f.ready(m.Name) })
	if pod := f.pod(member); pod != nil && pod.Status.Phase == "" && len(others) < quorumOf(all) {
		return apierrors.NewTooManyRequests("Cannot evict pod as it would violate the pod's disruption budget.", 0)
	}
	return nil
}

// protects is the admission policy of newer operator charts.
func (f *fakeCluster) protects(o client.Object) error {
	m := &etcdv1alpha2.EtcdMember{}
	if _, isMember := o.(*etcdv1alpha2.EtcdMember); !isMember || f.store.Get(f.Context(), client.ObjectKeyFromObject(o), m) != nil {
		return nil //nolint:nilerr // the deletion itself reports a missing member
	}
	if m.Annotations["etcd-operator.cozystack.io/allow-deletion"] != "true" {
		return apierrors.NewForbidden(schema.GroupResource{Resource: "etcdmembers"}, m.Name, errors.New("managed exclusively by etcd-operator"))
	}
	return nil
}

func (f *fakeCluster) addNodes() {
	for i := range 3 {
		name := fmt.Sprint("node", i+1)
		f.must(f.store.Create(f.Context(), &corev1.Node{Name: name, Labels: map[string]string{hostname: name}}))
	}
}

func (f *fakeCluster) node(name string) *corev1.Node {
	node := &corev1.Node{}
	_ = f.store.Get(f.Context(), client.ObjectKey{Name: name}, node) // fixtures have no nodes
	return node
}

func (f *fakeCluster) cordon(name string, cordoned bool) {
	node := f.node(name)
	node.Spec.Unschedulable = cordoned
	f.must(f.store.Update(f.Context(), node))
}

func (f *fakeCluster) powerOff(name string) {
	node := f.node(name)
	node.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionUnknown}}
	f.deadNode = name
	f.must(f.store.Status().Update(f.Context(), node))
	f.step()
}

// pin makes the volumes of members local to their nodes.
func (f *fakeCluster) pin(members ...string) {
	for _, member := range members {
		f.pinVolume(member)
	}
}

func (f *fakeCluster) pinVolume(member string) {
	claim := &corev1.PersistentVolumeClaim{}
	f.must(f.store.Get(f.Context(), client.ObjectKey{Namespace: tenant, Name: "data-" + member}, claim))
	claim.Spec.VolumeName = f.pod(member).Spec.NodeName
	f.must(f.store.Update(f.Context(), claim))
	on := corev1.NodeSelectorRequirement{Key: hostname, Operator: corev1.NodeSelectorOpIn, Values: []string{claim.Spec.VolumeName}}
	volume := &corev1.PersistentVolume{Name: claim.Spec.VolumeName}
	volume.Spec.NodeAffinity = &corev1.VolumeNodeAffinity{Required: &corev1.NodeSelector{
		NodeSelectorTerms: []corev1.NodeSelectorTerm{{MatchExpressions: []corev1.NodeSelectorRequirement{on}}},
	}}
	f.must(client.IgnoreAlreadyExists(f.store.Create(f.Context(), volume)))
}

// schedule binds a Pod to a node that is up, not cordoned and has its volume, or leaves it Pending. A local volume is named after its node.
func (f *fakeCluster) schedule(pod *corev1.Pod, claim *corev1.PersistentVolumeClaim) {
	for i := range uint64(3) {
		name := fmt.Sprint("node", (idOf(pod.Name)-1+i)%3+1)
		if node := f.node(name); !node.Spec.Unschedulable && name != f.deadNode && cmp.Or(claim.Spec.VolumeName, name) == name {
			pod.Spec.NodeName = name
			return
		}
	}
	pod.Status = unschedulable()
}

func unschedulable() corev1.PodStatus {
	return corev1.PodStatus{Phase: corev1.PodPending, Conditions: []corev1.PodCondition{
		{
			Type:    corev1.PodScheduled,
			Status:  corev1.ConditionFalse,
			Reason:  corev1.PodReasonUnschedulable,
			Message: "0/3 nodes are available",
		},
	}}
}

func (f *fakeCluster) setStatus(member string, status corev1.PodStatus) {
	pod := f.pod(member)
	pod.Status = status
	f.must(f.store.Status().Update(f.Context(), pod))
	f.step()
}

func (f *fakeCluster) oomKill(member string) {
	pod := f.pod(member)
	killed := &corev1.ContainerStateTerminated{Reason: "OOMKilled", ExitCode: 137, FinishedAt: metav1.NewTime(f.now)}
	pod.Status.ContainerStatuses = []corev1.ContainerStatus{
		{Name: "etcd", RestartCount: 1, LastTerminationState: corev1.ContainerState{Terminated: killed}},
	}
	f.must(f.store.Status().Update(f.Context(), pod))
	f.downUntil[member] = f.now.Add(startupDelay)
}

func (f *fakeCluster) running(pod *corev1.Pod) bool {
	return pod.Status.Phase == "" && (f.deadNode == "" || pod.Spec.NodeName != f.deadNode)
}

// awaitsMount keeps a volume at its size for as long as the member's Pod exists.
func (f *fakeCluster) awaitsMount(claim *corev1.PersistentVolumeClaim, member string) bool {
	if !f.offlineResize || f.pod(member) == nil {
		return false
	}
	if len(claim.Status.Conditions) == 0 {
		claim.Status.Conditions = []corev1.PersistentVolumeClaimCondition{{
			Type: corev1.PersistentVolumeClaimFileSystemResizePending, Status: corev1.ConditionTrue, LastTransitionTime: metav1.NewTime(f.now),
		}}
		f.must(f.store.Status().Update(f.Context(), claim))
	}
	return true
}

func (o fakeConn) login() error {
	switch o.password {
	case o.rootPassword:
		return nil
	case "":
		return rpctypes.ErrUserEmpty
	}
	return rpctypes.ErrAuthFailed
}

// Defragment continues after the call has timed out. As with etcd 3.5, the member still reports its status meanwhile.
func (o fakeConn) Defragment(context.Context) error {
	if err := cmp.Or(o.etcdError, o.reachable()); err != nil {
		return err
	}
	if o.defragCallsLost > 0 {
		o.defragCallsLost--
		return context.DeadlineExceeded
	}
	for _, m := range o.members() {
		require.Zero(o, o.database(m.Name).busyUntil, "%s is defragmented while %s still is", o.name, m.Name)
	}
	o.disrupted++
	o.history = append(o.history, "defragment "+o.name)
	if o.defragNeedsMemory {
		o.oomKill(o.name)
		return errors.New("error reading from server: EOF")
	}
	o.database(o.name).busyUntil = o.now.Add(o.defragTakes)
	switch {
	case o.defragTakes > 0:
		return context.DeadlineExceeded
	case o.diskFull:
		return errors.New("write db.tmp.1: no space left on device")
	}
	return nil
}

func (o fakeConn) AwaitIdle(context.Context) error {
	if !o.database(o.name).busyUntil.IsZero() {
		return context.DeadlineExceeded
	}
	return o.reachable()
}

func (o fakeConn) RefreshUsage(context.Context) error {
	o.database(o.name).stale = 0
	return o.reachable()
}

func (o fakeConn) DisarmNoSpace(context.Context) error { return o.disarm("NOSPACE") }

func (o fakeConn) DisarmRemoved(_ context.Context, id uint64) error {
	require.Contains(o, o.removed, fmt.Sprintf("etcd-%02d", id), "the alarm of a current member is cleared")
	return o.disarm(fmt.Sprintf("memberID:%d alarm:CORRUPT", id))
}

func (o fakeConn) disarm(alarm string) error {
	if err := cmp.Or(o.etcdError, o.reachable()); err != nil {
		return err
	}
	o.alarms = slices.DeleteFunc(o.alarms, func(a string) bool { return strings.Contains(a, alarm) })
	return nil
}

func (o fakeConn) ProbeWrite(context.Context) error {
	if len(o.alarms) > 0 {
		return errors.New(o.alarms[0])
	}
	return o.reachable()
}
