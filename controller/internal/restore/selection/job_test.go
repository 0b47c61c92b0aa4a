package selection

import (
	"testing"

	"github.com/stretchr/testify/require"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/kube"
	. "github.com/cozy-etcd/cozy-etcd/controller/internal/restore/kube/kubetest"
)

// The values are encoded by k8s.io/api, so the test also checks the field numbers.
func TestTheDeadlineOfARecreatedJobStartsAgain(t *testing.T) {
	const key = Prefix + "jobs/shop/import"
	job := func(status batchv1.JobStatus) Stored {
		spec := batchv1.JobSpec{ActiveDeadlineSeconds: new(int64(60))}
		return At(kube.Jobs, "shop/import", Stored{Object: &batchv1.Job{Spec: spec, Status: status}})
	}
	shop := Namespace("shop")
	started := job(batchv1.JobStatus{StartTime: &DeletedAt, Succeeded: 1})
	restarted := job(batchv1.JobStatus{Succeeded: 1})
	pod := At(kube.Pods, "shop/done", Stored{Object: &corev1.Pod{}}).ControlledBy(started)
	then := Encode(t, false, Objects{shop, started, pod})
	want := Encode(t, false, Objects{restarted})[key]

	for name, now := range map[string]Objects{
		"it is gone":                        {shop},
		"another Job has its name":          {shop, started.Recreated()},
		"an earlier attempt has written it": {shop, restarted},
	} {
		found := run(t, only("shop"), then, Encode(t, false, now), maxMemory)
		require.Equal(t, want, found.Values[key], name)
		require.Empty(t, found.Left, name)
	}

	found := run(t, only("shop"), then, then, maxMemory)
	require.Empty(t, found.Values, "it still exists")

	complete := []batchv1.JobCondition{{Type: batchv1.JobComplete, Status: corev1.ConditionTrue}}
	then = Encode(t, false, Objects{shop, job(batchv1.JobStatus{StartTime: &DeletedAt, Conditions: complete})})
	found = run(t, only("shop"), then, Encode(t, false, Objects{shop}), maxMemory)
	require.Empty(t, found.Values, "it had finished")
}
