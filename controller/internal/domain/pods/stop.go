package pods

import (
	"context"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"
)

// ShortGraceSeconds is the grace period that StopQuickly gives. It must not be zero, which would remove a Pod while its
// containers may still run.
const ShortGraceSeconds int64 = 2

// StopQuickly deletes Pods with a short grace period, before their owner or the garbage collector deletes them with
// the full one. The kubelet keeps the grace period with which it has begun to stop a Pod, so the requests are sent in
// parallel. A failure is only logged, because the other deletion still follows.
//
// The timeout keeps a hanging admission webhook from holding up the caller.
func StopQuickly(ctx context.Context, c client.Writer, pods []*corev1.Pod, timeout time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	var deletions sync.WaitGroup
	for _, pod := range pods {
		deletions.Go(func() {
			err := c.Delete(ctx, pod, client.Preconditions{UID: &pod.UID}, client.GracePeriodSeconds(ShortGraceSeconds))
			if client.IgnoreNotFound(err) != nil {
				log.FromContext(ctx).Info("cannot delete a Pod, so it gets its full grace period",
					"pod", client.ObjectKeyFromObject(pod).String(), "cause", err.Error())
			}
		})
	}
	deletions.Wait()
}
