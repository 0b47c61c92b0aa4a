package preflight

import (
	"fmt"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

// Unpacking a snapshot takes that many bytes of memory, the download included, and that part of its size for the list of its pages. etcdutl 3.6 was measured with
// 47 MiB for 2464 MiB and 93 MiB for 6156 MiB, without the download.
const (
	memoryRest = 64 << 20
	memoryPart = 64
)

// Cramped tells that the init container would be killed for the memory that a restore of so many bytes takes. It has no limit but the default of a LimitRange.
func (l Limits) Cramped(size int64) string {
	one := int32(1)
	pod := l.Defaulted(Members(etcdv1alpha2.EtcdClusterSpec{Replicas: &one}, "", "").Pods[0])
	limit, limited := pod.Spec.InitContainers[0].Resources.Limits[corev1.ResourceMemory]
	need := resource.NewQuantity((memoryRest+size/memoryPart)>>20<<20, resource.BinarySI)
	if !limited || limit.Cmp(*need) >= 0 {
		return ""
	}
	return fmt.Sprintf("a LimitRange gives %s %s of memory by default, and to unpack %d bytes it takes about %s, so it would be killed again and again: raise default.memory there",
		title(&pod.Spec.InitContainers[0]), limit.String(), size, need.String())
}
