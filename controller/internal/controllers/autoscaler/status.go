package autoscaler

import (
	"fmt"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	autoscalingv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/autoscaling/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// updateStatus records the values and the conditions. An autoscaler that does not apply has neither, and so owns nothing.
func updateStatus(a *autoscalingv1alpha1.EtcdAutoscaler, s Observed, rc *reconcileContext, d Decision, conditions status.Conditions) {
	st := &a.Status
	st.ObservedGeneration = a.Generation
	v := s.recorded()
	if next := d.Detail.record; next != nil {
		if next.memory != v.memory {
			st.MemoryChangedAt = new(metav1.NewTime(rc.Now()))
		}
		v = *next
	}
	if !d.Detail.keepsValues {
		st.Size, st.Quota, st.Memory = owned(v.size), owned(v.quota), owned(v.memory)
	}
	set := func(kind string, p *observed.Problem) {
		if p == nil {
			meta.RemoveStatusCondition(conditions.List, kind)
		} else {
			conditions.Set(kind, metav1.ConditionTrue, p.Reason, "%s", p.Message)
		}
	}
	var storage, memory struct{ pressure, limit *observed.Problem }
	if s.Storage != nil {
		storage.pressure, storage.limit = s.Storage.pressure(), s.storageLimit()
	}
	if s.Memory != nil {
		memory.pressure, memory.limit = s.Memory.pressure(), s.memoryLimit()
	}
	if s.Storage == nil || !s.Unavailable {
		set(autoscalingv1alpha1.ConditionStoragePressure, storage.pressure)
		set(autoscalingv1alpha1.ConditionStorageLimited, storage.limit)
	}
	set(autoscalingv1alpha1.ConditionMemoryPressure, memory.pressure)
	set(autoscalingv1alpha1.ConditionMemoryLimited, memory.limit)
}

func owned(bytes int64) *resource.Quantity {
	if bytes == 0 {
		return nil
	}
	return quantity(bytes)
}

// emitEvent records an event for each step, and for what needs a user. Unlike the status, it has the measurements.
func (r *Reconciler) emitEvent(_, after *autoscalingv1alpha1.EtcdAutoscaler, rc *reconcileContext, d Decision, changed bool) {
	if !changed || !d.Detail.event && d.Verb != statemachine.Fail {
		return
	}
	kind := corev1.EventTypeNormal
	if d.Verb == statemachine.Fail || d.Reason == autoscalingv1alpha1.ReasonLimited {
		kind = corev1.EventTypeWarning
	}
	note := d.Message
	if st := rc.state.Storage; st != nil && st.DB > 0 {
		note += fmt.Sprintf(". The database has %s, of which %s are in use, and grows by %s/s",
			text.Size(st.DB), text.Size(st.InUse), text.Size(st.Rate))
	}
	r.Events.Eventf(after, nil, kind, d.Reason, "Autoscale", "%s", statemachine.EventNote(note))
}
