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
	// pendingLimit is how long a Pod may be refused or unschedulable. In that time, other workers may end and make
	// space for it.
	pendingLimit = time.Minute
	// startLimit bounds every other delay of a start, such as a slow image pull or the wait for a new node.
	startLimit = 5 * time.Minute
	// statusDelay is how long a kubelet may take to report why a worker has ended.
	statusDelay = 10 * time.Second
	// statusPollInterval is how often the Pod is read during statusDelay.
	statusPollInterval = 2 * fastPollInterval
)

// taintPattern matches a taint in the scheduler's message.
var taintPattern = regexp.MustCompile(` \{[^}]*\}`)

// startFailure returns why the worker will not start, or nil while it is worth waiting. pod is nil if the Job has none.
func (p *process) startFailure(ctx context.Context, pod *corev1.Pod, waited time.Duration) error {
	if pod == nil {
		return p.missingPodFailure(ctx, waited)
	}
	p.hadPod = true

	if endedOrDeleted(pod) {
		return p.unavailable("ended before it was used: %s", p.explainEnd(pod))
	}
	containers := slices.Concat(pod.Status.InitContainerStatuses, pod.Status.ContainerStatuses)
	if slices.ContainsFunc(containers, pods.LacksImage) {
		return p.unavailable("cannot pull its image: %s. Check image and imagePullSecrets of the controller's chart",
			p.launcher.diagnose(pod))
	}
	return p.schedulingFailure(ctx, pod, waited)
}

// missingPodFailure is startFailure for a Job without a Pod.
func (p *process) missingPodFailure(ctx context.Context, waited time.Duration) error {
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

// schedulingFailure returns an error if the Pod has been unschedulable for too long, and no node is on its way.
func (p *process) schedulingFailure(ctx context.Context, pod *corev1.Pod, waited time.Duration) error {
	pendingTooLong := pods.LacksNode(pod) && waited > pendingLimit
	if !pendingTooLong {
		return nil
	}
	if p.expectsNode(ctx, pod) {
		return nil
	}

	requests := pod.Spec.Containers[0].Resources.Requests
	return &worker.CapacityError{Err: p.unavailable(
		"cannot be scheduled with %s of memory and %d MiB of scratch space: %s "+
			"Add capacity, or change the nodeSelector, tolerations or affinity in workers of the controller's chart",
		requests.Memory(), roundUpToMiB(p.needs.ScratchBytes)>>20, p.launcher.diagnose(pod))}
}

func endedOrDeleted(pod *corev1.Pod) bool {
	return !pod.DeletionTimestamp.IsZero() || pods.Ended(pod)
}

// expectsNode reports whether the scheduler is freeing a node for the Pod, or an autoscaler is adding a node for it.
func (p *process) expectsNode(ctx context.Context, pod *corev1.Pod) bool {
	if pod.Status.NominatedNodeName != "" {
		return true
	}
	// The Cluster Autoscaler reports TriggeredScaleUp, and Karpenter reports Nominated.
	return p.lastEvent(ctx, pod, "TriggeredScaleUp", "Nominated") != nil
}

// lastEvent returns an object's newest Event with one of the reasons. It returns nil if there is no such Event, or if
// Events cannot be read.
func (p *process) lastEvent(ctx context.Context, object client.Object, reasons ...string) *corev1.Event {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()

	list := &corev1.EventList{}
	ofObject := client.MatchingFields{"involvedObject.uid": string(object.GetUID())}
	if err := p.launcher.Reader.List(ctx, list, client.InNamespace(object.GetNamespace()), ofObject); err != nil {
		return nil
	}

	// The list is sorted by name, and the name of an Event ends with its time.
	for _, event := range slices.Backward(list.Items) {
		if slices.Contains(reasons, event.Reason) {
			return &event
		}
	}
	return nil
}

// Cause implements worker.Process. It waits up to statusDelay for Kubernetes to report what has happened to the Pod.
func (p *process) Cause(ctx context.Context) error {
	var lastSeen *corev1.Pod
	var cause error
	causeIsKnown := func(ctx context.Context) (bool, error) {
		if pod, err := p.findPod(ctx); err == nil {
			lastSeen = pod
			cause = p.reportedCause(ctx, pod)
		}
		return cause != nil, nil
	}
	const pollAtOnce = true
	_ = wait.PollUntilContextTimeout(ctx, statusPollInterval, statusDelay, pollAtOnce, causeIsKnown)

	if cause != nil {
		return cause
	}
	if lastSeen == nil {
		return p.unavailable("lost its connection, and its Pod cannot be read")
	}
	// The Pod still appears to run. Kubernetes takes longer than the connection to notice that a node is lost.
	lostNode := fmt.Sprintf("node %q is down, or the network to it was interrupted", lastSeen.Spec.NodeName)
	return p.unavailable("lost its connection: %s", cmp.Or(p.launcher.diagnose(lastSeen), lostNode))
}

// reportedCause returns why the worker has ended according to Kubernetes, or nil while the Pod and its node appear to
// run. pod is nil if the Job has none.
func (p *process) reportedCause(ctx context.Context, pod *corev1.Pod) error {
	switch {
	case pod == nil:
		return p.unavailable("has ended: its Pod was deleted")
	case slices.ContainsFunc(pod.Status.ContainerStatuses, wasOOMKilled):
		return p.outOfMemoryError()
	case exceededStorageLimit(pod):
		return fault.Terminalf(backupsv1alpha1.ReasonScratchTooSmall,
			"worker Job %s was evicted because it used more than %d MiB of scratch space. "+
				"Raise workers.maxScratchSize of the controller's chart",
			p.job.Name, p.launcher.MaxScratch>>20)
	case endedOrDeleted(pod):
		return p.unavailable("has ended: %s", p.explainEnd(pod))
	}

	// What would keep a Pod from terminating, such as a node that is not ready, also explains a lost connection.
	if problem, _ := pods.StuckTerminating(ctx, p.launcher.Reader, pod, p.launcher.Now()); problem != "" {
		return p.unavailable("lost its connection: %s", problem)
	}
	return nil
}

func wasOOMKilled(c corev1.ContainerStatus) bool {
	return c.State.Terminated != nil && c.State.Terminated.Reason == "OOMKilled"
}

// exceededStorageLimit reports whether a Pod was evicted for exceeding its own storage limit. Such a Pod lacks the
// condition DisruptionTarget, which the kubelet sets when it evicts a Pod because the node is short of a resource.
func exceededStorageLimit(pod *corev1.Pod) bool {
	evicted := pod.Status.Reason == "Evicted"
	disrupted := podCondition(pod, corev1.DisruptionTarget).Status == corev1.ConditionTrue
	return evicted && !disrupted
}

// outOfMemoryError returns the error for a worker that was OOMKilled. The error is terminal only for a test restore.
// All other tasks use a bounded amount of memory, so the node must have run out.
func (p *process) outOfMemoryError() error {
	limit := p.launcher.memoryLimit(p.needs)
	remedy := "Check whether its node ran out of memory"
	if p.needs.TestRestore && limit == p.launcher.MaxMemory {
		remedy = "Raise workers.maxMemory of the controller's chart"
	}

	err := p.unavailable("ran out of memory (OOMKilled), with a limit of %d MiB. %s", limit>>20, remedy)
	if p.needs.TestRestore {
		return fault.Terminalf(backupsv1alpha1.ReasonMemoryTooSmall, "%s", err)
	}
	return err
}

// explainEnd explains why a Pod has ended or is being deleted. Unless a disruption comes from the kubelet, explainEnd
// leaves out its message: the message of a preemption may name another tenant's Pod.
func (p *process) explainEnd(pod *corev1.Pod) string {
	disruption := podCondition(pod, corev1.DisruptionTarget)
	if disruption.Status == corev1.ConditionTrue && disruption.Reason != corev1.PodReasonTerminationByKubelet {
		return "its Pod was evicted (" + disruption.Reason + ")"
	}
	if !pod.DeletionTimestamp.IsZero() {
		return "its Pod was deleted"
	}
	return cmp.Or(p.launcher.diagnose(pod), "its process exited")
}

// diagnose explains why a Pod does not run, or returns "". It removes the taints from the scheduler's message, because
// the taint of a dedicated node may name another tenant.
func (l *Launcher) diagnose(pod *corev1.Pod) string {
	return taintPattern.ReplaceAllString(pods.Diagnose(pod, l.Now()), "")
}

// podCondition returns a condition of a Pod, or the zero value if the Pod lacks it.
func podCondition(pod *corev1.Pod, conditionType corev1.PodConditionType) corev1.PodCondition {
	for _, c := range pod.Status.Conditions {
		if c.Type == conditionType {
			return c
		}
	}
	return corev1.PodCondition{}
}

// unavailable returns a WorkerUnavailable error whose message starts with the name of the Job.
func (p *process) unavailable(format string, args ...any) error {
	return unavailable("worker Job %s %s", p.job.Name, fmt.Sprintf(format, args...))
}

// unavailable returns a transient error with the reason WorkerUnavailable.
func unavailable(format string, args ...any) error {
	return fault.Transientf(backupsv1alpha1.ReasonWorkerUnavailable, format, args...)
}
