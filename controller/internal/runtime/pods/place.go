package pods

import (
	corev1 "k8s.io/api/core/v1"
)

// Place returns the name of the first node that can run the Pod, or "" if there is none.
func (c Candidate) Place(nodes []corev1.Node) string {
	for i := range nodes {
		if node := &nodes[i]; c.Rejection(node) == "" && c.conflict(node, nodes) == "" {
			return node.Name
		}
	}
	return ""
}
