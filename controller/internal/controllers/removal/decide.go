package removal

import (
	"time"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/engine"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

const (
	// recheckNeeded is when a Backup is looked at again that a restore needs.
	recheckNeeded = 5 * time.Minute
	// recheckLeft is when a removal is tried again that a person has to make possible: until a lock ends, say.
	recheckLeft = 6 * time.Hour
)

// Seen is everything that the removal of a Backup rests on.
type Seen struct {
	Marked   bool   // it is marked, of an etcd, and nobody deletes it or its namespace
	NeededBy string // what may still read its object
	Lost     string // why the Backup for whose sake it was to go does not stand in for it; empty: it does, or a person has marked this one
	Place    string // why its object cannot be told for sure
	Reason   string // of that
	Shared   string // another Backup that means the same object
}

type (
	// Decision is what to do next.
	Decision = engine.Decision[*pass, struct{}]
	// Row is one state.
	Row  = engine.Row[Seen, *pass, struct{}]
	deed = engine.Deed[*pass]
)

// Table is what becomes of a Backup that is marked. Nothing else deletes what a BackupJob has stored.
var Table = engine.Table[Seen, *pass, struct{}]{{Name: "all", Rows: []Row{
	engine.On("Unmarked", func(s Seen) bool { return !s.Marked }, func(Seen) Decision { return Decision{Verb: engine.Rest} }),
	engine.On("Needed", func(s Seen) bool { return s.NeededBy != "" }, func(s Seen) Decision {
		return Decision{Verb: engine.Wait, Reason: backupsv1alpha1.ReasonStillNeeded, Message: "it stays for now, as " + s.NeededBy + " may read it", Recheck: recheckNeeded}
	}),
	engine.On("TakeBack", func(s Seen) bool { return s.Lost != "" }, func(s Seen) Decision {
		return Decision{Verb: engine.Do, Reason: backupsv1alpha1.ReasonMarkTakenBack, Message: "it stays, as " + s.Lost, Deed: deed{Name: "TakeBack", Do: (*pass).takeBack}}
	}),
	engine.On("PlaceUnknown", func(s Seen) bool { return s.Place != "" }, func(s Seen) Decision {
		return Decision{Verb: engine.Wait, Reason: s.Reason, Message: "nothing is removed: " + s.Place, Recheck: recheckLeft}
	}),
	engine.On("Shared", func(s Seen) bool { return s.Shared != "" }, func(s Seen) Decision {
		return Decision{Verb: engine.Do, Reason: backupsv1alpha1.ReasonRemoved, Message: "its object stays, as Backup \"" + s.Shared + "\" is of it, too", Deed: deed{Name: "Forget", Do: (*pass).forget}}
	}),
	engine.On("Remove", func(s Seen) bool { return s.Marked }, func(Seen) Decision {
		return Decision{Verb: engine.Do, Reason: backupsv1alpha1.ReasonRemoved, Message: "its object is removed", Deed: deed{Name: "Remove", Do: (*pass).remove}}
	}),
}}}
