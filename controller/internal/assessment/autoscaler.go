package assessment

import (
	"cmp"
	"fmt"

	"k8s.io/apimachinery/pkg/api/meta"

	autoscalingv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/autoscaling/v1alpha1"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
)

// AutoscalerOf describes an EtcdAutoscaler. It returns nil for nil.
func AutoscalerOf(autoscaler *autoscalingv1alpha1.EtcdAutoscaler) *protectionv1alpha1.Autoscaler {
	if autoscaler == nil {
		return nil
	}
	described := &protectionv1alpha1.Autoscaler{
		Name:   autoscaler.Name,
		Size:   autoscaler.Status.Size,
		Quota:  autoscaler.Status.Quota,
		Memory: autoscaler.Status.Memory,
	}

	conditions := autoscaler.Status.Conditions
	if ready := meta.FindStatusCondition(conditions, backupsv1alpha1.ConditionReady); ready != nil {
		described.State = ready.Reason
		if meta.IsStatusConditionTrue(conditions, backupsv1alpha1.ConditionStalled) {
			cause := cmp.Or(ready.Message, ready.Reason)
			message := fmt.Sprintf("EtcdAutoscaler %s is stalled: %s", autoscaler.Name, cause)
			described.Problems = append(described.Problems, message)
		}
	}

	for _, shortage := range autoscaler.Shortages() {
		message := fmt.Sprintf("EtcdAutoscaler %s cannot grow the %s: %s",
			autoscaler.Name, shortage.Resource, shortage.Message)
		described.Problems = append(described.Problems, message)
	}
	return described
}
