package soak

import (
	"context"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
)

// killWorkers kills each worker of the tenant once it runs, up to three, during the next steps. A verification starts the first.
func killWorkers(r *run, t *tenant) {
	if backups := r.backups(t); len(backups) > 0 {
		backup := pick(r.rand, backups)
		verify := mergePatch(`{"metadata":{"annotations":{%q:"now"}}}`, backupsv1alpha1.AnnotationNextVerification)
		r.must(client.IgnoreNotFound(t.Client.Patch(r.ctx, &backup, verify)))
	}
	period := 5*time.Second + r.upTo(20*time.Second)
	r.after(0, func() error {
		killed := map[string]bool{}
		for end := time.Now().Add(period); time.Now().Before(end) && len(killed) < 3 && r.ctx.Err() == nil; time.Sleep(harness.Poll / 2) {
			pods := &corev1.PodList{}
			if err := t.Client.List(r.ctx, pods, harness.WorkersOf(t.Namespace)...); err != nil {
				return err
			}
			for _, pod := range pods.Items {
				if pod.Status.Phase == corev1.PodRunning && !killed[pod.Name] && r.env.KillWorker(r.ctx, &pod) == nil {
					killed[pod.Name] = true
				}
			}
		}
		r.logf("killed %d workers of %s", len(killed), t.Namespace)
		return nil
	})
}

func (l *local) KillWorker(_ context.Context, pod *corev1.Pod) error {
	return l.Operator.KillWorker(pod.Namespace, pod.Name)
}

func (c *cluster) KillWorker(ctx context.Context, pod *corev1.Pod) error {
	return c.Client.Delete(ctx, pod, client.GracePeriodSeconds(0))
}

// leakedWorkers counts the tenant's Jobs that are older than any task on its small snapshots.
func (r *run) leakedWorkers(t *tenant) (n int) {
	jobs := &batchv1.JobList{}
	r.must(t.Client.List(r.ctx, jobs, harness.WorkersOf(t.Namespace)...))
	for _, job := range jobs.Items {
		if time.Since(job.CreationTimestamp.Time) > 10*time.Second {
			n++
		}
	}
	return n
}
