package clusterspec

import (
	"fmt"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
)

// ApplyMemberConfig sets the version and the resources of a spec back to what the previous members ran with. A rollback
// needs this, because a missing image or too much memory may be why the restored cluster failed. No field is added or
// removed, so the ownership of fields is unchanged.
func ApplyMemberConfig(spec map[string]any, config *checkpoint.MemberConfig) {
	// A change of the minor version is kept, since the operator may be unable to restore the previous minor version.
	version, _ := spec["version"].(string)
	if database.MinorOf(version) == database.MinorOf(config.Version) {
		spec["version"] = config.Version
	}

	resources, _ := spec["resources"].(map[string]any)
	requests, _ := resources["requests"].(map[string]any)
	for name := range requests {
		if amount, found := previousRequest(config.Resources, corev1.ResourceName(name)); found {
			requests[name] = amount.String()
		}
	}

	limits, _ := resources["limits"].(map[string]any)
	for name, limit := range limits {
		if amount, found := revertedLimit(config.Resources, corev1.ResourceName(name), limit); found {
			limits[name] = amount.String()
		}
	}
}

// previousRequest returns how much of a resource the previous members requested, and whether they requested it at all.
func previousRequest(previous corev1.ResourceRequirements, name corev1.ResourceName) (resource.Quantity, bool) {
	if request, set := previous.Requests[name]; set {
		return request, true
	}
	// Kubernetes defaults a request to its limit.
	limit, set := previous.Limits[name]
	return limit, set
}

// revertedLimit returns the value that replaces a limit of the spec. It returns false if that limit can stay.
func revertedLimit(
	previous corev1.ResourceRequirements, name corev1.ResourceName, specLimit any,
) (resource.Quantity, bool) {
	if limit, set := previous.Limits[name]; set {
		return limit, true
	}

	// The previous members had no limit, and the field cannot be removed. No Pod may request more than its limit, so a
	// limit below the previous request is raised to that request.
	request, set := previous.Requests[name]
	if !set {
		return resource.Quantity{}, false
	}
	limit, err := resource.ParseQuantity(fmt.Sprint(specLimit))
	if err != nil {
		return resource.Quantity{}, false
	}
	return request, limit.Cmp(request) < 0
}
