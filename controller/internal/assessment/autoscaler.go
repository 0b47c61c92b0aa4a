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
func AutoscalerOf(a *autoscalingv1alpha1.EtcdAutoscaler) *protectionv1alpha1.Autoscaler {
	if a == nil {
		return nil
	}
	found := &protectionv1alpha1.Autoscaler{Name: a.Name, Size: a.Status.Size, Quota: a.Status.Quota, Memory: a.Status.Memory}
	if ready := meta.FindStatusCondition(a.Status.Conditions, backupsv1alpha1.ConditionReady); ready != nil {
		found.State = ready.Reason
		if meta.IsStatusConditionTrue(a.Status.Conditions, backupsv1alpha1.ConditionStalled) {
			found.Problems = append(found.Problems, fmt.Sprintf("EtcdAutoscaler %s is stalled: %s", a.Name, cmp.Or(ready.Message, ready.Reason)))
		}
	}
	for _, s := range a.Shortages() {
		found.Problems = append(found.Problems, fmt.Sprintf("EtcdAutoscaler %s cannot grow the %s: %s", a.Name, s.Resource, s.Message))
	}
	return found
}
