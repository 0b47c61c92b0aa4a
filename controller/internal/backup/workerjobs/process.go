package workerjobs

import (
	"context"
	"fmt"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/worker"
)

// Most workers start within fastPollPeriod. A starting worker is polled at fastPollInterval during that period, and at
// slowPollInterval afterwards.
const (
	fastPollPeriod   = 15 * time.Second
	fastPollInterval = 100 * time.Millisecond
	slowPollInterval = time.Second
)

// process is a worker Job and the connection to it. It implements worker.Process.
type process struct {
	*connection
	launcher *Launcher
	job      *batchv1.Job
	needs    worker.Needs
	node     string
	// hadPod means that the Job's Pod was seen. If the Pod is missing afterwards, it was deleted.
	hadPod bool
	// deleteJob deletes the Job. Further calls do nothing.
	deleteJob func()
}

// Close implements worker.Process.
func (p *process) Close() error {
	_ = p.Conn.Close() // this fails if the worker is already gone
	p.deleteJob()
	return nil
}

// connect waits until the Job's Pod accepts the connection, or until it is clear that the Pod will not start.
func (p *process) connect(ctx context.Context) error {
	started := p.launcher.Now()
	for {
		pod, err := p.findPod(ctx)
		waited := p.launcher.Now().Sub(started)
		if err == nil {
			if failure := p.startFailure(ctx, pod, waited); failure != nil {
				return failure
			}
			p.connection, err = p.launcher.dialPod(ctx, pod)
			if err == nil {
				p.node = pod.Spec.NodeName
				return nil
			}
		}

		// The Pod cannot be read or reached yet, and err says why.
		if waited > startLimit {
			return p.unavailable("did not start within %s: %v", startLimit, err)
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(pollInterval(waited)):
		}
	}
}

func pollInterval(waited time.Duration) time.Duration {
	if waited > fastPollPeriod {
		return slowPollInterval
	}
	return fastPollInterval
}

// findPod returns the Job's Pod, or nil if there is none. The Job creates only one Pod.
func (p *process) findPod(ctx context.Context) (*corev1.Pod, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()

	list := &corev1.PodList{}
	ofJob := client.MatchingLabels{batchv1.ControllerUidLabel: string(p.job.UID)}
	if err := p.launcher.Reader.List(ctx, list, client.InNamespace(p.job.Namespace), ofJob); err != nil {
		return nil, fmt.Errorf("cannot read its Pod: %w", err)
	}
	for i := range list.Items {
		if metav1.IsControlledBy(&list.Items[i], p.job) {
			return &list.Items[i], nil
		}
	}
	return nil, nil
}
