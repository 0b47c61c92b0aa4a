package snapshots

import (
	"context"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
)

// firstRetry is how long a Job waits before it replaces a failed Pod. A snapshot that completed sooner was not retried.
const firstRetry = 10 * time.Second

// TakenAt returns when the attempt that stored a snapshot began, which is long after the request if its Pod was retried or had to wait.
// If that Pod cannot be read, it returns the time of the request, which errs on the early side.
func (m Manager) TakenAt(ctx context.Context, r backupstrategy.BackupRequest) metav1.Time {
	if r.StoredAt.Sub(r.TakenAt.Time) < firstRetry {
		return r.TakenAt
	}
	list := &corev1.PodList{}
	err := m.Reader.List(ctx, list, client.InNamespace(r.Namespace), client.MatchingLabels{batchv1.JobNameLabel: r.Snapshot + "-snapshot"})
	if err != nil {
		log.FromContext(ctx).Info("the Backup will record when its snapshot was requested", "snapshot", r.Snapshot, "cause", err.Error())
	}
	return agentStart(list.Items, r.TakenAt, r.StoredAt)
}

// agentStart returns when the successful agent started. It ignores a time outside the snapshot's life, from a node with a wrong clock.
func agentStart(pods []corev1.Pod, requested, stored metav1.Time) metav1.Time {
	for i := range pods {
		for _, c := range pods[i].Status.ContainerStatuses {
			t := c.State.Terminated
			if c.Name == agentContainer && t != nil && t.ExitCode == 0 && requested.Before(&t.StartedAt) && !stored.Before(&t.StartedAt) {
				return t.StartedAt
			}
		}
	}
	return requested
}
