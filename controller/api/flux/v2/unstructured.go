package v2

import "k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

// WholeRelease returns an empty unstructured HelmRelease. All watches and cached reads use it, because a single release
// that does not fit the Go types, such as one whose interval overflows a Duration, would break a typed cache. The
// controller's cache drops the fields that it does not read.
func WholeRelease() *unstructured.Unstructured {
	u := &unstructured.Unstructured{}
	u.SetGroupVersionKind(GroupVersion.WithKind("HelmRelease"))
	return u
}
