package backupdeletion

import (
	"time"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

const (
	// recheckNeeded is the requeue interval while a restore or the change log needs the Backup. It is not a whole
	// minute on purpose. After each new Backup, the log needs the marked Backup for a moment. If a Plan runs every
	// minute, a recheck every minute could hit that moment each time.
	recheckNeeded = 47 * time.Second
	// recheckBlocked is the retry interval for a deletion that is blocked for long, for example by an object lock.
	recheckBlocked = 6 * time.Hour
	// noRequeue follows an action after which the Backup is gone or no longer marked, so that nothing is left to do.
	noRequeue time.Duration = 0
)

// Observed is the state of a Backup that may be marked for deletion.
type Observed struct {
	// Marked means that the Backup holds an etcd snapshot and is marked for deletion, and that neither the Backup nor
	// its namespace is being deleted.
	Marked bool
	// NeededBy names what may still read the Backup's object.
	NeededBy string
	// CancelCause says why retention's mark is no longer valid. It is always empty for a user's mark.
	CancelCause string
	// LocationError says why the object of the Backup, or of its successor, cannot be located safely.
	LocationError string
	// Reason is the reason of the event that reports LocationError.
	Reason string
	// SharedWith is the name of another Backup that refers to the same object.
	SharedWith string
}

type (
	// Decision is what to do next.
	Decision = statemachine.Decision[*reconcileContext, struct{}]
	rule     = statemachine.Rule[Observed, *reconcileContext, struct{}]
	action   = statemachine.Action[*reconcileContext]
)

var decide statemachine.Decider[*reconcileContext, struct{}]

// Table is the state machine of a marked Backup. The first rule that matches applies. No other code deletes the
// snapshot of a Backup.
var Table = statemachine.Table[Observed, *reconcileContext, struct{}]{{Name: "all", Rules: []rule{
	statemachine.On("Unmarked", func(s Observed) bool { return !s.Marked }, ignore),
	statemachine.On("Needed", func(s Observed) bool { return s.NeededBy != "" }, waitWhileNeeded),
	statemachine.On("Unmark", func(s Observed) bool { return s.CancelCause != "" }, cancelDeletion),
	statemachine.On("LocationUnknown", func(s Observed) bool { return s.LocationError != "" }, waitForLocation),
	statemachine.On("Shared", func(s Observed) bool { return s.SharedWith != "" }, deleteBackupOnly),
	statemachine.On("Delete", func(s Observed) bool { return s.Marked }, deleteBackupAndObject),
}}}

func ignore(Observed) Decision { return decide.Idle() }

func waitWhileNeeded(s Observed) Decision {
	return decide.Wait(recheckNeeded, backupsv1alpha1.ReasonStillNeeded,
		"deletion is postponed because %s may read this Backup", s.NeededBy)
}

func cancelDeletion(s Observed) Decision {
	unmark := action{Name: "Unmark", Do: (*reconcileContext).unmark}
	return decide.Do(unmark, backupsv1alpha1.ReasonMarkTakenBack,
		"deletion was cancelled because %s", s.CancelCause).Requeue(noRequeue)
}

func waitForLocation(s Observed) Decision {
	return decide.Wait(recheckBlocked, s.Reason, "nothing was deleted: %s", s.LocationError)
}

func deleteBackupOnly(s Observed) Decision {
	deleteBackup := action{Name: "DeleteBackup", Do: (*reconcileContext).deleteBackup}
	return decide.Do(deleteBackup, backupsv1alpha1.ReasonRemoved,
		"deleted the Backup, but kept its object because Backup %q also refers to it", s.SharedWith).Requeue(noRequeue)
}

func deleteBackupAndObject(Observed) Decision {
	deleteAll := action{Name: "DeleteAll", Do: (*reconcileContext).deleteAll}
	return decide.Do(deleteAll, backupsv1alpha1.ReasonRemoved, "deleted the Backup and its object").Requeue(noRequeue)
}
