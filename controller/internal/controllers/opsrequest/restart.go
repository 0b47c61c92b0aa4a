package opsrequest

import (
	"cmp"
	"encoding/json"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// restartRecord describes a restart in progress. It is stored in AnnotationUnderWay of the member, so that any
// controller can resume the restart. A member's values are the parts of its spec that requests roll out.
type restartRecord struct {
	// Request is the UID of the request that restarts the member.
	Request types.UID `json:"request"`
	// At is when the member's values were last changed. The timeout of the restart counts from then.
	At metav1.Time `json:"at"`
	// Pod is the UID of the Pod to evict.
	Pod types.UID `json:"pod"`
	// RolledBack means that the member has its previous values again.
	RolledBack bool `json:"back,omitempty"`
	// Mismatches counts the Pods that started without the new values.
	Mismatches int `json:"missed,omitempty"`
	// Previous holds the member's values before the change. It is nil if the restart changes no value.
	Previous *handler.Values `json:"former,omitempty"`
	// Desired holds the EtcdCluster's values at the time of the change.
	Desired *handler.Values `json:"wanted,omitempty"`
	// Carries lists the types of the other requests whose values are in Previous and Desired.
	Carries []opsv1alpha1.Type `json:"carries,omitempty"`
	// Kept is set if the rollback has not lowered the quota.
	Kept *keptQuota `json:"kept,omitempty"`
	// Cause is the member's problem at the time of the rollback, or else what kept the request from continuing.
	Cause string `json:"cause,omitempty"`
}

// restartRecordOf returns the record that a request has stored on a member. It returns nil if the member has no valid
// record, or has the record of another request.
func restartRecordOf(m *etcdv1alpha2.EtcdMember, request types.UID) *restartRecord {
	record := &restartRecord{}
	if err := json.Unmarshal([]byte(m.Annotations[opsv1alpha1.AnnotationUnderWay]), record); err != nil {
		return nil
	}
	if record.Request != request {
		return nil
	}
	return record
}

// restartingMember returns the member that is being restarted, and a copy of its record.
func (rc *reconcileContext) restartingMember() (*handler.Member, restartRecord) {
	m := rc.Member(rc.state.restarting().Name)
	return m, *rc.restarts[m.Name]
}

// valuesToRollOut returns the EtcdCluster's current values. Values that the request does not roll out are left empty.
func (rc *reconcileContext) valuesToRollOut() handler.Values {
	var values handler.Values
	rc.handler.CopyValues(&values, new(rc.Values()))
	return values
}

// beginRestart writes the new values to the next EtcdMember, and records the previous values. This does not affect the
// running Pod.
func (rc *reconcileContext) beginRestart() error {
	m := rc.Member(rc.state.next().Name)
	record := &restartRecord{Request: rc.Request.UID, At: metav1.NewTime(rc.Now), Carries: rc.carried}
	if m.Pod != nil {
		record.Pod = m.Pod.UID
	}
	if changesValues := rc.handler.CopyValues != nil; !changesValues {
		return rc.patchRecordOnly(m, record)
	}

	record.Desired = new(rc.valuesToRollOut())
	record.Previous = &handler.Values{}
	rc.handler.CopyValues(record.Previous, new(m.Values()))
	return rc.patchMember(m, record, record.Desired)
}

// reapply gives the restarting member the EtcdCluster's current values, and selects its Pod for eviction.
func (rc *reconcileContext) reapply() error {
	m, record := rc.restartingMember()
	record.At = metav1.NewTime(rc.Now)
	record.Mismatches = 0
	record.Desired = new(rc.valuesToRollOut())
	if m.Pod != nil {
		record.Pod = m.Pod.UID
	}
	return rc.patchMember(m, &record, record.Desired)
}

// rollBack restores the member's previous values. It selects the member's Pod for eviction, unless that is still the
// original Pod.
func (rc *reconcileContext) rollBack() error {
	m, record := rc.restartingMember()
	record.RolledBack = true
	record.At = metav1.NewTime(rc.Now)
	record.Cause = cmp.Or(rc.state.restarting().Problem, rc.state.blockedBy(), rc.state.LastError)

	if m.Pod != nil {
		if neverEvicted := m.Pod.UID == record.Pod && record.Mismatches == 0; neverEvicted {
			record.Pod = "" // The original Pod still runs with the previous values, so it is kept.
		} else {
			record.Pod = m.Pod.UID
		}
	}

	values, kept := record.rollbackValues(rc.LargestDatabase())
	record.Kept = kept
	return rc.patchMember(m, &record, values)
}

// recordMismatch selects the new Pod for eviction too. The operator has created that Pod from a stale cache, and so
// without the new values.
func (rc *reconcileContext) recordMismatch() error {
	m, record := rc.restartingMember()
	record.Pod = m.Pod.UID
	record.Mismatches++
	return rc.patchRecordOnly(m, &record)
}

// clearRestart removes the restart record, which ends the restart.
var clearRestart = action("ClearRestart", func(rc *reconcileContext) error {
	m, _ := rc.restartingMember()
	var noRecord *restartRecord
	return client.IgnoreNotFound(rc.patchRecordOnly(m, noRecord))
})

// patchRecordOnly is patchMember without a change of the member's values.
func (rc *reconcileContext) patchRecordOnly(m *handler.Member, record *restartRecord) error {
	return rc.patchMember(m, record, nil)
}

// patchMember stores the record on the member, or removes the member's record if record is nil. If newValues is set,
// the same patch applies them. Only the values that this type of request rolls out are copied.
func (rc *reconcileContext) patchMember(m *handler.Member, record *restartRecord, newValues *handler.Values) error {
	before := m.EtcdMember.DeepCopy()
	if newValues != nil {
		values := m.Values()
		rc.handler.CopyValues(&values, newValues)
		m.SetValues(values)
		// The metadata is never rolled back, because an admission policy may require it.
		m.Spec.AdditionalMetadata = rc.Cluster.Spec.AdditionalMetadata
	}

	delete(m.Annotations, opsv1alpha1.AnnotationUnderWay)
	if record != nil {
		encoded, err := json.Marshal(record)
		if err != nil {
			return err
		}
		metav1.SetMetaDataAnnotation(&m.ObjectMeta, opsv1alpha1.AnnotationUnderWay, string(encoded))
	}

	err := rc.Patch(rc.ctx, before, m.EtcdMember, handler.FieldOwner)
	return statemachine.ClassifyAPIError(err, opsv1alpha1.ReasonMemberNotBack, "change EtcdMember "+m.Name)
}

// evictionPause is the delay after a PodDisruptionBudget has refused an eviction.
const evictionPause = 2 * time.Second

// evict evicts exactly the Pod that the record names. An eviction respects the PodDisruptionBudget, so that a
// concurrent drain cannot take a second member down.
//
// If the budget would always refuse, the Pod is deleted instead. That is safe, because the budget then refuses a drain
// too. The rules have also already checked that the member may go down.
func (rc *reconcileContext) evict() error {
	m, record := rc.restartingMember()
	if rc.handler.BeforeEviction != nil {
		if err := rc.handler.BeforeEviction(rc.ctx, &rc.Context, m); err != nil {
			return err
		}
	}

	pod := &corev1.Pod{Namespace: m.Namespace, Name: m.Pod.Name}
	recordedPodOnly := metav1.Preconditions{UID: &record.Pod}

	var err error
	if rc.state.budgetAlwaysRefuses() {
		err = rc.Client.Delete(rc.ctx, pod, client.Preconditions(recordedPodOnly))
	} else {
		eviction := &policyv1.Eviction{
			ObjectMeta:    pod.ObjectMeta,
			DeleteOptions: &metav1.DeleteOptions{Preconditions: &recordedPodOnly},
		}
		err = rc.Client.SubResource("eviction").Create(rc.ctx, pod, eviction)
	}

	switch {
	case apierrors.IsNotFound(err), apierrors.IsConflict(err):
		return nil // The Pod has already been deleted or recreated.
	case apierrors.IsTooManyRequests(err):
		refused := fmt.Errorf("the PodDisruptionBudget allows no eviction now: %w", err)
		return statemachine.NewBackoffError(refused, time.Now().Add(evictionPause))
	}
	return err
}

// budgetAlwaysRefuses reports whether the PodDisruptionBudget could never allow the eviction of the restarting member.
// That is so if the cluster has too few members, if the member is crashing, or if an alarm makes every Pod unready.
func (s Observed) budgetAlwaysRefuses() bool {
	return s.needsDowntime() || s.restarting().Crashing || s.Alarms != ""
}
