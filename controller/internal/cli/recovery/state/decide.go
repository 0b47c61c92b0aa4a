package state

import (
	"cmp"
	"slices"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
)

// Verdict is what becomes of a control plane.
type Verdict int

// Values of Verdict.
const (
	// WithEtcd means that the etcd's restore brings its data back.
	WithEtcd Verdict = iota
	// Alone means that it gets its own last state, by a live restore.
	Alone
	// LeftOut means that the user does not want it back.
	LeftOut
	// Undecided means that the user has to say what is to happen.
	Undecided
)

// Returns reports whether the verdict brings a control plane back.
func (v Verdict) Returns() bool {
	return v == WithEtcd || v == Alone
}

// Wishes are what the flags say about single control planes.
type Wishes struct {
	// Include and Exclude name control planes, as namespace/name.
	Include []string
	Exclude []string
	// NameIsEnough allows them to leave out the namespace.
	NameIsEnough bool
	// ExcludedNamespaces is the value of --exclude.
	ExcludedNamespaces []string
}

// Includes reports whether --include-control-planes names a control plane.
func (w Wishes) Includes(name client.ObjectKey) bool {
	return w.lists(w.Include, name)
}

// Excludes reports whether a flag leaves out a control plane or its namespace.
func (w Wishes) Excludes(name client.ObjectKey) bool {
	return w.lists(w.Exclude, name) || slices.Contains(w.ExcludedNamespaces, name.Namespace)
}

func (w Wishes) lists(names []string, name client.ObjectKey) bool {
	byNameAlone := w.NameIsEnough && slices.Contains(names, name.Name)
	return byNameAlone || slices.Contains(names, name.String())
}

// rules are what the user has said about the control planes of one etcd.
type rules struct {
	wishes Wishes
	// earlier has the decisions of the run that has restored the etcd.
	earlier Note
	// stateChosen means that the user has chosen the etcd's state, and so accepts its deletions.
	stateChosen bool
}

// VerdictOf returns what becomes of a control plane. It follows from the record and the rules.
func (s *State) VerdictOf(c *Record) Verdict {
	verdict, _ := s.rules.decide(c)
	return verdict
}

// WhyOmitted explains the verdict of a control plane that does not return.
func (s *State) WhyOmitted(c *Record) string {
	_, why := s.rules.decide(c)
	return why
}

func (r rules) decide(c *Record) (Verdict, string) {
	verdict, why := r.decideWithoutObstacle(c)
	if verdict != LeftOut && c.Obstacle != "" {
		return Undecided, c.Obstacle
	}
	return verdict, why
}

func (r rules) decideWithoutObstacle(c *Record) (Verdict, string) {
	name := c.Name()
	included := c.Chosen || r.wishes.Includes(name) || slices.Contains(r.earlier.Returning, name.String())
	switch {
	case r.wishes.Excludes(name):
		return LeftOut, "it is excluded"
	case !included && slices.Contains(r.earlier.LeftOut, name.String()):
		return LeftOut, "an earlier run has left it out"
	case c.Deleted == nil && c.Unnamed:
		return Undecided, "only the change log has it, so its data return without its keys and spec. " +
			"Create it from your own, with its name here as spec.dataStoreSchema"
	case c.Deleted == nil:
		return WithEtcd, ""
	}

	wanted := included || c.Deleted.WithTenant
	switch {
	case wanted && c.Deleted.Restorable:
		return Alone, ""
	case r.stateChosen, c.Deleted.Intended:
		return LeftOut, c.DescribeDeletion()
	case c.Deleted.Restorable:
		return Undecided, c.DescribeDeletion()
	}
	return Undecided, c.DescribeDeletion() + ", and no snapshot has its data"
}

// Decide draws the consequences of the verdicts for a whole etcd: what later runs must keep, and which other state
// can be offered.
func (s *State) Decide() {
	for _, c := range s.Records {
		s.remember(c)
	}
	if s.Question == nil {
		s.offerStateBeforeDeletions()
	}
}

// rulesOfEtcd returns the rules for a whole etcd, whose records must have been collected.
func (s *State) rulesOfEtcd() rules {
	earlier := s.note()
	if s.endsRehearsal() {
		earlier.LeftOut = nil
	}
	return rules{wishes: s.request.Wishes, earlier: earlier, stateChosen: s.acceptsDeletions()}
}

// offerStateBeforeDeletions offers one state of the whole etcd that has all undecided control planes, if that loses no
// write of any control plane that the user may want.
func (s *State) offerStateBeforeDeletions() {
	var deleted []*Record
	var lastWrite time.Time
	known := map[backupstrategy.Schema]bool{}
	for _, c := range s.Records {
		known[c.Listed.DataStoreSchema] = true
		switch {
		case s.VerdictOf(c) == LeftOut:
		case c.Deleted != nil:
			deleted = append(deleted, c)
		default:
			// No log shows the writes before the restored snapshot.
			lastWrite = Later(lastWrite, Later(s.Snapshot.TakenAt, s.changeOf(c.Listed.DataStoreSchema).written))
		}
	}
	if !slices.ContainsFunc(deleted, func(c *Record) bool { return s.VerdictOf(c) == Undecided }) {
		return
	}
	if s.Position != nil {
		for schema, change := range s.Position.changes {
			if !known[schema] {
				lastWrite = Later(lastWrite, change.written)
			}
		}
	}

	if choice, found := s.stateBefore(deleted, lastWrite); found {
		s.offer(UndoDeletion, choice)
	}
}

// stateBefore returns a state that has the last write of each deleted control plane, and is not before lastWrite.
func (s *State) stateBefore(deleted []*Record, lastWrite time.Time) (Choice, bool) {
	first := deleted[0].Own
	hasOtherState := func(c *Record) bool {
		sameSnapshot := c.Own != nil && c.Own.Snapshot == first.Snapshot
		return !sameSnapshot || c.Own.Position.DiffersFromBase()
	}
	if lastWrite.IsZero() && !slices.ContainsFunc(deleted, hasOtherState) {
		return first.asChoice(), true
	}

	var firstDeletion time.Time
	for _, c := range deleted {
		logged := c.Deleted.logged
		from := cmp.Or(c.Own, s)
		if logged == nil || from.Position == nil {
			return Choice{}, false
		}
		lastWrite = Later(lastWrite, Later(from.Position.Log.Base.TakenBy, logged.lastWrite))
		if firstDeletion.IsZero() || logged.Before.Before(firstDeletion) {
			firstDeletion = logged.Before
		}
	}
	return choiceAt(lastWrite, firstDeletion), !lastWrite.After(firstDeletion)
}
