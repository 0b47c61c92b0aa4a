package workerjobs

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/worker"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/pods"
)

const (
	// pendingLimit is how long a Pod may be refused or unschedulable. Other workers that end may make space for it.
	pendingLimit = time.Minute
	// startLimit bounds every other delay, such as a slow pull or a new node.
	startLimit = 5 * time.Minute
	// statusDelay is how long a kubelet may take to report why a worker has ended.
	statusDelay = 10 * time.Second
)

// imageFailures are the kubelet's reasons for an image that it cannot use.
var imageFailures = []string{"ErrImagePull", "ImagePullBackOff", "InvalidImageName", "ErrImageNeverPull"}

// taint matches a taint in the scheduler's message. That of a dedicated node may name another tenant.
var taint = regexp.MustCompile(` \{[^}]*\}`)

// startFailure returns nil while it is worth waiting for the Pod, which is nil if there is none.
func (p *process) startFailure(ctx context.Context, pod *corev1.Pod, waited time.Duration) error {
	if pod == nil {
		return p.missingPod(ctx, waited)
	}
	p.hadPod = true
	switch scheduled := condition(pod, corev1.PodScheduled); {
	case !pod.DeletionTimestamp.IsZero() || pods.Ended(pod):
		return p.unavailable("ended before it was used: %s", p.ending(pod))
	case slices.ContainsFunc(slices.Concat(pod.Status.InitContainerStatuses, pod.Status.ContainerStatuses), lacksImage):
		return p.unavailable("cannot pull its image: %s. Check image and imagePullSecrets of the controller's chart", p.launcher.diagnose(pod))
	case scheduled.Reason == corev1.PodReasonUnschedulable && waited > pendingLimit && !p.expectsNode(ctx, pod):
		requests := pod.Spec.Containers[0].Resources.Requests
		return &worker.CapacityError{Err: p.unavailable("cannot be scheduled with %s of memory and %d MiB of scratch space: %s "+
			"Add capacity, or change the nodeSelector, tolerations or affinity in workers of the controller's chart",
			requests.Memory(), roundUp(p.needs.ScratchBytes)>>20, p.launcher.diagnose(pod))}
	}
	return nil
}

func (p *process) missingPod(ctx context.Context, waited time.Duration) error {
	if p.hadPod {
		return p.unavailable("ended before it was used: its Pod was deleted")
	}
	if waited <= pendingLimit {
		return nil
	}
	if refusal := p.lastEvent(ctx, p.job, "FailedCreate"); refusal != nil {
		return &worker.CapacityError{Err: p.unavailable("cannot create its Pod: %s", refusal.Message)}
	}
	return nil
}

func lacksImage(c corev1.ContainerStatus) bool {
	return c.State.Waiting != nil && slices.Contains(imageFailures, c.State.Waiting.Reason)
}

// expectsNode reports whether the scheduler is freeing a node for the Pod, or the Cluster Autoscaler or Karpenter is adding one.
func (p *process) expectsNode(ctx context.Context, pod *corev1.Pod) bool {
	return pod.Status.NominatedNodeName != "" || p.lastEvent(ctx, pod, "TriggeredScaleUp", "Nominated") != nil
}

// lastEvent returns an object's newest Event with one of the reasons. It returns nil if there is none, or Events cannot be read.
func (p *process) lastEvent(ctx context.Context, o client.Object, reasons ...string) *corev1.Event {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	list, ofObject := &corev1.EventList{}, client.MatchingFields{"involvedObject.uid": string(o.GetUID())}
	if p.launcher.Reader.List(ctx, list, client.InNamespace(o.GetNamespace()), ofObject) != nil {
		return nil
	}
	for _, event := range slices.Backward(list.Items) { // their names end with the time
		if slices.Contains(reasons, event.Reason) {
			return &event
		}
	}
	return nil
}

// Cause implements worker.Process.
func (p *process) Cause(ctx context.Context) error {
	var last *corev1.Pod
	var cause error
	_ = wait.PollUntilContextTimeout(ctx, 2*fastPoll, statusDelay, true, func(ctx context.Context) (bool, error) {
		if pod, err := p.pod(ctx); err == nil {
			last, cause = pod, p.reportedCause(ctx, pod)
		}
		return cause != nil, nil
	})
	switch {
	case cause != nil:
		return cause
	case last == nil:
		return p.unavailable("lost its connection, and its Pod cannot be read")
	}
	// Kubernetes takes longer to notice a lost node than the connection does.
	return p.unavailable("lost its connection: %s",
		cmp.Or(p.launcher.diagnose(last), fmt.Sprintf("node %q is down, or the network to it was interrupted", last.Spec.NodeName)))
}

// reportedCause returns nil while the Pod and its node appear to run.
func (p *process) reportedCause(ctx context.Context, pod *corev1.Pod) error {
	switch {
	case pod == nil:
		return p.unavailable("has ended: its Pod was deleted")
	case slices.ContainsFunc(pod.Status.ContainerStatuses, outOfMemory):
		return p.memoryTooSmall()
	// The kubelet sets this condition if the node is short of a resource, but not if the Pod exceeds its own storage limit.
	case pod.Status.Reason == "Evicted" && condition(pod, corev1.DisruptionTarget).Status != corev1.ConditionTrue:
		return fault.Terminalf(backupsv1alpha1.ReasonScratchTooSmall, "worker Job %s was evicted because it used more than %d MiB of scratch "+
			"space. Raise workers.maxScratchSize of the controller's chart", p.job.Name, p.launcher.MaxScratch>>20)
	case !pod.DeletionTimestamp.IsZero() || pods.Ended(pod):
		return p.unavailable("has ended: %s", p.ending(pod))
	}
	if problem, _ := pods.StuckTerminating(ctx, p.launcher.Reader, pod, p.launcher.Now()); problem != "" {
		return p.unavailable("lost its connection: %s", problem)
	}
	return nil
}

func outOfMemory(c corev1.ContainerStatus) bool {
	return c.State.Terminated != nil && c.State.Terminated.Reason == "OOMKilled"
}

// memoryTooSmall is terminal only for a test restore. Other tasks have bounded memory, so their node has run out of it.
func (p *process) memoryTooSmall() error {
	limit, remedy := p.launcher.memoryLimit(p.needs), "Check whether its node ran out of memory"
	if p.needs.TestRestore && limit == p.launcher.MaxMemory {
		remedy = "Raise workers.maxMemory of the controller's chart"
	}
	err := p.unavailable("ran out of memory (OOMKilled), with a limit of %d MiB. %s", limit>>20, remedy)
	if p.needs.TestRestore {
		return fault.Terminalf(backupsv1alpha1.ReasonMemoryTooSmall, "%s", err)
	}
	return err
}

// ending explains why a Pod has ended or is being deleted. It leaves out the message of a preemption, which may name another tenant's Pod.
func (p *process) ending(pod *corev1.Pod) string {
	if c := condition(pod, corev1.DisruptionTarget); c.Status == corev1.ConditionTrue && c.Reason != corev1.PodReasonTerminationByKubelet {
		return "its Pod was evicted (" + c.Reason + ")"
	}
	if !pod.DeletionTimestamp.IsZero() {
		return "its Pod was deleted"
	}
	return cmp.Or(p.launcher.diagnose(pod), "its process exited")
}

func (l *Launcher) diagnose(pod *corev1.Pod) string {
	return taint.ReplaceAllString(pods.Diagnose(pod, l.Now()), "")
}

func condition(pod *corev1.Pod, kind corev1.PodConditionType) corev1.PodCondition {
	for _, c := range pod.Status.Conditions {
		if c.Type == kind {
			return c
		}
	}
	return corev1.PodCondition{}
}

func (p *process) unavailable(format string, args ...any) error {
	return unavailable("worker Job %s %s", p.job.Name, fmt.Sprintf(format, args...))
}

func unavailable(format string, args ...any) error {
	return fault.Transientf(backupsv1alpha1.ReasonWorkerUnavailable, format, args...)
}
