package status

import (
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// Find returns the condition of a type, or an empty one.
func Find(conditions []metav1.Condition, kind string) metav1.Condition {
	if c := meta.FindStatusCondition(conditions, kind); c != nil {
		return *c
	}
	return metav1.Condition{}
}

// ReadyReason returns the reason of the Ready condition, or "".
func ReadyReason(conditions []metav1.Condition) string { return Find(conditions, Ready).Reason }
