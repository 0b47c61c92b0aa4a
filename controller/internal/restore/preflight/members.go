package preflight

import (
	"context"

	corev1 "k8s.io/api/core/v1"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/rolloutdiff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/etcdoperator"
)

// Members returns a cluster's members. Admission can change the resources of a Pod, so that they differ from the spec
// of its member or cluster. Members detects that with a dry run, because restarting such a member would change nothing.
func (c *Checks) Members(ctx context.Context, cluster *etcdv1alpha2.EtcdCluster) ([]rolloutdiff.Member, error) {
	members, err := rolloutdiff.Members(ctx, c.Reader, cluster)
	if err != nil {
		return members, err
	}

	checks := c.For(cluster.Annotations)
	for i := range members {
		if err := checks.compareWithAdmitted(ctx, &members[i], cluster.Spec.Resources); err != nil {
			return members, err
		}
	}
	return members, nil
}

// compareWithAdmitted sets two fields of the member. Adjusted means that admission is why the Pod's resources differ
// from the member's spec. Equivalent is set to the wanted resources if admission would turn them into the resources
// that the Pod has now.
func (c *Checks) compareWithAdmitted(
	ctx context.Context, member *rolloutdiff.Member, wanted corev1.ResourceRequirements,
) error {
	if !member.HasResources(member.Spec.Resources) {
		adjusted, err := c.adjustedByAdmission(ctx, *member)
		if err != nil {
			return err
		}
		member.Adjusted = adjusted
		if !adjusted {
			return nil
		}
	}
	if member.Pod == nil || member.HasResources(wanted) {
		return nil
	}

	// If the dry run returns no Pod, the wanted resources do not count as equivalent.
	verdict, err := c.dryRunWithResources(ctx, *member, wanted)
	if err != nil {
		return err
	}
	if verdict.matchesRunningPod(*member) {
		member.Equivalent = &wanted
	}
	return nil
}

// adjustedByAdmission reports whether admission is why the resources of a member's Pod differ from the member's spec.
func (c *Checks) adjustedByAdmission(ctx context.Context, member rolloutdiff.Member) (bool, error) {
	verdict, err := c.dryRunWithResources(ctx, member, member.Spec.Resources)
	if err != nil {
		return false, err
	}

	switch verdict.outcome {
	case admitted:
		return verdict.matchesRunningPod(member), nil
	case untried:
		return false, nil
	default:
		// The dry run returned no Pod to compare with, as happens under a full quota. Then only a Pod that has at least
		// the resources of its member counts as adjusted.
		return hasAtLeast(member.Pod, member.Spec.Resources), nil
	}
}

// dryRunWithResources asks what admission would do with a member's next Pod, if its spec had the given resources.
func (c *Checks) dryRunWithResources(
	ctx context.Context, member rolloutdiff.Member, resources corev1.ResourceRequirements,
) (podVerdict, error) {
	template, err := c.podTemplateOf(ctx, objectsOf(member).Pods)
	if err != nil {
		return podVerdict{}, err
	}
	changed := member.DeepCopy()
	changed.Spec.Resources = resources
	nextPod := template.pod(changed)
	// The limits serve only to estimate a Pod that the API server does not return, and the callers use no estimate.
	var noLimits Limits
	return c.dryRun(ctx, noLimits, &nextPod)
}

// matchesRunningPod reports whether the Pod was admitted with the resources that the member's running Pod has.
func (v podVerdict) matchesRunningPod(member rolloutdiff.Member) bool {
	return v.outcome == admitted && member.RunsLike(rolloutdiff.MemberOf(nil, &v.pod))
}

// hasAtLeast reports whether no request or limit of a Pod's etcd container is below the wanted amount.
func hasAtLeast(pod *corev1.Pod, wanted corev1.ResourceRequirements) bool {
	for _, container := range pod.Spec.Containers {
		if container.Name != etcdoperator.EtcdContainer {
			continue
		}
		enoughRequests := noneBelow(container.Resources.Requests, wanted.Requests)
		enoughLimits := noneBelow(container.Resources.Limits, wanted.Limits)
		if enoughRequests && enoughLimits {
			return true
		}
	}
	return false
}

// noneBelow reports whether actual has at least the wanted amount of each resource.
func noneBelow(actual, wanted corev1.ResourceList) bool {
	for name, amount := range wanted {
		if amount.Cmp(actual[name]) > 0 {
			return false
		}
	}
	return true
}

// objectsOf returns the Pods and claims that members have.
func objectsOf(members ...rolloutdiff.Member) Objects {
	var objects Objects
	for _, member := range members {
		if member.Pod != nil {
			objects.Pods = append(objects.Pods, *member.Pod)
		}
		if member.Claim != nil {
			objects.Claims = append(objects.Claims, *member.Claim)
		}
	}
	return objects
}
