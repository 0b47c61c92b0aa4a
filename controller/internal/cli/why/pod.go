package why

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/pods"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/remedies"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
)

// explainPod explains a Pod. It looks in turn at the Pod's node, its scheduling, the start of its containers, and the
// log of a container that fails.
func (w *walker) explainPod(ctx context.Context, pod *corev1.Pod) *Finding {
	pod = pods.WithoutPastExits(pod)
	diagnosis := redact(pods.Diagnose(pod, w.Now))
	f := &Finding{
		Kind:    "Pod",
		Name:    pod.Name,
		State:   string(pod.Status.Phase),
		Message: diagnosis,
		Problem: diagnosis != "",
	}

	// Despite its name, StuckTerminating also reports a Pod that is not being deleted, if its node could not complete a
	// deletion.
	whyStuck, err := pods.StuckTerminating(ctx, w.Reader, pod, w.Now)
	w.noteReadError(err)
	unscheduled := pod.Status.Phase == corev1.PodPending && pod.Spec.NodeName == ""
	container, started := failingContainer(pod)

	switch {
	case whyStuck != "" && pod.DeletionTimestamp != nil:
		f.State = "Terminating"
		f.Message = whyStuck
		f.advise("Bring node "+pod.Spec.NodeName+" back. "+
			"Or make sure that it is powered off, and only then force the deletion:",
			w.Hints.In(pod.Namespace).Kubectl("delete", "pod", pod.Name, "--force", "--grace-period=0"))
	case whyStuck != "":
		f.Message = whyStuck
		f.advise("Bring node "+pod.Spec.NodeName+" back.", "")
	case unscheduled && f.Problem:
		claims := w.explainUnboundClaims(ctx, pod)
		f.addCauses(claims...)
		// No node helps a Pod whose claim gets no volume.
		if len(claims) == 0 {
			f.advise(schedulingRemedy(pod), "")
		}
	case !started:
		w.describeUnstartedPod(ctx, f, pod)
	case container != nil:
		w.describeFailingContainer(ctx, f, pod, container)
	}
	return f
}

// failingContainer returns the first container that is neither ready nor complete, or nil if there is none. If that
// container has never run, or the Pod has no container statuses yet, it returns nil and started is false.
func failingContainer(pod *corev1.Pod) (failing *corev1.ContainerStatus, started bool) {
	containers := slices.Concat(pod.Status.InitContainerStatuses, pod.Status.ContainerStatuses)
	for i := range containers {
		container := &containers[i]
		completed := container.State.Terminated != nil && container.State.Terminated.ExitCode == 0
		if container.Ready || completed {
			continue
		}
		neverRan := container.State.Waiting != nil && container.LastTerminationState.Terminated == nil
		if neverRan {
			return nil, false
		}
		return container, true
	}
	return nil, len(containers) > 0
}

// explainUnboundClaims explains those claims of a Pod that have no volume, and have a Warning event.
func (w *walker) explainUnboundClaims(ctx context.Context, pod *corev1.Pod) []*Finding {
	var findings []*Finding
	for _, volume := range pod.Spec.Volumes {
		if volume.PersistentVolumeClaim == nil {
			continue
		}
		claim := &corev1.PersistentVolumeClaim{}
		key := client.ObjectKey{Namespace: pod.Namespace, Name: volume.PersistentVolumeClaim.ClaimName}
		if err := w.getByKey(ctx, key, claim); err != nil {
			continue
		}
		warning := w.lastWarning(ctx, claim)
		if claim.Status.Phase == corev1.ClaimBound || warning == "" {
			continue
		}

		f := &Finding{
			Kind:    "PersistentVolumeClaim",
			Name:    claim.Name,
			State:   string(claim.Status.Phase),
			Message: warning,
		}
		f.advise("The claim gets no volume. Fix its StorageClass or provisioner, or add a volume.", "")
		findings = append(findings, f)
	}
	return findings
}

// describeUnstartedPod looks for what keeps the kubelet from starting a container. It checks the Pod's Secrets, because
// the Pod's status does not show a missing Secret.
func (w *walker) describeUnstartedPod(ctx context.Context, f *Finding, pod *corev1.Pod) {
	for _, name := range requiredSecrets(pod) {
		secret := &metav1.PartialObjectMetadata{APIVersion: "v1", Kind: "Secret"}
		err := w.getByKey(ctx, client.ObjectKey{Namespace: pod.Namespace, Name: name}, secret)
		if apierrors.IsNotFound(err) {
			missing := &Finding{Kind: "Secret", Name: name, State: stateMissing}
			missing.advise("Create Secret "+name+
				". If cert-manager issues it, check its Certificate. The Pod then starts.", "")
			f.addCauses(missing)
		}
	}

	f.addDetail(w.lastWarning(ctx, pod))
	if f.Problem {
		f.setFallback("Fix what keeps the Pod from starting:",
			w.Hints.In(pod.Namespace).Kubectl("describe", "pod", pod.Name))
	}
}

// requiredSecrets returns the sorted names of the Secrets without which a Pod cannot start.
func requiredSecrets(pod *corev1.Pod) []string {
	names := sets.New[string]()
	for _, volume := range pod.Spec.Volumes {
		if volume.Secret != nil && !ptr.Deref(volume.Secret.Optional, false) {
			names.Insert(volume.Secret.SecretName)
		}
	}

	for _, container := range slices.Concat(pod.Spec.InitContainers, pod.Spec.Containers) {
		for _, env := range container.Env {
			if env.ValueFrom == nil {
				continue
			}
			if secret := env.ValueFrom.SecretKeyRef; secret != nil && !ptr.Deref(secret.Optional, false) {
				names.Insert(secret.Name)
			}
		}
	}
	return sets.List(names)
}

// describeFailingContainer adds the remedy for a container that has run and is not ready, and the end of its log. After
// a crash, that is the log of the run that crashed.
func (w *walker) describeFailingContainer(
	ctx context.Context, f *Finding, pod *corev1.Pod, container *corev1.ContainerStatus,
) {
	crashedBefore := container.State.Terminated == nil && container.LastTerminationState.Terminated != nil
	usePreviousLog := f.Problem && crashedBefore

	if f.Problem {
		w.adviseOnFailingContainer(ctx, f, pod, container, usePreviousLog)
	}
	w.describeLog(ctx, f, pod, container, usePreviousLog)
}

func (w *walker) adviseOnFailingContainer(
	ctx context.Context, f *Finding, pod *corev1.Pod, container *corev1.ContainerStatus, usePreviousLog bool,
) {
	lastExit := cmp.Or(container.State.Terminated, container.LastTerminationState.Terminated)
	oomKilled := lastExit != nil && lastExit.Reason == "OOMKilled"
	if oomKilled && container.Name == members.EtcdContainer {
		f.needsMemory = true
		w.adviseRaisingValue(ctx, f, pod, "etcd ran out of memory", remedies.RaiseMemoryFor)
		return
	}
	if oomKilled {
		f.advise(fmt.Sprintf("Container %s ran out of memory. Raise its limit.", container.Name), "")
		return
	}

	args := []string{"logs", pod.Name, "-c", container.Name}
	if usePreviousLog {
		args = append(args, "--previous")
	}
	f.setFallback("Fix the error in the log of Pod "+pod.Name+":", w.Hints.In(pod.Namespace).Kubectl(args...))
}

// adviseRaisingValue adds a remedy for a member's Pod that raises a value, which an autoscaler may own.
func (w *walker) adviseRaisingValue(
	ctx context.Context, f *Finding, pod *corev1.Pod, problem string, remedyFor func(observed.SpecOwner) string,
) {
	etcd := pod.Labels[etcdv1alpha2.LabelCluster]
	remedy := problem + ". " + remedyFor(w.specOwnerOf(ctx, etcd))
	if w.autoscalerOf(ctx, etcd) != nil {
		remedy += ". " + remedies.OverruleAutoscaler
	}
	f.advise(remedy+".", "")
}

// schedulingRemedy tells a Pod that fits no node from one that the scheduler has failed to bind.
func schedulingRemedy(pod *corev1.Pod) string {
	for _, condition := range pod.Status.Conditions {
		if condition.Type == corev1.PodScheduled && condition.Reason == corev1.PodReasonSchedulerError {
			return "The scheduler could not assign the Pod to a node. Fix the error that it reports."
		}
	}
	return "No node can run the Pod. Add or uncordon one, or relax what the scheduler's message names."
}
