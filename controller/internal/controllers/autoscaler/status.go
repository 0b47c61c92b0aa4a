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

// updateStatus records the values and the conditions. An autoscaler that does not apply has neither, and so owns
// nothing.
func updateStatus(
	autoscaler *autoscalingv1alpha1.EtcdAutoscaler,
	s Observed,
	rc *reconcileContext,
	d Decision,
	conditions status.Conditions,
) {
	autoscaler.Status.ObservedGeneration = autoscaler.Generation

	recorded := s.recordedValues()
	if next := d.Detail.newValues; next != nil {
		if next.memory != recorded.memory {
			autoscaler.Status.MemoryChangedAt = new(metav1.NewTime(rc.Now()))
		}
		recorded = *next
	}
	if !d.Detail.keepsValues {
		autoscaler.Status.Size = quantityIfOwned(recorded.size)
		autoscaler.Status.Quota = quantityIfOwned(recorded.quota)
		autoscaler.Status.Memory = quantityIfOwned(recorded.memory)
	}

	setStorageConditions(conditions, s)
	setMemoryConditions(conditions, s)
}

func setStorageConditions(conditions status.Conditions, s Observed) {
	var pressure, limit *observed.Problem
	if s.Storage != nil {
		if s.Unavailable {
			// The database could not be measured, so the conditions of the previous check stay.
			return
		}
		pressure = s.Storage.pressure()
		limit = s.whyStorageCannotGrow()
	}
	setProblemCondition(conditions, autoscalingv1alpha1.ConditionStoragePressure, pressure)
	setProblemCondition(conditions, autoscalingv1alpha1.ConditionStorageLimited, limit)
}

// setMemoryConditions updates the conditions even if no member responds, because the Pods still report an OOM kill.
func setMemoryConditions(conditions status.Conditions, s Observed) {
	var pressure, limit *observed.Problem
	if s.Memory != nil {
		pressure = s.Memory.pressure()
		limit = s.whyMemoryCannotGrow()
	}
	setProblemCondition(conditions, autoscalingv1alpha1.ConditionMemoryPressure, pressure)
	setProblemCondition(conditions, autoscalingv1alpha1.ConditionMemoryLimited, limit)
}

// setProblemCondition sets a condition to True for a problem, or removes the condition if the problem is nil.
func setProblemCondition(conditions status.Conditions, conditionType string, p *observed.Problem) {
	if p == nil {
		meta.RemoveStatusCondition(conditions.List, conditionType)
		return
	}
	conditions.Set(conditionType, metav1.ConditionTrue, p.Reason, "%s", p.Message)
}

// quantityIfOwned returns nil for the value 0, which stands for a field that the autoscaler does not own.
func quantityIfOwned(bytes int64) *resource.Quantity {
	if bytes == 0 {
		return nil
	}
	return quantity(bytes)
}

// emitEvent records an event for each step, and for each problem that needs a user. Unlike the status, the event has
// the measurements.
func (r *Reconciler) emitEvent(
	_, after *autoscalingv1alpha1.EtcdAutoscaler, rc *reconcileContext, d Decision, statusChanged bool,
) {
	failed := d.Verb == statemachine.Fail
	wantsEvent := d.Detail.event || failed
	if !statusChanged || !wantsEvent {
		return
	}

	eventType := corev1.EventTypeNormal
	if failed || d.Reason == autoscalingv1alpha1.ReasonLimited {
		eventType = corev1.EventTypeWarning
	}
	note := d.Message
	if storage := rc.state.Storage; storage != nil && storage.DB > 0 {
		note += fmt.Sprintf(". The database has %s, of which %s are in use, and grows by %s/s",
			text.Size(storage.DB), text.Size(storage.InUse), text.Size(storage.Rate))
	}
	r.Events.Eventf(after, nil, eventType, d.Reason, "Autoscale", "%s", statemachine.EventNote(note))
}
