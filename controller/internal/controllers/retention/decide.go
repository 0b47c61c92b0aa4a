package retention

import (
	"fmt"
	"strings"
	"time"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/engine"
)

// notice is for how long new rules are shown before they remove anything: a slip in them shows in time.
const notice = time.Hour

// lookAgain is the net below the watches of Backups.
const lookAgain = 24 * time.Hour

// Seen is everything that a decision about the old Backups of a Plan rests on.
type Seen struct {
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
	Decision = engine.Decision[*pass, Effect]
	// Row is one state.
	Row  = engine.Row[Seen, *pass, Effect]
	deed = engine.Deed[*pass]
)

// Table is what becomes of the old Backups of a Plan. Nothing is removed here: Backups are marked, and another operation removes what is marked.
var Table = engine.Table[Seen, *pass, Effect]{
	{Name: "no rules", Rows: []Row{
		engine.On("Deleting", func(s Seen) bool { return s.Deleting }, rest),
		engine.On("Foreign", func(s Seen) bool { return !s.Ours }, rest),
		engine.On("TakeBack", func(s Seen) bool { return s.Undue > 0 }, takeBack),
		engine.On("Invalid", func(s Seen) bool { return s.Problem != "" }, invalid),
		engine.On("Off", func(s Seen) bool { return s.Rules == "" && s.Told != "" }, off),
		engine.On("NoRules", func(s Seen) bool { return s.Rules == "" }, rest),
	}},
	{Name: "rules", Rows: []Row{
		engine.On("ApplicationGone", func(s Seen) bool { return s.Gone }, applicationGone),
		engine.On("DryRun", func(s Seen) bool { return s.DryRun }, dryRun),
		engine.On("Announce", func(s Seen) bool { return s.Now.Before(s.From) }, announce),
		engine.On("Show", func(s Seen) bool { return s.Unmarked > 0 && s.Told != s.text("go") }, show),
		engine.On("Mark", func(s Seen) bool { return s.Unmarked > 0 }, mark),
		engine.On("ClearSnapshots", func(s Seen) bool { return s.Stored > 0 }, clearSnapshots),
		engine.On("Removing", func(s Seen) bool { return len(s.Going) > 0 }, removing),
		engine.On("Idle", func(Seen) bool { return true }, idle),
	}},
}

func rest(Seen) Decision { return Decision{Verb: engine.Rest} }

func invalid(s Seen) Decision {
	return Decision{Verb: engine.Fail, Detail: Pending, Reason: backupsv1alpha1.ReasonRetentionInvalid, Message: "nothing is removed: " + s.Problem}
}

func takeBack(Seen) Decision {
	return Decision{Verb: engine.Do, Reason: backupsv1alpha1.ReasonMarkTakenBack, Recheck: engine.Soon, Deed: deed{Name: "TakeBack", Do: (*pass).takeBack}}
}

func off(Seen) Decision { return Decision{Verb: engine.Succeed, Detail: Drop} }

func applicationGone(s Seen) Decision {
	return s.waits(backupsv1alpha1.ReasonApplicationNotFound, s.head()+"nothing is removed while there is no such etcd: its Backups may be all that is left")
}

func dryRun(s Seen) Decision {
	return s.waits(backupsv1alpha1.ReasonWouldRemove, s.text("would go"))
}

func announce(s Seen) Decision {
	d := s.waits(backupsv1alpha1.ReasonAnnounced, s.text("go"))
	d.Recheck = min(d.Recheck, s.From.Sub(s.Now))
	return d
}

// show says what goes before it is marked.
func show(s Seen) Decision {
	return Decision{Verb: engine.Intend, Detail: InForce, Reason: backupsv1alpha1.ReasonRemoving, Message: s.text("go"), Recheck: engine.Soon}
}

func mark(s Seen) Decision {
	d := show(s)
	d.Verb, d.Deed = engine.Do, deed{Name: "Mark", Do: (*pass).mark}
	return d
}

func clearSnapshots(Seen) Decision {
	return Decision{Verb: engine.Do, Recheck: engine.Soon, Deed: deed{Name: "ClearSnapshots", Do: (*pass).clearSnapshots}}
}

// removing waits for the other operation. Whatever it removes wakes this one.
func removing(s Seen) Decision {
	d := show(s)
	d.Verb, d.Recheck = engine.Wait, s.next()
	return d
}

func idle(s Seen) Decision {
	return Decision{Verb: engine.Succeed, Detail: InForce, Reason: backupsv1alpha1.ReasonNothingToRemove, Message: s.text("go"), Recheck: s.next()}
}

func (s Seen) waits(reason, message string) Decision {
	return Decision{Verb: engine.Wait, Detail: Pending, Reason: reason, Message: message, Recheck: s.next()}
}

func (s Seen) next() time.Duration {
	if s.Next.IsZero() {
		return lookAgain
	}
	return max(time.Second, min(lookAgain, s.Next.Sub(s.Now)))
}

// head begins each message with the rules and the time from which they count: it is the Plan's memory of both.
func (s Seen) head() string {
	return fmt.Sprintf("%s from %s: ", s.Rules, s.From.UTC().Format(time.RFC3339))
}

// memory reads them back. What it cannot read was never shown.
func memory(message string) (rules string, from time.Time) {
	rules, rest, _ := strings.Cut(message, " from ")
	stamp, _, _ := strings.Cut(rest, ": ")
	from, err := time.Parse(time.RFC3339, stamp)
	if err != nil {
		return "", time.Time{}
	}
	return rules, from
}

// A message names so many Backups at the most, in so many bytes: one that was cut would never be the one that was meant.
const (
	named     = 20
	namedSize = 2000
)

func (s Seen) text(verb string) string {
	if len(s.Going) == 0 {
		return s.head() + "no Backup is to go now"
	}
	count, size := 0, 0
	for ; count < min(named, len(s.Going)) && size < namedSize; count++ {
		size += len(s.Going[count])
	}
	more := ""
	if len(s.Going) > count {
		more = fmt.Sprintf(" and %d more", len(s.Going)-count)
	}
	return fmt.Sprintf("%s%d %s: %s%s", s.head(), len(s.Going), verb, strings.Join(s.Going[:count], ", "), more)
}
