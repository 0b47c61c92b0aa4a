package snapshots

import (
	"context"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
)

// firstRetry is how long a Job waits before it replaces a failed Pod. A snapshot that completed sooner was not retried.
const firstRetry = 10 * time.Second

// TakenAt returns when the attempt that stored a snapshot began. That can be long after the snapshot was requested, if
// its Pod was retried or had to wait. If that Pod cannot be read, TakenAt returns the time of the request, which errs
// on the early side.
func (m Manager) TakenAt(ctx context.Context, request backupstrategy.BackupRequest) metav1.Time {
	requested := request.TakenAt
	if request.StoredAt.Sub(requested.Time) < firstRetry {
		return requested
	}
	jobPods, err := m.listPods(ctx, request.Namespace, request.Snapshot)
	if err != nil {
		log.FromContext(ctx).Info("the Backup will record when its snapshot was requested",
			"snapshot", request.Snapshot, "cause", err.Error())
		return requested
	}
	return agentStart(jobPods, requested, request.StoredAt)
}

// agentStart returns the start time of the container that took the snapshot successfully. If none of the Pods has such
// a container, it returns the time of the request.
func agentStart(pods []corev1.Pod, requested, stored metav1.Time) metav1.Time {
	for i := range pods {
		for _, container := range pods[i].Status.ContainerStatuses {
			terminated := container.State.Terminated
			succeeded := terminated != nil && terminated.ExitCode == 0
			if container.Name != agentContainer || !succeeded {
				continue
			}
			// A start outside the life of the snapshot comes from a node with a wrong clock, and is ignored.
			started := terminated.StartedAt
			duringSnapshot := started.After(requested.Time) && !started.After(stored.Time)
			if duringSnapshot {
				return started
			}
		}
	}
	return requested
}
