package opsrequest

import (
	"context"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

type (
	// Decision is the next step of a request.
	Decision = statemachine.Decision[*reconcileContext, effects]
	// Rule maps an observed state to a decision.
	Rule = statemachine.Rule[Observed, *reconcileContext, effects]
)

// effects describe how a decision affects the status and events, beyond its reason and message.
type effects struct {
	// stalled starts or continues the wait that status.waitingSince measures.
	stalled bool
	// retries uses up one of spec.maxRetries.
	retries bool
	// carries adds the joining requests to status.carries.
	carries bool
	// changesInPlace means that the action may have completed a member, so the members are evaluated again for the status.
	changesInPlace bool
	// proposal becomes status.proposal.
	proposal *opsv1alpha1.Proposal
	// restarts names the member whose restart the action begins.
	restarts string
	// eventType is the type of the event to emit, if any. A final phase always emits one.
	eventType string
}

// Table holds the rules of an EtcdOpsRequest. The first rule that matches decides.
var Table = statemachine.Table[Observed, *reconcileContext, effects]{
	{Name: "reading volumes", When: Observed.usesReaders, Rules: readerRules},
	{Name: "ended", When: func(s Observed) bool { return s.Ended }, Rules: cleanupRules},
	{Name: "deleted before the start", When: func(s Observed) bool { return s.Deleting && s.Started.IsZero() }, Rules: cancelRules},
	{Name: "carried by another request", When: func(s Observed) bool { return s.Carrier != nil }, Rules: carriedRules},
	{Name: "pending", When: func(s Observed) bool { return s.Started.IsZero() }, Rules: pendingRules},
	{Name: "handed over to a RestoreJob", When: func(s Observed) bool { return s.Restore != nil }, Rules: restoreRules},
	{Name: "cluster gone", When: func(s Observed) bool { return s.ClusterGone != "" }, Rules: clusterGoneRules},
	{Name: "restarting a member", When: func(s Observed) bool { return s.restarting() != nil }, Rules: restartRules},
	{Name: "between members", Rules: progressRules},
}

// Polling intervals for state that has no watch.
const (
	recheckMember    = 500 * time.Millisecond
	recheckCluster   = 2 * time.Second
	recheckUninstall = 5 * time.Second
	recheckLock      = 30 * time.Second
	recheckProposal  = 10 * time.Minute
)

// startPause keeps the first restart out of the second in which the request started. A Pod created in that second would count as old.
// It also lets later requests that are approved together with this one join before the first member restarts.
const startPause = time.Second

var (
	decide statemachine.Decider[*reconcileContext, effects]
	on     = statemachine.On[Observed, *reconcileContext, effects]
)

var cleanupRules = []Rule{
	on("ClearRestart", func(s Observed) bool { return s.restarting() != nil }, func(s Observed) Decision {
		return decide.Do(clearRestart, opsv1alpha1.ReasonChangingMember, "the restart of member %s has ended", s.restarting().Name).
			WithoutStatus()
	}),
	on("ScaleUp", func(s Observed) bool { return s.ScaledDown && s.HasData }, func(Observed) Decision {
		scaleUp := action("ScaleUp", func(rc *reconcileContext) error { return rc.ScaleUp(rc.ctx) })
		return decide.Do(scaleUp, opsv1alpha1.ReasonWaitingForSleep, "scaling the control planes back up").WithoutStatus()
	}),
	on("Unlock", func(s Observed) bool { return s.Lock.Held }, unlock),
	on("AwaitCarried", func(s Observed) bool { return s.FailureUnreported }, func(Observed) Decision {
		return decide.Wait(recheckCluster, opsv1alpha1.ReasonCarried, "waiting for the carried requests to report the failure").WithoutStatus()
	}),
	on("RemoveFinalizer", func(s Observed) bool { return s.HasFinalizer }, removeFinalizer),
	on("Finished", always, idle),
}

var cancelRules = []Rule{
	on("CancelUnlock", func(s Observed) bool { return s.Lock.Held }, unlock),
	on("CancelRemoveFinalizer", func(s Observed) bool { return s.HasFinalizer }, removeFinalizer),
	on("Cancelled", always, idle),
}

var pendingRules = []Rule{
	on("Superseded", func(s Observed) bool { return s.SupersededBy != "" }, func(s Observed) Decision {
		return inPhase(opsv1alpha1.Skipped, succeed(opsv1alpha1.ReasonSuperseded, "superseded by EtcdOpsRequest %q", s.SupersededBy))
	}),
	on("Proposed", func(s Observed) bool { return s.Proposal != nil && s.current() < s.total() }, propose),
	on("AwaitPredecessor", func(s Observed) bool {
		return s.Predecessor != "" && !s.Lock.Held && s.current() < s.total()
	}, func(s Observed) Decision {
		return decide.Wait(recheckLock, opsv1alpha1.ReasonWaitingForLock, "%s comes first", s.Predecessor)
	}),
	on("AwaitApprovals", Observed.awaitsApprovals, func(Observed) Decision {
		return stall(opsv1alpha1.ReasonWaitingForLock, "waiting %s in case an earlier change is approved too", approvalGrace)
	}),
	on("Refused", func(s Observed) bool { return s.Refused != nil && (s.ClusterGone == "" || !s.queued()) }, func(s Observed) Decision {
		return deny(s.Refused.Reason, "%s", s.Refused.Message)
	}),
	on("Queue", Observed.queued, awaitLock),
	on("ClearAlarmFirst", func(s Observed) bool { return s.ResolvedAlarm != "" && s.Lock.BlockedBy == "" }, clearAlarm),
	on("NeverReady", func(s Observed) bool { return s.deadlineExceeded() && (s.incomplete() || s.unready()) }, func(s Observed) Decision {
		return deny(opsv1alpha1.ReasonOthersNotHealthy, "after %s, %d of %s are healthy%s. Nothing was changed%s",
			s.Timeout, s.healthy(), text.Count(s.Replicas, "member"), s.problems(""), s.remedy())
	}),
	on("AwaitMembers", Observed.incomplete, func(s Observed) Decision {
		return stall(opsv1alpha1.ReasonWaitingForMember, "%d of %s exist: waiting for the others%s%s",
			len(s.Members), text.Count(s.Replicas, "member"), s.problems(""), s.remedy())
	}),
	on("NothingToDo", func(s Observed) bool { return s.current() == s.total() }, successful),
	on("AwaitReady", Observed.unready, func(s Observed) Decision {
		return stall(opsv1alpha1.ReasonWaitingForQuorum, "waiting for healthy members%s%s", s.problems(""), s.remedy())
	}),
	on("NeverUnblocked", func(s Observed) bool { return s.Blocked != nil && s.deadlineExceeded() }, func(s Observed) Decision {
		return deny(s.Blocked.Reason, "nothing was changed after waiting for %s: %s", s.Timeout, s.Blocked.Message)
	}),
	on("AwaitUnblocked", func(s Observed) bool { return s.Blocked != nil }, awaitUnblocked),
	on("DeferStart", func(s Observed) bool { return s.Uninstalling != "" }, awaitNextController),
	on("AddFinalizer", func(s Observed) bool { return !s.HasFinalizer }, addFinalizer),
	on("Lock", func(s Observed) bool { return !s.Lock.Held }, acquireLock),
	on("Start", always, func(s Observed) Decision {
		return Decision{
			Verb: statemachine.Persist, Starts: true, RequeueAfter: s.pause(), Reason: opsv1alpha1.ReasonChangingMember, Message: s.progress(),
		}
	}),
}

// pause returns the time from the start to the first change.
func (s Observed) pause() time.Duration {
	if s.Concurrent {
		return statemachine.Immediately
	}
	return startPause
}

func always(Observed) bool   { return true }
func idle(Observed) Decision { return decide.Idle() }

func action(name string, do func(*reconcileContext) error) statemachine.Action[*reconcileContext] {
	return statemachine.Action[*reconcileContext]{Name: name, Do: func(rc *reconcileContext, ctx context.Context) error {
		rc.ctx = ctx
		return do(rc)
	}}
}

// stall waits for the cluster. The wait counts against spec.timeout.
func stall(reason, format string, args ...any) Decision {
	return decide.Wait(recheckCluster, reason, format, args...).With(effects{stalled: true})
}

// succeed, fail and deny requeue immediately, so that cleanupRules run.
func succeed(reason, format string, args ...any) Decision {
	return decide.Succeed(reason, format, args...).Requeue(statemachine.Immediately)
}

func fail(reason, format string, args ...any) Decision {
	return decide.Fail(reason, format, args...).Requeue(statemachine.Immediately)
}

func deny(reason, format string, args ...any) Decision {
	return inPhase(opsv1alpha1.Denied, fail(reason, format, args...))
}

func inPhase(phase opsv1alpha1.Phase, d Decision) Decision {
	d.Phase = string(phase)
	return d
}

func successful(s Observed) Decision {
	return succeed(opsv1alpha1.ReasonAllMembersCurrent, "%s%s", s.progress(), s.alarms())
}

func awaitUnblocked(s Observed) Decision {
	return stall(s.Blocked.Reason, "waiting: %s", s.Blocked.Message)
}

// awaitNextController pauses during an uninstall, because no controller would be left to roll the next member back.
func awaitNextController(s Observed) Decision {
	return decide.Wait(recheckUninstall, opsv1alpha1.ReasonControllerLeaves,
		"%s; the rest waits for the next controller: %s", s.progress(), s.Uninstalling)
}

func clearAlarm(s Observed) Decision {
	return decide.Do(action("ClearAlarm", func(rc *reconcileContext) error { return rc.ClearAlarm(rc.ctx) }),
		opsv1alpha1.ReasonClearingAlarm, "clearing the %s alarm, whose cause is gone", s.ResolvedAlarm)
}

func addFinalizer(Observed) Decision {
	add := action("AddFinalizer", func(rc *reconcileContext) error { return rc.patchFinalizer(controllerutil.AddFinalizer) })
	return decide.Do(add, opsv1alpha1.ReasonWaitingForLock, "adding the finalizer").WithoutStatus()
}

func removeFinalizer(Observed) Decision {
	return decide.Do(action("RemoveFinalizer", func(rc *reconcileContext) error {
		return client.IgnoreNotFound(rc.patchFinalizer(controllerutil.RemoveFinalizer))
	}), opsv1alpha1.ReasonWaitingForLock, "removing the finalizer").WithoutStatus()
}

func (rc *reconcileContext) patchFinalizer(change func(client.Object, string) bool) error {
	before := rc.Request.DeepCopy()
	change(rc.Request, opsv1alpha1.Finalizer)
	return rc.Patch(rc.ctx, before, rc.Request, handler.FieldOwner)
}
