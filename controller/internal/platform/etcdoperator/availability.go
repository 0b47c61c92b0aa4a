package etcdoperator

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
)

// +kubebuilder:rbac:groups="",resources=pods,verbs=list

// podLabels are the labels that the operator's chart gives its Pods by default.
var podLabels = client.MatchingLabels{etcdv1alpha2.LabelName: "etcd-operator", "control-plane": "controller-manager"}

// Availability says whether the operator runs. Only the operator recreates a member's Pod or a cluster.
type Availability struct {
	// Found is false if nothing is known about the operator.
	Found bool
	// Problem explains that the operator was found and does not run. It is empty otherwise.
	Problem string
}

// Availability looks at the operator's Deployment. If none is configured or found, it looks for the operator's Pods by
// their labels.
func (c Capabilities) Availability(ctx context.Context) (Availability, error) {
	d, err := c.deployment(ctx)
	if err != nil {
		return Availability{}, err
	}
	if d != nil {
		if hasStatus := d.Status.ObservedGeneration != 0; !hasStatus || d.Status.AvailableReplicas > 0 {
			return Availability{Found: true}, nil
		}
		return notRunning("Deployment %s has no available replica", c.Deployment), nil
	}

	pods := &corev1.PodList{}
	if err := c.Reader.List(ctx, pods, podLabels); err != nil {
		return Availability{}, fmt.Errorf("list the operator's Pods: %w", err)
	}
	if len(pods.Items) == 0 || slices.ContainsFunc(pods.Items, isReady) {
		return Availability{Found: len(pods.Items) > 0}, nil
	}
	return notRunning("Pod %s is not ready. If that Pod is not the operator's, set controller.operatorDeployment",
		client.ObjectKeyFromObject(&pods.Items[0])), nil
}

func notRunning(format string, object client.ObjectKey) Availability {
	return Availability{Found: true, Problem: "the etcd-operator is not running: " + fmt.Sprintf(format, object)}
}

func isReady(pod corev1.Pod) bool {
	return pod.DeletionTimestamp == nil && slices.ContainsFunc(pod.Status.Conditions, func(c corev1.PodCondition) bool {
		return c.Type == corev1.PodReady && c.Status == corev1.ConditionTrue
	})
}

// CheckAvailable returns a transient error if the operator is known not to run.
func (c Capabilities) CheckAvailable(ctx context.Context) error {
	operator, err := c.Availability(ctx)
	if err != nil || operator.Problem == "" {
		return err
	}
	return fault.Transientf(backupsv1alpha1.ReasonRecreateRefused,
		"the cluster could not be recreated, so nothing is deleted: %s", operator.Problem)
}
