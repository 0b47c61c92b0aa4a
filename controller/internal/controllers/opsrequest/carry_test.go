package opsrequest

import (
	"fmt"
	"os"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

const (
	successfulPhase, failedPhase = opsv1alpha1.Successful, opsv1alpha1.Failed

	oldValues = "3.6.11 512Mi [etcd] 4Gi"
	newValues = "3.6.16 1Gi [etcd --quota-backend-bytes=3221225472] 4Gi"
	noVersion = "3.6.11 1Gi [etcd --quota-backend-bytes=3221225472] 4Gi"
)

// combinedEdit returns three members and the requests for more memory, a larger quota and a patch version. Their names, by which the lock
// would order them, are in the reverse of the rollout order.
func combinedEdit(t *testing.T) *fakeCluster {
	f := newFakeCluster(t, 3)
	for name, opType := range map[string]opsv1alpha1.Type{
		"a-version": opsv1alpha1.UpdateVersion, "b-quota": opsv1alpha1.Reconfigure, "c-memory": opsv1alpha1.VerticalScaling,
	} {
		f.edit(scenarios[opType].edit)
		f.request(name, opType)
	}
	return f
}

func (f *fakeCluster) get(name string) *opsv1alpha1.EtcdOpsRequest {
	r := &opsv1alpha1.EtcdOpsRequest{}
	f.must(f.store.Get(f.Context(), client.ObjectKey{Namespace: tenant, Name: name}, r))
	return r
}

func (f *fakeCluster) change(name string, edit func(*opsv1alpha1.EtcdOpsRequest)) {
	r := f.get(name)
	edit(r)
	f.must(f.store.Update(f.Context(), r))
}

func (f *fakeCluster) requireValues(want ...string) {
	f.Helper()
	require.ElementsMatch(f, want, f.state()[:3])
}

func (f *fakeCluster) missingImage() {
	f.neverStarts = func(pod *corev1.Pod) bool { return pod.Annotations["version"] == "3.6.16" }
}

func TestOneRestartAppliesAllApprovedChanges(t *testing.T) {
	f := combinedEdit(t)
	f.requirePhases(successfulPhase, successfulPhase, successfulPhase)
	require.Equal(t, 3, f.disrupted)
	f.requireValues(newValues, newValues, newValues)
	require.Equal(t, []opsv1alpha1.CarriedRequest{
		{Name: "b-quota", UID: "b-quota", Type: opsv1alpha1.Reconfigure}, {Name: "a-version", UID: "a-version", Type: opsv1alpha1.UpdateVersion},
	}, f.get("c-memory").Status.Carries)
	for _, name := range []string{"a-version", "b-quota"} {
		require.Equal(t, []string{"c-memory", "3/3"}, []string{f.get(name).Status.CarriedBy, f.get(name).Status.Done})
	}
}

// DISTURB=all kills the controller at every write instead of every fourth.
func TestASharedRestartSurvivesAKillAtAnyWrite(t *testing.T) {
	for name, c := range map[string]struct {
		cause    func(*fakeCluster)
		phase    opsv1alpha1.Phase
		restarts int
		values   string
	}{
		"success":  {func(*fakeCluster) {}, successfulPhase, 3, newValues},
		"rollback": {crashWithMoreMemory, failedPhase, 2, oldValues},
	} {
		every := 4
		if os.Getenv("DISTURB") != "" {
			every = 1
		}
		for write, killed := 1, true; killed; write += every {
			t.Run(fmt.Sprint(name, " ", write), func(t *testing.T) {
				killed = false
				f := combinedEdit(t)
				c.cause(f)
				f.killAt = write
				f.requirePhases(c.phase, c.phase, c.phase)
				require.Equal(t, c.restarts, f.disrupted)
				f.requireValues(c.values, c.values, c.values)
				killed = f.writes >= write
				require.True(t, killed || write > 1, "the controller was never killed")
			})
		}
	}
}

func crashWithMoreMemory(f *fakeCluster) {
	f.neverStarts = func(pod *corev1.Pod) bool { return memoryOf(pod) == "1Gi" }
	f.mutatePod = func(pod *corev1.Pod) {
		if f.neverStarts(pod) {
			pod.Status.ContainerStatuses = []corev1.ContainerStatus{{Name: "etcd", RestartCount: maxCrashes}}
		}
	}
}

func TestVolumesGrowFirstAndStayWhenTheRestartFails(t *testing.T) {
	f := combinedEdit(t)
	f.edit(scenarios[opsv1alpha1.VolumeExpansion].edit)
	f.edit(func(s *etcdv1alpha2.EtcdClusterSpec) { s.Options.QuotaBackendBytes = new(int64(6 << 30)) }) // exceeds the old volumes
	f.request("d-size", opsv1alpha1.VolumeExpansion)
	crashWithMoreMemory(f)
	f.requirePhases(failedPhase, failedPhase, failedPhase, successfulPhase)
	const grown = "3.6.11 512Mi [etcd] 8Gi"
	f.requireValues(grown, grown, grown)
	for _, name := range []string{"a-version", "b-quota", "c-memory"} {
		require.Equal(t, opsv1alpha1.ReasonMemberNotBack, status.ReadyReason(f.get(name).Status.Conditions))
		require.Contains(t, f.get(name).Status.Message,
			"member etcd-01 did not come back with spec.resources, spec.options and spec.version 3.6.16, and was rolled back")
	}
}

func TestAllVolumesGrowAtTheSameTime(t *testing.T) {
	s := with(started(), func(s *Observed) {
		s.InPlace = true
		s.Online = true
		s.Concurrent = true
		s.Members[2].WaitingFor = "it grows"
	})
	require.Equal(t, "InPlace", Table.Decide(s).Rule)
	require.Equal(t, "b", s.next().Name)
}

func TestARollbackKeepsAQuotaThatTheDatabaseNeeds(t *testing.T) {
	f := combinedEdit(t)
	crashWithMoreMemory(f)
	f.once(f.evicted, func(string) { f.fill(2<<30+1, 2<<30) })
	f.requirePhases(failedPhase, failedPhase, failedPhase)
	f.requireValues("3.6.11 512Mi [etcd --quota-backend-bytes=3221225472] 4Gi", oldValues, oldValues)
	for _, r := range f.await() {
		require.Contains(t, r.Status.Message, "It keeps the new quota of 3221225472 bytes, because the database of 2147483649 bytes")
	}
}

func TestRollbackValues(t *testing.T) {
	options := func(mib, snapshots int64) *handler.Values {
		return &handler.Values{Options: &etcdv1alpha2.EtcdOptions{QuotaBackendBytes: new(mib << 20), SnapshotCount: &snapshots}}
	}
	for name, c := range map[string]struct{ desired, size, want int64 }{
		"the database fits":        {200, 90, 100},
		"it has outgrown it":       {200, 150, 200},
		"the next write would":     {200, 99, 200},
		"its size is unknown":      {200, 0, 200},
		"the quota was lowered":    {50, 0, 100},
		"the quota did not change": {100, 150, 100},
	} {
		record := restartRecord{Previous: options(100, 1), Desired: options(c.desired, 2)}
		values, kept := record.rollbackValues(c.size << 20)
		require.Equal(t, options(c.want, 1), values, name)
		require.Equal(t, c.want != 100, kept != nil, name)
		require.Equal(t, options(100, 1), record.Previous, name)
	}
}

func TestWhatIsNotCarried(t *testing.T) {
	for name, c := range map[string]struct {
		cause    func(*fakeCluster)
		phases   []opsv1alpha1.Phase
		carried  int
		restarts int
	}{
		"a minor version": {
			func(f *fakeCluster) { f.edit(func(s *etcdv1alpha2.EtcdClusterSpec) { s.Version = "3.7.0" }) },
			[]opsv1alpha1.Phase{successfulPhase, successfulPhase, successfulPhase}, 1, 6,
		},
		"a refused change, and those after it": {
			func(f *fakeCluster) {
				f.edit(func(s *etcdv1alpha2.EtcdClusterSpec) { s.Options.QuotaBackendBytes = new(int64(1 << 20)) })
			},
			[]opsv1alpha1.Phase{successfulPhase, opsv1alpha1.Denied, successfulPhase}, 0, 6,
		},
		"a request with other settings": {
			func(f *fakeCluster) {
				f.change("a-version", func(r *opsv1alpha1.EtcdOpsRequest) { r.Spec.MaxRetries = 1 })
			},
			[]opsv1alpha1.Phase{successfulPhase, successfulPhase, successfulPhase}, 1, 6,
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := combinedEdit(t)
			c.cause(f)
			f.requirePhases(c.phases...)
			require.Len(t, f.get("c-memory").Status.Carries, c.carried)
			require.Equal(t, c.restarts, f.disrupted)
		})
	}
	t.Run("an unapproved change", func(t *testing.T) {
		f := proposedEdit(t)
		f.approve("c-memory")
		quota := f.get("b-quota")
		quota.Status.Conditions = []metav1.Condition{
			{Type: opsv1alpha1.ConditionAutoApproved, Status: metav1.ConditionTrue, Reason: opsv1alpha1.ReasonSlotShared},
		}
		f.must(f.store.Status().Update(t.Context(), quota))
		f.afterWrite = func(int) {
			if f.get("c-memory").Status.Phase.Terminal() {
				f.must(client.IgnoreNotFound(f.store.Delete(t.Context(), &opsv1alpha1.EtcdOpsRequest{
					Namespace: tenant, Name: "a-version",
				})))
			}
		}
		f.requirePhases(successfulPhase, successfulPhase)
		require.Equal(t, 3, f.disrupted)
		f.requireValues(noVersion, noVersion, noVersion)
	})
}

// proposedEdit is combinedEdit with requests that need approval.
func proposedEdit(t *testing.T) *fakeCluster {
	f := combinedEdit(t)
	for _, name := range []string{"a-version", "b-quota", "c-memory"} {
		f.change(name, func(r *opsv1alpha1.EtcdOpsRequest) { r.Labels = map[string]string{opsv1alpha1.LabelEdited: "etcd"} })
	}
	return f
}

func (f *fakeCluster) approve(name string) {
	f.change(name, func(r *opsv1alpha1.EtcdOpsRequest) {
		metav1.SetMetaDataAnnotation(&r.ObjectMeta, opsv1alpha1.AnnotationApproved, "true")
	})
}

func TestApprovalsAtDifferentTimes(t *testing.T) {
	t.Run("one after another, the last change first", func(t *testing.T) {
		f := proposedEdit(t)
		f.approve("a-version")
		f.atWrite(3, func() { f.approve("b-quota"); f.approve("c-memory") })
		f.requirePhases(successfulPhase, successfulPhase, successfulPhase)
		require.Len(t, f.get("c-memory").Status.Carries, 2)
		require.Equal(t, 3, f.disrupted)
	})
	t.Run("during the first restart", func(t *testing.T) {
		f := proposedEdit(t)
		f.approve("c-memory")
		f.once(f.evicted, func(string) { f.approve("a-version"); f.approve("b-quota") })
		f.requirePhases(successfulPhase, successfulPhase, successfulPhase)
		require.Equal(t, 4, f.disrupted)
		f.requireValues(newValues, newValues, newValues)
	})
}

func TestChangesDuringASharedRestart(t *testing.T) {
	remove := func(name string) func(*fakeCluster) {
		return func(f *fakeCluster) { f.must(f.store.Delete(f.Context(), f.get(name))) }
	}
	for name, c := range map[string]struct {
		meanwhile func(*fakeCluster)
		reasons   []string
		values    []string
	}{
		"the carrier is deleted":       {remove("c-memory"), []string{"Stopped", "Stopped"}, []string{newValues, oldValues, oldValues}},
		"a carried request is deleted": {remove("a-version"), []string{succeeded, succeeded}, []string{newValues, noVersion, noVersion}},
		"it is deleted, and was the cause of a failure": {
			func(f *fakeCluster) { f.missingImage(); remove("a-version")(f) },
			[]string{"MemberNotBack", "MemberNotBack"}, []string{oldValues, oldValues, oldValues},
		},
		"the version becomes a minor upgrade": {
			func(f *fakeCluster) { f.edit(func(s *etcdv1alpha2.EtcdClusterSpec) { s.Version = "3.7.0" }) },
			[]string{"Overruled", succeeded, succeeded}, []string{newValues, noVersion, noVersion},
		},
		"the Lease is lost": {
			func(f *fakeCluster) {
				l, err := f.controller.Locks.Get(f.Context(), tenant, "etcd")
				f.must(err)
				l.Release()
				f.must(f.controller.Locks.Save(f.Context(), l))
			},
			slices.Repeat([]string{succeeded}, 3), []string{newValues, newValues, newValues},
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := combinedEdit(t)
			f.change("a-version", func(r *opsv1alpha1.EtcdOpsRequest) {
				r.Annotations = map[string]string{opsv1alpha1.AnnotationForVersion: "3.6.16"}
			})
			f.once(f.evicted, func(string) { c.meanwhile(f) })
			var reasons []string
			for _, r := range f.await() {
				reasons = append(reasons, status.ReadyReason(r.Status.Conditions))
			}
			require.Equal(t, c.reasons, reasons)
			f.requireValues(c.values...)
		})
	}
}

// The sample is the record of a shared restart that was rolled back.
func TestAStoredRestartRecordIsRead(t *testing.T) {
	raw, err := os.ReadFile("testdata/shared-restart.json")
	require.NoError(t, err)
	m := &etcdv1alpha2.EtcdMember{Annotations: map[string]string{opsv1alpha1.AnnotationUnderWay: string(raw)}}
	record := restartRecordOf(m, "c-memory")
	require.NotNil(t, record)
	require.Equal(t, []opsv1alpha1.Type{opsv1alpha1.Reconfigure, opsv1alpha1.UpdateVersion}, record.Carries)
	require.Equal(t, &keptQuota{Quota: 3 << 30, DBSize: 2<<30 + 1}, record.Kept)
	require.Equal(t, []string{"3.6.11", "3.6.16"}, []string{record.Previous.Version, record.Desired.Version})
}
