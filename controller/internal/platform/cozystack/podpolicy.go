package cozystack

import (
	"context"
	"errors"
	"fmt"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// ErrPolicyInactive means that the API server would admit a Pod or a Job that our admission policy forbids.
var ErrPolicyInactive = errors.New("the admission policy is not active")

// CheckPodPolicy returns nil if the named ValidatingAdmissionPolicy confines the Pods that the controller creates. It
// returns ErrPolicyInactive if it does not. Any other error comes from the API server, and leaves that open.
//
// The check submits a copy of a Pod or a Job with a forbidden command in a dry run, which the policy must deny. The copy
// keeps its image, because a policy on registries could reject another image first.
func CheckPodPolicy(ctx context.Context, c client.Writer, policy string, podOrJob client.Object) error {
	forbiddenArgs := []string{"policy-probe"}
	var probe client.Object
	switch original := podOrJob.(type) {
	case *corev1.Pod:
		pod := original.DeepCopy()
		pod.Spec.Containers[0].Args = forbiddenArgs
		probe = pod
	case *batchv1.Job:
		job := original.DeepCopy()
		job.Spec.Template.Spec.Containers[0].Args = forbiddenArgs
		probe = job
	default:
		return fmt.Errorf("%T is neither a Pod nor a Job", podOrJob)
	}

	err := c.Create(ctx, probe, client.DryRunAll)
	if err == nil {
		return ErrPolicyInactive
	}
	if DeniedByPolicy(err, policy) {
		return nil
	}
	return err
}
