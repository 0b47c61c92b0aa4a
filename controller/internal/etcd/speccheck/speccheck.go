// Package speccheck validates the spec of an EtcdCluster. The GitOps controller refuses a spec that fails these checks,
// and the autoscaler runs them before it records a value.
package speccheck

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/util/version"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/rolloutdiff"
)

// These limits are the same as in charts/etcd.
const (
	minStorage = 1 << 20
	minMemory  = 16 << 20
	// excessiveCPUs is the smallest CPU request that is refused. Such a number probably lacks the suffix "m".
	excessiveCPUs = 100

	supportedMajorVersion = 3
	minMinorVersion       = 5
)

// supportedReplicas are the accepted numbers of members. Zero stops the cluster.
var supportedReplicas = []int{0, 1, 3, 5, 7}

// Invalid describes the problems of a spec, or returns "" if it has none. It applies the checks of charts/etcd, because
// an Etcd that is committed directly has not gone through the chart.
//
// A value that the running cluster already has is accepted, so that it does not block other changes. The argument
// running is nil if the cluster does not exist.
func Invalid(spec etcdv1alpha2.EtcdClusterSpec, running *etcdv1alpha2.EtcdCluster) string {
	if running == nil {
		return strings.Join(problems(spec), "; ")
	}

	// Skip the check of an unchanged quota. Dropping all options does that, because no other option has a check.
	//
	// The comparison below is not enough for the quota, because it compares messages. For example, a quota of 8Gi
	// exceeds a volume of 2Gi. If the volume grows to 4Gi, the message names the new size, and the old problem looks
	// new. It also looks new if the spec only spells out etcd's default quota.
	if rolloutdiff.Quota(spec.Options) == rolloutdiff.Quota(running.Spec.Options) {
		spec.Options = nil
	}

	existing := problems(running.Spec)
	var added []string
	for _, problem := range problems(spec) {
		if !slices.Contains(existing, problem) {
			added = append(added, problem)
		}
	}
	return strings.Join(added, "; ")
}

// Rejected reports whether the error of a dry run means that the API server does not accept the spec.
func Rejected(err error) bool {
	return apierrors.IsInvalid(err) || apierrors.IsBadRequest(err) || apierrors.IsForbidden(err)
}

// problems returns one message for each check that the spec fails.
func problems(spec etcdv1alpha2.EtcdClusterSpec) []string {
	var found []string
	if replicas := rolloutdiff.Replicas(spec); !slices.Contains(supportedReplicas, replicas) {
		found = append(found, fmt.Sprintf("spec.replicas is %d: use 1, 3, 5 or 7, or 0 to stop the cluster", replicas))
	}
	if !isSupportedVersion(spec.Version) {
		found = append(found, fmt.Sprintf(
			"spec.version %s is not supported: use 3.5 or a later etcd 3, for example 3.6.11", spec.Version))
	}
	return slices.Concat(found, storageProblems(spec), resourceProblems(spec.Resources), placementProblems(spec))
}

func isSupportedVersion(etcdVersion string) bool {
	parsed, err := version.ParseGeneric(etcdVersion)
	if err != nil {
		return false
	}
	return parsed.Major() == supportedMajorVersion && parsed.Minor() >= minMinorVersion
}

func storageProblems(spec etcdv1alpha2.EtcdClusterSpec) []string {
	size := &spec.Storage.Size
	if size.CmpInt64(minStorage) < 0 {
		return []string{fmt.Sprintf("spec.storage.size %s is too small for a database: use for example 4Gi", size)}
	}
	if spec.Options == nil || spec.Options.QuotaBackendBytes == nil {
		return nil
	}

	quota := *spec.Options.QuotaBackendBytes
	if size.CmpInt64(quota) < 0 {
		readableQuota := resource.NewQuantity(quota, resource.BinarySI)
		readableSize := resource.NewQuantity(size.Value(), resource.BinarySI)
		return []string{fmt.Sprintf("spec.options.quotaBackendBytes %d (%s) exceeds spec.storage.size %s: "+
			"lower the quota or increase the size", quota, readableQuota, readableSize)}
	}

	// A quota of 0 is valid, because it selects etcd's default.
	if quota > 0 && quota < minStorage {
		return []string{fmt.Sprintf("spec.options.quotaBackendBytes %d is less than 1Mi: "+
			"the unit is bytes, for example 2147483648 for 2Gi", quota)}
	}
	return nil
}

func resourceProblems(resources corev1.ResourceRequirements) []string {
	var found []string
	for _, name := range slices.Sorted(maps.Keys(resources.Limits)) {
		limit := resources.Limits[name]
		request := resources.Requests[name]
		if limit.Cmp(request) < 0 {
			found = append(found, fmt.Sprintf("spec.resources.limits.%s %s is below the request of %s: "+
				"raise the limit or lower the request", name, &limit, &request))
		}
	}

	if memory := resources.Limits.Memory(); !memory.IsZero() && memory.CmpInt64(minMemory) < 0 {
		found = append(found, fmt.Sprintf(
			"spec.resources.limits.memory %s is below the 16Mi that etcd needs: use for example 512Mi", memory))
	}

	cpu := resources.Requests.Cpu()
	cpuField := "requests"
	if cpu.IsZero() {
		// Kubernetes uses the limit in place of a missing request.
		cpu = resources.Limits.Cpu()
		cpuField = "limits"
	}
	if cpu.CmpInt64(excessiveCPUs) >= 0 {
		found = append(found, fmt.Sprintf(
			"spec.resources.%s.cpu %s means whole CPUs: use for example 1000m for one", cpuField, cpu))
	}
	return found
}
