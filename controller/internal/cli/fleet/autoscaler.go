package fleet

import (
	"cmp"
	"context"
	"fmt"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/api/resource"
	"sigs.k8s.io/controller-runtime/pkg/client"

	autoscalingv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/autoscaling/v1alpha1"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
)

// Autoscaler describes an EtcdAutoscaler.
type Autoscaler struct {
	Name string `json:"name"`
	// State is the reason of its Ready condition.
	State string `json:"state,omitempty"`
	// Size, Quota and Memory are the values that it owns.
	Size   *resource.Quantity `json:"size,omitempty"`
	Quota  *resource.Quantity `json:"quota,omitempty"`
	Memory *resource.Quantity `json:"memory,omitempty"`
	// Problems say why it does not work, or cannot grow what is needed now. Each has the remedy.
	Problems []string `json:"problems,omitempty"`
}

// AutoscalerOf describes an EtcdAutoscaler. It returns nil for nil.
func AutoscalerOf(a *autoscalingv1alpha1.EtcdAutoscaler) *Autoscaler {
	if a == nil {
		return nil
	}
	found := &Autoscaler{Name: a.Name, Size: a.Status.Size, Quota: a.Status.Quota, Memory: a.Status.Memory}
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

// Blocked reports whether there is an autoscaler, and it needs attention.
func (a *Autoscaler) Blocked() bool { return a != nil && len(a.Problems) > 0 }

// OwnsQuota reports whether there is an autoscaler that would override a change of the quota.
func (a *Autoscaler) OwnsQuota() bool { return a != nil && a.Quota != nil }

// autoscalers are by namespace.
type autoscalers map[string]*autoscalingv1alpha1.EtcdAutoscalerList

func (all autoscalers) read(ctx context.Context, r client.Reader, in client.InNamespace) error {
	err := command.Each(ctx, r, &autoscalingv1alpha1.EtcdAutoscalerList{}, func(a *autoscalingv1alpha1.EtcdAutoscaler) {
		if all[a.Namespace] == nil {
			all[a.Namespace] = &autoscalingv1alpha1.EtcdAutoscalerList{}
		}
		a.ManagedFields = nil
		all[a.Namespace].Items = append(all[a.Namespace].Items, *a)
	}, in)
	if meta.IsNoMatchError(err) { // optional
		return nil
	}
	return err
}

func (all autoscalers) of(etcd client.ObjectKey) *Autoscaler {
	if list := all[etcd.Namespace]; list != nil {
		return AutoscalerOf(list.For(etcd.Name))
	}
	return nil
}
