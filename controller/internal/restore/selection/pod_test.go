package selection

import (
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/kube"
	. "github.com/cozy-etcd/cozy-etcd/controller/internal/restore/kube/kubetest"
)

func TestAJobReplacesItsDeletedPodsThatHadNotFinished(t *testing.T) {
	job := At(kube.Jobs, "shop/import", Stored{Object: &batchv1.Job{}})
	pod := func(name string, phase corev1.PodPhase) Stored {
		return At(kube.Pods, "shop/"+name, Stored{Object: &corev1.Pod{Status: corev1.PodStatus{Phase: phase}}})
	}
	running := pod("running", corev1.PodRunning).ControlledBy(job)
	then := Encode(t, false, Objects{
		Namespace("shop"), job, running, Claim("shop/running-scratch", "").ControlledBy(running),
		pod("succeeded", corev1.PodSucceeded).ControlledBy(job),
		pod("unscheduled", corev1.PodPending).ControlledBy(job),
		pod("bare", corev1.PodRunning),
	})
	for name, c := range map[string]struct {
		selection checkpoint.Selection
		now       Objects
	}{
		"an undelete":                  {selection: checkpoint.Selection{Undelete: theShop, AddOnly: true}},
		"an interrupted undelete":      {selection: checkpoint.Selection{Undelete: theShop, AddOnly: true}, now: Objects{job}},
		"the restore of its namespace": {selection: only("shop"), now: Objects{Namespace("shop")}},
	} {
		found := run(t, c.selection, then, Encode(t, false, c.now), maxMemory)
		require.Nil(t, found.Refusal, name)
		require.Equal(t, []string{Prefix + "persistentvolumeclaims/shop/running-scratch", Prefix + "pods/shop/running"},
			slices.Sorted(maps.Keys(found.Left)), name)
		require.Contains(t, found.Warnings, warnJobPods+": pods shop/running", name)
	}
}

func TestAJobThatHasFinishedSinceStartsNoPod(t *testing.T) {
	job := At(kube.Jobs, "shop/import", Stored{Object: &batchv1.Job{}})
	finished := At(kube.Jobs, "shop/import", Stored{Object: &batchv1.Job{Status: batchv1.JobStatus{
		Conditions: []batchv1.JobCondition{{Type: batchv1.JobComplete, Status: corev1.ConditionTrue}},
	}}})
	pod := At(kube.Pods, "shop/running", Stored{Object: &corev1.Pod{Status: corev1.PodStatus{Phase: corev1.PodRunning}}})
	then := Encode(t, false, Objects{Namespace("shop"), job, pod.ControlledBy(job)})
	found := run(t, only("shop"), then, Encode(t, false, Objects{Namespace("shop"), finished}), maxMemory)
	require.Equal(t, []string{warnLeft + ": jobs shop/import, pods shop/running"}, found.Warnings)
}
