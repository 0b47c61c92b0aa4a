package selection

import (
	"testing"

	"github.com/stretchr/testify/require"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
)

// The values are encoded by k8s.io/api, so the test also checks the field numbers.
func TestTheDeadlineOfARecreatedJobStartsAgain(t *testing.T) {
	const key = prefix + "jobs/shop/import"
	job := func(status batchv1.JobStatus) stored {
		spec := batchv1.JobSpec{ActiveDeadlineSeconds: new(int64(60))}
		return at(jobs, "shop/import", stored{object: &batchv1.Job{Spec: spec, Status: status}})
	}
	shop := namespace("shop")
	started := job(batchv1.JobStatus{StartTime: &deletedAt, Succeeded: 1})
	restarted := job(batchv1.JobStatus{Succeeded: 1})
	pod := at(pods, "shop/done", stored{object: &corev1.Pod{}}).controlledBy(started)
	then := encode(t, false, objects{shop, started, pod})
	want := encode(t, false, objects{restarted})[key]

	for name, now := range map[string]objects{
		"it is gone":                        {shop},
		"another Job has its name":          {shop, started.recreated()},
		"an earlier attempt has written it": {shop, restarted},
	} {
		found := run(t, only("shop"), then, encode(t, false, now), maxMemory)
		require.Equal(t, want, found.Values[key], name)
		require.Empty(t, found.Left, name)
	}

	found := run(t, only("shop"), then, then, maxMemory)
	require.Empty(t, found.Values, "it still exists")

	complete := []batchv1.JobCondition{{Type: batchv1.JobComplete, Status: corev1.ConditionTrue}}
	then = encode(t, false, objects{shop, job(batchv1.JobStatus{StartTime: &deletedAt, Conditions: complete})})
	found = run(t, only("shop"), then, encode(t, false, objects{shop}), maxMemory)
	require.Empty(t, found.Values, "it had finished")
}
