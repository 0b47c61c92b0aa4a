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
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

const (
	succeeded = "AllMembersCurrent"
	affected  = "etcd-01" // a follower on node1, and the member that ReplaceMember names
)

// outcome runs one request to its end, deletes it, and returns its reason and status.
func (f *fakeCluster) outcome(
	opType opsv1alpha1.Type, edits ...func(*opsv1alpha1.EtcdOpsRequestSpec),
) (string, opsv1alpha1.EtcdOpsRequestStatus) {
	f.Helper()
	if edit := scenarios[opType].edit; edit != nil {
		f.edit(edit)
	}
	short := func(s *opsv1alpha1.EtcdOpsRequestSpec) { s.Timeout.Duration = 15 * time.Second }
	f.request("r", opType, append(edits, short)...)
	r := f.await()[0]
	f.must(f.store.Delete(f.Context(), &r))
	return meta.FindStatusCondition(r.Status.Conditions, "Ready").Reason, r.Status
}

func (f *fakeCluster) expect(reason string, opType opsv1alpha1.Type, edits ...func(*opsv1alpha1.EtcdOpsRequestSpec)) string {
	f.Helper()
	got, status := f.outcome(opType, edits...)
	require.Equal(f, reason, got, "%s: %s", opType, status.Message)
	return status.Message
}

func (f *fakeCluster) requireHealthy() {
	f.Helper()
	require.Len(f, f.members(), int(*f.cluster().Spec.Replicas))
	for _, m := range f.members() {
		require.True(f, f.ready(m.Name), "%s is not ready; alarms: %v", m.Name, f.alarms)
	}
}

func member(name string) func(*opsv1alpha1.EtcdOpsRequestSpec) {
	return func(s *opsv1alpha1.EtcdOpsRequestSpec) { s.Member = name }
}

// noSpace fills the default quota of 2 GiB, up to less than one write.
func noSpace(f *fakeCluster) {
	f.fill(2<<30-1000, 2<<30-1000)
	f.raise("NOSPACE", affected)
}

func allowDowntime(f *fakeCluster) {
	c := f.cluster()
	c.Annotations = map[string]string{"cozy-etcd.io/allow-downtime": "true"}
	f.must(f.store.Update(f.Context(), c))
}

func replaceAffected(f *fakeCluster) { f.expect(succeeded, opsv1alpha1.ReplaceMember) }

var brokenStates = map[string]struct {
	members int32
	cause   func(*fakeCluster)
	// reasons of Restart, Reconfigure, Defragment and ReplaceMember
	reasons [4]string
	names   string // what every refusal mentions
	remedy  func(*fakeCluster)
}{
	"NOSPACE": {
		3, noSpace, [4]string{"DatabaseFull", succeeded, "DatabaseFull", "DatabaseFull"}, "NOSPACE",
		func(f *fakeCluster) { f.expect(succeeded, opsv1alpha1.Reconfigure); f.fill(2<<30, 1<<30) },
	},
	"a dead node": {
		3, func(f *fakeCluster) { f.powerOff("node1") },
		[4]string{"OthersNotHealthy", "OthersNotHealthy", "OthersNotHealthy", succeeded}, `node "node1" is not ready`, replaceAffected,
	},
	"a Pending member": {
		3, func(f *fakeCluster) { f.setStatus(affected, unschedulable()) },
		[4]string{"OthersNotHealthy", succeeded, "OthersNotHealthy", succeeded}, "0/3 nodes are available", replaceAffected,
	},
	"all Pods ended": {
		3, func(f *fakeCluster) {
			for _, m := range f.members() {
				f.setStatus(m.Name, corev1.PodStatus{Phase: corev1.PodSucceeded})
			}
		},
		[4]string{succeeded, succeeded, "OthersNotHealthy", "OthersNotHealthy"}, "create a Restart request",
		func(f *fakeCluster) { f.expect(succeeded, opsv1alpha1.Restart) },
	},
	"a cordoned node with a local volume": {
		3, func(f *fakeCluster) { f.pin(affected); f.cordon("node1", true) },
		[4]string{"NodeUnavailable", "NodeUnavailable", succeeded, succeeded}, `node "node1" is cordoned`,
		func(f *fakeCluster) { f.cordon("node1", false) },
	},
	"CORRUPT on a follower": {
		3, func(f *fakeCluster) { f.raise("CORRUPT", affected) },
		[4]string{"MemberCorrupt", "MemberCorrupt", "MemberCorrupt", succeeded}, "CORRUPT alarm for member " + affected, replaceAffected,
	},
	"a single member": {
		1, func(*fakeCluster) {}, [4]string{"DowntimeNotAllowed", "DowntimeNotAllowed", "DowntimeNotAllowed", "OnlyMember"}, "3 members",
		func(f *fakeCluster) { f.expect(succeeded, opsv1alpha1.HorizontalScaling) },
	},
}

// On a broken cluster, a request either succeeds, or is denied before it disrupts anything and succeeds after the advised repair.
func TestRequestsOnABrokenCluster(t *testing.T) {
	for name, state := range brokenStates {
		for i, opType := range []opsv1alpha1.Type{
			opsv1alpha1.Restart, opsv1alpha1.Reconfigure, opsv1alpha1.Defragment, opsv1alpha1.ReplaceMember,
		} {
			t.Run(name+"/"+string(opType), func(t *testing.T) {
				t.Parallel()
				f := newFakeCluster(t, state.members)
				state.cause(f)
				reason, status := f.outcome(opType)
				require.Equal(t, state.reasons[i], reason, status.Message)
				if reason != succeeded {
					t.Log(status.Message)
					require.Equal(t, opsv1alpha1.Denied, status.Phase)
					require.Zero(t, f.disrupted)
					require.Contains(t, status.Message, state.names)
					state.remedy(f)
					f.expect(succeeded, opType)
				}
				f.requireHealthy()
			})
		}
	}
}

func TestAlarmsAreClearedWhereverTheControllerIsKilled(t *testing.T) {
	for opType, cause := range map[opsv1alpha1.Type]func(*fakeCluster){
		opsv1alpha1.Reconfigure: noSpace, opsv1alpha1.ReplaceMember: func(f *fakeCluster) { f.raise("CORRUPT", affected) },
	} {
		for write, killed := 1, true; killed; write += 3 {
			f := newFakeCluster(t, 3)
			cause(f)
			f.killAt = write
			f.expect(succeeded, opType)
			f.requireHealthy()
			killed = f.writes >= write
			require.True(t, killed || write > 1, "the controller was never killed")
		}
	}
}

func TestRaisingTheQuotaOfASingleMemberClearsTheAlarm(t *testing.T) {
	f := newFakeCluster(t, 1)
	noSpace(f)
	allowDowntime(f)
	f.expect(succeeded, opsv1alpha1.Reconfigure)
	f.requireHealthy()
}

func TestTheAnnotationAllowsDowntime(t *testing.T) {
	for _, opType := range []opsv1alpha1.Type{opsv1alpha1.Restart, opsv1alpha1.VerticalScaling, opsv1alpha1.Defragment} {
		f := newFakeCluster(t, 1)
		require.Contains(t, f.expect("DowntimeNotAllowed", opType), "cozy-etcd.io/allow-downtime")
		allowDowntime(f)
		f.expect(succeeded, opType)
	}
}

func TestAnAlarmThatOutlivedItsCauseIsCleared(t *testing.T) {
	f := newFakeCluster(t, 3)
	f.raise("NOSPACE", affected)
	f.expect(succeeded, opsv1alpha1.Restart)
	f.requireHealthy()
}

func TestCorruptionThatNoReplacementRemovesIsLeftAlone(t *testing.T) {
	for _, named := range [][]string{{affected, "etcd-02"}, {"unidentified"}, {"etcd-99"}} {
		f := newFakeCluster(t, 3)
		for _, name := range named {
			f.raise("CORRUPT", name)
		}
		require.Contains(t, f.expect("MemberCorrupt", opsv1alpha1.ReplaceMember), "a Backup from before the alarm")
		require.NotEmpty(t, f.alarms)
		require.Zero(t, f.disrupted)
	}
}

func TestTheAlarmStaysWhileASilentMemberMayBeFull(t *testing.T) {
	f := newFakeCluster(t, 3)
	noSpace(f)
	f.afterWrite = func(int) {
		upgraded := func(name string) bool { return f.pod(name) != nil && len(f.pod(name).Spec.Containers[0].Command) > 1 }
		if upgraded(affected) && upgraded("etcd-02") && f.downUntil["etcd-03"].IsZero() {
			f.downUntil["etcd-03"] = f.now.Add(5 * time.Second)
		}
		require.True(t, len(f.alarms) > 0 || upgraded("etcd-03"), "the alarm is cleared while a member has the old quota")
	}
	f.expect(succeeded, opsv1alpha1.Reconfigure)
}

// Under load, calls time out. That neither makes a member with old restarts a crashing one, nor calls for a recovery.
func TestRunningMembersThatDoNotRespondAreNotGivenUp(t *testing.T) {
	f := newFakeCluster(t, 3)
	for _, m := range f.members() {
		running := &corev1.ContainerStateRunning{StartedAt: metav1.NewTime(f.now.Add(-time.Hour))}
		f.downUntil[m.Name] = f.now.Add(time.Hour)
		f.setStatus(m.Name, corev1.PodStatus{ContainerStatuses: []corev1.ContainerStatus{
			{Name: "etcd", RestartCount: maxCrashes, State: corev1.ContainerState{Running: running}},
		}})
	}
	require.NotContains(t, f.expect("OthersNotHealthy", opsv1alpha1.Restart), "RecoverFromQuorumLoss")
	require.Zero(t, f.disrupted)
}

func TestTwoOfFiveMembersAreReplacedOneAfterTheOther(t *testing.T) {
	for name, cause := range map[string]func(*fakeCluster, string){
		"Pending": func(f *fakeCluster, m string) { f.setStatus(m, unschedulable()) },
		"CORRUPT": func(f *fakeCluster, m string) { f.raise("CORRUPT", m) },
	} {
		t.Run(name, func(t *testing.T) {
			f := newFakeCluster(t, 5)
			cause(f, affected)
			cause(f, "etcd-02")
			_, healthy := f.outcome(opsv1alpha1.ReplaceMember, member("etcd-03"))
			require.Equal(t, opsv1alpha1.Denied, healthy.Phase, "a healthy member stays")
			require.Contains(t, f.expect("MemberRemoved", opsv1alpha1.ReplaceMember), "spec.member: etcd-02")
			f.expect(succeeded, opsv1alpha1.ReplaceMember, member("etcd-02"))
			f.requireHealthy()
		})
	}
}

func TestAMemberIsNotEvictedFromANodeThatWasCordonedMeanwhile(t *testing.T) {
	f := newFakeCluster(t, 3)
	f.pin(affected)
	f.once(func(_ string, inProgress bool) bool { return inProgress }, func(string) { f.cordon("node1", true) })
	require.Contains(t, f.expect("NodeUnavailable", opsv1alpha1.Restart), "node1")
	require.Zero(t, f.disrupted)
}

func TestAMemberWithANetworkVolumeLeavesACordonedNode(t *testing.T) {
	f := newFakeCluster(t, 3)
	f.cordon("node1", true)
	f.expect(succeeded, opsv1alpha1.Restart)
	require.NotEqual(t, "node1", f.pod(affected).Spec.NodeName)
}

func TestAMemberIsNotRemovedWithoutANodeForItsReplacement(t *testing.T) {
	f := newFakeCluster(t, 3)
	for _, node := range []string{"node1", "node2", "node3"} {
		f.cordon(node, true)
	}
	f.expect("NodeUnavailable", opsv1alpha1.ReplaceMember)
	require.Zero(t, f.disrupted)
}

func TestDefragmentIsVerified(t *testing.T) {
	for name, c := range map[string]struct {
		cause           func(*fakeCluster)
		reason, message string
		started         int
	}{
		"the copy would not fit": {func(f *fakeCluster) { f.fill(2100e6, 2000e6) }, "NotEnoughSpace", "needs a volume of 4.6 GiB", 0},
		"ext4 takes the rest":    {func(f *fakeCluster) { f.fill(1850e6, 1800e6) }, "NotEnoughSpace", "for the file system", 0},
		"the disk is full":       {func(f *fakeCluster) { f.diskFull = true }, "NotEnoughSpace", "no space left on device", 1},
		"it fails after the call": {func(f *fakeCluster) {
			f.diskFull = true
			f.defragTakes = 5 * time.Second
		}, "NotDefragmented", "has not shrunk", 1},
		"the member is OOM-killed":  {func(f *fakeCluster) { f.defragNeedsMemory = true }, "OutOfMemory", "chart value resources.memory", 1},
		"it was OOM-killed earlier": {func(f *fakeCluster) { f.oomKill(affected) }, succeeded, "3 of 3", 3},
		"it outlasts the call":      {func(f *fakeCluster) { f.defragTakes = 5 * time.Second }, succeeded, "3 of 3", 3},
		"nothing is free":           {func(f *fakeCluster) { f.fill(20<<20, 20<<20) }, succeeded, "3 of 3", 3},
		"under NOSPACE, ext4 does not count": {func(f *fakeCluster) {
			f.fill(2<<30, 1500e6)
			f.raise("NOSPACE", affected)
		}, succeeded, "3 of 3", 3},
		"the usage predates a compaction": {func(f *fakeCluster) {
			for _, m := range f.members() {
				*f.database(m.Name) = fakeDatabase{size: 2 << 30, inUse: 1 << 20, stale: 2<<30 - 1<<20}
			}
			f.raise("NOSPACE", affected)
		}, succeeded, "3 of 3", 3},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFakeCluster(t, 3)
			c.cause(f)
			require.Contains(t, f.expect(c.reason, opsv1alpha1.Defragment), c.message)
			require.Equal(t, c.started, f.disrupted)
			f.now = f.now.Add(startupDelay)
			f.requireHealthy()
		})
	}
}

// operatorDefrag creates a running EtcdDefrag whose condition has a reason.
func (f *fakeCluster) operatorDefrag(reason string) *unstructured.Unstructured {
	defrag := &unstructured.Unstructured{Object: map[string]any{
		"apiVersion": etcdv1alpha2.GroupVersion.String(), "kind": "EtcdDefrag", "metadata": map[string]any{"namespace": tenant, "name": "weekly"},
		"spec":   map[string]any{"clusterRef": map[string]any{"name": "etcd"}},
		"status": map[string]any{"phase": "Running", "conditions": []any{map[string]any{"reason": reason}}},
	}}
	f.must(f.store.Create(f.Context(), defrag))
	return defrag
}

func TestARepairDoesNotWaitForADefragmentationThatWaitsForIt(t *testing.T) {
	t.Run("the operator has deferred the run", func(t *testing.T) {
		f := newFakeCluster(t, 3)
		f.operatorDefrag("ClusterNotHealthy")
		f.neverStarts = func(pod *corev1.Pod) bool { return pod.Name == affected }
		f.step()
		f.expect(succeeded, opsv1alpha1.ReplaceMember, member(affected))
	})
	t.Run("the operator cannot log in to find that out", func(t *testing.T) {
		f := newFakeCluster(t, 3)
		f.operatorDefrag("Running")
		f.setStatus(affected, corev1.PodStatus{Phase: corev1.PodFailed})
		f.expect(succeeded, opsv1alpha1.ReplaceMember, member(affected))
	})
}

func TestRequestsWaitForTheOperatorsDefragmentation(t *testing.T) {
	f := newFakeCluster(t, 3)
	// All members are healthy again, so the run continues at any moment.
	defrag := f.operatorDefrag("ClusterNotHealthy")
	require.Contains(t, f.expect("DefragRunning", opsv1alpha1.Restart), "weekly")
	require.Zero(t, f.disrupted)
	defrag.Object["status"] = map[string]any{"phase": "Complete"}
	f.must(f.store.Update(f.Context(), defrag))
	f.expect(succeeded, opsv1alpha1.Restart)
}

func TestARequestWhoseClusterCannotBeReadEnds(t *testing.T) {
	f := newFakeCluster(t, 3)
	f.controller.Uncached = deps.Uncached{Reader: interceptor.NewClient(f.store, interceptor.Funcs{
		List: func(context.Context, client.WithWatch, client.ObjectList, ...client.ListOption) error {
			return errors.New("list is broken")
		},
	})}
	require.Contains(t, f.expect("NotInTime", opsv1alpha1.Restart), "list is broken")
}

func TestAMemberIsNotRemovedWhileTheOperatorIsStalled(t *testing.T) {
	f := newFakeCluster(t, 3)
	c := f.cluster()
	c.Status.Conditions = []metav1.Condition{{Type: "Progressing", Status: metav1.ConditionFalse, Reason: "DeadlineExceeded"}}
	f.must(f.store.Status().Update(f.Context(), c))
	f.expect("OperatorStalled", opsv1alpha1.ReplaceMember)
}

func TestAManualRequestDoesNotHideAChangeThatIsOnlyInGit(t *testing.T) {
	f := newFakeCluster(t, 3)
	c := f.cluster()
	c.Annotations = map[string]string{gitopsv1alpha1.AnnotationWrapper: "etcd"}
	f.must(f.store.Update(f.Context(), c))
	inGit := &gitopsv1alpha1.Etcd{Namespace: tenant, Name: c.Name, Spec: c.Spec}
	inGit.Spec.Resources = limits("2Gi")
	f.must(f.store.Create(f.Context(), inGit))
	f.request("r", opsv1alpha1.VerticalScaling)
	require.Contains(t, f.requirePhases(opsv1alpha1.Denied), "would change nothing")
}

func TestAnInvalidClusterNameIsDenied(t *testing.T) {
	for _, name := range []string{"a/b", "", "..", "Etcd %"} {
		f := newFakeCluster(t, 1)
		message := f.expect("ClusterNotFound", opsv1alpha1.Restart, func(s *opsv1alpha1.EtcdOpsRequestSpec) { s.ClusterRef.Name = name })
		require.Contains(t, message, "is not a valid name")
	}
}

func TestRootsPasswordIsUsedWithoutAClientCertificate(t *testing.T) {
	f := newFakeCluster(t, 3)
	f.rootPassword = "correct"
	secret := &corev1.Secret{Namespace: tenant, Name: "root"}
	secret.Data = map[string][]byte{"password": []byte("wrong")}
	f.must(f.store.Create(f.Context(), secret))
	f.edit(func(s *etcdv1alpha2.EtcdClusterSpec) {
		s.Auth = &etcdv1alpha2.AuthSpec{Enabled: true, RootCredentialsSecretRef: &corev1.LocalObjectReference{Name: secret.Name}}
	})
	f.expect("PasswordUnknown", opsv1alpha1.Restart)
	secret.Data["password"] = []byte(f.rootPassword)
	f.must(f.store.Update(f.Context(), secret))
	for _, opType := range []opsv1alpha1.Type{opsv1alpha1.Restart, opsv1alpha1.Defragment, opsv1alpha1.Compact, opsv1alpha1.MoveLeader} {
		f.expect(succeeded, opType)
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
			f := newFakeCluster(t, 3)
			failing := affected
			if c.last {
				failing = f.leader
			}
			f.neverStarts = func(pod *corev1.Pod) bool { return pod.Name == failing && pod.Annotations["version"] == "3.7.1" }
			f.mutatePod = func(pod *corev1.Pod) {
				if f.neverStarts(pod) {
					pod.Status.ContainerStatuses = []corev1.ContainerStatus{c.status}
				}
			}
			f.edit(func(s *etcdv1alpha2.EtcdClusterSpec) { s.Version = "3.7.1" })
			f.request("r", opsv1alpha1.UpdateVersion)
			t.Log(f.requirePhases(opsv1alpha1.Failed))
			m := &etcdv1alpha2.EtcdMember{}
			f.must(f.store.Get(f.Context(), client.ObjectKey{Namespace: tenant, Name: failing}, m))
			require.Equal(t, c.version, m.Spec.Version)
		})
	}
}

func TestOnlyAnUnfinishedMinorUpgradeCanBeReverted(t *testing.T) {
	for failing, phase := range map[string]opsv1alpha1.Phase{"etcd-02": opsv1alpha1.Successful, "none": opsv1alpha1.Denied} {
		f := newFakeCluster(t, 3)
		f.neverStarts = func(pod *corev1.Pod) bool { return pod.Name == failing && pod.Annotations["version"] == "3.7.1" }
		f.edit(func(s *etcdv1alpha2.EtcdClusterSpec) { s.Version = "3.7.1" })
		f.request("upgrade", opsv1alpha1.UpdateVersion, func(s *opsv1alpha1.EtcdOpsRequestSpec) { s.Timeout.Duration = 15 * time.Second })
		f.must(f.store.Delete(f.Context(), &f.await()[0]))
		require.Equal(t, "3.7.1", f.pod(affected).Annotations["version"])
		f.edit(func(s *etcdv1alpha2.EtcdClusterSpec) { s.Version = "3.6.11" })
		f.request("revert", opsv1alpha1.UpdateVersion)
		f.requirePhases(phase)
	}
}

func TestAVolumeThatGrowsOnlyWhenMountedAgainGetsARestart(t *testing.T) {
	f := newFakeCluster(t, 3)
	f.offlineResize = true
	f.expect(succeeded, opsv1alpha1.VolumeExpansion)
	require.Equal(t, 3, f.disrupted)

	single := newFakeCluster(t, 1)
	single.offlineResize = true
	single.expect("DowntimeNotAllowed", opsv1alpha1.VolumeExpansion)
	single.expect("DowntimeNotAllowed", opsv1alpha1.VolumeExpansion) // now known before the start
	require.Zero(t, single.disrupted)
	allowDowntime(single)
	single.expect(succeeded, opsv1alpha1.VolumeExpansion)
}
