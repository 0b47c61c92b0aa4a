package backupdeletion

import (
	"time"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

const (
	// recheckNeeded is when a Backup is looked at again that a restore needs.
	recheckNeeded = 5 * time.Minute
	// recheckLeft is when a removal is tried again that a person has to make possible: until a lock ends, say.
	recheckLeft = 6 * time.Hour
)

// Observed is everything that the removal of a Backup rests on.
type Observed struct {
	Marked   bool   // it is marked, of an etcd, and nobody deletes it or its namespace
	NeededBy string // what may still read its object
	Lost     string // why the Backup for whose sake it was to go does not stand in for it; empty: it does, or a person has marked this one
	Place    string // why its object cannot be told for sure
	Reason   string // of that
	Shared   string // another Backup that means the same object
}

type (
	// Decision is what to do next.
	Decision = statemachine.Decision[*reconcileContext, struct{}]
	// Row is one state.
	Row  = statemachine.Rule[Observed, *reconcileContext, struct{}]
	deed = statemachine.Action[*reconcileContext]
)

// Table is what becomes of a Backup that is marked. Nothing else deletes what a BackupJob has stored.
var Table = statemachine.Table[Observed, *reconcileContext, struct{}]{{Name: "all", Rules: []Row{
	statemachine.On("Unmarked", func(s Observed) bool { return !s.Marked }, func(Observed) Decision { return Decision{Verb: statemachine.Idle} }),
	statemachine.On("Needed", func(s Observed) bool { return s.NeededBy != "" }, func(s Observed) Decision {
		return Decision{Verb: statemachine.Wait, Reason: backupsv1alpha1.ReasonStillNeeded, Message: "it stays for now, as " + s.NeededBy + " may read it", RequeueAfter: recheckNeeded}
	}),
	statemachine.On("TakeBack", func(s Observed) bool { return s.Lost != "" }, func(s Observed) Decision {
		return Decision{Verb: statemachine.Do, Reason: backupsv1alpha1.ReasonMarkTakenBack, Message: "it stays, as " + s.Lost, Action: deed{Name: "TakeBack", Do: (*reconcileContext).takeBack}}
	}),
	statemachine.On("PlaceUnknown", func(s Observed) bool { return s.Place != "" }, func(s Observed) Decision {
		return Decision{Verb: statemachine.Wait, Reason: s.Reason, Message: "nothing is removed: " + s.Place, RequeueAfter: recheckLeft}
	}),
	statemachine.On("Shared", func(s Observed) bool { return s.Shared != "" }, func(s Observed) Decision {
		return Decision{Verb: statemachine.Do, Reason: backupsv1alpha1.ReasonRemoved, Message: "its object stays, as Backup \"" + s.Shared + "\" is of it, too", Action: deed{Name: "Forget", Do: (*reconcileContext).forget}}
	}),
	statemachine.On("Remove", func(s Observed) bool { return s.Marked }, func(Observed) Decision {
		return Decision{Verb: statemachine.Do, Reason: backupsv1alpha1.ReasonRemoved, Message: "its object is removed", Action: deed{Name: "Remove", Do: (*reconcileContext).remove}}
	}),
}}}
