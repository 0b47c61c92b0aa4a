package opsrequest

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
)

const (
	succeeded = "AllMembersCurrent"
	affected  = "etcd-01" // a follower on node1, and the member that ReplaceMember names
)

// outcome runs one request to its end, deletes it, and returns its reason and status.
func (p *played) outcome(what opsv1alpha1.Type, edits ...func(*opsv1alpha1.EtcdOpsRequestSpec)) (string, opsv1alpha1.EtcdOpsRequestStatus) {
	p.Helper()
	if edit := cast[what].edit; edit != nil {
		p.edit(edit)
	}
	short := func(s *opsv1alpha1.EtcdOpsRequestSpec) { s.Timeout.Duration = 15 * time.Second }
	p.request("r", what, append(edits, short)...)
	r := p.await()[0]
	p.do(p.store.Delete(p.Context(), &r))
	return meta.FindStatusCondition(r.Status.Conditions, "Ready").Reason, r.Status
}

func (p *played) expect(reason string, what opsv1alpha1.Type, edits ...func(*opsv1alpha1.EtcdOpsRequestSpec)) string {
	p.Helper()
	got, status := p.outcome(what, edits...)
	require.Equal(p, reason, got, "%s: %s", what, status.Message)
	return status.Message
}

func (p *played) requireHealthy() {
	p.Helper()
	require.Len(p, p.members(), int(*p.cluster().Spec.Replicas))
	for _, m := range p.members() {
		require.True(p, p.ready(m.Name), "%s is not ready; alarms: %v", m.Name, p.alarms)
	}
}

func member(name string) func(*opsv1alpha1.EtcdOpsRequestSpec) {
	return func(s *opsv1alpha1.EtcdOpsRequestSpec) { s.Member = name }
}

// noSpace fills the default quota of 2 GiB, up to less than one write.
func noSpace(p *played) {
	p.fill(2<<30-1000, 2<<30-1000)
	p.raise("NOSPACE", affected)
}

func allowDowntime(p *played) {
	c := p.cluster()
	c.Annotations = map[string]string{"cozy-etcd.io/allow-downtime": "true"}
	p.do(p.store.Update(p.Context(), c))
}

func replaceAffected(p *played) { p.expect(succeeded, opsv1alpha1.ReplaceMember) }

var brokenStates = map[string]struct {
	members int32
	cause   func(*played)
	// reasons of Restart, Reconfigure, Defragment and ReplaceMember
	reasons [4]string
	names   string // what every refusal mentions
	remedy  func(*played)
}{
	"NOSPACE": {
		3, noSpace, [4]string{"DatabaseFull", succeeded, "DatabaseFull", "DatabaseFull"}, "NOSPACE",
		func(p *played) { p.expect(succeeded, opsv1alpha1.Reconfigure); p.fill(2<<30, 1<<30) },
	},
	"a dead node": {
		3, func(p *played) { p.powerOff("node1") },
		[4]string{"OthersNotHealthy", "OthersNotHealthy", "OthersNotHealthy", succeeded}, `node "node1" is not ready`, replaceAffected,
	},
	"a Pending member": {
		3, func(p *played) { p.setStatus(affected, unschedulable()) },
		[4]string{"OthersNotHealthy", "OthersNotHealthy", "OthersNotHealthy", succeeded}, "0/3 nodes are available", replaceAffected,
	},
	"all Pods ended": {
		3, func(p *played) {
			for _, m := range p.members() {
				p.setStatus(m.Name, corev1.PodStatus{Phase: corev1.PodSucceeded})
			}
		},
		[4]string{succeeded, succeeded, "OthersNotHealthy", "OthersNotHealthy"}, "create a Restart request",
		func(p *played) { p.expect(succeeded, opsv1alpha1.Restart) },
	},
	"a cordoned node with a local volume": {
		3, func(p *played) { p.pin(affected); p.cordon("node1", true) },
		[4]string{"NodeUnavailable", "NodeUnavailable", succeeded, succeeded}, `node "node1" is cordoned`,
		func(p *played) { p.cordon("node1", false) },
	},
	"CORRUPT on a follower": {
		3, func(p *played) { p.raise("CORRUPT", affected) },
		[4]string{"MemberCorrupt", "MemberCorrupt", "MemberCorrupt", succeeded}, "CORRUPT alarm for member " + affected, replaceAffected,
	},
	"a single member": {
		1, func(*played) {}, [4]string{"DowntimeNotAllowed", "DowntimeNotAllowed", "DowntimeNotAllowed", "OnlyMember"}, "3 members",
		func(p *played) { p.expect(succeeded, opsv1alpha1.HorizontalScaling) },
	},
}

// On a broken cluster, a request either succeeds, or is denied before it disrupts anything and succeeds after the advised repair.
func TestRequestsOnABrokenCluster(t *testing.T) {
	for name, state := range brokenStates {
		for i, what := range []opsv1alpha1.Type{opsv1alpha1.Restart, opsv1alpha1.Reconfigure, opsv1alpha1.Defragment, opsv1alpha1.ReplaceMember} {
			t.Run(name+"/"+string(what), func(t *testing.T) {
				t.Parallel()
				p := play(t, state.members)
				state.cause(p)
				reason, status := p.outcome(what)
				require.Equal(t, state.reasons[i], reason, status.Message)
				if reason != succeeded {
					t.Log(status.Message)
					require.Equal(t, opsv1alpha1.Denied, status.Phase)
					require.Zero(t, p.disrupted)
					require.Contains(t, status.Message, state.names)
					state.remedy(p)
					p.expect(succeeded, what)
				}
				p.requireHealthy()
			})
		}
	}
}

func TestAlarmsAreClearedWhereverTheControllerIsKilled(t *testing.T) {
	for what, cause := range map[opsv1alpha1.Type]func(*played){
		opsv1alpha1.Reconfigure: noSpace, opsv1alpha1.ReplaceMember: func(p *played) { p.raise("CORRUPT", affected) },
	} {
		for write, killed := 1, true; killed; write += 3 {
			p := play(t, 3)
			cause(p)
			p.killAt = write
			p.expect(succeeded, what)
			p.requireHealthy()
			killed = p.writes >= write
		}
	}
}

func TestRaisingTheQuotaOfASingleMemberClearsTheAlarm(t *testing.T) {
	p := play(t, 1)
	noSpace(p)
	allowDowntime(p)
	p.expect(succeeded, opsv1alpha1.Reconfigure)
	p.requireHealthy()
}

func TestTheAnnotationAllowsDowntime(t *testing.T) {
	for _, what := range []opsv1alpha1.Type{opsv1alpha1.Restart, opsv1alpha1.VerticalScaling, opsv1alpha1.Defragment} {
		p := play(t, 1)
		require.Contains(t, p.expect("DowntimeNotAllowed", what), "cozy-etcd.io/allow-downtime")
		allowDowntime(p)
		p.expect(succeeded, what)
	}
}

func TestAnAlarmThatOutlivedItsCauseIsCleared(t *testing.T) {
	p := play(t, 3)
	p.raise("NOSPACE", affected)
	p.expect(succeeded, opsv1alpha1.Restart)
	p.requireHealthy()
}

func TestCorruptionThatNoReplacementRemovesIsLeftAlone(t *testing.T) {
	for _, named := range [][]string{{affected, "etcd-02"}, {"unidentified"}, {"etcd-99"}} {
		p := play(t, 3)
		for _, name := range named {
			p.raise("CORRUPT", name)
		}
		require.Contains(t, p.expect("MemberCorrupt", opsv1alpha1.ReplaceMember), "a Backup from before the alarm")
		require.NotEmpty(t, p.alarms)
		require.Zero(t, p.disrupted)
	}
}

func TestTheAlarmStaysWhileASilentMemberMayBeFull(t *testing.T) {
	p := play(t, 3)
	noSpace(p)
	p.onto = func(int) {
		upgraded := func(name string) bool { return p.pod(name) != nil && len(p.pod(name).Spec.Containers[0].Command) > 1 }
		if upgraded(affected) && upgraded("etcd-02") && p.away["etcd-03"].IsZero() {
			p.away["etcd-03"] = p.now.Add(5 * time.Second)
		}
		require.True(t, len(p.alarms) > 0 || upgraded("etcd-03"), "the alarm is cleared while a member has the old quota")
	}
	p.expect(succeeded, opsv1alpha1.Reconfigure)
}

// Under load, calls time out. That neither makes a member with old restarts a crashing one, nor calls for a recovery.
func TestRunningMembersThatDoNotRespondAreNotGivenUp(t *testing.T) {
	p := play(t, 3)
	for _, m := range p.members() {
		running := &corev1.ContainerStateRunning{StartedAt: metav1.NewTime(p.now.Add(-time.Hour))}
		p.away[m.Name] = p.now.Add(time.Hour)
		p.setStatus(m.Name, corev1.PodStatus{ContainerStatuses: []corev1.ContainerStatus{
			{Name: "etcd", RestartCount: maxCrashes, State: corev1.ContainerState{Running: running}},
		}})
	}
	require.NotContains(t, p.expect("OthersNotHealthy", opsv1alpha1.Restart), "RecoverFromQuorumLoss")
	require.Zero(t, p.disrupted)
}

func TestTwoOfFiveMembersAreReplacedInTurn(t *testing.T) {
	for name, cause := range map[string]func(*played, string){
		"Pending": func(p *played, m string) { p.setStatus(m, unschedulable()) },
		"CORRUPT": func(p *played, m string) { p.raise("CORRUPT", m) },
	} {
		t.Run(name, func(t *testing.T) {
			p := play(t, 5)
			cause(p, affected)
			cause(p, "etcd-02")
			_, healthy := p.outcome(opsv1alpha1.ReplaceMember, member("etcd-03"))
			require.Equal(t, opsv1alpha1.Denied, healthy.Phase, "a healthy member stays")
			require.Contains(t, p.expect("MemberRemoved", opsv1alpha1.ReplaceMember), "spec.member: etcd-02")
			p.expect(succeeded, opsv1alpha1.ReplaceMember, member("etcd-02"))
			p.requireHealthy()
		})
	}
}

func TestAMemberIsNotEvictedFromANodeThatWasCordonedMeanwhile(t *testing.T) {
	p := play(t, 3)
	p.pin(affected)
	p.once(func(_ string, underWay bool) bool { return underWay }, func(string) { p.cordon("node1", true) })
	require.Contains(t, p.expect("NodeUnavailable", opsv1alpha1.Restart), "node1")
	require.Zero(t, p.disrupted)
}

func TestAMemberWithANetworkVolumeLeavesACordonedNode(t *testing.T) {
	p := play(t, 3)
	p.cordon("node1", true)
	p.expect(succeeded, opsv1alpha1.Restart)
	require.NotEqual(t, "node1", p.pod(affected).Spec.NodeName)
}

func TestAMemberIsNotRemovedWithoutANodeForItsReplacement(t *testing.T) {
	p := play(t, 3)
	for _, node := range []string{"node1", "node2", "node3"} {
		p.cordon(node, true)
	}
	p.expect("NodeUnavailable", opsv1alpha1.ReplaceMember)
	require.Zero(t, p.disrupted)
}

func TestDefragmentIsVerified(t *testing.T) {
	for name, c := range map[string]struct {
		cause        func(*played)
		reason, says string
		started      int
	}{
		"the copy would not fit":  {func(p *played) { p.fill(2100e6, 2000e6) }, "NotEnoughSpace", "needs a volume of 4484000000 bytes", 0},
		"the disk is full":        {func(p *played) { p.diskFull = true }, "NotEnoughSpace", "no space left on device", 1},
		"it fails after the call": {func(p *played) { p.diskFull, p.defragTakes = true, 5*time.Second }, "NotDefragmented", "has not shrunk", 1},
		"it outlasts the call":    {func(p *played) { p.defragTakes = 5 * time.Second }, succeeded, "3 of 3", 3},
		"nothing is free":         {func(p *played) { p.fill(20<<20, 20<<20) }, succeeded, "3 of 3", 3},
		"the usage predates a compaction": {func(p *played) {
			for _, m := range p.members() {
				*p.database(m.Name) = fakeDatabase{size: 2 << 30, inUse: 1 << 20, stale: 2<<30 - 1<<20}
			}
			p.raise("NOSPACE", affected)
		}, succeeded, "3 of 3", 3},
	} {
		t.Run(name, func(t *testing.T) {
			p := play(t, 3)
			c.cause(p)
			require.Contains(t, p.expect(c.reason, opsv1alpha1.Defragment), c.says)
			require.Equal(t, c.started, p.disrupted)
			p.requireHealthy()
		})
	}
}

func TestRequestsWaitForTheOperatorsDefragmentation(t *testing.T) {
	p := play(t, 3)
	defrag := &unstructured.Unstructured{Object: map[string]any{
		"apiVersion": etcdv1alpha2.GroupVersion.String(), "kind": "EtcdDefrag", "metadata": map[string]any{"namespace": tenant, "name": "weekly"},
		"spec": map[string]any{"clusterRef": map[string]any{"name": "etcd"}}, "status": map[string]any{"phase": "Running"},
	}}
	p.do(p.store.Create(p.Context(), defrag))
	require.Contains(t, p.expect("DefragRunning", opsv1alpha1.Restart), "weekly")
	require.Zero(t, p.disrupted)
	defrag.Object["status"] = map[string]any{"phase": "Complete"}
	p.do(p.store.Update(p.Context(), defrag))
	p.expect(succeeded, opsv1alpha1.Restart)
}

func TestARequestWhoseClusterCannotBeReadEnds(t *testing.T) {
	p := play(t, 3)
	p.controller.Reader = interceptor.NewClient(p.store, interceptor.Funcs{
		List: func(context.Context, client.WithWatch, client.ObjectList, ...client.ListOption) error {
			return errors.New("list is broken")
		},
	})
	require.Contains(t, p.expect("NotInTime", opsv1alpha1.Restart), "list is broken")
}

func TestAMemberIsNotRemovedWhileTheOperatorIsStalled(t *testing.T) {
	p := play(t, 3)
	c := p.cluster()
	c.Status.Conditions = []metav1.Condition{{Type: "Progressing", Status: metav1.ConditionFalse, Reason: "DeadlineExceeded"}}
	p.do(p.store.Status().Update(p.Context(), c))
	p.expect("OperatorStalled", opsv1alpha1.ReplaceMember)
}

func TestAManualRequestDoesNotHideAChangeThatIsOnlyInGit(t *testing.T) {
	p := play(t, 3)
	c := p.cluster()
	c.Annotations = map[string]string{gitopsv1alpha1.AnnotationWrapper: "etcd"}
	p.do(p.store.Update(p.Context(), c))
	inGit := &gitopsv1alpha1.Etcd{ObjectMeta: metav1.ObjectMeta{Namespace: tenant, Name: c.Name}, Spec: c.Spec}
	inGit.Spec.Resources = limits("2Gi")
	p.do(p.store.Create(p.Context(), inGit))
	p.request("r", opsv1alpha1.VerticalScaling)
	require.Contains(t, p.ends(opsv1alpha1.Denied), "would change nothing")
}

func TestAnInvalidClusterNameIsDenied(t *testing.T) {
	for _, name := range []string{"a/b", "", "..", "Etcd %"} {
		p := play(t, 1)
		message := p.expect("ClusterNotFound", opsv1alpha1.Restart, func(s *opsv1alpha1.EtcdOpsRequestSpec) { s.ClusterRef.Name = name })
		require.Contains(t, message, "is not a valid name")
	}
}

func TestRootsPasswordIsUsedWithoutAClientCertificate(t *testing.T) {
	p := play(t, 3)
	p.rootPassword = "correct"
	secret := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: tenant, Name: "root"}}
	secret.Data = map[string][]byte{"password": []byte("wrong")}
	p.do(p.store.Create(p.Context(), secret))
	p.edit(func(s *etcdv1alpha2.EtcdClusterSpec) {
		s.Auth = &etcdv1alpha2.AuthSpec{Enabled: true, RootCredentialsSecretRef: &corev1.LocalObjectReference{Name: secret.Name}}
	})
	p.expect("PasswordUnknown", opsv1alpha1.Restart)
	secret.Data["password"] = []byte(p.rootPassword)
	p.do(p.store.Update(p.Context(), secret))
	for _, what := range []opsv1alpha1.Type{opsv1alpha1.Restart, opsv1alpha1.Defragment, opsv1alpha1.Compact, opsv1alpha1.MoveLeader} {
		p.expect(succeeded, what)
	}
}

// etcd upgrades its data once the last member has started the new minor version.
func TestAMinorUpgradeIsRolledBackOnlyWhileTheDataIsOld(t *testing.T) {
	crashed := corev1.ContainerStatus{Name: "etcd", RestartCount: maxCrashes}
	noImage := corev1.ContainerStatus{Name: "etcd"}
	noImage.State.Waiting = &corev1.ContainerStateWaiting{Reason: "ErrImagePull"}
	for name, c := range map[string]struct {
		last    bool
		status  corev1.ContainerStatus
		version string
	}{
		"the first member crashes":     {false, crashed, "3.6.11"},
		"the last member never starts": {true, noImage, "3.6.11"},
		"the last member crashes":      {true, crashed, "3.7.1"},
	} {
		t.Run(name, func(t *testing.T) {
			p, failing := play(t, 3), affected
			if c.last {
				failing = p.leader
			}
			p.never = func(pod *corev1.Pod) bool { return pod.Name == failing && pod.Annotations["version"] == "3.7.1" }
			p.admits = func(pod *corev1.Pod) {
				if p.never(pod) {
					pod.Status.ContainerStatuses = []corev1.ContainerStatus{c.status}
				}
			}
			p.edit(func(s *etcdv1alpha2.EtcdClusterSpec) { s.Version = "3.7.1" })
			p.request("r", opsv1alpha1.UpdateVersion)
			t.Log(p.ends(opsv1alpha1.Failed))
			m := &etcdv1alpha2.EtcdMember{}
			p.do(p.store.Get(p.Context(), client.ObjectKey{Namespace: tenant, Name: failing}, m))
			require.Equal(t, c.version, m.Spec.Version)
		})
	}
}

func TestOnlyAnUnfinishedMinorUpgradeCanBeReverted(t *testing.T) {
	for failing, phase := range map[string]opsv1alpha1.Phase{"etcd-02": opsv1alpha1.Successful, "none": opsv1alpha1.Denied} {
		p := play(t, 3)
		p.never = func(pod *corev1.Pod) bool { return pod.Name == failing && pod.Annotations["version"] == "3.7.1" }
		p.edit(func(s *etcdv1alpha2.EtcdClusterSpec) { s.Version = "3.7.1" })
		p.request("upgrade", opsv1alpha1.UpdateVersion, func(s *opsv1alpha1.EtcdOpsRequestSpec) { s.Timeout.Duration = 15 * time.Second })
		p.do(p.store.Delete(p.Context(), &p.await()[0]))
		require.Equal(t, "3.7.1", p.pod(affected).Annotations["version"])
		p.edit(func(s *etcdv1alpha2.EtcdClusterSpec) { s.Version = "3.6.11" })
		p.request("revert", opsv1alpha1.UpdateVersion)
		p.ends(phase)
	}
}

func TestAVolumeThatGrowsOnlyWhenMountedAgainGetsARestart(t *testing.T) {
	p := play(t, 3)
	p.offlineResize = true
	p.expect(succeeded, opsv1alpha1.VolumeExpansion)
	require.Equal(t, 3, p.disrupted)

	single := play(t, 1)
	single.offlineResize = true
	single.expect("DowntimeNotAllowed", opsv1alpha1.VolumeExpansion)
	single.expect("DowntimeNotAllowed", opsv1alpha1.VolumeExpansion) // now known before the start
	require.Zero(t, single.disrupted)
	allowDowntime(single)
	single.expect(succeeded, opsv1alpha1.VolumeExpansion)
}
