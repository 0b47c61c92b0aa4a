package opsrequest

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
)

// moreMemory has three members of 512Mi, and a request that brings them 1Gi.
func moreMemory(t *testing.T) *played {
	p := play(t, 3)
	p.edit(cast[opsv1alpha1.VerticalScaling].edit)
	p.request("r", opsv1alpha1.VerticalScaling)
	return p
}

func memoryOf(pod *corev1.Pod) string {
	return pod.Spec.Containers[0].Resources.Limits.Memory().String()
}

// ends waits for all requests, and gives the message of the first by name.
func (p *played) ends(phases ...opsv1alpha1.Phase) string {
	p.Helper()
	all := p.await()
	require.Len(p, all, len(phases))
	for i, r := range all {
		require.Equal(p, phases[i], r.Status.Phase, "%s: %s", r.Name, r.Status.Message)
	}
	return all[0].Status.Message
}

// crashed gives a member's Pod the status of one that has, again and again.
func (p *played) crashed(member string) {
	pod := p.pod(member)
	pod.Status.ContainerStatuses = []corev1.ContainerStatus{{Name: "etcd", RestartCount: maxCrashes}}
	p.do(p.store.Status().Update(p.Context(), pod))
}

// starve lets the first members crash for as long as they have 512Mi.
func (p *played) starve(n int) {
	starved := map[string]bool{}
	for _, m := range p.members()[:n] {
		starved[m.Name] = true
		p.crashed(m.Name)
	}
	p.never = func(pod *corev1.Pod) bool { return starved[pod.Name] && memoryOf(pod) == "512Mi" }
	p.operate()
}

// once does something to the first member that is so, right after a write of the controller.
func (p *played) once(is func(member string, underWay bool) bool, do func(member string)) {
	p.onto = func(int) {
		for _, m := range p.members() {
			if is(m.Name, m.Annotations[opsv1alpha1.AnnotationUnderWay] != "") {
				p.onto = func(int) {}
				do(m.Name)
				return
			}
		}
	}
}

func (p *played) evicted(member string, _ bool) bool { return p.pod(member) == nil }

func TestMoreMemoryMendsMembersThatCrash(t *testing.T) {
	for n, name := range []string{"one", "most", "all"} {
		t.Run(name, func(t *testing.T) {
			p := moreMemory(t)
			p.starve(n + 1)
			p.ends(opsv1alpha1.Successful)
		})
	}
}

// A Pod counts its restarts for life. One that answers has its vote, ready or not.
func TestAMemberThatCrashedLongAgoIsNeeded(t *testing.T) {
	p := play(t, 3)
	all := p.members()
	p.crashed(all[0].Name)
	p.away[all[1].Name] = p.now.Add(24 * time.Hour)
	p.request("r", opsv1alpha1.Restart, func(s *opsv1alpha1.EtcdOpsRequestSpec) { s.Apply = opsv1alpha1.ApplyAlways })
	before := p.pod(all[0].Name).UID
	p.ends(opsv1alpha1.Failed)
	require.Equal(t, before, p.pod(all[0].Name).UID)
}

// Without a quorum, the volume of a member that crashes may be the only one with the last writes.
func TestNoVolumeGoesWithoutAQuorum(t *testing.T) {
	p := play(t, 3)
	p.starve(2)
	p.request("r", opsv1alpha1.ReplaceMember)
	p.ends(opsv1alpha1.Denied)
	require.Equal(t, cast[opsv1alpha1.ReplaceMember].spec.Member, p.members()[0].Name)
}

func TestAControllerThatIsAwayForLong(t *testing.T) {
	away := func(t *testing.T) *played {
		p := moreMemory(t)
		p.once(p.evicted, func(string) { p.killAt, p.absent = p.writes, 3*patience })
		return p
	}
	t.Run("goes on where the member came back meanwhile", func(t *testing.T) { away(t).ends(opsv1alpha1.Successful) })
	t.Run("restarts it with its former values where it did not", func(t *testing.T) {
		p := away(t)
		p.never = func(pod *corev1.Pod) bool { return memoryOf(pod) == "1Gi" }
		p.ends(opsv1alpha1.Failed)
		for _, m := range p.members() {
			require.Equal(t, "512Mi", memoryOf(p.pod(m.Name)), m.Name)
		}
	})
}

func TestAMemberThatIsElectedBeforeItsEvictionHandsOver(t *testing.T) {
	p := moreMemory(t)
	p.once(func(_ string, underWay bool) bool { return underWay }, func(member string) { p.leader = member })
	p.ends(opsv1alpha1.Successful)
}

func TestAMemberWhosePodsAreRewrittenIsNotRestartedOnAndOn(t *testing.T) {
	p, pods := moreMemory(t), 0
	p.admits = func(pod *corev1.Pod) { pods++; pod.Spec.Containers[0].Resources = limits("600Mi") }
	message := p.ends(opsv1alpha1.Failed)
	require.Equal(t, 4, pods, "three tries, and the way back")
	require.Contains(t, message, "webhook")
}

// The operator may be the first to give a member up, and makes the next one with the same values.
func TestASuccessorThatDoesNotComeUpIsNotRestarted(t *testing.T) {
	p := play(t, 3)
	p.edit(cast[opsv1alpha1.UpdateVersion].edit)
	p.request("r", opsv1alpha1.UpdateVersion)
	p.never = func(pod *corev1.Pod) bool { return pod.Annotations["version"] == "3.6.16" }
	p.onto = func(int) {
		for _, m := range p.members() {
			if pod := p.pod(m.Name); pod != nil && p.never(pod) {
				p.crashed(m.Name)
			} else if pod == nil && m.Annotations[opsv1alpha1.AnnotationUnderWay] != "" {
				p.do(p.store.Delete(p.Context(), &m))
			}
		}
	}
	p.ends(opsv1alpha1.Failed)
}

func TestARestartBringsThePlacement(t *testing.T) {
	apart := &corev1.Affinity{PodAntiAffinity: &corev1.PodAntiAffinity{RequiredDuringSchedulingIgnoredDuringExecution: []corev1.PodAffinityTerm{{TopologyKey: "zone"}}}}
	place := func(p *played, a *corev1.Affinity) { p.edit(func(s *etcdv1alpha2.EtcdClusterSpec) { s.Affinity = a }) }
	for name, c := range map[string]struct {
		meanwhile func(*played)
		phase     opsv1alpha1.Phase
		affinity  *corev1.Affinity
	}{
		"to each Pod":             {func(*played) {}, opsv1alpha1.Successful, apart},
		"unless no node fits":     {func(p *played) { p.never = func(pod *corev1.Pod) bool { return pod.Spec.Affinity != nil } }, opsv1alpha1.Failed, nil},
		"unless it is taken back": {func(p *played) { p.once(p.evicted, func(string) { place(p, nil) }) }, opsv1alpha1.Successful, nil},
	} {
		t.Run(name, func(t *testing.T) {
			p := play(t, 3)
			place(p, apart)
			p.request("r", opsv1alpha1.Restart)
			c.meanwhile(p)
			p.ends(c.phase)
			for _, m := range p.members() {
				require.Equal(t, c.affinity, p.pod(m.Name).Spec.Affinity, m.Name)
			}
		})
	}
}
