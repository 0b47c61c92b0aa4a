package why

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/hint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/pods"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// The alarms that etcd logs when its health check fails.
const (
	alarmNoSpace = "NOSPACE"
	alarmCorrupt = "CORRUPT"
)

// Limits of a log: what is searched for an alarm, and what is shown.
const (
	searchedLines = 100
	searchedBytes = 1 << 20
	shownLines    = 5
	shownBytes    = 300
)

func (w *walker) pod(ctx context.Context, pod *corev1.Pod) *Finding {
	f := &Finding{Kind: "Pod", Name: pod.Name, State: string(pod.Status.Phase), Message: redact(pods.Diagnose(pod, w.Now))}
	f.Problem = f.Message != ""
	hints := w.Hints.In(pod.Namespace)
	stuck, err := pods.StuckTerminating(ctx, w.Reader, pod, w.Now)
	_ = w.record(err)
	container, started := failingContainer(pod)
	switch {
	case stuck != "" && pod.DeletionTimestamp != nil:
		f.State, f.Message = "Terminating", stuck
		f.advise("Bring node "+pod.Spec.NodeName+" back. Or make sure that it is powered off, and only then force the deletion:",
			hints.Kubectl("delete", "pod", pod.Name, "--force", "--grace-period=0"))
	case stuck != "":
		f.Message = stuck
		f.advise("Bring node "+pod.Spec.NodeName+" back.", "")
	case pod.Status.Phase == corev1.PodPending && pod.Spec.NodeName == "" && f.Problem:
		f.because(w.unboundClaims(ctx, pod)...)
		f.advise("No node can run the Pod. Add or uncordon one, or relax what the scheduler's message names.", "")
	case !started:
		w.notStarted(ctx, f, pod)
	case container != nil:
		w.containerLog(ctx, f, pod, container)
	}
	return f
}

// failingContainer returns the first container that has run and is neither ready nor complete. started is false if a container before it
// has never run.
func failingContainer(pod *corev1.Pod) (c *corev1.ContainerStatus, started bool) {
	statuses := slices.Concat(pod.Status.InitContainerStatuses, pod.Status.ContainerStatuses)
	for i := range statuses {
		switch c := &statuses[i]; {
		case c.Ready, c.State.Terminated != nil && c.State.Terminated.ExitCode == 0:
		case c.State.Waiting != nil && c.LastTerminationState.Terminated == nil:
			return nil, false
		default:
			return c, true
		}
	}
	return nil, len(statuses) > 0
}

func (w *walker) unboundClaims(ctx context.Context, pod *corev1.Pod) (findings []*Finding) {
	for _, v := range pod.Spec.Volumes {
		claim := &corev1.PersistentVolumeClaim{}
		if v.PersistentVolumeClaim == nil ||
			w.record(w.Reader.Get(ctx, client.ObjectKey{Namespace: pod.Namespace, Name: v.PersistentVolumeClaim.ClaimName}, claim)) != nil {
			continue
		}
		if warning := w.lastWarning(ctx, claim); claim.Status.Phase != corev1.ClaimBound && warning != "" {
			f := &Finding{Kind: "PersistentVolumeClaim", Name: claim.Name, State: string(claim.Status.Phase), Message: warning}
			f.advise("The claim gets no volume. Fix its StorageClass or provisioner, or add a volume.", "")
			findings = append(findings, f)
		}
	}
	return findings
}

// notStarted looks for what keeps the kubelet from starting a container. The Pod's status does not show a missing Secret.
func (w *walker) notStarted(ctx context.Context, f *Finding, pod *corev1.Pod) {
	for _, name := range requiredSecrets(pod) {
		secret := &metav1.PartialObjectMetadata{TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "Secret"}}
		if apierrors.IsNotFound(w.record(w.Reader.Get(ctx, client.ObjectKey{Namespace: pod.Namespace, Name: name}, secret))) {
			missing := &Finding{Kind: "Secret", Name: name, State: stateMissing}
			missing.advise("Create Secret "+name+". If cert-manager issues it, check its Certificate. The Pod then starts.", "")
			f.because(missing)
		}
	}
	f.detail(w.lastWarning(ctx, pod))
	if f.Problem {
		f.fallback = []hint.Step{{
			Text: "Fix what keeps the Pod from starting:", Command: w.Hints.In(pod.Namespace).Kubectl("describe", "pod", pod.Name),
		}}
	}
}

func requiredSecrets(pod *corev1.Pod) []string {
	names := sets.New[string]()
	for _, v := range pod.Spec.Volumes {
		if s := v.Secret; s != nil && !ptr.Deref(s.Optional, false) {
			names.Insert(s.SecretName)
		}
	}
	for _, c := range slices.Concat(pod.Spec.InitContainers, pod.Spec.Containers) {
		for _, e := range c.Env {
			if from := e.ValueFrom; from != nil && from.SecretKeyRef != nil && !ptr.Deref(from.SecretKeyRef.Optional, false) {
				names.Insert(from.SecretKeyRef.Name)
			}
		}
	}
	return sets.List(names)
}

// containerLog adds the end of a container's log. After a crash, that is the log of the run that crashed.
func (w *walker) containerLog(ctx context.Context, f *Finding, pod *corev1.Pod, c *corev1.ContainerStatus) {
	options := &corev1.PodLogOptions{
		Container: c.Name, TailLines: ptr.To[int64](searchedLines), LimitBytes: ptr.To[int64](searchedBytes),
		Previous: f.Problem && c.State.Terminated == nil && c.LastTerminationState.Terminated != nil,
	}
	args := []string{"logs", pod.Name, "-c", c.Name}
	if options.Previous {
		args = append(args, "--previous")
	}
	switch last := cmp.Or(c.State.Terminated, c.LastTerminationState.Terminated); {
	case f.Problem && last != nil && last.Reason == "OOMKilled":
		f.advise(fmt.Sprintf("Container %s ran out of memory. Raise its limit.", c.Name), "")
	case f.Problem:
		f.fallback = []hint.Step{{Text: "Fix the error in the log of Pod " + pod.Name + ":", Command: w.Hints.In(pod.Namespace).Kubectl(args...)}}
	}
	raw, err := w.Logs(ctx, pod, options)
	if err != nil {
		_ = w.record(fmt.Errorf("read the log of Pod %s: %w", pod.Name, err))
		return
	}
	log := redact(strings.TrimSpace(string(raw)))
	lines := slices.Collect(strings.Lines(log))
	shown := lines[max(0, len(lines)-shownLines):]
	if alarm, line := loggedAlarm(lines); alarm != "" && c.State.Running != nil && !options.Previous {
		// The end of the log is then mostly rejected writes.
		f.Reason, f.Problem, shown = alarm, true, []string{line}
	}
	for _, line := range shown {
		f.detail("| " + text.Truncate(strings.TrimSpace(line), shownBytes))
	}
}

// loggedAlarm returns the most serious alarm in a member's log, and the last line that names it.
func loggedAlarm(lines []string) (alarm, line string) {
	for _, alarm := range []string{alarmCorrupt, alarmNoSpace} {
		for _, line := range slices.Backward(lines) {
			if strings.Contains(line, "ALARM "+alarm) {
				return alarm, line
			}
		}
	}
	return "", ""
}

// credentials match what looks like a credential, after a first group that is kept.
var credentials = []*regexp.Regexp{
	regexp.MustCompile(`(?s)(-----BEGIN [A-Z ]*PRIVATE KEY-----).*?(?:-----END [A-Z ]*-----|$)`),
	regexp.MustCompile(`(://[^/\s:@]*:)[^/\s@]+(?:@)`),
	regexp.MustCompile(`(?i)(authorization\\?"?\s*[=:]\s*)[^\n]+`),
	regexp.MustCompile(`(?i)((?:password|passwd|token|signature|credential|secret|(?:secret|access)[-_]?key(?:[-_]?id)?)(?:=|\\?":\s*))` +
		`(?:"(?:[^"\\\n]|\\.)*"|[^\s&,]+)`),
	regexp.MustCompile(`(?i)((?:password|(?:secret|access)[-_]?key(?:[-_]?id)?):\s*)\S+`),
}

// redact hides credentials in the text of other programs, because explanations get pasted into tickets.
func redact(s string) string {
	for _, pattern := range credentials {
		s = pattern.ReplaceAllStringFunc(s, func(match string) string {
			kept := pattern.FindStringSubmatch(match)[1] + "[redacted]"
			if strings.HasPrefix(match, "://") {
				kept += "@"
			}
			return kept
		})
	}
	return s
}
