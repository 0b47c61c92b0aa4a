// Package downloadcheck finds out whether the first member of a restored cluster can download its snapshot. That member
// is another program and runs in the tenant's namespace, so it can fail where the controller's own download works.
//
//   - member.go predicts the first member's Pod.
//   - pod.go builds a Pod with the member's network labels, credentials and CA bundle.
//   - placement.go gives it the member's nodes and networks.
//   - namespace.go adapts that Pod to the Secrets and the members in its namespace.
//   - proxy.go gives it the proxy that the member will get.
//   - program.go is the program in that Pod.
//   - checker.go creates the Pod, and reads its result.
package downloadcheck

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/api/spelling"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/pods"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/etcdoperator"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/downloadresult"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/helperpod"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/preflight"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

const (
	// Limit is how long the creation of the Pod is retried, how long the Pod may take to start, and how long its
	// container may then run.
	Limit = time.Minute
	// PollInterval is how often the Pod is read. It has to be polled, because the controller's cache has only the
	// operator's Pods.
	PollInterval = 300 * time.Millisecond
)

// Checker runs download checks.
type Checker struct {
	Client client.Client
	Reader deps.Uncached
	// Image is the controller's image. It is empty if the chart is older than the check. Such a chart would refuse the
	// check's Pod.
	Image string
	// PullSecrets are the names of the controller's image pull Secrets.
	PullSecrets []string
	// OperatorImages, if set, returns the images of a member's Pod.
	OperatorImages func(context.Context) (etcdoperator.Images, error)
}

// Skipped returns the result of a check that is not to run for a cluster. It returns nil if the check is to run.
func (c *Checker) Skipped(cluster *etcdv1alpha2.EtcdCluster) *downloadresult.Result {
	if spelling.IsTrue(cluster.Annotations[backupsv1alpha1.AnnotationSkipDownloadCheck]) {
		cause := "the EtcdCluster has the annotation " + backupsv1alpha1.AnnotationSkipDownloadCheck
		return &downloadresult.Result{Outcome: downloadresult.NotRun, Cause: cause}
	}
	if c.Image == "" {
		return &downloadresult.Result{
			Outcome: downloadresult.NotRun,
			Cause:   "the controller has no variable DOWNLOAD_CHECK_IMAGE; upgrade the chart etcd-controller",
		}
	}
	return nil
}

// Start creates the Pod of a check, unless it exists. It returns a result if the API server refuses the Pod, and an
// error if another attempt may succeed.
func (c *Checker) Start(ctx context.Context, target Target) (*downloadresult.Result, error) {
	member, err := c.memberPod(ctx, target)
	if err != nil {
		return nil, err
	}
	err = c.createPod(ctx, target, member)
	if helperpod.IsRejection(err) && len(member.Annotations) > 0 {
		err = c.createPod(ctx, target, withNetworkAnnotationsOnly(member))
	}

	if errors.Is(err, errProxyNotCopied) || errors.Is(err, helperpod.ErrUnconfined) {
		return &downloadresult.Result{Outcome: downloadresult.Incomplete, Cause: err.Error()}, nil
	}
	if helperpod.IsRejection(err) {
		return NotCreated(err), nil
	}
	if apierrors.IsAlreadyExists(err) {
		return c.checkNameConflict(ctx, target)
	}
	if err != nil {
		return nil, fmt.Errorf("create the Pod of the download check: %w", err)
	}
	return nil, nil
}

// createPod creates a Pod that reaches the store as the given Pod of a member would.
func (c *Checker) createPod(ctx context.Context, target Target, member *corev1.Pod) error {
	pod := c.newPod(target, member)
	if err := c.bypassAntiAffinity(ctx, pod); err != nil {
		return err
	}
	if err := addMemberProxy(pod, member); err != nil {
		return err
	}
	return helperpod.Create(ctx, c.Reader, c.Client, pod, c.PullSecrets)
}

// checkNameConflict is called when the name of the check's Pod is taken. It returns nil if the check's own Pod has the
// name, and otherwise a result that ends the check.
func (c *Checker) checkNameConflict(ctx context.Context, target Target) (*downloadresult.Result, error) {
	own, err := c.Pod(ctx, target.Cluster.Namespace, target.Owner.UID)
	if err != nil {
		return nil, err
	}
	if own == nil {
		return NotCreated(fmt.Errorf("another Pod has the name %s", PodName(target.Owner.UID))), nil
	}
	return nil, nil
}

// NotCreated returns the result of a check whose Pod cannot be created.
func NotCreated(err error) *downloadresult.Result {
	return &downloadresult.Result{
		Outcome:   downloadresult.Incomplete,
		Cause:     "its Pod cannot be created: " + status.Brief(err.Error()),
		OverQuota: preflight.RefusedByQuota(err),
	}
}

// Pod returns the Pod that runs the check for a RestoreJob or an EtcdOpsRequest, or nil if there is none. It ignores a
// foreign Pod of the same name: its result proves nothing, and the admission policy may forbid its deletion.
func (c *Checker) Pod(ctx context.Context, namespace string, owner types.UID) (*corev1.Pod, error) {
	pod, err := helperpod.Find(ctx, c.Reader, namespace, PodName(owner))
	if err != nil || pod == nil {
		return nil, err
	}
	if !belongsTo(pod, owner) {
		return nil, nil
	}
	return pod, nil
}

// Delete deletes the Pod of a RestoreJob or an EtcdOpsRequest, if there is one.
func (c *Checker) Delete(ctx context.Context, namespace string, owner types.UID) error {
	pod, err := c.Pod(ctx, namespace, owner)
	if err != nil {
		return err
	}
	if pod == nil {
		return nil
	}
	return helperpod.Delete(ctx, c.Client, pod)
}

// ResultOf returns the result of a Pod, or nil while the Pod has time left.
func ResultOf(pod *corev1.Pod, now time.Time) *downloadresult.Result {
	if reported := reportedResult(pod); reported != nil {
		return reported
	}

	problem := status.Brief(pods.Diagnose(pod, now))
	if pods.Ended(pod) {
		cause := "its Pod has ended without a result: " + cmp.Or(problem, string(pod.Status.Phase))
		return &downloadresult.Result{Outcome: downloadresult.Incomplete, Cause: cause}
	}

	// The limit starts again when the container runs, because the program needs that time to detect dropped packets.
	since := pod.CreationTimestamp.Time
	if started, running := pods.RunningSince(pod, containerName); running {
		since = started
	}
	if now.Sub(since) > Limit {
		problem = cmp.Or(problem, "it is in phase "+string(pod.Status.Phase))
		return &downloadresult.Result{Outcome: downloadresult.Incomplete, Cause: fmt.Sprintf("its Pod did not finish within %s: %s", Limit, problem)}
	}
	return nil
}

// ResultOfOutdated is ResultOf for a Pod that has tried another object, and has to make way for a new Pod. It returns
// nil unless the Pod's deletion is stuck.
func ResultOfOutdated(pod *corev1.Pod, now time.Time) *downloadresult.Result {
	if pod.DeletionTimestamp.IsZero() || now.Sub(pod.DeletionTimestamp.Time) <= Limit {
		return nil
	}
	return NotCreated(fmt.Errorf("the previous Pod %s is still terminating", pod.Name))
}

// reportedResult returns the result in the Pod's termination message, or nil. The kubelet reports that message before
// it changes the Pod's phase.
func reportedResult(pod *corev1.Pod) *downloadresult.Result {
	for _, container := range pod.Status.ContainerStatuses {
		ended := container.State.Terminated
		if container.Name != containerName || ended == nil {
			continue
		}

		var result downloadresult.Result
		if err := json.Unmarshal([]byte(ended.Message), &result); err != nil {
			continue
		}
		if slices.Contains([]downloadresult.Outcome{downloadresult.Passed, downloadresult.Unreachable, downloadresult.SecondRangeFailed, downloadresult.Failed}, result.Outcome) {
			result.Cause = text.Truncate(result.Cause, maxCauseBytes)
			return &result
		}
	}
	return nil
}
