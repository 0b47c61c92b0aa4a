package retention

import (
	"time"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// notice is for how long new rules are shown before they remove anything: a slip in them shows in time.
const notice = time.Hour

// lookAgain is the net below the watches of Backups.
const lookAgain = 24 * time.Hour

// Observed is everything that a decision about the old Backups of a Plan rests on.
type Observed struct {
	Now      time.Time
	Deleting bool
	Ours     bool   // its application is an Etcd of apps.cozystack.io
	Problem  string // why its rules cannot be read; empty: nothing
	Rules    string // empty: there are none
	DryRun   bool
	Gone     bool      // the application has no EtcdCluster
	Told     string    // what the condition says now; empty: there is none
	From     time.Time // when the rules begin to count
	Going    []string  // Backups that go by the rules, the oldest first
	Unmarked int       // how many of them have no mark yet
	Undue    int       // Backups that this Plan has marked, and that the rules do not ask for any more
	Stored   int       // EtcdSnapshots that a Backup has taken the place of
	Next     time.Time // when age alone changes what goes; zero: never
}

// Effect tells what becomes of the condition.
type Effect string

// Effects.
const (
	Keep    Effect = ""        // it stays as it is
	Drop    Effect = "Drop"    // it goes
	Pending Effect = "Pending" // False: the rules remove nothing now
	InForce Effect = "InForce" // True
)

type (
	// Decision is what to do next.
	Decision = statemachine.Decision[*reconcileContext, Effect]
	// Row is one state.
	Row  = statemachine.Rule[Observed, *reconcileContext, Effect]
	deed = statemachine.Action[*reconcileContext]
)

// Table is what becomes of the old Backups of a Plan. Nothing is removed here: Backups are marked, and another operation removes what is marked.
var Table = statemachine.Table[Observed, *reconcileContext, Effect]{
	{Name: "no rules", Rules: []Row{
		statemachine.On("Deleting", func(s Observed) bool { return s.Deleting }, rest),
		statemachine.On("Foreign", func(s Observed) bool { return !s.Ours }, rest),
		statemachine.On("TakeBack", func(s Observed) bool { return s.Undue > 0 }, takeBack),
		statemachine.On("Invalid", func(s Observed) bool { return s.Problem != "" }, invalid),
		statemachine.On("Off", func(s Observed) bool { return s.Rules == "" && s.Told != "" }, off),
		statemachine.On("NoRules", func(s Observed) bool { return s.Rules == "" }, rest),
	}},
	{Name: "rules", Rules: []Row{
		statemachine.On("ApplicationGone", func(s Observed) bool { return s.Gone }, applicationGone),
		statemachine.On("DryRun", func(s Observed) bool { return s.DryRun }, dryRun),
		statemachine.On("Announce", func(s Observed) bool { return s.Now.Before(s.From) }, announce),
		statemachine.On("Show", func(s Observed) bool { return s.Unmarked > 0 && s.Told != s.message() }, show),
		statemachine.On("Mark", func(s Observed) bool { return s.Unmarked > 0 }, mark),
		statemachine.On("ClearSnapshots", func(s Observed) bool { return s.Stored > 0 }, clearSnapshots),
		statemachine.On("Removing", func(s Observed) bool { return len(s.Going) > 0 }, removing),
		statemachine.On("Idle", func(Observed) bool { return true }, idle),
	}},
}

func rest(Observed) Decision { return Decision{Verb: statemachine.Idle} }

func invalid(s Observed) Decision {
	return Decision{Verb: statemachine.Fail, Detail: Pending, Reason: backupsv1alpha1.ReasonRetentionInvalid, Message: "nothing is removed: " + s.Problem}
}

func takeBack(Observed) Decision {
	return Decision{Verb: statemachine.Do, Reason: backupsv1alpha1.ReasonMarkTakenBack, RequeueAfter: statemachine.Immediately, Action: deed{Name: "TakeBack", Do: (*reconcileContext).takeBack}}
}

func off(Observed) Decision { return Decision{Verb: statemachine.Succeed, Detail: Drop} }

func applicationGone(s Observed) Decision {
	return s.waits(backupsv1alpha1.ReasonApplicationNotFound, formatPolicy(s.Rules, s.From)+"nothing is removed while there is no such etcd: its Backups may be all that is left")
}

func dryRun(s Observed) Decision {
	return s.waits(backupsv1alpha1.ReasonWouldRemove, s.message())
}

func announce(s Observed) Decision {
	d := s.waits(backupsv1alpha1.ReasonAnnounced, s.message())
	d.RequeueAfter = min(d.RequeueAfter, s.From.Sub(s.Now))
	return d
}

// show says what goes before it is marked.
func show(s Observed) Decision {
	return Decision{Verb: statemachine.Persist, Detail: InForce, Reason: backupsv1alpha1.ReasonRemoving, Message: s.message(), RequeueAfter: statemachine.Immediately}
}

func mark(s Observed) Decision {
	d := show(s)
	d.Verb, d.Action = statemachine.Do, deed{Name: "Mark", Do: (*reconcileContext).mark}
	return d
}

func clearSnapshots(Observed) Decision {
	return Decision{Verb: statemachine.Do, RequeueAfter: statemachine.Immediately, Action: deed{Name: "ClearSnapshots", Do: (*reconcileContext).clearSnapshots}}
}

// removing waits for the other operation. Whatever it removes wakes this one.
func removing(s Observed) Decision {
	d := show(s)
	d.Verb, d.RequeueAfter = statemachine.Wait, s.next()
	return d
}

func idle(s Observed) Decision {
	return Decision{Verb: statemachine.Succeed, Detail: InForce, Reason: backupsv1alpha1.ReasonNothingToRemove, Message: s.message(), RequeueAfter: s.next()}
}

func (s Observed) waits(reason, message string) Decision {
	return Decision{Verb: statemachine.Wait, Detail: Pending, Reason: reason, Message: message, RequeueAfter: s.next()}
}

func (s Observed) next() time.Duration {
	if s.Next.IsZero() {
		return lookAgain
	}
	return max(time.Second, min(lookAgain, s.Next.Sub(s.Now)))
}
