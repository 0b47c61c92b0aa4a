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

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// restartRecord is stored in AnnotationUnderWay of the member that is being restarted, so that any controller can resume the restart.
type restartRecord struct {
	Request types.UID   `json:"request"`
	At      metav1.Time `json:"at"`
	// Pod is the UID of the Pod to evict.
	Pod        types.UID `json:"pod"`
	RolledBack bool      `json:"back,omitempty"`
	// Mismatches counts the Pods that started without the new values.
	Mismatches int `json:"missed,omitempty"`
	// Previous holds the member's values before the change. It is nil if the restart changes none.
	Previous *handler.Values `json:"former,omitempty"`
	// Desired holds the EtcdCluster's values at the time of the change.
	Desired *handler.Values `json:"wanted,omitempty"`
	// Carries lists the types of the other requests whose values are in Previous and Desired.
	Carries []opsv1alpha1.Type `json:"carries,omitempty"`
	// Kept is set if the rollback has not lowered the quota.
	Kept *keptQuota `json:"kept,omitempty"`
	// Cause is the member's problem at the time of the rollback.
	Cause string `json:"cause,omitempty"`
}

const (
	// usualRestart is how long the transient states of a new Pod are kept out of the status.
	usualRestart = 30 * time.Second
	// evictionPause is the delay after a PodDisruptionBudget has refused an eviction.
	evictionPause = 2 * time.Second
)

var restartRules = []Rule{
	on("Retry", func(s Observed) bool { return s.Retries > 0 && s.rollbackEnded() && !s.Deleting }, func(s Observed) Decision {
		return decide.Do(clearRestart, opsv1alpha1.ReasonMemberNotBack, "member %s did not come back with %s; retrying (retries left: %d)",
			s.restarting().Name, s.desiredValues(), s.Retries-1).With(effects{retries: true})
	}),
	on("RolledBack", Observed.rollbackEnded, rolledBack),
	on("OverruledMidway", func(s Observed) bool { return s.Overruled != "" }, overruled),
	on("Reapply", func(s Observed) bool { r := s.restarting().Restart; return r.Outdated && !r.RolledBack }, func(s Observed) Decision {
		return decide.Do(action("Reapply", (*reconcileContext).reapply), opsv1alpha1.ReasonChangingMember,
			"the EtcdCluster has changed: applying %s to member %s again", s.desiredValues(), s.restarting().Name)
	}),
	on("Restarted", func(s Observed) bool { return s.restarted() && s.restarting().Healthy }, func(s Observed) Decision {
		return decide.Do(clearRestart, opsv1alpha1.ReasonChangingMember, "member %s is back; %s", s.restarting().Name, s.progress())
	}),
	on("RepairNext", func(s Observed) bool { return s.restarted() && s.healthy() == 0 && s.nextCrashes() }, func(s Observed) Decision {
		return decide.Do(clearRestart, opsv1alpha1.ReasonChangingMember,
			"member %s was restarted, but has no quorum while %s crashes: restarting that member next", s.restarting().Name, s.next().Name)
	}),
	on("RollBack", Observed.needsRollback, rollBack),
	on("StepDown", func(s Observed) bool { return s.evictable() && s.restarting().Leader && s.nextLeader() != nil }, moveLeader),
	on("Evict", Observed.evictable, func(s Observed) Decision {
		return decide.Do(action("Evict", (*reconcileContext).evict), opsv1alpha1.ReasonChangingMember,
			"restarting member %s", s.restarting().Name).WithoutStatus()
	}),
	on("EvictAgain", func(s Observed) bool { return s.restarting().hasNewPod() && s.restarting().Healthy }, func(s Observed) Decision {
		return decide.Do(action("RecordMismatch", (*reconcileContext).recordMismatch), opsv1alpha1.ReasonChangingMember,
			"the new Pod of member %s has outdated values: restarting it again", s.restarting().Name).WithoutStatus()
	}),
	on("AwaitMember", always, awaitMember),
}

// desiredValues names the values that the restarting member was given.
func (s Observed) desiredValues() string {
	return cmp.Or(s.Desired, "the EtcdCluster's affinity, topologySpreadConstraints and imagePullSecrets")
}

func awaitMember(s Observed) Decision {
	if s.Blocked != nil {
		return awaitUnblocked(s).With(effects{}) // not stalled: the restart has its own timeout
	}
	m := s.restarting()
	d := decide.Wait(recheckMember, opsv1alpha1.ReasonWaitingForMember, "waiting for member %s: %s", m.Name, m.Problem)
	if m.Pod == "" && m.Problem != handler.NoPod {
		return d // the cause is known
	}
	if !m.hasNewPod() {
		d.Message = fmt.Sprintf("waiting for the old Pod of member %s to terminate%s", m.Name, s.problems(m.Name))
	}
	d.KeepMessage = !m.hasNewPod() || s.Now.Sub(m.Restart.At) < usualRestart
	return d
}

func rollBack(s Observed) Decision {
	m := s.restarting()
	switch {
	case !s.CanRollBack && m.hasOldPod() && m.Restart.Mismatches == 0:
		return notEvicted(s)
	case m.Restart.Irreversible != "":
		return fail(opsv1alpha1.ReasonMemberNotBack, "member %s did not come back with %s (%s), and was not rolled back: %s%s",
			m.Name, s.desiredValues(), m.Problem, m.Restart.Irreversible, s.remedy())
	case !s.CanRollBack:
		return fail(opsv1alpha1.ReasonMemberNotBack, "member %s did not come back: %s. The other members were not changed", m.Name, m.Problem)
	}
	return decide.Do(action("RollBack", (*reconcileContext).rollBack), opsv1alpha1.ReasonMemberNotBack,
		"member %s did not come back (%s): rolling it back", m.Name, cmp.Or(m.Problem, "it runs with other values"),
	).With(effects{eventType: corev1.EventTypeWarning})
}

func rolledBack(s Observed) Decision {
	m, remedy := s.restarting(), "Correct the values"
	if m.Restart.Cause != "" {
		remedy = fmt.Sprintf("Cause: %s. %s", m.Restart.Cause, remedy)
	}
	if m.Restart.Pod == "" && m.Healthy {
		return notEvicted(s)
	}
	if m.Restart.Mismatches >= maxMismatches {
		remedy = "Its Pods start with other values: look for an autoscaler, webhook or image mirror that changes them"
	}
	return fail(opsv1alpha1.ReasonMemberNotBack, "member %s did not come back with %s, and was rolled back%s. %s; "+
		"the remaining members were not changed. %s, then create another request",
		m.Name, s.desiredValues(), m.Restart.Kept, s.progress(), remedy)
}

// notEvicted ends a request whose member kept its Pod until the timeout.
func notEvicted(s Observed) Decision {
	m, reason, cause := s.restarting(), opsv1alpha1.ReasonMemberNotBack, "the quorum or a PodDisruptionBudget did not allow its eviction"
	if s.Blocked != nil {
		reason, cause = s.Blocked.Reason, s.Blocked.Message
	}
	return fail(reason, "member %s was not restarted within %s: %s%s%s. %s",
		m.Name, s.Timeout, cause, s.problems(m.Name), m.Restart.Kept, s.progress())
}

// restarting returns the member that is being restarted and a copy of its record.
func (rc *reconcileContext) restarting() (*handler.Member, restartRecord) {
	m := rc.Member(rc.state.restarting().Name)
	return m, *rc.restarts[m.Name]
}

// desired returns those of the EtcdCluster's current values that the request rolls out.
func (rc *reconcileContext) desired() (values handler.Values) {
	rc.handler.CopyValues(&values, new(rc.Values()))
	return values
}

// beginRestart writes the new values to the next EtcdMember and records the previous ones. This does not affect the running Pod.
func (rc *reconcileContext) beginRestart() error {
	m := rc.Member(rc.state.next().Name)
	record := &restartRecord{Request: rc.Request.UID, At: metav1.NewTime(rc.Now), Carries: rc.carried}
	if m.Pod != nil {
		record.Pod = m.Pod.UID
	}
	if rc.handler.CopyValues == nil {
		return rc.patchMember(m, record, nil)
	}
	record.Previous, record.Desired = &handler.Values{}, new(rc.desired())
	rc.handler.CopyValues(record.Previous, new(m.Values()))
	return rc.patchMember(m, record, record.Desired)
}

// reapply gives the restarting member the EtcdCluster's current values, and selects its Pod for eviction.
func (rc *reconcileContext) reapply() error {
	m, record := rc.restarting()
	record.At, record.Mismatches, record.Desired = metav1.NewTime(rc.Now), 0, new(rc.desired())
	if m.Pod != nil {
		record.Pod = m.Pod.UID
	}
	return rc.patchMember(m, &record, record.Desired)
}

// rollBack restores the member's previous values. A Pod that was never evicted still runs with them and is kept.
func (rc *reconcileContext) rollBack() error {
	m, record := rc.restarting()
	record.RolledBack, record.At, record.Cause = true, metav1.NewTime(rc.Now), rc.state.restarting().Problem
	if m.Pod != nil && m.Pod.UID == record.Pod && record.Mismatches == 0 {
		record.Pod = ""
	} else if m.Pod != nil {
		record.Pod = m.Pod.UID
	}
	values, kept := record.rollbackValues(rc.LargestDatabase())
	record.Kept = kept
	return rc.patchMember(m, &record, values)
}

// recordMismatch selects the new Pod for eviction too, because the operator created it from a stale cache.
func (rc *reconcileContext) recordMismatch() error {
	m, record := rc.restarting()
	record.Pod = m.Pod.UID
	record.Mismatches++
	return rc.patchMember(m, &record, nil)
}

var clearRestart = action("ClearRestart", func(rc *reconcileContext) error {
	m, _ := rc.restarting()
	return client.IgnoreNotFound(rc.patchMember(m, nil, nil))
})

// patchMember sets or, if it is nil, removes the member's record. It also applies the values that the request rolls out, unless nil.
func (rc *reconcileContext) patchMember(m *handler.Member, record *restartRecord, from *handler.Values) error {
	before := m.EtcdMember.DeepCopy()
	if from != nil {
		values := m.Values()
		rc.handler.CopyValues(&values, from)
		m.SetValues(values)
		m.Spec.AdditionalMetadata = rc.Cluster.Spec.AdditionalMetadata // not rolled back: a policy may require it
	}
	delete(m.Annotations, opsv1alpha1.AnnotationUnderWay)
	if record != nil {
		raw, err := json.Marshal(record)
		if err != nil {
			return err
		}
		metav1.SetMetaDataAnnotation(&m.ObjectMeta, opsv1alpha1.AnnotationUnderWay, string(raw))
	}
	err := rc.Patch(rc.ctx, before, m.EtcdMember, handler.FieldOwner)
	return statemachine.ClassifyAPIError(err, opsv1alpha1.ReasonMemberNotBack, "change EtcdMember "+m.Name)
}

// evict evicts exactly the recorded Pod. It respects the PodDisruptionBudget, so that a concurrent drain cannot take a second member down.
// The Pod is deleted instead where the budget would always refuse: with too few members, for a crashing member, and under an alarm,
// when no Pod is ready. The budget then refuses a drain too, and the members' own responses have shown that the quorum holds.
func (rc *reconcileContext) evict() error {
	m, record := rc.restarting()
	only := metav1.Preconditions{UID: &record.Pod}
	pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: m.Namespace, Name: m.Pod.Name}}
	var err error
	if s := rc.state; s.needsDowntime() || s.restarting().Crashing || s.Alarms != "" {
		err = rc.Client.Delete(rc.ctx, pod, client.Preconditions(only))
	} else {
		eviction := &policyv1.Eviction{ObjectMeta: pod.ObjectMeta, DeleteOptions: &metav1.DeleteOptions{Preconditions: &only}}
		err = rc.Client.SubResource("eviction").Create(rc.ctx, pod, eviction)
	}
	switch {
	case apierrors.IsNotFound(err), apierrors.IsConflict(err): // already deleted or recreated
		return nil
	case apierrors.IsTooManyRequests(err):
		return statemachine.NewBackoffError(fmt.Errorf("the PodDisruptionBudget allows no eviction now: %w", err), time.Now().Add(evictionPause))
	}
	return err
}
