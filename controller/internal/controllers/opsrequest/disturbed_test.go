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

// part is what one type of request has to do: an edit of the cluster that it brings, where there is one, and what stands in its spec.
type part struct {
	edit func(*etcdv1alpha2.EtcdClusterSpec)
	spec opsv1alpha1.EtcdOpsRequestSpec
}

var cast = map[opsv1alpha1.Type]part{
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

func (p *played) request(name string, what opsv1alpha1.Type, edits ...func(*opsv1alpha1.EtcdOpsRequestSpec)) {
	r := &opsv1alpha1.EtcdOpsRequest{ObjectMeta: metav1.ObjectMeta{Namespace: tenant, Name: name, UID: types.UID(name), CreationTimestamp: metav1.NewTime(p.now)}, Spec: cast[what].spec}
	r.Spec.Type, r.Spec.ClusterRef.Name, r.Spec.Timeout = what, "etcd", &metav1.Duration{Duration: patience}
	for _, edit := range edits {
		edit(&r.Spec)
	}
	p.do(p.store.Create(p.Context(), r))
}

// disturbance is what happens at a write of the controller, and how the request may end then.
type disturbance struct {
	name string
	at   func(p *played, what opsv1alpha1.Type, write int)
	once bool // from the beginning on, and not at a write
	ends []string
	same bool // the cluster is as after an undisturbed run
}

var disturbances = []disturbance{
	{name: "controller killed", same: true, ends: []string{"Successful"}, at: func(p *played, _ opsv1alpha1.Type, write int) { p.killAt = write }},
	{name: "another member crashes", same: true, ends: []string{"Successful"}, at: func(p *played, _ opsv1alpha1.Type, write int) {
		p.then(write, func() {
			for _, m := range slices.Backward(p.members()) {
				if m.Annotations[opsv1alpha1.AnnotationUnderWay] == "" && p.answers(m.Name) {
					p.away[m.Name] = p.now.Add(5 * time.Second)
					return
				}
			}
		})
	}},
	{name: "a member never comes back", once: true, ends: []string{"Successful", "MemberNotBack", "NotInTime", "OthersNotHealthy"}, at: func(p *played, what opsv1alpha1.Type, _ int) {
		there := p.now
		if operations[what].InPlace != nil {
			p.away["etcd-01"] = p.now.Add(24 * time.Hour)
		}
		p.never = func(pod *corev1.Pod) bool { // with the new values, where there are some
			c := pod.Spec.Containers[0]
			former := pod.Annotations["version"] == "3.6.11" && c.Resources.Limits.Memory().String() == "512Mi" && len(c.Command) == 1
			return pod.CreationTimestamp.After(there) && (!former || operations[what].Bring == nil)
		}
	}},
	{name: "wish reverted", ends: []string{"Successful", "Overruled", "VolumeLarger"}, at: func(p *played, _ opsv1alpha1.Type, write int) {
		former := p.former
		p.then(write, func() { p.edit(func(s *etcdv1alpha2.EtcdClusterSpec) { *s = *former.DeepCopy() }) })
	}},
	{name: "request deleted", ends: []string{"gone"}, at: func(p *played, _ opsv1alpha1.Type, write int) {
		p.then(write, func() {
			p.do(client.IgnoreNotFound(p.store.Delete(p.Context(), &opsv1alpha1.EtcdOpsRequest{ObjectMeta: metav1.ObjectMeta{Namespace: tenant, Name: "r"}})))
		})
	}},
	{name: "two at once", ends: []string{"Successful Successful", "Skipped Successful", "Successful Skipped"}, at: func(p *played, _ opsv1alpha1.Type, write int) {
		p.then(write, func() { p.request("second", opsv1alpha1.Restart) })
	}},
}

// then does something right after a write of the controller.
func (p *played) then(write int, do func()) {
	p.onto = func(n int) {
		if n == write {
			do()
		}
	}
}

// run plays one type with one disturbance, and says how it ended. Whatever happens, nobody is left behind.
func run(t *testing.T, what opsv1alpha1.Type, d disturbance, write int) (end string, p *played) {
	t.Helper()
	p = play(t, 3)
	p.former = p.cluster().Spec.DeepCopy()
	if edit := cast[what].edit; edit != nil {
		p.edit(edit)
	}
	if d.at != nil {
		d.at(p, what, write)
	}
	p.request("r", what)
	requests := p.await()
	for range 2 * int(comesUp/tick) {
		p.operate()
	}
	var ends []string
	for _, r := range requests {
		ready := meta.FindStatusCondition(r.Status.Conditions, "Ready")
		if r.Status.Phase == opsv1alpha1.Successful || r.Status.Phase == opsv1alpha1.Skipped {
			ends = append(ends, string(r.Status.Phase))
		} else {
			ends = append(ends, ready.Reason)
		}
		l, err := p.controller.Locks.Get(t.Context(), tenant, "etcd")
		require.NoError(t, err)
		require.True(t, l.Holder == nil, "the lock is held by %v", l.Holder)
	}
	if ends == nil {
		ends = []string{"gone"}
	}
	answer := 0
	for _, m := range p.members() {
		require.Empty(t, m.Annotations[opsv1alpha1.AnnotationUnderWay], m.Name)
		if p.answers(m.Name) {
			answer++
		}
	}
	require.GreaterOrEqual(t, answer, 2, "the etcd serves")
	return strings.Join(ends, " "), p
}

// state is what members run with. Names and times differ between any two runs.
func (p *played) state() []string {
	var all []string
	for _, m := range p.members() {
		c := p.pod(m.Name).Spec.Containers[0]
		all = append(all, fmt.Sprint(m.Spec.Version, " ", c.Resources.Limits.Memory(), " ", c.Command, " ", m.Spec.Storage.Size.String()))
	}
	slices.Sort(all)
	return append(all, fmt.Sprint(*p.cluster().Spec.Replicas))
}

// Each type of request is disturbed at each write of the controller, in each of these ways: it reaches its end all the same, or stops with a reason, and the quorum is never
// touched. DISTURB=all has all writes, and not only three of them. Members are played; tests/chaos/disturb has real ones, and all types.
func TestDisturbedRequests(t *testing.T) {
	table := [][]string{{"type"}}
	for _, d := range disturbances {
		table[0] = append(table[0], d.name)
	}
	for _, what := range slices.Sorted(maps.Keys(cast)) {
		t.Run(string(what), func(t *testing.T) {
			end, calm := run(t, what, disturbance{}, 0)
			require.Equal(t, "Successful", end)
			line := []string{string(what)}
			for _, d := range disturbances {
				line = append(line, tryAll(t, what, d, calm))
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

// tryAll disturbs one type at one write after the other, and counts the ends.
func tryAll(t *testing.T, what opsv1alpha1.Type, d disturbance, calm *played) string {
	t.Helper()
	writes := []int{1, (calm.writes + 1) / 2, calm.writes}
	if os.Getenv("DISTURB") != "" {
		writes = nil
		for n := range calm.writes {
			writes = append(writes, n+1)
		}
	}
	if d.once {
		writes = []int{0}
	}
	ends := map[string]int{}
	for _, write := range slices.Compact(writes) {
		t.Run(fmt.Sprintf("%s at write %d", d.name, write), func(t *testing.T) {
			end, p := run(t, what, d, write)
			require.Contains(t, d.ends, end)
			if d.same {
				require.Equal(t, calm.state(), p.state())
			}
			if what != opsv1alpha1.VolumeExpansion && d.name == "wish reverted" { // volumes never shrink
				members := p.state()
				require.Len(t, slices.Compact(members[:len(members)-1]), 1, "no mixture")
			}
			ends[end]++
		})
	}
	var told []string
	for _, end := range slices.Sorted(maps.Keys(ends)) {
		told = append(told, fmt.Sprintf("%d × %s", ends[end], end))
	}
	return strings.Join(told, ", ")
}
