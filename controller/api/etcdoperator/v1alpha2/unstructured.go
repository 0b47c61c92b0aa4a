package v1alpha2

import (
	"fmt"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
)

// WholeCluster returns an empty unstructured EtcdCluster, which preserves fields that this package does not know. All
// watches and cached reads of EtcdClusters use it, so that they share one cache.
func WholeCluster() *unstructured.Unstructured {
	u := &unstructured.Unstructured{}
	u.SetGroupVersionKind(GroupVersion.WithKind("EtcdCluster"))
	return u
}

// Parked reports whether an unstructured EtcdCluster is scaled to zero.
func Parked(u *unstructured.Unstructured) bool {
	replicas, found, err := unstructured.NestedInt64(u.Object, "spec", "replicas")
	if err != nil {
		return false
	}
	return found && replicas == 0
}

// ClusterOf converts an unstructured EtcdCluster to the typed form.
func ClusterOf(u *unstructured.Unstructured) (*EtcdCluster, error) {
	c := &EtcdCluster{}
	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(u.Object, c); err != nil {
		return nil, fmt.Errorf("read EtcdCluster %q: %w", u.GetName(), err)
	}
	return c, nil
}

// claimScheme begins the key of a snapshot on a claim.
const claimScheme = "pvc:"

// Key identifies a snapshot on a claim, as its key identifies one in S3.
func (l PVCLocation) Key() string { return claimScheme + l.ClaimName + "/" + l.SubPath }

// BootstrapKey returns the key of the snapshot from which an EtcdCluster starts, in S3 or on a claim, or "".
func BootstrapKey(u *unstructured.Unstructured) string {
	field := func(location, name string) string {
		value, _, _ := unstructured.NestedString(u.Object, "spec", "bootstrap", "restore", "source", location, name)
		return value
	}
	if claim := field("pvc", "claimName"); claim != "" {
		return PVCLocation{ClaimName: claim, SubPath: field("pvc", "subPath")}.Key()
	}
	return field("s3", "key")
}
