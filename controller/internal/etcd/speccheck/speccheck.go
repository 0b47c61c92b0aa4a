// Package speccheck validates the spec of an EtcdCluster. The GitOps controller refuses what fails here, and the autoscaler asks before
// it records a value.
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
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/specdiff"
)

// The limits are those of charts/etcd.
const (
	minStorage = 1 << 20
	minMemory  = 16 << 20
	maxCPUs    = 100
)

// Invalid applies the checks of charts/etcd, which an Etcd that is committed directly has not passed, and returns "" if they pass. A value
// that the running cluster already has is accepted, so that it does not block other changes. running is nil if there is none.
func Invalid(spec etcdv1alpha2.EtcdClusterSpec, running *etcdv1alpha2.EtcdCluster) string {
	if running == nil {
		return strings.Join(problems(spec), "; ")
	}
	if specdiff.Quota(spec.Options) == specdiff.Quota(running.Spec.Options) {
		spec.Options = nil // also if the volume grows without reaching it, or if etcd's default is spelled out
	}
	existing := problems(running.Spec)
	return strings.Join(slices.DeleteFunc(problems(spec), func(problem string) bool { return slices.Contains(existing, problem) }), "; ")
}

// Rejected reports whether the error of a dry run means that the API server does not accept the spec.
func Rejected(err error) bool {
	return apierrors.IsInvalid(err) || apierrors.IsBadRequest(err) || apierrors.IsForbidden(err)
}

func problems(spec etcdv1alpha2.EtcdClusterSpec) (found []string) {
	if n := specdiff.Replicas(spec); !slices.Contains([]int{0, 1, 3, 5, 7}, n) {
		found = append(found, fmt.Sprintf("spec.replicas is %d: use 1, 3, 5 or 7, or 0 to stop the cluster", n))
	}
	if v, err := version.ParseGeneric(spec.Version); err != nil || v.Major() != 3 || v.Minor() < 5 {
		found = append(found, fmt.Sprintf("spec.version %s is not supported: use 3.5 or a later etcd 3, for example 3.6.11", spec.Version))
	}
	return slices.Concat(found, storageProblems(spec), resourceProblems(spec.Resources), placementProblems(spec))
}

func storageProblems(spec etcdv1alpha2.EtcdClusterSpec) []string {
	size := &spec.Storage.Size
	if size.CmpInt64(minStorage) < 0 {
		return []string{fmt.Sprintf("spec.storage.size %s is too small for a database: use for example 4Gi", size)}
	}
	if spec.Options == nil || spec.Options.QuotaBackendBytes == nil {
		return nil
	}
	switch quota := *spec.Options.QuotaBackendBytes; {
	case size.CmpInt64(quota) < 0:
		return []string{fmt.Sprintf("spec.options.quotaBackendBytes %d (%s) exceeds spec.storage.size %s: lower the quota or increase the size",
			quota, resource.NewQuantity(quota, resource.BinarySI), resource.NewQuantity(size.Value(), resource.BinarySI))}
	case quota > 0 && quota < minStorage: // 0 selects etcd's default
		return []string{fmt.Sprintf("spec.options.quotaBackendBytes %d is less than 1Mi: "+
			"the unit is bytes, for example 2147483648 for 2Gi", quota)}
	}
	return nil
}

func resourceProblems(r corev1.ResourceRequirements) (found []string) {
	for _, name := range slices.Sorted(maps.Keys(r.Limits)) {
		if limit, request := r.Limits[name], r.Requests[name]; limit.Cmp(request) < 0 {
			found = append(found, fmt.Sprintf("spec.resources.limits.%s %s is below the request of %s: raise the limit or lower the request",
				name, &limit, &request))
		}
	}
	if memory := r.Limits.Memory(); !memory.IsZero() && memory.CmpInt64(minMemory) < 0 {
		found = append(found, fmt.Sprintf("spec.resources.limits.memory %s is below the 16Mi that etcd needs: use for example 512Mi", memory))
	}
	cpu, field := r.Requests.Cpu(), "requests"
	if cpu.IsZero() { // the request defaults to the limit
		cpu, field = r.Limits.Cpu(), "limits"
	}
	if cpu.CmpInt64(maxCPUs) >= 0 {
		found = append(found, fmt.Sprintf("spec.resources.%s.cpu %s means whole CPUs: use for example 1000m for one", field, cpu))
	}
	return found
}
