package clusterspec

import (
	"fmt"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
)

// ApplyMemberConfig reverts the edits that the previous members never ran with, because a missing image or too much memory may be why
// the restored cluster failed. A different minor version is kept, since the operator may be unable to restore the previous one. No
// field is added or removed, so ownership is unchanged.
func ApplyMemberConfig(spec map[string]any, config *checkpoint.MemberConfig) {
	if version, _ := spec["version"].(string); database.MinorOf(version) == database.MinorOf(config.Version) {
		spec["version"] = config.Version
	}
	resources, _ := spec["resources"].(map[string]any)
	requests, _ := resources["requests"].(map[string]any)
	limits, _ := resources["limits"].(map[string]any)
	for name := range requests {
		amount, set := config.Resources.Requests[corev1.ResourceName(name)]
		if !set { // the request defaults to the limit
			amount, set = config.Resources.Limits[corev1.ResourceName(name)]
		}
		if set {
			requests[name] = amount.String()
		}
	}
	for name, limit := range limits {
		amount, set := config.Resources.Limits[corev1.ResourceName(name)]
		if !set { // no Pod may request more than its limit
			amount, set = config.Resources.Requests[corev1.ResourceName(name)]
			wanted, err := resource.ParseQuantity(fmt.Sprint(limit))
			set = set && err == nil && wanted.Cmp(amount) < 0
		}
		if set {
			limits[name] = amount.String()
		}
	}
}
