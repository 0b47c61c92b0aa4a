package v1alpha1

import (
	"strconv"
	"strings"
)

// AnnotationAllowDowntime set to "true" on an EtcdCluster has the effect of spec.allowDowntime on every request that
// restarts or defragments its members.
const AnnotationAllowDowntime = "cozy-etcd.io/allow-downtime"

// DowntimeAllowed reports whether the annotations of an EtcdCluster set AnnotationAllowDowntime to true.
func DowntimeAllowed(annotations map[string]string) bool {
	allowed, _ := strconv.ParseBool(strings.ToLower(strings.TrimSpace(annotations[AnnotationAllowDowntime])))
	return allowed
}
