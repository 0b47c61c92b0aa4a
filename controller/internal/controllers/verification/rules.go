package verification

import (
	"context"
	"time"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

const (
	// minRetry and maxRetry bound the interval between attempts to check an unreachable object.
	minRetry = 10 * time.Second
	maxRetry = time.Hour
	// longestRecheck is the longest interval between two checks of a Backup that failed verification.
	longestRecheck = 7 * 24 * time.Hour
	// maxInterruptions is how often the controller may be killed while it verifies one Backup. It is above 1, because a
	// single kill may have nothing to do with the Backup: the node may have been lost.
	maxInterruptions = 2
)

// Decision is the result of a rule.
type Decision = statemachine.Decision[*reconcileContext, struct{}]

type (
	rule   = statemachine.Rule[Observed, *reconcileContext, struct{}]
	action = statemachine.Action[*reconcileContext]
)

var decide statemachine.Decider[*reconcileContext, struct{}]

// Table holds the rules for verifying a Backup. STATES.md describes them.
var Table = statemachine.Table[Observed, *reconcileContext, struct{}]{
	{Name: "not verifiable", Rules: []rule{
		statemachine.On("OtherStrategy", func(s Observed) bool { return !s.EtcdStrategy }, idle),
		statemachine.On("Deleting", func(s Observed) bool { return s.Deleting }, idle),
		statemachine.On("Incomplete", func(s Observed) bool { return !s.usable() }, idle),
		statemachine.On("LocationUnknown", func(s Observed) bool { return s.LocationProblem != nil }, locationUnknown),
	}},
	{Name: "new", When: Observed.pending, Rules: []rule{
		statemachine.On("CheckStored", Observed.pending, run("CheckStored", (*reconcileContext).checkStored)),
	}},
	{Name: "probed", When: isProbed, Rules: []rule{
		statemachine.On("RecordProbe", isProbed, run("RecordProbe", (*reconcileContext).recordProbe)),
	}},
	{Name: "dequeued", When: isDequeued, Rules: []rule{
		statemachine.On("Abandon", func(s Observed) bool { return s.Interrupted >= maxInterruptions }, abandon),
		statemachine.On("TestRestore", Observed.needsTestRestore, run("TestRestore", (*reconcileContext).testRestore)),
		statemachine.On("Verify", Observed.needsVerification, run("Verify", (*reconcileContext).verify)),
		statemachine.On("Unschedule", isDequeued, run("Unschedule", (*reconcileContext).unschedule)),
	}},
	{Name: "checked", Rules: []rule{
		statemachine.On("UpToDate", func(s Observed) bool { return !s.pending() }, idle),
	}},
}

func isProbed(s Observed) bool { return s.Probed }

func isDequeued(s Observed) bool { return s.Dequeued }

func idle(Observed) Decision { return decide.Idle() }

// staysReady keeps the Backup in phase Ready. statusMessage supplies the message.
func staysReady() Decision { return decide.Succeed(backupsv1alpha1.ReasonSnapshotStored, "") }

// retryAfter reconciles the Backup again after an interval, and leaves its status unchanged.
func retryAfter(interval time.Duration) Decision {
	return decide.Wait(interval, "", "").WithoutStatus()
}

// run returns a rule's decision to run an action. The Backup is Ready if the action succeeds, and otherwise
// onActionError decides.
func run(name string, do func(*reconcileContext, context.Context) error) func(Observed) Decision {
	return func(Observed) Decision { return staysReady().WithAction(action{Name: name, Do: do}) }
}

// abandon stops the verification, and leaves the Backup in its current phase.
func abandon(s Observed) Decision {
	d := staysReady()
	if s.failed() {
		d = decide.Fail(backupsv1alpha1.ReasonVerificationInterrupted,
			"the Backup failed verification, and the controller was killed while it checked it again")
	}
	return d.WithAction(action{Name: "Abandon", Do: (*reconcileContext).abandon})
}

// locationUnknown reports why the object cannot be located. A failed Backup keeps its status.
func locationUnknown(s Observed) Decision {
	if s.failed() {
		return retryAfter(s.retryInterval())
	}
	report := action{Name: "ReportLocation", Do: (*reconcileContext).reportLocation}
	return staysReady().WithAction(report).Requeue(s.retryInterval())
}
