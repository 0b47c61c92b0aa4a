package opsrequest

import (
	"cmp"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/rolloutdiff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/preflight"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

var phases = statemachine.Phases{
	Pending:   string(opsv1alpha1.Pending),
	Running:   string(opsv1alpha1.Progressing),
	Succeeded: string(opsv1alpha1.Successful),
	Failed:    string(opsv1alpha1.Failed),
	Others:    []string{string(opsv1alpha1.Denied), string(opsv1alpha1.Skipped)},
}

// statusOf points the state machine to the standard fields in a request's status.
func statusOf(request *opsv1alpha1.EtcdOpsRequest) statemachine.Status {
	return statemachine.Status{
		Phase:       (*string)(&request.Status.Phase),
		Phases:      phases,
		StartedAt:   &request.Status.StartedAt,
		CompletedAt: &request.Status.CompletedAt,
		Message:     &request.Status.Message,
		Conditions:  &request.Status.Conditions,
	}
}

// updateStatus sets the fields of the status that are specific to an EtcdOpsRequest.
func updateStatus(
	request *opsv1alpha1.EtcdOpsRequest, s Observed, rc *reconcileContext, d Decision, _ status.Conditions,
) {
	updateWaitingSince(request, s, d)
	updateRestarting(request, s, d)
	request.Status.Proposal = d.Detail.proposal
	if d.ObserveFailed {
		return // An incomplete state would erase the recorded progress.
	}

	// A Replace must not apply the spec that has failed here. The controller's own requests have that spec in their names.
	createdByUser := request.Labels[opsv1alpha1.LabelEdited] == ""
	if d.Verb == statemachine.Fail && createdByUser && rolloutdiff.Restarts(request.Spec.Type) && rc.Cluster != nil {
		request.Status.BlocksGeneration = rc.Cluster.Generation
	}

	// If the rolling restart of another request applies this change, the status shows the progress of that carrier.
	if carrier := rc.carrier; carrier != nil {
		request.Status.CarriedBy = carrier.Name
		request.Status.Members = carrier.Status.Members
		request.Status.Done = carrier.Status.Done
		return
	}

	if d.Detail.carries {
		request.Status.Carries = append(request.Status.Carries, s.Joining...)
	}
	updateMembers(request, s, rc, d)
	if d.Starts {
		request.Status.RestartsFirst = s.RestartsFirst
		request.Status.NoRestartCause = s.NoRestartCause
	}
	if d.Starts && rc.handler.OnStart != nil {
		rc.handler.OnStart(&rc.Context, &request.Status)
	}
	// A HorizontalScaling records spec.replicas, so that it can detect a change by another client. Once it has detected
	// such a change, it keeps the value from before that change.
	if s.TargetReplicas > 0 && s.Overruled == "" {
		request.Status.Replicas = int32(s.Replicas)
	}
	rc.recordVolumes(&request.Status)
	if s.Restore != nil {
		request.Status.RestoreJob = s.Restore.Name
	}
	if d.Detail.retries && d.Err == nil {
		request.Status.Retries++
	}
}

// updateWaitingSince records since when the request has made no progress. A failed action is no progress either.
func updateWaitingSince(request *opsv1alpha1.EtcdOpsRequest, s Observed, d Decision) {
	if progressed := d.Err == nil && !d.Detail.stalled; progressed {
		request.Status.WaitingSince = nil
		return
	}
	if request.Status.WaitingSince == nil {
		request.Status.WaitingSince = &metav1.Time{Time: s.Now}
	}
}

// updateRestarting names the member whose restart is in progress, or has just been begun by the decision's action.
func updateRestarting(request *opsv1alpha1.EtcdOpsRequest, s Observed, d Decision) {
	ends := d.Verb == statemachine.Succeed || d.Verb == statemachine.Fail
	restarting := s.restarting()
	switch {
	case ends:
		request.Status.Restarting = ""
	case restarting != nil:
		request.Status.Restarting = restarting.Name
	case d.Err == nil:
		request.Status.Restarting = d.Detail.restarts
	}
}

// updateMembers sets status.members and status.done.
func updateMembers(request *opsv1alpha1.EtcdOpsRequest, s Observed, rc *reconcileContext, d Decision) {
	var members []opsv1alpha1.MemberStatus
	for i := range s.Members {
		state := &s.Members[i]
		member := rc.Member(state.Name)
		if d.Detail.changesInPlace {
			state.Current = rc.handler.Current(&rc.Context, member)
		}

		since := &metav1.Time{Time: s.Now}
		recorded := recordedStatus(request, state.Name)
		if recorded.Current == state.Current && recorded.Since != nil {
			since = recorded.Since
		}

		members = append(members, opsv1alpha1.MemberStatus{
			Name:         state.Name,
			Current:      state.Current,
			Since:        since,
			Message:      status.Brief(state.Problem),
			DBSizeBefore: member.SizeBefore,
		})
	}

	request.Status.Members = members
	request.Status.Done = fmt.Sprintf("%d/%d", s.currentMembers(), s.totalMembers())
}

// recordedStatus returns a member's entry in status.members, or an empty entry.
func recordedStatus(request *opsv1alpha1.EtcdOpsRequest, memberName string) opsv1alpha1.MemberStatus {
	for _, member := range request.Status.Members {
		if member.Name == memberName {
			return member
		}
	}
	return opsv1alpha1.MemberStatus{}
}

// recordEvent emits an event if the decision asks for that, as when a restart or a rollback begins. It also emits an
// event when the request ends.
func (r *Reconciler) recordEvent(_, after *opsv1alpha1.EtcdOpsRequest, _ *reconcileContext, d Decision, changed bool) {
	noteworthy := d.Detail.eventType != "" || after.Status.Phase.Terminal()
	if !changed || !noteworthy {
		return
	}

	eventType := cmp.Or(d.Detail.eventType, corev1.EventTypeNormal)
	if d.Verb == statemachine.Fail {
		eventType = corev1.EventTypeWarning
	}
	r.Events.Eventf(after, nil, eventType, d.Reason, "Change", "%s", statemachine.EventNote(after.Status.Message))
}

// preflightFor returns checks whose warnings become events of the request.
func (r *Reconciler) preflightFor(request *opsv1alpha1.EtcdOpsRequest) *preflight.Checks {
	checks := *r.Preflight
	checks.Warn = func(message string) {
		r.Events.Eventf(request, nil, corev1.EventTypeWarning, backupsv1alpha1.ReasonDryRunSkipped, "Change",
			"%s", statemachine.EventNote(message))
	}
	return &checks
}
