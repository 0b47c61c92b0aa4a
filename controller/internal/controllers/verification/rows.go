package verification

import (
	"time"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

const (
	// shortest and longest are the pauses between two looks at an object that could not be looked at.
	shortest = 10 * time.Second
	longest  = time.Hour
	// longestRecheck is the longest pause between two checks of a Backup that failed verification.
	longestRecheck = 7 * 24 * time.Hour
	// maxInterruptions is above 1 because a single kill may have another cause, such as a lost node.
	maxInterruptions = 2
)

type (
	// Decision is what to do next.
	Decision = statemachine.Decision[*reconcileContext, struct{}]
	// Row is one state of a Backup.
	Row  = statemachine.Rule[Observed, *reconcileContext, struct{}]
	deed = statemachine.Action[*reconcileContext]
)

// Table is how a Backup is proven.
var Table = statemachine.Table[Observed, *reconcileContext, struct{}]{
	{Name: "not ours to prove", Rules: []Row{
		statemachine.On("Foreign", func(s Observed) bool { return !s.Etcd }, rest),
		statemachine.On("Leaving", func(s Observed) bool { return s.Leaving }, rest),
		statemachine.On("Unfinished", func(s Observed) bool { return !s.usable() }, rest),
		statemachine.On("Misplaced", func(s Observed) bool { return s.Place != nil }, misplaced),
	}},
	{Name: "new", When: Observed.pending, Rules: []Row{
		statemachine.On("Store", Observed.pending, do("Store", (*reconcileContext).store)),
	}},
	{Name: "its turn", When: func(s Observed) bool { return s.Turn }, Rules: []Row{
		statemachine.On("Abandon", func(s Observed) bool { return s.Interrupted >= maxInterruptions }, abandon),
		statemachine.On("Drill", Observed.toDrill, do("Drill", (*reconcileContext).drill)),
		statemachine.On("Verify", Observed.toVerify, do("Verify", (*reconcileContext).verify)),
		statemachine.On("Enough", func(s Observed) bool { return s.Turn }, do("Enough", (*reconcileContext).enough)),
	}},
	{Name: "known", Rules: []Row{
		statemachine.On("Known", func(s Observed) bool { return !s.pending() }, rest),
	}},
}

func rest(Observed) Decision { return Decision{Verb: statemachine.Idle} }

// do leaves a Backup as good as it was, with what the deed has found out.
func do(name string, f deedOf) func(Observed) Decision {
	return func(Observed) Decision {
		return Decision{Verb: statemachine.Succeed, Reason: backupsv1alpha1.ReasonSnapshotStored, Action: deed{Name: name, Do: f}}
	}
}

// abandon leaves the Backup in its phase.
func abandon(s Observed) Decision {
	d := do("Abandon", (*reconcileContext).abandon)(s)
	if s.Proof == backupsv1alpha1.ProofFailed {
		d.Verb, d.Reason = statemachine.Fail, backupsv1alpha1.ReasonVerificationInterrupted
		d.Message = "the Backup failed verification, and the controller was killed while it checked it again"
	}
	return d
}

// misplaced says why nobody looks at the object. Of one that was found damaged that is no news.
func misplaced(s Observed) Decision {
	if s.Proof == backupsv1alpha1.ProofFailed {
		return Decision{Verb: statemachine.Wait, SkipStatus: true, RequeueAfter: s.again()}
	}
	d := do("TellPlace", (*reconcileContext).tellPlace)(s)
	d.RequeueAfter = s.again()
	return d
}
