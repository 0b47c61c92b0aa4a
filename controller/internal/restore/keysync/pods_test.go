package keysync

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer/protobuf"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes/scheme"

	"github.com/cozy-etcd/cozy-etcd/tests/env/snapshots"
)

func TestARecreatedPodThatHadNotFinishedIsPending(t *testing.T) {
	ctx := t.Context()
	server := snapshots.Start(t, snapshots.V36, filepath.Join(t.TempDir(), "data"))
	codec := protobuf.NewSerializer(scheme.Scheme, scheme.Scheme)
	pod := func(uid types.UID, status corev1.PodStatus) *corev1.Pod {
		return &corev1.Pod{
			APIVersion: "v1", Kind: "Pod",
			UID: uid, Finalizers: []string{"batch.kubernetes.io/job-tracking"},
			Spec:   corev1.PodSpec{NodeName: "node", RestartPolicy: corev1.RestartPolicyNever},
			Status: status,
		}
	}
	pending := corev1.PodStatus{
		Phase:                       corev1.PodPending,
		Conditions:                  []corev1.PodCondition{{Type: corev1.PodScheduled, Status: corev1.ConditionTrue}},
		QOSClass:                    corev1.PodQOSBurstable,
		ResourceClaimStatuses:       []corev1.PodResourceClaimStatus{{Name: "gpu", ResourceClaimName: new("gpu-1")}},
		ExtendedResourceClaimStatus: &corev1.PodExtendedResourceClaimStatus{ResourceClaimName: "gpu-2"},
	}
	started := func(phase corev1.PodPhase, ip string) corev1.PodStatus {
		status := *pending.DeepCopy()
		status.Phase = phase
		status.PodIP = ip
		status.StartTime = new(metav1.NewTime(time.Unix(1_800_000_000, 0)))
		status.Conditions = append(status.Conditions, corev1.PodCondition{Type: corev1.PodReady, Status: corev1.ConditionTrue})
		status.InitContainerStatuses = []corev1.ContainerStatus{{Name: "init"}}
		status.ContainerStatuses = []corev1.ContainerStatus{{State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{}}}}
		return status
	}
	running := started(corev1.PodRunning, "10.0.0.1")
	cases := map[string]struct {
		then, want corev1.PodStatus
		live       *corev1.Pod
	}{
		"deleted":      {then: running, want: pending},
		"initializing": {then: started(corev1.PodPending, ""), want: pending},
		"replaced":     {then: running, want: pending, live: pod("other", running)},
		"still-runs":   {then: running, want: running, live: pod("uid", started(corev1.PodRunning, "10.0.0.2"))},
		"succeeded":    {then: started(corev1.PodSucceeded, ""), want: started(corev1.PodSucceeded, "")},
		"failed":       {then: started(corev1.PodFailed, ""), want: started(corev1.PodFailed, "")},
	}
	set := func(name string, p *corev1.Pod) {
		var err error
		if p == nil {
			_, err = server.Delete(ctx, prefix+"pods/shop/"+name)
		} else {
			_, err = server.Put(ctx, prefix+"pods/shop/"+name, runtime.EncodeOrDie(codec, p))
		}
		require.NoError(t, err)
	}
	for name, c := range cases {
		set(name, pod("uid", c.then))
	}
	snapshot := open(t, server)
	for name, c := range cases {
		set(name, c.live)
	}

	// The second attempt stands for a controller that takes over, and must not bring the earlier status back.
	for _, writes := range []int{len(cases), 0} {
		syncer := New(dial(t, server), snapshot, prefix)
		_, err := syncer.Compare(ctx)
		require.NoError(t, err)
		done, err := syncer.Write(ctx, false)
		require.NoError(t, err)
		require.EqualValues(t, writes, done.Sum())
		values, _ := dump(t, server)
		for name, c := range cases {
			written, err := runtime.Decode(codec, []byte(values[prefix+"pods/shop/"+name]))
			require.NoError(t, err)
			require.Equal(t, pod("uid", c.want), written, name)
		}
	}
}
