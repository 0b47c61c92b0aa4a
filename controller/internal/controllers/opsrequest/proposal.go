package opsrequest

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
)

// endAndCatchUp is what a restart takes beside the start of the container: a Pod that ends, and a member that finds its peers again.
const endAndCatchUp = 10 * time.Second

// proposal tells what the request will do once somebody says go: to whom, in which order, and for how long.
func (p *reconcileContext) proposal() string {
	if p.operation.Propose != nil {
		return p.operation.Propose(&p.Context)
	}
	var names []string
	var takes time.Duration
	for _, m := range p.seen.order() {
		names = append(names, m.Name)
		takes += endAndCatchUp + startOf(p.Named(m.Name).Pod)
	}
	effect := "restarts these members, one by one: " + strings.Join(names, ", ") + fmt.Sprintf("; about %s", takes.Round(time.Second))
	if p.seen.Harmless {
		effect = "restarts nobody"
	}
	if p.operation.NeedsRestart != nil {
		effect += ", unless a file system only grows when it is mounted again"
	}
	return fmt.Sprintf("would bring %s, which %s. To let it go: kubectl -n %s annotate etcdops %s %s=true",
		cmp.Or(p.seen.Wish, "what was committed"), effect, p.Request.Namespace, p.Request.Name, opsv1alpha1.AnnotationApproved)
}

// startOf is how long a Pod took to start its container the last time.
func startOf(pod *corev1.Pod) time.Duration {
	if pod == nil {
		return 0
	}
	for _, c := range pod.Status.ContainerStatuses {
		if c.State.Running != nil && c.RestartCount == 0 {
			return max(0, c.State.Running.StartedAt.Sub(pod.CreationTimestamp.Time))
		}
	}
	return 0
}
