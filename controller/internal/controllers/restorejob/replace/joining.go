package replace

import (
	"cmp"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/pods"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/etcdoperator"
)

// maxJoiningExits is how often a joining member exits if the cluster's DNS caches names for 30 seconds.
const maxJoiningExits = 3

// exitedWhileJoining reports whether a member has just exited in the way that is normal while it joins: etcd exits with
// code 1 until its peers can resolve its address. The first member joins no peers.
func exitedWhileJoining(member *etcdv1alpha2.EtcdMember, pod *corev1.Pod, now time.Time) bool {
	if member.Spec.Bootstrap || pod.Status.Phase != corev1.PodRunning {
		return false
	}
	return slices.ContainsFunc(pod.Status.ContainerStatuses, func(container corev1.ContainerStatus) bool {
		lastExit := cmp.Or(container.State.Terminated, container.LastTerminationState.Terminated)
		if container.Name != etcdoperator.EtcdContainer || lastExit == nil {
			return false
		}

		exits := container.RestartCount
		if container.State.Running == nil {
			exits++
		}
		recent := now.Sub(lastExit.FinishedAt.Time) <= pods.SlowStart
		return lastExit.ExitCode == 1 && recent && exits <= maxJoiningExits
	})
}
