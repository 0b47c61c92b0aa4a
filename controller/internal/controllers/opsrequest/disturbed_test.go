package opsrequest

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
)

// scenario is the spec of one type of request, and the edit of the cluster that it rolls out, if any.
type scenario struct {
	edit func(*etcdv1alpha2.EtcdClusterSpec)
	spec opsv1alpha1.EtcdOpsRequestSpec
}

var scenarios = map[opsv1alpha1.Type]scenario{
	opsv1alpha1.Restart:         {},
	opsv1alpha1.VerticalScaling: {edit: func(s *etcdv1alpha2.EtcdClusterSpec) { s.Resources = limits("1Gi") }},
	opsv1alpha1.Reconfigure: {edit: func(s *etcdv1alpha2.EtcdClusterSpec) {
		s.Options = &etcdv1alpha2.EtcdOptions{QuotaBackendBytes: ptr.To[int64](3 << 30)}
	}},
	opsv1alpha1.UpdateVersion:     {edit: func(s *etcdv1alpha2.EtcdClusterSpec) { s.Version = "3.6.16" }},
	opsv1alpha1.VolumeExpansion:   {edit: func(s *etcdv1alpha2.EtcdClusterSpec) { s.Storage.Size = resource.MustParse("8Gi") }},
	opsv1alpha1.HorizontalScaling: {spec: opsv1alpha1.EtcdOpsRequestSpec{HorizontalScaling: &opsv1alpha1.HorizontalScalingSpec{Replicas: 5}}},
	opsv1alpha1.ReplaceMember:     {spec: opsv1alpha1.EtcdOpsRequestSpec{Member: "etcd-01"}},
	opsv1alpha1.MoveLeader:        {spec: opsv1alpha1.EtcdOpsRequestSpec{Member: "etcd-01"}},
	opsv1alpha1.Compact:           {},
	opsv1alpha1.Defragment:        {},
}

func (f *fakeCluster) request(name string, opType opsv1alpha1.Type, edits ...func(*opsv1alpha1.EtcdOpsRequestSpec)) {
	r := &opsv1alpha1.EtcdOpsRequest{
		Namespace: tenant, Name: name, UID: types.UID(name), CreationTimestamp: metav1.NewTime(f.now),
		Spec: scenarios[opType].spec,
	}
	r.Spec.Type = opType
	r.Spec.ClusterRef.Name = "etcd"
	r.Spec.Timeout = &metav1.Duration{Duration: requestTimeout}
	for _, edit := range edits {
		edit(&r.Spec)
	}
	f.must(f.store.Create(f.Context(), r))
}

// disturbance is a fault that is injected at a write of the controller, and the outcomes that are acceptable.
type disturbance struct {
	name string
	at   func(f *fakeCluster, opType opsv1alpha1.Type, write int)
	once bool // applies from the start rather than at a write
	ends []string
	same bool // the cluster must end up as after an undisturbed run
}

var disturbances = []disturbance{
	{name: "controller killed", same: true, ends: []string{"Successful"}, at: func(f *fakeCluster, _ opsv1alpha1.Type, write int) {
		f.killAt = write
	}},
	{name: "another member crashes", same: true, ends: []string{"Successful"}, at: func(f *fakeCluster, _ opsv1alpha1.Type, write int) {
		f.atWrite(write, func() {
			for _, m := range slices.Backward(f.members()) {
				if m.Annotations[opsv1alpha1.AnnotationUnderWay] == "" && f.responds(m.Name) {
					f.downUntil[m.Name] = f.now.Add(5 * time.Second)
					return
				}
			}
		})
	}},
	{name: "a member never comes back", once: true, ends: []string{"Successful", "MemberNotBack", "NotInTime", "OthersNotHealthy"},
		at: func(f *fakeCluster, opType opsv1alpha1.Type, _ int) {
			start := f.now
			if handlers[opType].Apply != nil {
				f.downUntil["etcd-01"] = f.now.Add(24 * time.Hour)
			}
			f.neverStarts = func(pod *corev1.Pod) bool { // only with the new values, if there are any
				c := pod.Spec.Containers[0]
				unchanged := pod.Annotations["version"] == "3.6.11" && c.Resources.Limits.Memory().String() == "512Mi" && len(c.Command) == 1
				hasValues := !unchanged || handlers[opType].CopyValues == nil
				return pod.CreationTimestamp.After(start) && hasValues
			}
		}},
	{name: "edit reverted", ends: []string{"Successful", "Overruled", "VolumeLarger"},
		at: func(f *fakeCluster, _ opsv1alpha1.Type, write int) {
			previous := f.previousSpec
			f.atWrite(write, func() { f.edit(func(s *etcdv1alpha2.EtcdClusterSpec) { *s = *previous.DeepCopy() }) })
		}},
	{name: "request deleted", ends: []string{"gone"}, at: func(f *fakeCluster, _ opsv1alpha1.Type, write int) {
		f.atWrite(write, func() {
			f.must(client.IgnoreNotFound(f.store.Delete(f.Context(), &opsv1alpha1.EtcdOpsRequest{
				Namespace: tenant, Name: "r",
			})))
		})
	}},
	{name: "two at once", ends: []string{"Successful Successful", "Skipped Successful", "Successful Skipped"},
		at: func(f *fakeCluster, _ opsv1alpha1.Type, write int) {
			f.atWrite(write, func() { f.request("second", opsv1alpha1.Restart) })
		}},
}

// atWrite calls do right after the given write of the controller.
func (f *fakeCluster) atWrite(write int, do func()) {
	f.afterWrite = func(n int) {
		if n == write {
			do()
		}
	}
}

// run runs one request with one disturbance and returns its outcome. No lock or restart record may be left behind.
func run(t *testing.T, opType opsv1alpha1.Type, d disturbance, write int) (end string, f *fakeCluster) {
	t.Helper()
	f = newFakeCluster(t, 3)
	f.previousSpec = f.cluster().Spec.DeepCopy()
	if edit := scenarios[opType].edit; edit != nil {
		f.edit(edit)
	}
	if d.at != nil {
		d.at(f, opType, write)
	}
	f.request("r", opType)
	requests := f.await()
	for range 2 * int(startupDelay/tick) {
		f.step()
	}
	var ends []string
	for _, r := range requests {
		ready := meta.FindStatusCondition(r.Status.Conditions, "Ready")
		if r.Status.Phase == opsv1alpha1.Successful || r.Status.Phase == opsv1alpha1.Skipped {
			ends = append(ends, string(r.Status.Phase))
		} else {
			ends = append(ends, ready.Reason)
		}
		l, err := f.controller.Locks.Get(t.Context(), tenant, "etcd")
		require.NoError(t, err)
		require.True(t, l.Holder == nil, "the lock is held by %v", l.Holder)
	}
	if ends == nil {
		ends = []string{"gone"}
	}
	answer := 0
	for _, m := range f.members() {
		require.Empty(t, m.Annotations[opsv1alpha1.AnnotationUnderWay], m.Name)
		if f.responds(m.Name) {
			answer++
		}
	}
	require.GreaterOrEqual(t, answer, 2, "the etcd serves")
	return strings.Join(ends, " "), f
}

// state returns what the members run with. It omits names and times, which differ between runs.
func (f *fakeCluster) state() []string {
	var all []string
	for _, m := range f.members() {
		c := f.pod(m.Name).Spec.Containers[0]
		all = append(all, fmt.Sprint(m.Spec.Version, " ", c.Resources.Limits.Memory(), " ", c.Command, " ", m.Spec.Storage.Size.String()))
	}
	slices.Sort(all)
	return append(all, fmt.Sprint(*f.cluster().Spec.Replicas))
}

// Every type of request must succeed or fail with a reason under every disturbance, and never lose quorum. DISTURB=all disturbs every
// write instead of three. The members are fakes; tests/chaos/disturb uses real ones and covers all types.
func TestDisturbedRequests(t *testing.T) {
	table := [][]string{{"type"}}
	for _, d := range disturbances {
		table[0] = append(table[0], d.name)
	}
	for _, opType := range slices.Sorted(maps.Keys(scenarios)) {
		t.Run(string(opType), func(t *testing.T) {
			end, baseline := run(t, opType, disturbance{}, 0)
			require.Equal(t, "Successful", end)
			line := []string{string(opType)}
			for _, d := range disturbances {
				line = append(line, tryAll(t, opType, d, baseline))
			}
			table = append(table, line)
		})
	}
	var text strings.Builder
	for _, line := range table {
		fmt.Fprintf(&text, "| %s |\n", strings.Join(line, " | "))
	}
	t.Log("\n" + text.String())
}

// A ReplaceMember writes the EtcdMember before it deletes it. A crash of another member after any write must delay the deletion.
func TestReplaceMemberChecksTheQuorumAfterEachWrite(t *testing.T) {
	t.Setenv("DISTURB", "all")
	_, baseline := run(t, opsv1alpha1.ReplaceMember, disturbance{}, 0)
	crash := slices.IndexFunc(disturbances, func(d disturbance) bool { return d.name == "another member crashes" })
	tryAll(t, opsv1alpha1.ReplaceMember, disturbances[crash], baseline)
}

// tryAll injects one disturbance at each selected write, and counts the outcomes.
func tryAll(t *testing.T, opType opsv1alpha1.Type, d disturbance, baseline *fakeCluster) string {
	t.Helper()
	writes := []int{1, (baseline.writes + 1) / 2, baseline.writes}
	if os.Getenv("DISTURB") != "" {
		writes = nil
		for n := range baseline.writes {
			writes = append(writes, n+1)
		}
	}
	if d.once {
		writes = []int{0}
	}
	ends := map[string]int{}
	for _, write := range slices.Compact(writes) {
		t.Run(fmt.Sprintf("%s at write %d", d.name, write), func(t *testing.T) {
			end, f := run(t, opType, d, write)
			require.GreaterOrEqual(t, f.writes, write, "the write to disturb did not occur")
			require.Contains(t, d.ends, end)
			if d.same {
				require.Equal(t, baseline.state(), f.state())
			}
			if opType != opsv1alpha1.VolumeExpansion && d.name == "edit reverted" { // volumes never shrink
				members := f.state()
				require.Len(t, slices.Compact(members[:len(members)-1]), 1, "no mixture")
			}
			ends[end]++
		})
	}
	var counts []string
	for _, end := range slices.Sorted(maps.Keys(ends)) {
		counts = append(counts, fmt.Sprintf("%d × %s", ends[end], end))
	}
	return strings.Join(counts, ", ")
}
