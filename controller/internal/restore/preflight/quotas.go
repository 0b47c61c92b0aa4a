package preflight

import (
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	resourcehelper "k8s.io/component-helpers/resource"
	"k8s.io/utils/ptr"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
)

// requiredResources must be specified by every container if a quota covers them. Kubernetes does not require this for
// any other resource.
var requiredResources = []corev1.ResourceName{
	corev1.ResourceCPU,
	corev1.ResourceMemory,
	corev1.ResourceRequestsCPU,
	corev1.ResourceRequestsMemory,
	corev1.ResourceLimitsCPU,
	corev1.ResourceLimitsMemory,
}

// missingResourceProblem describes the first container that does not specify a resource that the quota covers. It
// returns "" if there is none.
func missingResourceProblem(quota *corev1.ResourceQuota, pod *corev1.Pod) string {
	if !quotaAppliesTo(quota, pod) {
		return ""
	}
	for _, container := range allContainers(pod) {
		amounts := byQuotaName(container.Resources.Requests, container.Resources.Limits)
		for _, quotaName := range requiredResources {
			_, covered := quota.Status.Hard[quotaName]
			_, specified := amounts[quotaName]
			if !covered || specified {
				continue
			}

			name, isLimit := splitQuotaName(quotaName)
			limitRangeField := "defaultRequest"
			if isLimit {
				limitRangeField = "default"
			}
			return fmt.Sprintf("ResourceQuota %q covers %s, so every container must specify it, but %s does not: "+
				"add a LimitRange for containers with %s.%s to the namespace",
				quota.Name, quotaName, describeContainer(container), limitRangeField, name)
		}
	}
	return ""
}

// splitQuotaName takes the name of a resource in a quota, such as "limits.memory". It returns the name that a container
// uses for that resource, and whether the quota means the container's limit or its request.
func splitQuotaName(quotaName corev1.ResourceName) (name corev1.ResourceName, isLimit bool) {
	if rest, found := strings.CutPrefix(string(quotaName), "limits."); found {
		return corev1.ResourceName(rest), true
	}
	return corev1.ResourceName(strings.TrimPrefix(string(quotaName), "requests.")), false
}

// exceededQuotaProblem describes the first resource whose quota the added objects would exceed after the removed
// objects are gone. It returns "" if there is none.
func exceededQuotaProblem(quota *corev1.ResourceQuota, added, removed, remaining Objects) string {
	needs := quotaUsage(quota, added)
	for _, name := range sortedNames(needs) {
		allowed, covered := quota.Status.Hard[name]
		needed := needs[name]
		if !covered || needed.IsZero() {
			continue
		}

		others := usedByOthers(quota, name, added, removed, remaining)
		total := others.DeepCopy()
		total.Add(needed)
		if total.Cmp(allowed) <= 0 {
			continue
		}
		return fmt.Sprintf("ResourceQuota %q allows %s of %s; %s %s%s, and others use %s%s: "+
			"raise the quota, or remove other workloads",
			quota.Name, allowed.String(), name,
			whoNeeds(added), needed.String(), initContainerNote(added.Pods, name),
			others.String(), largestUsersNote(quota, remaining, name))
	}
	return ""
}

// whoNeeds names the added objects in a message about a quota.
func whoNeeds(added Objects) string {
	if added.who != "" {
		return added.who
	}
	if len(added.Pods) > 0 && hasContainer(added.Pods[0].Spec.Containers, kamaji.APIServerContainer) {
		return "the new API server needs"
	}
	return "the new members need"
}

// usedByOthers returns how much of a resource other workloads use. That is the usage in the quota's status without the
// removed objects, or a recount of the remaining objects if the recount is lower.
func usedByOthers(
	quota *corev1.ResourceQuota, name corev1.ResourceName, added, removed, remaining Objects,
) resource.Quantity {
	fromStatus := quota.Status.Used[name].DeepCopy()
	fromStatus.Sub(quotaUsage(quota, removed)[name])

	// The quota's status counts deleted objects for a short while, so a restore right after another one would be
	// refused. A recount avoids that, but only for Pods and claims, because no other objects were listed.
	ofPodsOrClaims := added.Counts[name] == 0
	recounted := quotaUsage(quota, remaining)[name]
	if ofPodsOrClaims && recounted.Cmp(fromStatus) < 0 {
		return recounted
	}

	if fromStatus.Sign() < 0 {
		fromStatus.Set(0)
	}
	return fromStatus
}

// initContainerNote explains why the members need more of a resource than the EtcdCluster's spec says, or returns "".
// A quota charges a Pod the larger of its init container and its container.
func initContainerNote(pods []corev1.Pod, name corev1.ResourceName) string {
	for i := range pods {
		pod := &pods[i]
		charge := chargePod(pod)[name]

		withoutInit := pod.DeepCopy()
		withoutInit.Spec.InitContainers = nil
		chargeWithoutInit := chargePod(withoutInit)[name]

		if charge.Cmp(chargeWithoutInit) > 0 {
			return fmt.Sprintf(" (%s of it for %s, from a LimitRange default)",
				charge.String(), describeContainer(&pod.Spec.InitContainers[0]))
		}
	}
	return ""
}

// quotaUsage returns what a quota charges for the objects.
func quotaUsage(quota *corev1.ResourceQuota, objects Objects) corev1.ResourceList {
	usage := corev1.ResourceList{}
	for i := range objects.Pods {
		if quotaAppliesTo(quota, &objects.Pods[i]) {
			addAmounts(usage, chargePod(&objects.Pods[i]))
		}
	}

	// A quota with scopes applies to Pods only.
	if len(scopesOf(quota)) > 0 {
		return usage
	}
	for i := range objects.Claims {
		addAmounts(usage, chargeClaim(&objects.Claims[i]))
	}
	for name, n := range objects.Counts {
		addAmounts(usage, corev1.ResourceList{name: quantityOf(n)})
	}
	return usage
}

// chargePod returns what a quota charges for a Pod. A Pod that has ended counts only against count/pods.
func chargePod(pod *corev1.Pod) corev1.ResourceList {
	charge := corev1.ResourceList{"count/pods": quantityOf(1)}
	ended := pod.Status.Phase == corev1.PodSucceeded || pod.Status.Phase == corev1.PodFailed
	if ended {
		return charge
	}

	addAmounts(charge, corev1.ResourceList{corev1.ResourcePods: quantityOf(1)})
	requests, limits := podResources(pod)
	addAmounts(charge, byQuotaName(requests, limits))
	return charge
}

// podResources returns the requests and limits of a whole Pod, as Kubernetes computes them.
func podResources(pod *corev1.Pod) (requests, limits corev1.ResourceList) {
	var options resourcehelper.PodResourcesOptions
	return resourcehelper.PodRequests(pod, options), resourcehelper.PodLimits(pod, options)
}

// byQuotaName returns requests and limits under the names that a quota has for them. A request has two such names, for
// example "cpu" and "requests.cpu".
func byQuotaName(requests, limits corev1.ResourceList) corev1.ResourceList {
	amounts := corev1.ResourceList{}
	for name, amount := range requests {
		amounts[name] = amount
		amounts["requests."+name] = amount
	}
	for name, amount := range limits {
		amounts["limits."+name] = amount
	}
	return amounts
}

// chargeClaim returns what a quota charges for a claim, both in total and for the claim's StorageClass.
func chargeClaim(claim *corev1.PersistentVolumeClaim) corev1.ResourceList {
	size := claim.Spec.Resources.Requests[corev1.ResourceStorage]
	charge := corev1.ResourceList{
		"count/persistentvolumeclaims":        quantityOf(1),
		corev1.ResourcePersistentVolumeClaims: quantityOf(1),
		corev1.ResourceRequestsStorage:        size,
	}
	if class := ptr.Deref(claim.Spec.StorageClassName, ""); class != "" {
		prefix := corev1.ResourceName(class + ".storageclass.storage.k8s.io/")
		charge[prefix+corev1.ResourcePersistentVolumeClaims] = quantityOf(1)
		charge[prefix+corev1.ResourceRequestsStorage] = size
	}
	return charge
}

// maxNamedUsers is the number of other workloads that a message names.
const maxNamedUsers = 3

// quotaUser is a Pod or a claim, with the amount of one resource that a quota charges for it.
type quotaUser struct {
	description string
	amount      resource.Quantity
}

// largestUsersNote names the other workloads that use most of a resource, or returns "".
func largestUsersNote(quota *corev1.ResourceQuota, remaining Objects, name corev1.ResourceName) string {
	var users []quotaUser
	for _, pod := range remaining.Pods {
		amount := quotaUsage(quota, Objects{Pods: []corev1.Pod{pod}})[name]
		if !amount.IsZero() {
			users = append(users, quotaUser{description: "Pod " + pod.Name, amount: amount})
		}
	}
	for _, claim := range remaining.Claims {
		amount := quotaUsage(quota, Objects{Claims: []corev1.PersistentVolumeClaim{claim}})[name]
		if !amount.IsZero() {
			users = append(users, quotaUser{description: "PersistentVolumeClaim " + claim.Name, amount: amount})
		}
	}
	if len(users) == 0 {
		return ""
	}

	slices.SortStableFunc(users, func(a, b quotaUser) int { return b.amount.Cmp(a.amount) })
	var largest []string
	for _, user := range users[:min(len(users), maxNamedUsers)] {
		largest = append(largest, fmt.Sprintf("%s %s", user.description, user.amount.String()))
	}
	return " (largest: " + strings.Join(largest, ", ") + ")"
}
