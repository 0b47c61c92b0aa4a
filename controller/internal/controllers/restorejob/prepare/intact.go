package prepare

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
)

// restartGrace is how long a restore waits for members whose Pods have ended, or were just recreated.
const restartGrace = 2 * time.Minute

// awaitIntactMembers keeps a restore from deleting a cluster without a safety snapshot while the cluster lacks nothing but new Pods,
// as after a graceful node shutdown. The volumes of such members still have all data.
func (w Preparing) awaitIntactMembers(ctx context.Context) error {
	if w.Cluster == nil {
		return nil
	}
	ended, starting, err := w.restartablePods(ctx)
	if err != nil {
		return err
	}
	q := w.Seen.Quorum
	switch {
	case len(ended)+starting == 0 || q.ReadyVoters+len(ended)+starting < q.Needed:
		return nil
	case w.Seen.Now.Sub(w.Seen.Job.StartedAt) < restartGrace:
		return fault.Transientf(backupsv1alpha1.ReasonWaitingForQuorum, "waiting for members whose Pods have ended or are starting")
	case len(ended) == 0:
		return nil
	}
	return fault.Terminalf(backupsv1alpha1.ReasonSafetySnapshotFailed, "no safety snapshot can be taken, because member Pods have ended. "+
		"Their volumes are intact: run \"kubectl -n %s delete pod %s\" to bring the cluster back with all its data. "+
		"To restore without a safety snapshot, set spec.options.safetySnapshot to false in a new RestoreJob",
		w.Job.Namespace, strings.Join(ended, " "))
}

// restartablePods returns the names of member Pods that have ended, and the number that were recreated recently and have not crashed.
// Members that keep their data in memory do not count.
func (w Preparing) restartablePods(ctx context.Context) (ended []string, starting int, err error) {
	pods := &corev1.PodList{}
	labels := client.MatchingLabels{etcdv1alpha2.LabelCluster: w.Application()}
	if err := w.Reader.List(ctx, pods, client.InNamespace(w.Job.Namespace), labels); err != nil {
		return nil, 0, fmt.Errorf("list member Pods: %w", err)
	}
	medium, _, _ := unstructured.NestedString(w.Cluster.Object, "spec", "storage", "medium")
	for i := range pods.Items {
		pod := &pods.Items[i]
		switch owner := metav1.GetControllerOf(pod); {
		case owner == nil || owner.Kind != "EtcdMember" || medium != "":
		case pod.Status.Phase == corev1.PodSucceeded || pod.Status.Phase == corev1.PodFailed:
			ended = append(ended, pod.Name)
		case w.recreated(pod):
			starting++
		}
	}
	return ended, starting, nil
}

func (w Preparing) recreated(pod *corev1.Pod) bool {
	crashed := slices.ContainsFunc(pod.Status.ContainerStatuses, func(c corev1.ContainerStatus) bool { return c.RestartCount > 0 })
	return pod.Spec.NodeName != "" && !crashed && pod.CreationTimestamp.After(w.Seen.Job.StartedAt)
}
