package v1alpha2

import (
	corev1 "k8s.io/api/core/v1"
)

// Placement determines where a member's Pod may run and how it pulls its image. The operator copies it from the
// cluster to each new member, and from the member to the fields of the same name in its Pod.
//
// Copy and compare it as a whole. The chart etcd has a value for each field.
type Placement struct {
	// Affinity is the scheduling affinity of the member Pods.
	// +optional
	Affinity *corev1.Affinity `json:"affinity,omitempty"`
	// TopologySpreadConstraints define how the member Pods are spread across nodes or zones.
	// +optional
	TopologySpreadConstraints []corev1.TopologySpreadConstraint `json:"topologySpreadConstraints,omitempty"`
	// Tolerations let the member Pods run on tainted nodes. They require etcd-operator v0.6.0.
	// +optional
	Tolerations []corev1.Toleration `json:"tolerations,omitempty"`
	// ImagePullSecrets refer to the Secrets for pulling the images of the member Pods.
	// +optional
	ImagePullSecrets []corev1.LocalObjectReference `json:"imagePullSecrets,omitempty"`
}

// PlacementOf returns a copy of the placement of a Pod.
func PlacementOf(pod *corev1.PodSpec) Placement {
	placement := Placement{
		Affinity:                  pod.Affinity,
		TopologySpreadConstraints: pod.TopologySpreadConstraints,
		Tolerations:               pod.Tolerations,
		ImagePullSecrets:          pod.ImagePullSecrets,
	}
	return *placement.DeepCopy()
}

// SetPlacement replaces the placement of a Pod with a copy of another one.
func SetPlacement(pod *corev1.PodSpec, placement Placement) {
	copied := placement.DeepCopy()
	pod.Affinity = copied.Affinity
	pod.TopologySpreadConstraints = copied.TopologySpreadConstraints
	pod.Tolerations = copied.Tolerations
	pod.ImagePullSecrets = copied.ImagePullSecrets
}
