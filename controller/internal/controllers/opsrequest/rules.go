package opsrequest

import (
	"time"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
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
	// retries means that the decision uses up one of spec.maxRetries.
	retries bool
	// carries means that the requests in Observed.Joining are added to status.carries. This request's rolling restart
	// then applies their changes too.
	carries bool
	// changesInPlace means that the action may have completed a member, so the members are evaluated again for the
	// status.
	changesInPlace bool
	// proposal becomes status.proposal.
	proposal *opsv1alpha1.Proposal
	// restarts names the member whose restart the action begins.
	restarts string
	// eventType is the type of the event to emit, if any. A final phase always emits an event.
	eventType string
}

// Table holds the rules of an EtcdOpsRequest. The first rule that matches decides.
var Table = statemachine.Table[Observed, *reconcileContext, effects]{
	{Name: "reading volumes", When: func(s Observed) bool { return s.Readers.Used }, Rules: readerRules},
	{Name: "ended", When: func(s Observed) bool { return s.Ended }, Rules: cleanupRules},
	{Name: "deleted before the start", When: Observed.deletedBeforeStart, Rules: cancelRules},
	{Name: "carried by another request", When: func(s Observed) bool { return s.Carrier != nil }, Rules: carriedRules},
	{Name: "pending", When: func(s Observed) bool { return !s.hasStarted() }, Rules: pendingRules},
	{Name: "handed over to a RestoreJob", When: func(s Observed) bool { return s.Restore != nil }, Rules: restoreRules},
	{Name: "cluster gone", When: func(s Observed) bool { return s.ClusterGone != "" }, Rules: clusterGoneRules},
	{Name: "restarting a member", When: func(s Observed) bool { return s.restarting() != nil }, Rules: restartRules},
	{Name: "between members", Rules: progressRules},
}

// These are the polling intervals for state that has no watch.
const (
	recheckMember    = 500 * time.Millisecond
	recheckCluster   = 2 * time.Second
	recheckUninstall = 5 * time.Second
	recheckLock      = 30 * time.Second
	recheckProposal  = 10 * time.Minute
)

var (
	decide statemachine.Decider[*reconcileContext, effects]
	on     = statemachine.On[Observed, *reconcileContext, effects]
)

// cleanupRules release everything that an ended request still holds.
var cleanupRules = []Rule{
	on("ClearRestart", func(s Observed) bool { return s.restarting() != nil }, clearLeftoverRestart),
	on("ScaleUp", Observed.canScaleUp, scaleUp),
	on("Unlock", func(s Observed) bool { return s.Lock.Held }, unlock),
	on("AwaitCarried", func(s Observed) bool { return s.FailureUnreported }, awaitCarried),
	on("RemoveFinalizer", func(s Observed) bool { return s.HasFinalizer }, removeFinalizer),
	on("Finished", always, idle),
}

// cancelRules release what a request holds if it is deleted before it has changed anything.
var cancelRules = []Rule{
	on("CancelUnlock", func(s Observed) bool { return s.Lock.Held }, unlock),
	on("CancelRemoveFinalizer", func(s Observed) bool { return s.HasFinalizer }, removeFinalizer),
	on("Cancelled", always, idle),
}

var clusterGoneRules = []Rule{
	on("ClusterGone", always, failClusterGone),
}

func (s Observed) deletedBeforeStart() bool {
	return s.Deleting && !s.hasStarted()
}

// canScaleUp reports whether control planes are scaled to zero and their data exists. A control plane must not start on
// an empty etcd, because its controllers would delete disks.
func (s Observed) canScaleUp() bool {
	return s.ScaledDown && s.HasData
}

func clearLeftoverRestart(s Observed) Decision {
	return decide.Do(clearRestart, opsv1alpha1.ReasonChangingMember,
		"the restart of member %s has ended", s.restarting().Name).WithoutStatus()
}

func scaleUp(Observed) Decision {
	do := action("ScaleUp", func(rc *reconcileContext) error { return rc.ScaleUp(rc.ctx) })
	return decide.Do(do, opsv1alpha1.ReasonWaitingForSleep, "scaling the control planes back up").WithoutStatus()
}

// awaitCarried keeps the finalizer of a failed request whose rolling restart also served other requests. Those carried
// requests read the failure from this request, so it must not be deleted yet.
func awaitCarried(Observed) Decision {
	return decide.Wait(recheckCluster, opsv1alpha1.ReasonCarried,
		"waiting for the carried requests to report the failure").WithoutStatus()
}

func failClusterGone(s Observed) Decision {
	return fail(opsv1alpha1.ReasonClusterNotFound, "%s%s", s.ClusterGone, s.scaledDownNotice())
}
