package rolloutdiff

import (
	"maps"
	"regexp"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
)

// container returns the etcd container of the member's Pod, or nil if there is none.
func (m Member) container() *corev1.Container {
	if m.Pod == nil {
		return nil
	}
	for i := range m.Pod.Spec.Containers {
		if m.Pod.Spec.Containers[i].Name == members.EtcdContainer {
			return &m.Pod.Spec.Containers[i]
		}
	}
	return nil
}

// HasResources reports whether the member has the wanted resources. Its spec must have them, or have resources that
// admission would turn into the same Pod. Its container, if any, must run with the resources of that spec. Additional
// resources on the container are ignored, because a LimitRange may have added them.
func (m Member) HasResources(want corev1.ResourceRequirements) bool {
	inSpec := SameResources(m.Spec.Resources, want)
	sameAfterAdmission := m.Equivalent != nil && SameResources(*m.Equivalent, want)
	if !inSpec && !sameAfterAdmission {
		return false
	}

	// Adjusted means that admission has changed the Pod's resources. A restart would not help then, because admission
	// would change the next Pod in the same way.
	container := m.container()
	if container == nil || m.Adjusted {
		return true
	}
	sameRequests := containsAmounts(container.Resources.Requests, m.Spec.Resources.Requests)
	sameLimits := containsAmounts(container.Resources.Limits, m.Spec.Resources.Limits)
	return sameRequests && sameLimits
}

// RunsLike reports whether the containers of two members have the same resources.
func (m Member) RunsLike(other Member) bool {
	container := m.container()
	otherContainer := other.container()
	if container == nil || otherContainer == nil {
		return false
	}
	return SameResources(container.Resources, otherContainer.Resources)
}

// containsAmounts reports whether the actual list has each wanted resource, with exactly the wanted amount.
func containsAmounts(actual, wanted corev1.ResourceList) bool {
	for name, wantedAmount := range wanted {
		amount, found := actual[name]
		if !found || amount.Cmp(wantedAmount) != 0 {
			return false
		}
	}
	return true
}

// SameResources compares resources after Kubernetes' defaulting, in which a missing request equals the limit.
func SameResources(a, b corev1.ResourceRequirements) bool {
	return equality.Semantic.DeepEqual(a.Limits, b.Limits) &&
		equality.Semantic.DeepEqual(effectiveRequests(a), effectiveRequests(b))
}

// RaisesRequest reports whether a change of resources asks the scheduler for more of any resource.
func RaisesRequest(from, to corev1.ResourceRequirements) bool {
	requests := effectiveRequests(from)
	for name, amount := range effectiveRequests(to) {
		if amount.Cmp(requests[name]) > 0 {
			return true
		}
	}
	return false
}

// effectiveRequests returns the requests, with the limit in place of each request that is missing.
func effectiveRequests(resources corev1.ResourceRequirements) corev1.ResourceList {
	requests := corev1.ResourceList{}
	maps.Copy(requests, resources.Limits)
	maps.Copy(requests, resources.Requests)
	return requests
}

// volumeProvisioned reports whether the member's claim has a volume yet.
func (m Member) volumeProvisioned() bool {
	return m.Claim != nil && len(m.Claim.Status.Capacity) > 0
}

// HasVolume reports whether the member's volume has at least this size.
func (m Member) HasVolume(size resource.Quantity) bool {
	if m.Claim == nil {
		return false
	}
	capacity := m.Claim.Status.Capacity[corev1.ResourceStorage]
	return capacity.Cmp(size) >= 0
}

// HasClass reports whether the member's volume has this StorageClass.
func (m Member) HasClass(name string) bool {
	if m.Claim == nil || m.Claim.Spec.StorageClassName == nil {
		return false
	}
	return *m.Claim.Spec.StorageClassName == name
}

// versionTag matches an image whose tag is a version of etcd.
var versionTag = regexp.MustCompile(`:v(3\.\d+\.\d+)$`)

// hasVersion reports whether the member's spec has this version, and nothing shows that the member runs another.
func (m Member) hasVersion(want string) bool {
	if m.Spec.Version != want {
		return false
	}
	container := m.container()
	if container == nil || m.Status.Version == want {
		return true
	}

	image, _, _ := strings.Cut(container.Image, "@") // The digest says nothing about the version.
	if m.Status.Version != "" {
		// Another version counts only if the image and the status agree on it. The status lags behind a restart, and
		// a registry mirror may use any image name.
		runsOtherVersion := strings.HasSuffix(image, ":v"+m.Status.Version)
		return !runsOtherVersion
	}

	// Without a version in the status, the tag of the image decides.
	tag := versionTag.FindStringSubmatch(image)
	return tag == nil || tag[1] == want
}
