package pods

import corev1 "k8s.io/api/core/v1"

// Claims returns the names of the PersistentVolumeClaims that a Pod mounts.
func Claims(pod *corev1.Pod) []string {
	var names []string
	for _, volume := range pod.Spec.Volumes {
		if claim := volume.PersistentVolumeClaim; claim != nil {
			names = append(names, claim.ClaimName)
		}
	}
	return names
}
