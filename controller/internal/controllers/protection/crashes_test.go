package protection

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/preflight"
)

func (f *checkedFixture) crash(pod *corev1.Pod, reason string, then corev1.ContainerState) {
	pod.Status.Conditions = nil
	container := &pod.Status.ContainerStatuses[0]
	container.State = then
	container.LastTerminationState.Terminated = &corev1.ContainerStateTerminated{ExitCode: 137, Reason: reason}
	require.NoError(f.t, f.Status().Update(f.t.Context(), pod))
}

func TestAnOOMKillIsTheCauseUntilEtcdRunsSteadily(t *testing.T) {
	f := newCheckedFixture(t)
	restarted := corev1.ContainerState{Running: &corev1.ContainerStateRunning{StartedAt: metav1.NewTime(f.now)}}
	f.crash(f.pods[1], "OOMKilled", restarted)
	require.Equal(t, "Degraded False Degraded", f.after(0))
	require.Contains(t, f.message(), "OOM-killed in etcd-1")

	f.after(2 * time.Minute)
	require.Equal(t, "2 of 3 members are ready.", f.message())
}

// onlyMemberDown leaves one member, which is down and has a volume of that provisioner.
func onlyMemberDown(t *testing.T, provisioner string) *checkedFixture {
	f := newCheckedFixture(t, &storagev1.StorageClass{Name: "c", Provisioner: provisioner})
	cluster := &etcdv1alpha2.EtcdCluster{}
	require.NoError(t, f.Get(t.Context(), etcdKey, cluster))
	cluster.Spec.Replicas = new(int32(1))
	cluster.Spec.Storage.StorageClassName = new("c")
	require.NoError(t, f.Update(t.Context(), cluster))
	for _, pod := range f.pods[1:] {
		require.NoError(t, f.Delete(t.Context(), &etcdv1alpha2.EtcdMember{ObjectMeta: pod.ObjectMeta}))
	}
	only := f.pods[0]
	f.crash(only, "Error", corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "CrashLoopBackOff"}})

	claim := &corev1.PersistentVolumeClaim{
		Namespace: "a", Name: "data-etcd-0", UID: "claim", Labels: only.Labels, OwnerReferences: only.OwnerReferences}
	claim.Spec.VolumeName = "v"
	require.NoError(t, f.Create(t.Context(), claim))
	volume := &corev1.PersistentVolume{Name: "v"}
	volume.Spec.StorageClassName = "c"
	volume.Spec.ClaimRef = &corev1.ObjectReference{UID: claim.UID}
	require.NoError(t, f.Create(t.Context(), volume))
	return f
}

func TestTheAdvisedRestoreKeepsTheVolumeUnlessThatIsRefused(t *testing.T) {
	const restore = "restore last-night --method Replace"
	denial := apierrors.NewForbidden(corev1.Resource("persistentvolumes"), "v", errors.New("a policy denied the request"))
	for name, c := range map[string]struct {
		provisioner string
		dryRun      error
		want        string
	}{
		"accepted":        {"example.com/csi", nil, restore},
		"unknown":         {"example.com/csi", errors.New("timeout"), restore},
		"a policy":        {"example.com/csi", denial, restore + " --safety-snapshot=false"},
		"no spare volume": {preflight.NoProvisioner, nil, restore + " --safety-snapshot=false"},
	} {
		t.Run(name, func(t *testing.T) {
			f := onlyMemberDown(t, c.provisioner)
			f.r.checker.dryRuns = interceptor.NewClient(f.Client.(client.WithWatch), interceptor.Funcs{
				Patch: func(_ context.Context, _ client.WithWatch, _ client.Object, _ client.Patch, opts ...client.PatchOption) error {
					require.Contains(t, opts, client.DryRunAll)
					return c.dryRun
				},
			})
			f.after(0)

			p, _ := f.reconcile()
			require.Len(t, p.Status.Attention, 2)
			require.Equal(t, c.want, strings.Join(p.Status.Attention[1].Command, " "))
			require.Equal(t, c.want != restore, strings.Contains(p.Status.Attention[1].Message, "cannot be kept"))
		})
	}
}
