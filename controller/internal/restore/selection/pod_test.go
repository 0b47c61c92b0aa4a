package selection

import (
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
)

func TestAJobReplacesItsDeletedPodsThatHadNotFinished(t *testing.T) {
	job := at(jobs, "shop/import", stored{object: &batchv1.Job{}})
	pod := func(name string, phase corev1.PodPhase) stored {
		return at(pods, "shop/"+name, stored{object: &corev1.Pod{Status: corev1.PodStatus{Phase: phase}}})
	}
	running := pod("running", corev1.PodRunning).controlledBy(job)
	then := encode(t, false, objects{
		namespace("shop"), job, running, claim("shop/running-scratch", "").controlledBy(running),
		pod("succeeded", corev1.PodSucceeded).controlledBy(job),
		pod("unscheduled", corev1.PodPending).controlledBy(job),
		pod("bare", corev1.PodRunning),
	})
	for name, c := range map[string]struct {
		selection checkpoint.Selection
		now       objects
	}{
		"an undelete":                  {selection: checkpoint.Selection{Undelete: theShop, AddOnly: true}},
		"an interrupted undelete":      {selection: checkpoint.Selection{Undelete: theShop, AddOnly: true}, now: objects{job}},
		"the restore of its namespace": {selection: only("shop"), now: objects{namespace("shop")}},
	} {
		found := run(t, c.selection, then, encode(t, false, c.now), maxMemory)
		require.Nil(t, found.Refusal, name)
		require.Equal(t, []string{prefix + "persistentvolumeclaims/shop/running-scratch", prefix + "pods/shop/running"},
			slices.Sorted(maps.Keys(found.Left)), name)
		require.Contains(t, found.Warnings, warnJobPods+": pods shop/running", name)
	}
}

func TestAJobThatHasFinishedSinceStartsNoPod(t *testing.T) {
	job := at(jobs, "shop/import", stored{object: &batchv1.Job{}})
	finished := at(jobs, "shop/import", stored{object: &batchv1.Job{Status: batchv1.JobStatus{
		Conditions: []batchv1.JobCondition{{Type: batchv1.JobComplete, Status: corev1.ConditionTrue}},
	}}})
	pod := at(pods, "shop/running", stored{object: &corev1.Pod{Status: corev1.PodStatus{Phase: corev1.PodRunning}}})
	then := encode(t, false, objects{namespace("shop"), job, pod.controlledBy(job)})
	found := run(t, only("shop"), then, encode(t, false, objects{namespace("shop"), finished}), maxMemory)
	require.Equal(t, []string{warnLeft + ": jobs shop/import, pods shop/running"}, found.Warnings)
}
