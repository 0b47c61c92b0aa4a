package opsrequest

import (
	"cmp"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

var phases = statemachine.Phases{
	Pending: string(opsv1alpha1.Pending), Running: string(opsv1alpha1.Progressing),
	Succeeded: string(opsv1alpha1.Successful), Failed: string(opsv1alpha1.Failed),
	Others: []string{string(opsv1alpha1.Denied), string(opsv1alpha1.Skipped)},
}

func statusOf(o *opsv1alpha1.EtcdOpsRequest) statemachine.Status {
	s := &o.Status
	return statemachine.Status{
		Phase: (*string)(&s.Phase), Phases: phases, StartedAt: &s.StartedAt, CompletedAt: &s.CompletedAt,
		Message: &s.Message, Conditions: &s.Conditions,
	}
}

// updateStatus records the progress of the members, and since when there has been none.
func updateStatus(o *opsv1alpha1.EtcdOpsRequest, s Observed, rc *reconcileContext, d Decision, _ status.Conditions) {
	if d.Err == nil && !d.Detail.stalled {
		o.Status.WaitingSince = nil
	} else if o.Status.WaitingSince == nil {
		o.Status.WaitingSince = &metav1.Time{Time: s.Now}
	}
	o.Status.Proposal = d.Detail.proposal
	switch m := s.restarting(); {
	case d.Verb == statemachine.Succeed || d.Verb == statemachine.Fail:
		o.Status.Restarting = ""
	case m != nil:
		o.Status.Restarting = m.Name
	case d.Err == nil:
		o.Status.Restarting = d.Detail.restarts
	}
	if d.ObserveFailed { // an incomplete state would erase the recorded progress
		return
	}
	if c := rc.carrier; c != nil {
		o.Status.CarriedBy, o.Status.Members, o.Status.Done = c.Name, c.Status.Members, c.Status.Done
		return
	}
	if d.Detail.carries {
		o.Status.Carries = append(o.Status.Carries, s.Joining...)
	}
	updateMembers(o, s, rc, d)
	if d.Starts && rc.handler.OnStart != nil {
		rc.handler.OnStart(&rc.Context, &o.Status)
	}
	if s.TargetReplicas > 0 && s.Overruled == "" {
		o.Status.Replicas = int32(s.Replicas)
	}
	rc.recordVolumes(&o.Status)
	if s.Restore != nil {
		o.Status.RestoreJob = s.Restore.Name
	}
	if d.Detail.retries && d.Err == nil {
		o.Status.Retries++
	}
}

func updateMembers(o *opsv1alpha1.EtcdOpsRequest, s Observed, rc *reconcileContext, d Decision) {
	var members []opsv1alpha1.MemberStatus
	for i := range s.Members {
		m := &s.Members[i]
		if d.Detail.changesInPlace {
			m.Current = rc.handler.Current(&rc.Context, rc.Members[i])
		}
		since := &metav1.Time{Time: s.Now}
		if old := recordedStatus(o, m.Name); old.Current == m.Current && old.Since != nil {
			since = old.Since
		}
		members = append(members, opsv1alpha1.MemberStatus{
			Name: m.Name, Current: m.Current, Since: since, Message: status.Brief(m.Problem), DBSizeBefore: rc.Members[i].SizeBefore,
		})
	}
	o.Status.Members, o.Status.Done = members, fmt.Sprintf("%d/%d", s.current(), s.total())
}

func recordedStatus(o *opsv1alpha1.EtcdOpsRequest, member string) opsv1alpha1.MemberStatus {
	for _, s := range o.Status.Members {
		if s.Name == member {
			return s
		}
	}
	return opsv1alpha1.MemberStatus{}
}

// recordEvent emits an event when a restart or rollback begins, and when the request ends.
func (r *Reconciler) recordEvent(_, after *opsv1alpha1.EtcdOpsRequest, _ *reconcileContext, d Decision, changed bool) {
	if !changed || d.Detail.eventType == "" && !after.Status.Phase.Terminal() {
		return
	}
	eventType := cmp.Or(d.Detail.eventType, corev1.EventTypeNormal)
	if d.Verb == statemachine.Fail {
		eventType = corev1.EventTypeWarning
	}
	r.Events.Eventf(after, nil, eventType, d.Reason, "Change", "%s", statemachine.EventNote(after.Status.Message))
}
