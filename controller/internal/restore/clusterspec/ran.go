package clusterspec

import (
	"fmt"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
)

// AsItRan puts back what edits of the cluster have changed for new members only: an image that is not there, or more memory than any node has, may be why the
// restored cluster failed. Another minor stays, as the operator need not know how to restore the one before. What is set, and so who owns it, stays the same.
func AsItRan(spec map[string]any, ran *checkpoint.Ran) {
	if version, _ := spec["version"].(string); database.MinorOf(version) == database.MinorOf(ran.Version) {
		spec["version"] = ran.Version
	}
	resources, _ := spec["resources"].(map[string]any)
	requests, _ := resources["requests"].(map[string]any)
	limits, _ := resources["limits"].(map[string]any)
	for name := range requests {
		amount, set := ran.Resources.Requests[corev1.ResourceName(name)]
		if !set { // what is only limited is requested in full
			amount, set = ran.Resources.Limits[corev1.ResourceName(name)]
		}
		if set {
			requests[name] = amount.String()
		}
	}
	for name, limit := range limits {
		amount, set := ran.Resources.Limits[corev1.ResourceName(name)]
		if !set { // no Pod may request more than its limit
			amount, set = ran.Resources.Requests[corev1.ResourceName(name)]
			wanted, err := resource.ParseQuantity(fmt.Sprint(limit))
			set = set && err == nil && wanted.Cmp(amount) < 0
		}
		if set {
			limits[name] = amount.String()
		}
	}
}
