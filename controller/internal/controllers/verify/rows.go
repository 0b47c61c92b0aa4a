package verify

import (
	"time"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/engine"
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
	Decision = engine.Decision[*pass, struct{}]
	// Row is one state of a Backup.
	Row  = engine.Row[Seen, *pass, struct{}]
	deed = engine.Deed[*pass]
)

// Table is how a Backup is proven.
var Table = engine.Table[Seen, *pass, struct{}]{
	{Name: "not ours to prove", Rows: []Row{
		engine.On("Foreign", func(s Seen) bool { return !s.Etcd }, rest),
		engine.On("Leaving", func(s Seen) bool { return s.Leaving }, rest),
		engine.On("Unfinished", func(s Seen) bool { return !s.usable() }, rest),
		engine.On("Misplaced", func(s Seen) bool { return s.Place != nil }, misplaced),
	}},
	{Name: "new", When: Seen.pending, Rows: []Row{
		engine.On("Store", Seen.pending, do("Store", (*pass).store)),
	}},
	{Name: "its turn", When: func(s Seen) bool { return s.Turn }, Rows: []Row{
		engine.On("Abandon", func(s Seen) bool { return s.Interrupted >= maxInterruptions }, abandon),
		engine.On("Drill", Seen.toDrill, do("Drill", (*pass).drill)),
		engine.On("Verify", Seen.toVerify, do("Verify", (*pass).verify)),
		engine.On("Enough", func(s Seen) bool { return s.Turn }, do("Enough", (*pass).enough)),
	}},
	{Name: "known", Rows: []Row{
		engine.On("Known", func(s Seen) bool { return !s.pending() }, rest),
	}},
}

func rest(Seen) Decision { return Decision{Verb: engine.Rest} }

// do leaves a Backup as good as it was, with what the deed has found out.
func do(name string, f deedOf) func(Seen) Decision {
	return func(Seen) Decision {
		return Decision{Verb: engine.Succeed, Reason: backupsv1alpha1.ReasonSnapshotStored, Deed: deed{Name: name, Do: f}}
	}
}

// abandon leaves the Backup in its phase.
func abandon(s Seen) Decision {
	d := do("Abandon", (*pass).abandon)(s)
	if s.Proof == backupsv1alpha1.ProofFailed {
		d.Verb, d.Reason = engine.Fail, backupsv1alpha1.ReasonVerificationInterrupted
		d.Message = "the Backup failed verification, and the controller was killed while it checked it again"
	}
	return d
}

// misplaced says why nobody looks at the object. Of one that was found damaged that is no news.
func misplaced(s Seen) Decision {
	if s.Proof == backupsv1alpha1.ProofFailed {
		return Decision{Verb: engine.Wait, Quiet: true, Recheck: s.again()}
	}
	d := do("TellPlace", (*pass).tellPlace)(s)
	d.Recheck = s.again()
	return d
}
