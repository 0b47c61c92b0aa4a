package opsrequest

import (
	"context"

	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"
	"sigs.k8s.io/controller-runtime/pkg/log"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// This file has the conditions and decisions that several groups of rules share.

func always(Observed) bool { return true }

func idle(Observed) Decision { return decide.Idle() }

// action turns a function into an action. The function finds the action's context in rc.ctx.
func action(name string, do func(*reconcileContext) error) statemachine.Action[*reconcileContext] {
	return statemachine.Action[*reconcileContext]{
		Name: name,
		Do: func(rc *reconcileContext, ctx context.Context) error {
			rc.ctx = ctx
			return do(rc)
		},
	}
}

// stall waits for the cluster. The wait counts against spec.timeout.
func stall(reason, format string, args ...any) Decision {
	return decide.Wait(recheckCluster, reason, format, args...).With(effects{stalled: true})
}

// succeed ends the request as Successful. It requeues the request immediately, so that cleanupRules run.
func succeed(reason, format string, args ...any) Decision {
	return decide.Succeed(reason, format, args...).Requeue(statemachine.Immediately)
}

// fail ends the request as Failed. It requeues the request immediately, so that cleanupRules run.
func fail(reason, format string, args ...any) Decision {
	return decide.Fail(reason, format, args...).Requeue(statemachine.Immediately)
}

// deny is like fail, for a request that has changed nothing. It ends the request as Denied.
func deny(reason, format string, args ...any) Decision {
	return inPhase(opsv1alpha1.Denied, fail(reason, format, args...))
}

// inPhase overrides the phase that a decision sets.
func inPhase(phase opsv1alpha1.Phase, d Decision) Decision {
	d.Phase = string(phase)
	return d
}

func succeedAllCurrent(s Observed) Decision {
	return succeed(opsv1alpha1.ReasonAllMembersCurrent, "%s%s%s",
		s.progress(), s.alarms(), pauseNotice(s.NoRestartCause))
}

func failOverruled(s Observed) Decision {
	return fail(opsv1alpha1.ReasonOverruled, "%s. %s", s.Overruled, s.progress())
}

func failWithoutProgress(s Observed, cause string) Decision {
	return fail(opsv1alpha1.ReasonNotInTime, "no progress for %s: %s. %s; the remaining members were not changed%s",
		s.Timeout, cause, s.progress(), optional(". ", s.IfInterrupted))
}

func (s Observed) blockedTooLong() bool {
	return s.Blocked != nil && s.deadlineExceeded()
}

func awaitUnblocked(s Observed) Decision {
	return stall(s.Blocked.Reason, "waiting: %s", s.Blocked.Message)
}

// awaitNextController pauses the request while this controller is being uninstalled. It is not safe to restart the next
// member: if the restart failed, no controller would be left to roll it back.
func awaitNextController(s Observed) Decision {
	return decide.Wait(recheckUninstall, opsv1alpha1.ReasonControllerLeaves,
		"%s; the rest waits for the next controller: %s", s.progress(), s.Uninstalling)
}

func clearAlarm(s Observed) Decision {
	do := action("ClearAlarm", func(rc *reconcileContext) error { return rc.ClearAlarm(rc.ctx) })
	return decide.Do(do, opsv1alpha1.ReasonClearingAlarm, "clearing the %s alarm, whose cause is gone", s.ResolvedAlarm)
}

// moveLeader transfers the leadership away from the member that is being restarted, or else from the next member.
func moveLeader(s Observed) Decision {
	leader := s.restarting()
	if leader == nil {
		leader = s.next()
	}

	do := action("MoveLeader", func(rc *reconcileContext) error {
		return rc.MoveLeader(rc.ctx, rc.Member(leader.Name), rc.Member(s.nextLeader().Name))
	})
	return decide.Do(do, opsv1alpha1.ReasonChangingMember,
		"member %s is the leader: transferring leadership first", leader.Name)
}

func addFinalizer(Observed) Decision {
	do := action("AddFinalizer", func(rc *reconcileContext) error {
		return rc.patchFinalizer(controllerutil.AddFinalizer)
	})
	return decide.Do(do, opsv1alpha1.ReasonWaitingForLock, "adding the finalizer").WithoutStatus()
}

func removeFinalizer(Observed) Decision {
	do := action("RemoveFinalizer", func(rc *reconcileContext) error {
		rc.cleanUpClusterStep()
		return client.IgnoreNotFound(rc.patchFinalizer(controllerutil.RemoveFinalizer))
	})
	return decide.Do(do, opsv1alpha1.ReasonWaitingForLock, "removing the finalizer").WithoutStatus()
}

// cleanUpClusterStep runs the handler's CleanUp for a request that has started. It only logs a failure, because a store
// that is down must not keep a request from being deleted.
func (rc *reconcileContext) cleanUpClusterStep() {
	step := rc.handler.ClusterStep
	hasCleanUp := step != nil && step.CleanUp != nil
	if !hasCleanUp || !rc.state.hasStarted() {
		return
	}
	if err := step.CleanUp(rc.ctx, &rc.Context); err != nil {
		log.FromContext(rc.ctx).Error(err, "cannot clean up after the request")
	}
}

func (rc *reconcileContext) patchFinalizer(change func(client.Object, string) bool) error {
	before := rc.Request.DeepCopy()
	change(rc.Request, opsv1alpha1.Finalizer)
	return rc.Patch(rc.ctx, before, rc.Request, handler.FieldOwner)
}
