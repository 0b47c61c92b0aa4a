package downloadcheck

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/pods"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/actionlog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

const (
	// Limit is how long the creation of the Pod is retried, and how long the Pod may then take.
	Limit = time.Minute
	// PollInterval is how often the Pod is read. The controller's cache has only the operator's Pods.
	PollInterval = 300 * time.Millisecond
)

// policyName names the ValidatingAdmissionPolicy that confines the Pods that the controller creates.
const policyName = "etcd-volume-reader.cozy-etcd.io"

// Checker runs download checks.
type Checker struct {
	Client client.Client
	Reader client.Reader // uncached
	// Image is the controller's image. It is empty if the chart is older than the check, and so would refuse its Pod.
	Image string
	// PullSecrets are the names of the controller's image pull Secrets.
	PullSecrets []string
	Now         func() time.Time
}

// Skipped returns the result of a check that is not to run for a cluster. It returns nil if the check is to run.
func (c *Checker) Skipped(cluster *etcdv1alpha2.EtcdCluster) *Result {
	if strings.EqualFold(cluster.Annotations[backupsv1alpha1.AnnotationSkipDownloadCheck], "true") {
		cause := "the EtcdCluster has the annotation " + backupsv1alpha1.AnnotationSkipDownloadCheck
		return &Result{Outcome: NotRun, Cause: cause}
	}
	if c.Image == "" {
		return &Result{
			Outcome: NotRun,
			Cause:   "the controller has no variable DOWNLOAD_CHECK_IMAGE; upgrade the chart etcd-controller",
		}
	}
	return nil
}

// Start creates the Pod of a check, unless it exists. It returns a result if the API server refuses the Pod, and an
// error if another attempt may succeed.
func (c *Checker) Start(ctx context.Context, target Target) (*Result, error) {
	pod := c.newPod(target)

	// The controller creates Pods only while its admission policy is active, which has to reject another image.
	probe := pod.DeepCopy()
	probe.Spec.Containers[0].Image = "policy-probe.invalid/none"
	err := c.Client.Create(ctx, probe, client.DryRunAll)
	if err == nil {
		cause := fmt.Sprintf("the controller creates no Pods while ValidatingAdmissionPolicy %s is not active; "+
			"upgrade the chart etcd-controller", policyName)
		return &Result{Outcome: Incomplete, Cause: cause}, nil
	}
	if cozystack.DeniedByPolicy(err, policyName) {
		err = c.Client.Create(ctx, pod)
	}

	rejected := apierrors.IsForbidden(err) || apierrors.IsInvalid(err) || apierrors.IsBadRequest(err)
	if rejected {
		return NotCreated(err), nil
	}
	if client.IgnoreAlreadyExists(err) != nil {
		return nil, fmt.Errorf("create the Pod of the download check: %w", err)
	}
	return nil, nil
}

// NotCreated returns the result of a check whose Pod cannot be created.
func NotCreated(err error) *Result {
	return &Result{Outcome: Incomplete, Cause: "its Pod cannot be created: " + status.Brief(err.Error())}
}

// Pod returns the Pod of a RestoreJob or an EtcdOpsRequest, or nil if there is none.
func (c *Checker) Pod(ctx context.Context, namespace string, owner types.UID) (*corev1.Pod, error) {
	pod := &corev1.Pod{}
	err := c.Reader.Get(ctx, client.ObjectKey{Namespace: namespace, Name: PodName(owner)}, pod)
	if apierrors.IsNotFound(err) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read the Pod of the download check: %w", err)
	}
	return pod, nil
}

// Delete deletes the Pod of a RestoreJob or an EtcdOpsRequest, if there is one.
func (c *Checker) Delete(ctx context.Context, namespace string, owner types.UID) error {
	pod := &corev1.Pod{}
	pod.Namespace = namespace
	pod.Name = PodName(owner)
	if err := c.Client.Delete(ctx, pod, actionlog.Quiet); client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("delete Pod %s: %w", pod.Name, err)
	}
	return nil
}

// ResultOf returns the result of a Pod, or nil while the Pod has time left.
func ResultOf(pod *corev1.Pod, now time.Time) *Result {
	if reported := reportedResult(pod); reported != nil {
		return reported
	}

	problem := status.Brief(pods.Diagnose(pod, now))
	if pods.Ended(pod) {
		cause := "its Pod has ended without a result: " + cmp.Or(problem, string(pod.Status.Phase))
		return &Result{Outcome: Incomplete, Cause: cause}
	}
	if now.Sub(pod.CreationTimestamp.Time) > Limit {
		problem = cmp.Or(problem, "it is in phase "+string(pod.Status.Phase))
		return &Result{Outcome: Incomplete, Cause: fmt.Sprintf("its Pod did not finish within %s: %s", Limit, problem)}
	}
	return nil
}

// reportedResult returns the result in the Pod's termination message, or nil. The kubelet reports that message before
// it changes the Pod's phase.
func reportedResult(pod *corev1.Pod) *Result {
	for _, container := range pod.Status.ContainerStatuses {
		ended := container.State.Terminated
		if container.Name != containerName || ended == nil {
			continue
		}

		var result Result
		if err := json.Unmarshal([]byte(ended.Message), &result); err != nil {
			continue
		}
		if slices.Contains([]Outcome{Passed, Unreachable, SecondRangeFailed, Failed}, result.Outcome) {
			result.Cause = text.Truncate(result.Cause, maxCauseBytes)
			return &result
		}
	}
	return nil
}

// Run runs a whole check and deletes its Pod. It adopts the Pod of an interrupted call.
func (c *Checker) Run(ctx context.Context, target Target) (Result, error) {
	began := c.Now()
	for {
		result, err := c.advance(ctx, target)
		if result != nil {
			return *result, c.Delete(ctx, target.Cluster.Namespace, target.Owner.UID)
		}
		if err != nil && c.Now().Sub(began) > Limit {
			return *NotCreated(err), nil
		}
		// Another client may delete each Pod before its time is up.
		if c.Now().Sub(began) > 2*Limit {
			result := Result{Outcome: Incomplete, Cause: "its Pods are deleted before they finish"}
			return result, c.Delete(ctx, target.Cluster.Namespace, target.Owner.UID)
		}

		select {
		case <-ctx.Done():
			return Result{}, ctx.Err()
		case <-time.After(PollInterval):
		}
	}
}

// advance starts the Pod if there is none, and returns the result if there is one.
func (c *Checker) advance(ctx context.Context, target Target) (*Result, error) {
	pod, err := c.Pod(ctx, target.Cluster.Namespace, target.Owner.UID)
	if err != nil {
		return nil, err
	}
	if pod == nil {
		return c.Start(ctx, target)
	}
	return ResultOf(pod, c.Now()), nil
}
